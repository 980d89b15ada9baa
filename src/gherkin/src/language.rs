//! Languages: the keywords of each, read once from the data of the Cucumber project.

use std::{cmp::Reverse, collections::HashMap, sync::LazyLock};

use serde::Deserialize;

use crate::StepType;

const DATA: &str = include_str!("../languages/languages.json");

static LANGUAGES: LazyLock<HashMap<&'static str, Language>> = LazyLock::new(|| {
    let data: HashMap<&'static str, Keywords<'static>> =
        serde_json::from_str(DATA).expect("the data of the languages is part of this crate");
    let languages = data.into_iter();
    languages
        .map(|(name, keywords)| (name, Language::new(name, keywords)))
        .collect()
});

/// The keywords of a language, as the data lists them.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Keywords<'a> {
    #[serde(borrow)]
    pub(crate) feature: Vec<&'a str>,
    pub(crate) background: Vec<&'a str>,
    pub(crate) rule: Vec<&'a str>,
    pub(crate) scenario: Vec<&'a str>,
    pub(crate) scenario_outline: Vec<&'a str>,
    pub(crate) examples: Vec<&'a str>,
    given: Vec<&'a str>,
    when: Vec<&'a str>,
    then: Vec<&'a str>,
    and: Vec<&'a str>,
    but: Vec<&'a str>,
}

/// A language that features can be written in.
#[derive(Debug)]
pub(crate) struct Language {
    pub(crate) name: &'static str,
    pub(crate) titles: Keywords<'static>,
    /// The keywords of steps, the longest first: one may begin with another.
    steps: Vec<(&'static str, Option<StepType>)>,
}

impl Language {
    /// The language that is called `name`, such as `en`.
    pub(crate) fn find(name: &str) -> Option<&'static Self> {
        LANGUAGES.get(name)
    }

    fn new(name: &'static str, keywords: Keywords<'static>) -> Self {
        let types = [
            (&keywords.given, Some(StepType::Context)),
            (&keywords.when, Some(StepType::Action)),
            (&keywords.then, Some(StepType::Outcome)),
            (&keywords.and, None),
            (&keywords.but, None),
        ];
        let mut steps: Vec<(&'static str, Option<StepType>)> = Vec::new();
        for (keywords, step_type) in types {
            for keyword in keywords {
                match steps.iter_mut().find(|(known, _)| known == keyword) {
                    Some((_, known)) if *known == step_type => {}
                    // Such as `*`, which is a keyword of each type.
                    Some((_, known)) => *known = Some(StepType::Unknown),
                    None => steps.push((keyword, step_type)),
                }
            }
        }
        steps.sort_by_key(|(keyword, _)| Reverse(keyword.len()));
        Self {
            name,
            titles: keywords,
            steps,
        }
    }

    /// The keyword of a step that `text` begins with, and its type.
    pub(crate) fn step_keyword(&self, text: &str) -> Option<(&'static str, Option<StepType>)> {
        let mut steps = self.steps.iter();
        steps
            .find(|(keyword, _)| text.starts_with(keyword))
            .copied()
    }
}
