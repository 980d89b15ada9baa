//! The texts of a step that insert recorded values, and what becomes of a name that no step has recorded.

use trellis_apps::{Form, SEQUENCE, Tag, Text, check_functions};

use super::invisible_in;

/// A text, and how its step uses it.
#[derive(Debug, Clone)]
pub(crate) struct Template {
    text: Text,
    place: Place,
    /// The tags that begin before this byte are code, because they are in a filter or outside quotes.
    code_end: usize,
    /// Whether it is a condition with `!=`.
    pub(super) denies: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    /// A part of a request or a command, which also has the variables of the application file.
    Request,
    /// A filter, a pointer, or an unquoted value of a condition.
    Code,
    /// A text to compare with or to look for.
    Plain,
    /// A key or a value of a store, which may have any braces.
    Data,
}

/// What becomes of a tag whose name no step has recorded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unrecorded {
    Refused,
    /// It is refused if it resembles a recorded name, or is recorded later. Otherwise it is text, with a note.
    Doubtful,
    /// It is text, with a note.
    Noted,
    /// It is left as it is.
    Ignored,
}

impl Unrecorded {
    /// The table in `reference/requests.md`.
    fn of(form: Form, place: Place, denies: bool) -> Self {
        match (form, place, denies) {
            (_, Place::Data, _) => Self::Ignored,
            (Form::Name, ..) | (_, Place::Code, _) | (Form::Field, Place::Plain, true) => {
                Self::Refused
            }
            (_, Place::Request, _) => Self::Ignored,
            (_, Place::Plain, true) => Self::Doubtful,
            (_, Place::Plain, false) => Self::Noted,
        }
    }
}

impl Template {
    pub(crate) fn of_request(text: impl Into<Text>) -> Self {
        Self::at(Place::Request, text.into())
    }

    pub(crate) fn plain(text: impl Into<Text>) -> Self {
        Self::at(Place::Plain, text.into())
    }

    pub(crate) fn lenient(text: impl Into<Text>) -> Self {
        Self::at(Place::Data, text.into())
    }

    /// A condition, or a value without an operator.
    pub(super) fn of_condition(text: Text, denies: bool) -> Self {
        Self {
            code_end: text.end_of_code(),
            denies,
            ..Self::plain(text)
        }
    }

    fn at(place: Place, text: Text) -> Self {
        Self {
            text,
            place,
            code_end: 0,
            denies: false,
        }
    }

    /// The names in its tags, in a step that `denies` or not.
    ///
    /// # Errors
    /// An unknown function in a request, or a text that is absent whatever the nodes do.
    pub(crate) fn names(&self, denies: bool) -> Result<Vec<(String, Unrecorded)>, String> {
        let denies = denies || self.denies;
        match self.place {
            Place::Request => check_functions(self.text.as_str())?,
            Place::Plain if denies => check_can_occur(&self.text)?,
            _ => {}
        }
        let mut names = Vec::new();
        for tag in self.text.tags() {
            let is_code = tag.start() < self.code_end;
            let place = if is_code { Place::Code } else { self.place };
            let fate = Unrecorded::of(tag.form, place, denies);
            let is_given = |name: &&String| place == Place::Request && *name == SEQUENCE;
            let own = tag.names.iter().filter(|name| !is_given(name));
            names.extend(own.map(|name| (name.clone(), fate)));
        }
        Ok(names)
    }
}

/// Refuses a variable that only requests have, and an invisible character.
fn check_can_occur(text: &Text) -> Result<(), String> {
    let is_unfilled =
        |it: &&Tag| it.form == Form::Environment || it.form == Form::Field && !it.is_closed;
    if let Some(tag) = text.tags().iter().find(is_unfilled) {
        return Err(format!(
            "{{{{ {} }}}} is filled in only in requests and commands, so the step would pass; record the value, or write it out",
            tag.content
        ));
    }
    let text = text.as_str();
    let variable = text
        .strip_prefix("env(")
        .and_then(|it| it.strip_suffix(')'));
    if let Some(name) = variable.filter(|name| std::env::var_os(name).is_some()) {
        return Err(format!(
            "{text} reads the variable only in a table or as an argument of your own phrase, so the step would pass; write `I run \"printenv {name}\" on NODE_1` and `I record / of the answer as secret \"value\"`, and use {{{{ value }}}} here"
        ));
    }
    invisible_in(text).map_or(Ok(()), |found| {
        Err(format!(
            "the text has the invisible character {found}, so it would hardly match, and the step would pass; type a plain space, or use a part of the text without it"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::{Unrecorded::*, *};

    #[test]
    fn an_unrecorded_name_is_refused_or_stays_text() {
        let plain = |text: &str| Template::plain(text);
        let condition = |text: &str| Template::of_condition(text.into(), false);
        for (template, denies, expected) in [
            (plain("{{ a }}"), false, Some(Refused)),
            (condition(r#"`.b == "{{ a[0] }}"`"#), false, Some(Refused)),
            (condition("/b = {{ a[0] }}"), false, Some(Refused)),
            (plain("{{ a.b }}"), true, Some(Refused)),
            (plain("{{ a[0] }}"), true, Some(Doubtful)),
            (plain("{{ a.b }}"), false, Some(Noted)),
            (condition(r#"/b = "{{ a[0] }}""#), false, Some(Noted)),
            (plain("{% raw %}{{ a }}{% endraw %}"), true, None),
            (Template::of_request("{{ a }}"), false, Some(Refused)),
            (Template::of_request("{{ a.b }}"), true, Some(Ignored)),
            (Template::of_request("{{ sequence }}"), false, None),
            (Template::lenient("{{ a }}"), false, Some(Ignored)),
        ] {
            let expected = Vec::from_iter(expected.map(|it| ("a".to_owned(), it)));
            assert_eq!(template.names(denies), Ok(expected), "{template:?}");
        }
    }
}
