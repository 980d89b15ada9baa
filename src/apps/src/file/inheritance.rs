//! What a kind, or a file with `extends`, inherits.
//!
//! The fields are merged as they are written. Their parsed form, which has the spans, follows that result.

mod losses;

use std::collections::BTreeMap;

use toml::{Table, Value};

pub(super) use self::losses::{IgnoredField, dropped_checks, ignored_fields};
use super::raw::{RawFile, Spanned};

/// The checks of a kind that depend on its program, and can name its other fields.
const BOUND_CHECKS: [&str; 3] = ["ready", "identity", "replica"];
/// The fields with such names.
const NAMED: [&str; 8] = [
    "ports", "watch", "requests", "secrets", "client", "init", "needs", "tls",
];

/// What inherits the fields of a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Heir {
    Kind,
    File,
}

impl Heir {
    /// Puts its `own` fields in place of the inherited `fields`.
    pub(super) fn merge(self, fields: &mut Table, own: Table) {
        let has_own_watches = own.contains_key("watch");
        let keeps_names = NAMED.iter().all(|it| !own.contains_key(*it));
        // `replica.leader` needs that role, so the inherited table would make the file invalid.
        let drops_leader = own.contains_key("roles") && entry(&own, "roles", "leader").is_none();
        if drops_leader
            && own.contains_key("replica")
            && entry(fields, "replica", "leader").is_some_and(|it| !is_turned_off(it))
        {
            fields.remove("replica");
        }
        let mut defaults = fields.clone();
        defaults.retain(|key, _| ["program", "image"].contains(&key));
        for (key, value) in own {
            match (fields.get_mut(&key), value) {
                (Some(Value::Table(all)), Value::Table(mut own))
                    if self.merges(&key, &own, has_own_watches) =>
                {
                    if key == "alarms" {
                        add_inherited_alarms(all, &mut own);
                    }
                    all.extend(own);
                }
                (Some(Value::Table(all)), Value::Table(own)) if key == "kinds" => {
                    *all = with_inherited_checks(all, own, &defaults, keeps_names);
                }
                (_, value) => _ = fields.insert(key, value),
            }
        }
    }

    /// Whether its `own` table `key` adds to the inherited one. An empty table of checks turns them off.
    fn merges(self, key: &str, own: &Table, has_own_watches: bool) -> bool {
        match key {
            "values" | "env" | "phrases" => true,
            _ if own.is_empty() => false,
            "alarms" => true,
            // Their values are those of the inherited watches.
            "identity" => !has_own_watches,
            // A kind such as a witness may have no data to compare.
            "replica" => !has_own_watches && self == Self::File,
            _ => false,
        }
    }
}

/// Adds the `inherited` patterns of `alarms.fail` to the `own` ones.
/// An empty list turns all of them off.
fn add_inherited_alarms(inherited: &Table, own: &mut Table) {
    if let (Some(Value::Array(inherited)), Some(Value::Array(own))) =
        (inherited.get("fail"), own.get_mut("fail"))
        && !own.is_empty()
    {
        own.retain(|pattern| !inherited.contains(pattern));
        own.splice(..0, inherited.iter().cloned());
    }
}

/// Whether this entry of `identity` or `replica` only turns the inherited one off.
pub(super) fn is_turned_off(value: &Value) -> bool {
    value.as_str() == Some("")
}

/// The `kinds` of a file, of which each that is written again keeps the checks of the `inherited` one that still fit.
///
/// A check that names what the file has replaced would make it invalid.
fn with_inherited_checks(
    inherited: &Table,
    mut kinds: Table,
    defaults: &Table,
    keeps_names: bool,
) -> Table {
    for (name, kind) in &mut kinds {
        let (Some(Value::Table(base)), Value::Table(own)) = (inherited.get(name), kind) else {
            continue;
        };
        let mut values = base.get("values").and_then(Value::as_table).into_iter();
        let has_its_values =
            values.all(|all| all.keys().all(|it| entry(own, "values", it).is_some()));
        let mut same = NAMED.iter().chain(&["program", "image"]);
        let fits = keeps_names
            && has_its_values
            && same.all(|it| {
                base.get(*it).or(defaults.get(*it)) == own.get(*it).or(defaults.get(*it))
            });
        let mut checks = base.clone();
        checks.retain(|key, _| key == "alarms" || fits && BOUND_CHECKS.contains(&key));
        let written = std::mem::replace(own, checks);
        Heir::Kind.merge(own, written);
    }
    kinds
}

impl RawFile {
    /// This file with the fields of an `heir`. Those are written as `own`, and [`Heir::merge`] has made `merged` of them.
    pub(super) fn overridden(&self, heir: &Self, own: &Table, merged: &Table) -> Self {
        let mut file = self.clone();
        macro_rules! replace {
            ($($field:ident),+) => {
                $(if own.contains_key(stringify!($field)) {
                    file.$field.clone_from(&heir.$field);
                })+
            };
        }
        replace!(program, image, install, args, ports, files, nodes, secrets);
        replace!(init, setup, stop, ready, answer_within, requests, watch);
        replace!(roles, replica, client, identity, after, watch_every, alarms);
        replace!(faults, membership, binding, chain, needs, tls, kinds, error);
        replace!(failover_within, redelivery_within, phrases, values, env);
        replace!(migrate, logs, chain_driver, after_start, checks, release);
        replace!(promises, reset, ready_within, protos);
        file.inherit_keys(self, own, merged);
        file.replica.retain(|_, value| !value.is_empty());
        file.identity.node.take_if(|value| value.is_empty());
        file.identity.network.take_if(|value| value.is_empty());
        file
    }

    /// Takes from `base` each key of a table that is in `merged` and not in `own`.
    fn inherit_keys(&mut self, base: &Self, own: &Table, merged: &Table) {
        let is_inherited = |table: &str, key: &str| {
            entry(merged, table, key).is_some() && entry(own, table, key).is_none()
        };
        macro_rules! inherit {
            ($($table:ident.$key:ident),+) => {
                $(if is_inherited(stringify!($table), stringify!($key)) {
                    self.$table.$key.clone_from(&base.$table.$key);
                })+
            };
        }
        inherit!(alarms.fail, alarms.allow, identity.node, identity.network);
        if entry(own, "alarms", "fail").is_some() && !self.alarms.fail.is_empty() {
            let inherited = &base.alarms.fail;
            let patterns = &mut self.alarms.fail;
            patterns.retain(|pattern| !inherited.contains(pattern));
            patterns.splice(..0, inherited.iter().cloned());
        }
        let is_merged = |table| own.get(table) != merged.get(table);
        if is_merged("replica") {
            add_missing(&mut self.replica, &base.replica);
        }
        if is_merged("env") {
            add_missing(&mut self.env, &base.env);
        }
        if is_merged("phrases") {
            add_missing(&mut self.phrases, &base.phrases);
        }
        if is_merged("values") {
            let own = std::mem::replace(&mut self.values, base.values.clone());
            self.values.extend(own);
        }
        for (name, kind) in &mut self.kinds {
            let written = |fields| entry(fields, "kinds", name)?.as_table();
            if let (Some(base), Some(own), Some(merged)) =
                (base.kinds.get(name), written(own), written(merged))
            {
                let mut fields = kind.get_ref().clone();
                if merged.contains_key("ready") && !own.contains_key("ready") {
                    fields.ready.clone_from(&base.ready);
                }
                fields.inherit_keys(base.get_ref(), own, merged);
                *kind = Spanned::new(kind.span(), fields);
            }
        }
    }
}

fn entry<'a>(fields: &'a Table, table: &str, key: &str) -> Option<&'a Value> {
    fields.get(table)?.get(key)
}

fn add_missing<K: Ord + Clone, V: Clone>(own: &mut BTreeMap<K, V>, inherited: &BTreeMap<K, V>) {
    for (key, value) in inherited {
        own.entry(key.clone()).or_insert_with(|| value.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BASE: &str = "alarms = { fail = ['a'] }
        identity = { node = 's/id', network = 's/net' }
        replica = { term = 's/term', digest = 's/sum' }
        kinds.old = { program = 'old', alarms.fail = ['b'], ready = ['GET /'] }";

    fn inherited(heir: Heir, own: &str) -> RawFile {
        let mut merged = BASE.parse().unwrap();
        heir.merge(&mut merged, own.parse().unwrap());
        let base: RawFile = toml::from_str(BASE).unwrap();
        base.overridden(
            &toml::from_str(own).unwrap(),
            &own.parse().unwrap(),
            &merged,
        )
    }

    #[test]
    fn a_check_is_lost_only_where_a_file_says_so() {
        let changes = "alarms.allow = ['c']\nidentity.node = 's/x'\nreplica.term = 's/x'";
        for (heir, own, expected) in [
            (Heir::File, changes, (1, true, 2)),
            (Heir::Kind, changes, (1, true, 1)),
            (
                Heir::File,
                &format!("{changes}\nwatch.s = 'GET /'"),
                (1, false, 1),
            ),
            (
                Heir::File,
                "alarms = {}\nidentity = {}\nreplica = {}",
                (0, false, 0),
            ),
            (Heir::Kind, "alarms.fail = []", (0, true, 2)),
            (Heir::Kind, "alarms.fail = ['b']", (2, true, 2)),
            (Heir::File, "alarms.fail = ['b', 'a']", (2, true, 2)),
            (
                Heir::File,
                "identity.network = ''\nreplica.digest = ''",
                (1, false, 1),
            ),
        ] {
            let file = inherited(heir, own);
            assert_eq!(
                (
                    file.alarms.fail.len(),
                    file.identity.network.is_some(),
                    file.replica.len()
                ),
                expected,
                "{own}"
            );
        }
    }

    #[test]
    fn a_kind_that_is_written_again_keeps_the_checks_that_fit() {
        for (own, keeps_ready) in [
            ("kinds.old = { program = 'old', args = ['-v'] }", true),
            ("kinds.old.image = 'i'", false),
        ] {
            let file = inherited(Heir::File, own);
            let kind = file.kinds["old"].get_ref();
            assert_eq!(kind.alarms.fail.len(), 1, "{own}");
            assert_eq!(kind.ready.is_some(), keeps_ready, "{own}");

            let mut merged = BASE.parse().unwrap();
            Heir::File.merge(&mut merged, own.parse().unwrap());
            let dropped = dropped_checks(&BASE.parse().unwrap(), &merged);
            assert_eq!(dropped.is_none(), keeps_ready, "{own}");
        }
    }
}
