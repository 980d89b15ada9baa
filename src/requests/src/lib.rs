//! What a request and its response are, and the languages in which users write about them.
//!
//! `data` has templates, jq filters and JSON with exact numbers. `request` has a [`Request`], its [`Answer`], and a [`Condition`] on that.
//! This crate sends nothing and knows no application.

pub mod data;
mod request;

pub use data::{
    difference::{OtherFields, first_difference},
    escape::{self, Escape, OPERANDS},
    filled::Filled,
    filter::{Code, Filter, keys_in},
    json,
    recorded::{self, Form, Tag, Text},
    template::{self, ROOTS, SEQUENCE, Variables},
    text::{BYTES_MAX, TextForm, as_text, conceal_keys, fields_of, has_text, unordered},
    value::{ValueRef, decimal, is_comparable, is_same, is_same_in_any_order, kind, untyped},
    worker::DONE_WITHIN,
};
pub use request::{
    HTTP, METRICS, Request,
    answer::Answer,
    condition::{Condition, Incomparable, MessageTest},
    cookies::{CookieJar, conceal_cookies, conceal_quoted, cookie_values, cookies_in, quotes},
    credentials::{ReceivedCredentials, conceal_credential, credentials_in, is_authorization},
    error::RequestError,
    error_filter::{ErrorFilter, is_set},
    grpc,
    guess::{
        Guess, Purpose,
        signs::{Fields, Sign, is_empty, is_error_line, is_only_error, is_outcome, is_page},
    },
    kind::{Body, Destination, RequestKind},
    messages,
    payload::{FORM, Field, JSON},
    reader::{NoAnswer, ValueReader, cannot_have, is_shown},
    received::{Extent, Received},
    rpc,
    spelling::Spelling,
    split_filter, streams,
    stub_request::{ConditionResult, StubRequest, form_decoded, form_fields, header_object},
    undecoded::{self, Undecoded},
    wording,
};
