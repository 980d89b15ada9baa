//! Finds phrases by their words, by common synonyms, and by their meanings.

mod synonyms;

use std::{
    collections::{BTreeSet, HashMap},
    sync::LazyLock,
};

use regex::Regex;

use self::synonyms::{SYNONYMS, TERMS};
use super::{PhraseDoc, phrase};

const SUGGESTIONS_MAX: usize = 3;
/// The share of the weight of a step that a suggestion must explain.
const EXPLAINED_MIN: f64 = 0.5;
/// A further suggestion has at least this share of the score of the first.
const SCORE_SHARE_MIN: f64 = 0.85;
/// The weight of a parameter, of a word that no phrase has, and of a synonym. That of other words is their rarity, up to about 6.
const PARAMETER: f64 = 0.8;
const UNKNOWN: f64 = 3.0;
const SYNONYM: f64 = 5.0;
/// What a word counts if it is only in the meaning, and what each further word of a phrase costs.
const IN_MEANING: f64 = 0.3;
const UNASKED: f64 = 0.15;
/// What a synonym counts, so that the own verb of a phrase outweighs it.
const AS_SYNONYM: f64 = 0.9;
/// Words that tell nothing.
const FILLERS: &str = "a across again an and any appear appears are as at be become becomes been by can come comes do does eventually for from get gets go goes happens has have hold holds i in into is it its make must my occur occurs of on perform process remain remains should simulate stay stays still suddenly suffers that the their then there this to trigger was we were when with within";

/// Phrases by their words.
pub(crate) struct Index<'a> {
    entries: Vec<Entry<'a>>,
    /// The weight of each word of a phrase.
    weights: HashMap<String, f64>,
}

struct Entry<'a> {
    expression: &'a str,
    words: BTreeSet<String>,
    /// The words that stand for a part of it, each with the words of that part.
    synonyms: Vec<(String, Vec<String>)>,
    meaning: BTreeSet<String>,
}

/// How well a phrase fits a text.
struct Fit<'a> {
    expression: &'a str,
    score: f64,
    /// The share of the text that its words explain, and the same with its meaning.
    explained: f64,
    related: f64,
}

impl<'a> Index<'a> {
    pub(crate) fn of(expressions: impl Iterator<Item = &'a str>) -> Self {
        let entries = expressions.collect::<BTreeSet<_>>().into_iter();
        let entries: Vec<Entry<'a>> = entries.map(Entry::of).collect();
        let mut weights: HashMap<String, f64> = HashMap::new();
        for word in entries.iter().flat_map(|it| &it.words) {
            *weights.entry(word.clone()).or_default() += 1.0;
        }
        let all = f64::from(u32::try_from(entries.len()).unwrap_or(u32::MAX));
        for (word, uses) in &mut weights {
            *uses = if is_parameter(word) {
                PARAMETER
            } else {
                (1.0 + all / *uses).ln()
            };
        }
        Self { entries, weights }
    }

    /// The phrases that have to do with `text`, the best first.
    pub(crate) fn search(&self, text: &str) -> Vec<&'a str> {
        let related = self.fits(text).into_iter().filter(|it| it.related >= 0.4);
        related.map(|it| it.expression).collect()
    }

    /// The phrases that the undefined step `text` may mean, the best first. None, rather than one that explains little of it.
    pub(crate) fn suggest(&self, text: &str) -> Vec<&'a str> {
        let fits = self.fits(text);
        let least = fits.first().map_or(0.0, |it| it.score * SCORE_SHARE_MIN);
        let good = fits
            .into_iter()
            .filter(|it| it.score >= least && it.explained >= EXPLAINED_MIN);
        good.take(SUGGESTIONS_MAX).map(|it| it.expression).collect()
    }

    fn fits(&self, text: &str) -> Vec<Fit<'a>> {
        let text = with_terms(&phrase(&with_arguments(text)));
        // A path is an argument, whatever its words.
        let text: Vec<&str> = text
            .split(' ')
            .map(|it| if it.contains('/') { "{value}" } else { it })
            .collect();
        let asked = words(&text.join(" "))
            .into_iter()
            .map(|it| self.corrected(it));
        let asked: BTreeSet<String> = asked.collect();
        let fits = self.entries.iter().filter_map(|it| self.fit(it, &asked));
        let mut fits: Vec<Fit<'a>> = fits.collect();
        fits.sort_by(|a, b| b.score.total_cmp(&a.score));
        fits
    }

    /// `None` if only parameters fit.
    fn fit(&self, entry: &Entry<'a>, asked: &BTreeSet<String>) -> Option<Fit<'a>> {
        let mut discount = 0.0;
        let (mut all, mut explained, mut related, mut has_word) = (0.0, 0.0, 0.0, false);
        let mut unasked = entry.words.clone();
        for word in asked {
            let weight = self.weight(word);
            let mut parts = entry
                .synonyms
                .iter()
                .filter(|(it, _)| it == word)
                .peekable();
            all += weight;
            if entry.words.contains(word) || parts.peek().is_some() {
                explained += weight;
                if !entry.words.contains(word) {
                    discount += weight * (1.0 - AS_SYNONYM);
                }
                unasked.remove(word);
                parts
                    .flat_map(|(_, part)| part)
                    .for_each(|it| _ = unasked.remove(it));
            } else if entry.meaning.contains(word) && !is_parameter(word) {
                related += weight;
            } else {
                continue;
            }
            has_word |= !is_parameter(word);
        }
        let unasked: f64 = unasked.iter().map(|it| self.weights[it]).sum();
        has_word.then(|| Fit {
            expression: entry.expression,
            score: explained - discount + IN_MEANING * related - UNASKED * unasked,
            explained: explained / all,
            related: (explained + related) / all,
        })
    }

    fn weight(&self, word: &str) -> f64 {
        match self.weights.get(word) {
            Some(weight) => *weight,
            None if is_parameter(word) => PARAMETER,
            None if self.is_synonym(word) => SYNONYM,
            None => UNKNOWN,
        }
    }

    fn is_synonym(&self, word: &str) -> bool {
        self.entries
            .iter()
            .flat_map(|it| &it.synonyms)
            .any(|(it, _)| it == word)
    }

    /// The word of a phrase that `word` is, with one letter left out, added or swapped. Another letter, or another beginning, makes another word.
    fn corrected(&self, word: String) -> String {
        let is_in_meaning = self.entries.iter().any(|it| it.meaning.contains(&word));
        if word.len() < 3
            || self.weights.contains_key(&word)
            || self.is_synonym(&word)
            || is_in_meaning
        {
            return word;
        }
        let is_slip = |known: &&String| {
            known.chars().next() == word.chars().next()
                && strsim::osa_distance(known, &word) == 1
                && strsim::hamming(known, &word) != Ok(1)
        };
        self.weights
            .keys()
            .filter(is_slip)
            .min()
            .cloned()
            .unwrap_or(word)
    }
}

impl<'a> Entry<'a> {
    fn of(expression: &'a str) -> Self {
        static STEMS: LazyLock<Vec<[Vec<String>; 2]>> = LazyLock::new(|| {
            SYNONYMS
                .iter()
                .map(|(part, others)| [words(part), words(others)])
                .collect()
        });
        let own: BTreeSet<String> = words(expression).into_iter().collect();
        let fitting = STEMS
            .iter()
            .filter(|[part, _]| part.iter().all(|it| own.contains(it)));
        let mut synonyms: Vec<_> = fitting
            .flat_map(|[part, others]| others.iter().map(|it| (it.clone(), part.clone())))
            .collect();
        // An own phrase may say `primary` itself.
        synonyms.extend(
            words(&with_terms(expression))
                .into_iter()
                .map(|it| (it, Vec::new())),
        );
        Self {
            expression,
            words: own,
            synonyms,
            meaning: words(PhraseDoc::of(expression).map_or("", |doc| &doc.meaning))
                .into_iter()
                .collect(),
        }
    }
}

/// `text` with nodes, counts and durations as steps write them.
fn with_arguments(text: &str) -> String {
    static FORMS: LazyLock<[(Regex, &str); 3]> = LazyLock::new(|| {
        [
            (
                r#"(?:(?:node|server|replica|peer) ?-?\d+\b|node "[^"]*"|n\d\b)(?:'s)?"#,
                "NODE_1",
            ),
            (r"(?:\d+|three|four|five)[ -]node\b", "3 nodes"),
            (
                r"\d+ ?(?:ms|s|secs?|min|milliseconds?|hours?)\b",
                "1 second",
            ),
        ]
        .map(|(form, own)| {
            (
                Regex::new(&format!(r"(?i)\b{form}")).expect("the pattern is valid"),
                own,
            )
        })
    });
    FORMS.iter().fold(text.to_owned(), |text, (form, own)| {
        form.replace_all(&text, *own).into_owned()
    })
}

fn with_terms(text: &str) -> String {
    static PATTERNS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
        TERMS
            .iter()
            .map(|(it, _)| {
                Regex::new(&format!(r"(?i-u)\b(?:{it})\b")).expect("the pattern is valid")
            })
            .collect()
    });
    PATTERNS
        .iter()
        .zip(TERMS)
        .fold(text.to_owned(), |text, (pattern, (_, term))| {
            pattern.replace_all(&text, *term).into_owned()
        })
}

/// The stems of the words of `text`. A parameter is one word, and so are those of a kind.
fn words(text: &str) -> Vec<String> {
    static WORD: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\{\w*\}|\p{L}+|%").expect("the expression is valid"));
    let text = text.to_lowercase().replace("(s)", "");
    let words = WORD.find_iter(&text).map(|it| it.as_str());
    let telling = words.filter(|word| !FILLERS.split(' ').any(|it| it == *word));
    let stems = telling.map(|word| match word {
        "{count}" | "{amount}" | "{float}" => "{int}",
        "{nodes}" => "{node}",
        "%" => "{percent}",
        _ => stem(word),
    });
    stems.map(str::to_owned).collect()
}

/// `word` without the endings by which its forms differ.
fn stem(word: &str) -> &str {
    let mut endings = ["ing", "ed", "es", "s", "e"].into_iter();
    let stem = endings.find_map(|it| word.strip_suffix(it).filter(|stem| stem.len() > 2));
    let stem = stem.unwrap_or(word);
    match stem.as_bytes() {
        [.., one, other] if one == other && b"gnpt".contains(one) => &stem[..stem.len() - 1],
        _ => stem,
    }
}

fn is_parameter(word: &str) -> bool {
    word.starts_with('{')
}
