//! What a kind, or a file with `extends`, inherits.
//!
//! The fields are merged as they are written. Their parsed form, which has the spans, follows that result.

use std::collections::BTreeMap;

use toml::{Table, Value};

use super::{
    AppFile,
    raw::{RawFile, Spanned},
};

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
        for (key, value) in own {
            match (fields.get_mut(&key), value) {
                (Some(Value::Table(all)), Value::Table(own))
                    if self.merges(&key, &own, has_own_watches) =>
                {
                    all.extend(own);
                }
                (Some(Value::Table(all)), Value::Table(own)) if key == "kinds" => {
                    *all = with_inherited_alarms(all, own);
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

fn with_inherited_alarms(inherited: &Table, mut kinds: Table) -> Table {
    for (name, kind) in &mut kinds {
        if let (Some(alarms), Value::Table(own)) =
            (inherited.get(name).and_then(|it| it.get("alarms")), kind)
        {
            let fields = Table::from_iter([("alarms".to_owned(), alarms.clone())]);
            let written = std::mem::replace(own, fields);
            Heir::Kind.merge(own, written);
        }
    }
    kinds
}

impl AppFile {
    /// Notes on the keys of `identity` and `replica` that it or its kinds do not inherit.
    pub fn dropped_checks(&self) -> &[String] {
        &self.dropped_checks
    }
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
        replace!(faults, membership, binding, chain, needs, tls, kinds);
        replace!(failover_within, phrases, values, env);
        file.inherit_keys(self, own, merged);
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

/// Says which checks of `base` the `heir` has lost in `merged`, although it has not turned their table off.
pub(super) fn dropped_checks(heir: &str, base: &Table, merged: &Table) -> Option<String> {
    let mut dropped = Vec::new();
    for name in ["identity", "replica"] {
        if let (Some(Value::Table(all)), Some(Value::Table(kept))) =
            (base.get(name), merged.get(name))
            && !kept.is_empty()
        {
            let keys = all.keys().filter(|key| !kept.contains_key(*key));
            dropped.extend(keys.map(|key| format!("`{name}.{key}`")));
        }
    }
    (!dropped.is_empty()).then(|| {
        format!(
            "{heir} does not inherit {}; repeat each key that should be checked",
            dropped.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const BASE: &str = "alarms = { fail = ['a'] }
        identity = { node = 's/id', network = 's/net' }
        replica = { term = 's/term', digest = 's/sum' }
        kinds.old = { program = 'old', alarms.fail = ['b'] }";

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
    fn a_kind_that_is_written_again_keeps_only_its_alarms() {
        let file = inherited(Heir::File, "kinds.old.image = 'i'");
        let kind = file.kinds["old"].get_ref();
        assert_eq!((kind.alarms.fail.len(), kind.program.is_some()), (1, false));
    }
}
