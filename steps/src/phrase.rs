//! What a phrase is: its declaration, its effects, its parameters, and how a text matches it. Nothing here knows the World.

mod amount;
mod arguments;
mod catalogue;
mod composite;
mod convert;
mod declaration;
mod effect;
mod expressions;
mod external;
mod groups;
mod index;
mod kinds;
mod meaning;
mod media_type;
mod parameters;
mod planned;
mod reads;
mod refusals;
mod role;
mod roughness;
mod stub_requests;
mod subject;
mod table;
mod template;
mod topic;
mod value_parameters;

pub(crate) use amount::Amount;
pub(crate) use arguments::{arguments, as_expression, groups};
pub(crate) use catalogue::PhraseDoc;
pub use composite::Composite;
pub(crate) use convert::{converted, parsed_steps};
pub(crate) use declaration::{Companion, Declaration, Position, Reach};
pub(crate) use effect::{
    Absence, ChainEffect, ChainOption, EffectClaim, EffectsFn, KindEffect, Rise, SnapshotEffect,
};
pub use effect::{Effect, Recorded, StepArguments, StepEffects, foreign_names};
pub(crate) use expressions::{Decompiler, Patterns, compile, pattern_of, regex_of, required_words};
pub use external::ExternalRow;
pub(crate) use external::{external_nodes, external_rows};
pub(crate) use groups::Groups;
pub(crate) use index::Index;
pub(crate) use kinds::{KindList, KindRef};
pub(crate) use meaning::{
    Argument, Denies, Effects, Meaning, Unknown, Upload, does_to_each, parsed, plain_argument,
    require,
};
pub(crate) use media_type::media_type_of;
pub use parameters::{Count, NodeRef, ParameterType, Within};
pub(crate) use parameters::{Percent, invisible_in, parameter, unescape};
pub(crate) use phrase_macro::phrase;
pub use planned::{HELPED_BY_PEERS, PlannedScenario, PlannedStep, RandomFaults, StepRole, VICTIMS};
pub use reads::Reads;
pub(crate) use refusals::{already_in_cluster, lacks_stub};
pub(crate) use role::{Article, RoleRef};
pub(crate) use roughness::{peer_name, roughness_of};
pub(crate) use stub_requests::StubRequests;
pub use subject::Subject;
pub(crate) use subject::{CHAIN, FAUCET, KEY_VALUE, VALUE, unsupported};
pub use table::rows_of;
pub(crate) use table::{cell, cells_of, table_of};
pub(crate) use template::Template;
pub(crate) use topic::Topic;
pub(crate) use value_parameters::{
    CommandText, ConditionText, NodesRef, RequestText, SearchedText, ValueText,
};
