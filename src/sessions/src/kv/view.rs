//! The view of replicas: the last answer of each node, and the leader that a quorum agrees on.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use trellis_domain::NodeName;
use trellis_report::{Fact, LeaderFact};

/// The shown length of a digest.
const DIGEST_CHARS_MAX: usize = 24;

/// The last answer of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemberView {
    /// Whether it answered the last poll.
    pub answers: bool,
    /// Leader, follower, learner or candidate; or why it does not answer.
    pub role: String,
    /// Its term.
    pub term: u64,
    /// The leader that it follows.
    pub leader: Option<NodeName>,
    /// The index of the last log entry that it applied.
    pub applied: Option<u64>,
    /// The voters that it knows.
    pub voters: BTreeSet<NodeName>,
    /// A digest of its keys and values.
    pub digest: String,
    /// How many keys it has.
    pub keys: u64,
}

/// The last answers of all running nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReplicaView {
    /// The leader that a quorum of the voters follows in one term.
    pub leader: Option<NodeName>,
    /// The highest term seen.
    pub term: u64,
    /// Every running node.
    pub members: BTreeMap<NodeName, MemberView>,
}

impl ReplicaView {
    /// Whether each of `nodes` answered. A port may omit a node for which it has no client.
    pub fn has_answers_of(&self, nodes: &[NodeName]) -> bool {
        let answers = |node| self.members.get(node).is_some_and(|member| member.answers);
        nodes.iter().all(answers)
    }

    /// The nodes that answered.
    pub(super) fn answering(&self) -> impl Iterator<Item = &NodeName> {
        let members = self.members.iter();
        members.filter_map(|(name, member)| member.answers.then_some(name))
    }

    /// Whether all running nodes answer and hold the same keys and values, as of the same log entry.
    pub fn is_replicated(&self) -> bool {
        let mut states = self
            .members
            .values()
            .map(|member| (&member.digest, member.applied));
        let Some(first) = states.next() else {
            return false;
        };
        self.members.values().all(|member| member.answers) && states.all(|state| state == first)
    }

    /// The nodes that say that they lead.
    #[doc(hidden)]
    pub fn claimants(&self) -> Vec<&NodeName> {
        let members = self.members.iter();
        let leading = members.filter(|(_, it)| it.answers && it.role == "leader");
        leading.map(|(name, _)| name).collect()
    }

    /// Who leads, in words.
    #[doc(hidden)]
    pub fn leadership(&self) -> String {
        match (&self.leader, &self.claimants()[..]) {
            (Some(leader), _) => format!("leader {leader}"),
            (None, [] | [_]) => "no leader with a quorum".to_owned(),
            (None, [one, other]) => format!("{one} and {other} both lead"),
            (None, all) => format!("{} nodes lead", all.len()),
        }
    }

    /// The leader, for the record of the run.
    pub(super) fn fact(&self) -> Fact {
        let member = self.leader.as_ref().and_then(|name| self.members.get(name));
        let fact = LeaderFact {
            leader: self.leader.as_ref().map(ToString::to_string),
            term: member.map(|leader| leader.term),
        };
        Fact::new("leader", None, fact)
    }

    /// Whether every running node answers and follows the agreed leader in one term.
    pub fn all_follow_the_leader(&self) -> bool {
        self.leader.is_some()
            && self.members.values().all(|member| {
                member.answers && member.leader == self.leader && member.term == self.term
            })
    }
}

/// One line for each node.
impl fmt::Display for ReplicaView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // An application file need not define terms, or the values below.
        let term = |words: &str, term: u64| match self.term {
            0 => String::new(),
            _ => format!("{words} {term}"),
        };
        let words = if self.leader.is_some() {
            " in term"
        } else {
            ", highest term"
        };
        write!(f, "{}{}", self.leadership(), term(words, self.term))?;
        for (name, member) in &self.members {
            if !member.answers {
                write!(f, "\n  {name}: no answer ({})", member.role)?;
                continue;
            }
            let leader = member.leader.as_ref().map_or("no leader", NodeName::as_str);
            let (role, term) = (&member.role, term(" in term", member.term));
            write!(f, "\n  {name}: {role}{term}, follows {leader}")?;
            if let Some(index) = member.applied {
                write!(f, ", applied {index}")?;
            }
            if member.keys > 0 {
                write!(f, ", {} keys", member.keys)?;
            }
            if !member.digest.is_empty() {
                let digest = &member.digest;
                let more = if digest.chars().count() > DIGEST_CHARS_MAX {
                    ".."
                } else {
                    ""
                };
                write!(f, ", digest {digest:.DIGEST_CHARS_MAX$}{more}")?;
            }
            if !member.voters.is_empty() {
                write!(f, ", {} voters", member.voters.len())?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(leader: &str, term: u64, digest: &str) -> MemberView {
        MemberView {
            answers: true,
            role: "follower".into(),
            term,
            leader: Some(leader.parse().unwrap()),
            applied: Some(7),
            digest: digest.into(),
            ..MemberView::default()
        }
    }

    fn view(members: &[(&str, MemberView)]) -> ReplicaView {
        ReplicaView {
            leader: Some("A".parse().unwrap()),
            term: 2,
            members: members
                .iter()
                .map(|(n, m)| (n.parse().unwrap(), m.clone()))
                .collect(),
        }
    }

    #[test]
    fn replicas_agree_only_when_all_of_them_do() {
        assert!(!ReplicaView::default().is_replicated());
        let same = view(&[("A", member("A", 2, "x")), ("B", member("A", 2, "x"))]);
        assert!(same.is_replicated() && same.all_follow_the_leader());
        let other = view(&[("A", member("A", 2, "x")), ("B", member("A", 2, "y"))]);
        assert!(!other.is_replicated());
        let behind = MemberView {
            applied: Some(6),
            ..member("A", 2, "x")
        };
        assert!(!view(&[("A", member("A", 2, "x")), ("B", behind)]).is_replicated());
        let silent = MemberView {
            answers: false,
            ..member("A", 2, "x")
        };
        assert!(!view(&[("A", member("A", 2, "x")), ("B", silent)]).is_replicated());
    }

    #[test]
    fn a_node_in_an_old_term_does_not_follow() {
        let stale = view(&[("A", member("A", 2, "x")), ("B", member("A", 1, "x"))]);
        assert!(!stale.all_follow_the_leader());
    }
}
