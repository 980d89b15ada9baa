//! Validates the tables `[kinds.NAME]`.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use toml::Table;
use trellis_domain::KindName;
use trellis_requests::conceal_keys;
use trellis_settings::suggest;

use super::{Checked, Checker};
use crate::file::{
    AppFile,
    inheritance::{Heir, dropped_checks},
    phrases::WrittenPhrase,
    raw::{RawFile, Spanned},
    sample::{Neighbours, Outline, output_fields},
    tls::TlsSource,
    written::Written,
};

/// The keys that concern the whole cluster.
const NOT_IN_KINDS: [&str; 11] = [
    "binding",
    "chain",
    "chain_driver",
    "extends",
    "failover_within",
    "redelivery_within",
    "kinds",
    "needs",
    "phrases",
    "tls",
    "version",
];
/// Words that phrases use in the place of a kind or a role.
const RESERVED: [&str; 2] = ["former", "isolated"];

impl Checker<'_> {
    /// Checks the file and all its kinds.
    pub(in crate::file) fn check_with_kinds(&self) -> Checked<AppFile> {
        let (raw, written) = (&self.source.raw, &self.source.written);
        if let Some(after) = &raw.after {
            return Err(self.at(after.span(), "`after` belongs in a table [kinds.NAME]"));
        }
        if let Some(first) = raw.migrate.first() {
            let message = "`migrate` belongs in the table [kinds.NAME] of the new release";
            return Err(self.at(first.span(), message));
        }
        if let Some(table) = raw.kinds.values().find_map(|it| it.promises.as_ref()) {
            let message = "`promises` are those of the whole cluster; move them out of the kind";
            return Err(self.at(table.span(), message));
        }
        let kinds = self.merged(raw, written)?;
        let outlines = kinds.iter();
        let outlines = outlines.map(|(kind, raw)| self.outline(raw, Some(kind)));
        let neighbours = Neighbours {
            kinds: outlines.collect::<Checked<_>>()?,
            needs: self.needed_outlines(raw)?,
        };
        let mut app = self.check(raw, None, &neighbours)?;
        app.written = Written::of(self.source, None);
        let heir = self.source.file().display().to_string();
        let mut notes = Vec::from_iter(app.written.note(&heir, &Written::default()));
        app.phrases = WrittenPhrase::all(self.source);
        let mut files = BTreeMap::new();
        for (kind, merged) in &kinds {
            let mut file = self.check(merged, Some(kind), &neighbours)?;
            file.after = self.after(kind, &kinds)?;
            let own = raw.kinds[kind.as_str()].get_ref();
            file.inherits = (own.program.is_none(), own.image.is_none());
            file.written = Written::of(self.source, Some(kind));
            file.refusal = self.source.refusal_of_kind(kind.as_str());
            let heir = format!("the kind {kind}");
            notes.extend(file.written.note(&heir, &app.written));
            files.insert(kind.clone(), file);
        }
        app.implied_key_notes = notes;
        self.check_roles(raw, &kinds)?;
        // What one kind uses, the cluster has.
        let all = || std::iter::once(&app).chain(files.values());
        let uses_tls = all().any(|file| file.tls.is_some());
        let tls = self
            .given_tls(raw)?
            .or(uses_tls.then_some(TlsSource::Generated));
        let secret_outputs: Vec<String> = all().flat_map(|it| it.secret_outputs.clone()).collect();
        for file in std::iter::once(&mut app).chain(files.values_mut()) {
            file.known.has_tls = tls.is_some();
            file.tls.clone_from(&tls);
            file.secret_outputs.clone_from(&secret_outputs);
        }
        let files = files.into_iter();
        app.kinds = files.map(|(kind, file)| (kind, Arc::new(file))).collect();
        self.check_node_values(&app)?;
        for secret in app.secrets() {
            readable::conceal(&secret);
        }
        conceal_keys(self.text);
        Ok(app)
    }

    pub(super) fn outline(&self, raw: &RawFile, kind: Option<&KindName>) -> Checked<Outline> {
        Ok(Outline {
            kind: kind.cloned(),
            ports: self.ports(raw)?,
            outputs: raw.outputs().cloned().collect(),
            fields: output_fields(self.text),
            secrets: self.secret_outputs.clone(),
        })
    }

    /// Refuses the name of a kind or a role that a phrase could not have.
    pub(super) fn word(&self, name: &str, span: Range<usize>) -> Checked<KindName> {
        let is_letter = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "_-".contains(c);
        let is_word =
            name.starts_with(|c: char| c.is_ascii_lowercase()) && name.chars().all(is_letter);
        let word = name
            .parse()
            .ok()
            .filter(|_| is_word && !RESERVED.contains(&name));
        word.ok_or_else(|| {
            let help = "use lowercase letters, digits, _ and -, and neither former nor isolated";
            let message = format!("{name:?} cannot be the name of a kind or a role");
            self.at(span, message).with_help(help)
        })
    }

    /// Each kind, with the fields that it inherits.
    pub(super) fn merged(
        &self,
        raw: &RawFile,
        written: &Table,
    ) -> Checked<BTreeMap<KindName, RawFile>> {
        let mut merged = BTreeMap::new();
        for (name, kind) in &raw.kinds {
            let keys = written.get("kinds").and_then(|it| it.get(name)?.as_table());
            let keys = keys.cloned().unwrap_or_default();
            if let Some(key) = NOT_IN_KINDS.iter().find(|key| keys.contains_key(**key)) {
                let message = format!("`{key}` is the same for all kinds");
                let help = format!("move it from [kinds.{name}] to the top of the file");
                return Err(self.at(kind.span(), message).with_help(help));
            }
            let mut fields = written.clone();
            Heir::Kind.merge(&mut fields, keys.clone());
            // A kind that ignores a field is refused where it is used, with better advice.
            if self.source.refusal_of_kind(name).is_none()
                && let Some(dropped) = dropped_checks(written, &fields)
            {
                let message = dropped.message(&format!("the kind {name}"));
                return Err(self.at(kind.span(), message).with_help(dropped.help()));
            }
            let mut file = raw.overridden(kind.get_ref(), &keys, &fields);
            file.drop_uses_of_lost_ports(raw, kind.get_ref());
            merged.insert(self.word(name, kind.span())?, file);
        }
        Ok(merged)
    }

    fn after(
        &self,
        kind: &KindName,
        kinds: &BTreeMap<KindName, RawFile>,
    ) -> Checked<Vec<KindName>> {
        let direct = |kind: &KindName| -> Checked<Vec<KindName>> {
            let Some(after) = &kinds[kind].after else {
                return Ok(Vec::new());
            };
            let find = |name: &String| {
                let found = kinds.keys().find(|known| known.as_str() == name);
                found.cloned().ok_or_else(|| {
                    let help = suggest(name, kinds.keys().map(KindName::as_str));
                    let span = self.span_of(&after.span(), name);
                    self.at(span, format!("unknown kind {name:?}"))
                        .with_help(help)
                })
            };
            after.names().iter().map(find).collect()
        };
        // All earlier kinds, because a cluster need not have those in between.
        let (mut earlier, mut open) = (Vec::new(), direct(kind)?);
        while let Some(next) = open.pop() {
            if next == *kind {
                let span = kinds[kind].after.as_ref().map_or(0..0, Spanned::span);
                return Err(self.at(span, format!("{kind} would start after itself")));
            }
            if !earlier.contains(&next) {
                open.extend(direct(&next)?);
                earlier.push(next);
            }
        }
        Ok(earlier)
    }

    /// Refuses a value of a single node that replaces none, and that no template reads.
    fn check_node_values(&self, app: &AppFile) -> Checked {
        let files = || app.all_kinds();
        let known = || files().flat_map(|file| file.values.keys());
        let is_used = |name: &String| {
            known().any(|it| it == name) || files().any(|file| file.written.may_read_value(name))
        };
        for (node, values) in files().flat_map(|file| &file.node_values) {
            if let Some(name) = values.keys().find(|name| !is_used(name)) {
                let entry = self.text.find(&format!("nodes.{node}")).unwrap_or_default();
                let span = self.span_of(&(entry..self.text.len()), name);
                let message = format!("no template reads the value {name} of {node}");
                let help = suggest(name, known().map(String::as_str));
                return Err(self.at(span, message).with_help(help));
            }
        }
        Ok(())
    }

    /// A role is one condition on all nodes that can have it.
    fn check_roles(&self, raw: &RawFile, kinds: &BTreeMap<KindName, RawFile>) -> Checked {
        let mut seen = BTreeMap::new();
        let files = std::iter::once(raw).chain(kinds.values());
        for (name, text) in files.flat_map(|file| &file.roles) {
            if raw.kinds.contains_key(name) {
                let message = format!("{name} is the name of a role and of a kind");
                let help = "rename one: a kind is how a node starts, a role is what it reports";
                return Err(self.at(text.span(), message).with_help(help));
            }
            if seen.insert(name, text).is_some_and(|other| other != text) {
                let message = format!("the role {name} has different conditions");
                let help = "write the same condition, and give each kind its own `watch` for it";
                return Err(self.at(text.span(), message).with_help(help));
            }
        }
        Ok(())
    }
}
