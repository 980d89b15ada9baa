//! The texts of a step that insert recorded values, and the names that earlier steps must have recorded.

use trellis_requests::{Form, SEQUENCE, Tag, Text, template::check_functions};

use super::invisible_in;

/// A text, and how its step uses it.
#[derive(Debug, Clone)]
pub struct Template {
    text: Text,
    place: Place,
    /// Whether it is a condition with `!=`.
    denies: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    /// A part of a request or a command, which also has the variables of the application file.
    Request,
    /// A condition, or a text to compare with or to look for.
    Plain,
    /// A key or a value of a store, which may have any braces.
    Data,
}

impl Template {
    /// A part of a request or a command.
    pub fn of_request(text: impl Into<Text>) -> Self {
        Self::at(Place::Request, text.into())
    }

    /// A text to compare with, or to look for.
    pub fn plain(text: impl Into<Text>) -> Self {
        Self::at(Place::Plain, text.into())
    }

    /// A key or a value of a store, which may have any braces.
    pub fn lenient(text: impl Into<Text>) -> Self {
        Self::at(Place::Data, text.into())
    }

    /// A condition, or a value without an operator.
    pub(super) fn of_condition(text: Text, denies: bool) -> Self {
        Self {
            denies,
            ..Self::plain(text)
        }
    }

    fn at(place: Place, text: Text) -> Self {
        Self {
            text,
            place,
            denies: false,
        }
    }

    /// The names in all of its tags.
    pub(crate) fn inserted(&self) -> impl Iterator<Item = String> {
        self.text.tags().iter().flat_map(|tag| tag.names.clone())
    }

    /// The recorded values that it needs, in a step that `denies` or not.
    ///
    /// # Errors
    /// An unknown function in a request, or a text that is absent whatever the nodes do.
    pub fn names(&self, denies: bool) -> Result<Vec<String>, String> {
        let denies = denies || self.denies;
        match self.place {
            Place::Request => check_functions(self.text.as_str())?,
            Place::Plain if denies => check_can_occur(&self.text)?,
            _ => {}
        }
        let is_needed = |tag: &&Tag| match self.place {
            // The engine computes its other tags, and fails on an unknown name without a default.
            Place::Request => tag.form == Form::Name && tag.content != SEQUENCE,
            Place::Plain => true,
            Place::Data => false,
        };
        let tags = self.text.tags().iter().filter(is_needed);
        Ok(tags.flat_map(|tag| tag.names.clone()).collect())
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
    if let Some(tag) = text.tags().iter().find(|it| it.is_malformed()) {
        return Err(format!(
            "{{{{ {} }}}} is no expression, so the step would pass; correct it, or put text with braces between {{% raw %}} and {{% endraw %}}",
            tag.content
        ));
    }
    let text = text.as_str();
    let variable = text.strip_circumfix("env(", ')');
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
    use super::*;

    #[test]
    fn each_name_of_an_assertion_must_be_recorded() {
        for (template, is_needed) in [
            (Template::plain("{{ a }}"), true),
            (Template::plain("{{ a[0] | lower }}"), true),
            (Template::plain("{% raw %}{{ a }}{% endraw %}"), false),
            (Template::of_request("{{ a }}"), true),
            (Template::of_request("{{ a | default(1) }}"), false),
            (Template::of_request("{{ sequence }}"), false),
            (Template::lenient("{{ a }}"), false),
        ] {
            let expected = Vec::from_iter(is_needed.then(|| "a".to_owned()));
            assert_eq!(template.names(false), Ok(expected), "{template:?}");
        }
    }
}
