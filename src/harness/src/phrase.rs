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
mod trie;
mod value_parameters;

pub use amount::Amount;
pub use arguments::arguments;
pub(crate) use arguments::{as_expression, groups};
pub use catalogue::PhraseDoc;
pub use composite::Composite;
pub(crate) use convert::{converted, parsed_steps};
pub use declaration::{Companion, Declaration, Position, Reach};
pub(crate) use effect::EffectsFn;
pub use effect::{
    Absence, ChainEffect, ChainOption, Effect, EffectClaim, KindEffect, Recorded, Rise,
    SnapshotEffect, StepArguments, StepEffects, foreign_names,
};
pub(crate) use expressions::{Decompiler, Patterns, regex_of, required_words};
pub use expressions::{compile, pattern_of};
pub use external::{ExternalRow, external_nodes, external_rows};
pub use groups::Groups;
pub use index::Index;
pub use kinds::{KindList, KindRef};
pub(crate) use meaning::Meaning;
pub use meaning::{Argument, Denies, Effects, Unknown, Upload, does_to_each, parsed, require};
pub use media_type::media_type_of;
pub(crate) use parameters::invisible_in;
pub use parameters::{Count, NodeRef, ParameterType, Percent, Within, unescape};
pub use planned::{HELPED_BY_PEERS, PlannedScenario, PlannedStep, RandomFaults, StepRole, VICTIMS};
pub use reads::Reads;
pub use refusals::{already_in_cluster, lacks_stub};
pub(crate) use role::Article;
pub use role::RoleRef;
pub use roughness::{peer_name, roughness_of};
pub use stub_requests::StubRequests;
pub(crate) use subject::{CHAIN, KEY_VALUE, VALUE, unsupported};
pub use subject::{FAUCET, Subject};
pub(crate) use table::cells_of;
pub use table::{cell, rows_of, table_of};
pub use template::Template;
pub use topic::Topic;
pub(crate) use trie::Trie;
pub use value_parameters::{
    CommandText, ConditionText, NodesRef, RequestText, SearchedText, StatusCode, ValueText,
};
