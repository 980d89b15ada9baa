//! Applications that a TOML file describes, and the values that features watch on their nodes.
//!
//! A file defines how a node runs, when it is ready, and which values are watched; [`FileApp`] is its [`Application`](trellis_bootstrap::Application).
//! A [`Claim`] combines [`Condition`]s with a [`Quantifier`] of nodes. The [`Watcher`] evaluates it on the answers of the running nodes.
//!
//! A folder imports only those before it: `data`, `request`, `file`, `node`, `watch`.
//! Suggested order of reading: [`AppFile`], [`FileApp`], [`Request`], [`Claim`], [`Watcher`].
//! The phrases are in `trellis-steps`. This crate does not manage clusters.

pub mod data;
mod file;
mod node;
mod request;
mod watch;

pub use data::json::{json_text, parse_json, shown};
pub use data::template::Variables;
pub use data::value::{ValueRef, is_same, is_same_in_any_order, literal};
#[doc(hidden)]
pub use file::phrases::WrittenPhrase;
pub use file::{AppFile, BindingKey, chain::ChainTable, replica::ReplicaField};
pub use node::application::{FileApp, nodes_variable};
pub use node::chain::{ChainBlock, ChainClient, ChainError};
pub use node::client::NodeClient;
#[doc(hidden)]
pub use node::client::{RepeatedRequest, Unread};
pub use node::keys::{KeyConnection, KeyError};
pub use node::replica::ReplicaState;
pub use request::answer::Answer;
pub use request::condition::Condition;
pub use request::{Request, error::RequestError};
#[doc(hidden)]
pub use watch::WatchHost;
pub use watch::claim::{Claim, Comparison};
pub use watch::logs::{LogMarks, LogSearch};
pub use watch::quantifier::Quantifier;
pub use watch::view::{Reading, ValuesView};
pub use watch::{Excuse, Guard, Proof, SILENCE_MAX, Unmet, Watcher};

/// For the other crates of Trellis. It can change in any release.
#[doc(hidden)]
pub mod __private {
    pub use crate::data::{
        difference::{OtherFields, first_difference, json_with_values},
        json::written_number,
        placeholders::{
            digits::{has_untyped_in_filter, with_fitting_digits},
            with_resolved_link,
        },
        recorded::{Form, Tag, Text, is_name},
        template::{SEQUENCE, check_functions},
        text::fields_of,
        value::untyped,
    };
    pub use crate::file::chain::{has_mempool, mines_for_owner};
    pub use crate::file::chain_driver::{ChainDriverTable, GENESIS_VALUE};
    pub use crate::file::kinds::runs_alike;
    pub use crate::file::lookup::{check_beside, copied_from, read_beside};
    pub use crate::file::phrases::{as_shipped, with_phrases_of};
    pub use crate::file::promises::{Promises, promises_of};
    pub use crate::file::{
        is_serverless, needed_kind, stated_answer_within, stated_ready_within,
        stub::{RECEIVED_HEADERS, is_stub},
    };
    pub use crate::node::{
        application::{needed_app, shared_file_of_kind, with_transport},
        chain::{
            block as chain_block,
            bodies::{block_response, transaction_ids},
            driver::{ChainDriverError, ChainProgram},
            mempool, mine_for, mining_calls, submit,
            transfers::{ChainOutput, ChainTransfer},
            transfers_of,
        },
        client::{
            Transport,
            call::{Call, Ending},
            failure_of_load,
            judge::{is_only_denial, is_unknown, looks_like_error, took_error_for_data},
            misspelling_of_load, read_with_value,
            response::{Part, Response, Section},
            shown::Sent,
        },
        driver::renew_drivers,
        keys::{
            answerers::with_answerers,
            doubts::{doubt_of_write, has_asked_to_wait, unknown_since},
            operands::{broken_statement, shown_read},
            padding::{LARGEST_VALUE, pad_values},
        },
        ports::takes_request,
        replica::implied::ImpliedKeys,
        starts::{has_release, releases_of},
    };
    pub use crate::request::{
        answer::response_in,
        condition::{advice_for, condition_with_values, denies, existence_of},
        cookies::CookieJar,
        parts::{
            named_in_filter, recalled_by, with_cookies, with_form, with_media_type, with_recorded,
        },
        payload::Field,
    };
    pub use crate::watch::{
        awaited::Awaited,
        claim::{claim_of_responses, keep_responses},
        expectation::{Expectation, Polled},
        guard::look_before_action,
        logs::count::{MatchingLines, matching_lines},
        logs::{merged_marks, watch_count},
        marks::Mark,
    };
}
