//! Finds phrases by their words, by common synonyms, and by their meanings.

mod synonyms;

use std::{
    collections::{BTreeSet, HashMap},
    sync::LazyLock,
};

use regex::{Regex, regex};

use self::synonyms::{SYNONYMS, TERMS};
use super::{PhraseDoc, as_expression};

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
pub struct Index<'a> {
    entries: Vec<Entry<'a>>,
    /// The weight of each word of a phrase.
    weights: HashMap<String, f64>,
    /// For each word, how the entries use it, by their positions.
    uses: HashMap<String, Vec<Use>>,
}

/// Where a phrase has a word.
#[derive(Clone, Copy, PartialEq)]
enum Use {
    Nowhere,
    Meaning,
    Synonym,
    Own,
}

/// A word of a text.
struct Asked<'a> {
    word: &'a str,
    weight: f64,
    uses: &'a [Use],
}

struct Entry<'a> {
    expression: &'a str,
    words: BTreeSet<String>,
    /// The words that stand for a part of it, each with the words of that part.
    synonyms: HashMap<String, Vec<String>>,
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
    /// The index of these expressions.
    pub fn of(expressions: impl Iterator<Item = &'a str>) -> Self {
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
        let mut uses: HashMap<String, Vec<Use>> = HashMap::new();
        for (position, entry) in entries.iter().enumerate() {
            for (word, place) in entry.uses() {
                let unused = || vec![Use::Nowhere; entries.len()];
                uses.entry(word.clone()).or_insert_with(unused)[position] = place;
            }
        }
        Self {
            entries,
            weights,
            uses,
        }
    }

    /// The phrases that have to do with `text`, the best first.
    pub fn search(&self, text: &str) -> Vec<&'a str> {
        let related = self.fits(text).into_iter().filter(|it| it.related >= 0.4);
        related.map(|it| it.expression).collect()
    }

    /// The phrases that the undefined step `text` may mean, the best first. None, rather than one that explains little of it.
    pub fn suggest(&self, text: &str) -> Vec<&'a str> {
        let fits = self.fits(text);
        let least = fits.first().map_or(0.0, |it| it.score * SCORE_SHARE_MIN);
        let good = fits
            .into_iter()
            .filter(|it| it.score >= least && it.explained >= EXPLAINED_MIN);
        good.take(SUGGESTIONS_MAX).map(|it| it.expression).collect()
    }

    fn fits(&self, text: &str) -> Vec<Fit<'a>> {
        let text = with_terms(&as_expression(&with_arguments(text)));
        // A path is an argument, whatever its words.
        let text: Vec<&str> = text
            .split(' ')
            .map(|it| if it.contains('/') { "{value}" } else { it })
            .collect();
        let asked = words(&text.join(" "))
            .into_iter()
            .map(|it| self.corrected(it));
        let asked: BTreeSet<String> = asked.collect();
        let asked = asked.iter().map(|word| Asked {
            word,
            weight: self.weight(word),
            uses: self.uses_of(word),
        });
        let asked: Vec<Asked<'_>> = asked.collect();
        let fits = (0..self.entries.len()).filter_map(|position| self.fit(position, &asked));
        let mut fits: Vec<Fit<'a>> = fits.collect();
        fits.sort_by(|a, b| b.score.total_cmp(&a.score));
        fits
    }

    /// `None` if only parameters fit.
    fn fit(&self, position: usize, asked: &[Asked<'_>]) -> Option<Fit<'a>> {
        let entry = &self.entries[position];
        let mut discount = 0.0;
        let (mut all, mut explained, mut related, mut has_word) = (0.0, 0.0, 0.0, false);
        let mut covered: Vec<&str> = Vec::new();
        for &Asked { word, weight, uses } in asked {
            all += weight;
            match uses.get(position) {
                None | Some(Use::Nowhere) => continue,
                Some(Use::Meaning) => related += weight,
                Some(place) => {
                    explained += weight;
                    if *place == Use::Synonym {
                        discount += weight * (1.0 - AS_SYNONYM);
                    }
                    covered.push(word);
                    let parts = entry.synonyms.get(word).into_iter().flatten();
                    covered.extend(parts.map(String::as_str));
                }
            }
            has_word |= !is_parameter(word);
        }
        if !has_word {
            return None;
        }
        let unasked = entry
            .words
            .iter()
            .filter(|it| !covered.contains(&it.as_str()));
        let unasked: f64 = unasked.map(|it| self.weights[it]).sum();
        Some(Fit {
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
            None if self.uses_of(word).contains(&Use::Synonym) => SYNONYM,
            None => UNKNOWN,
        }
    }

    fn uses_of(&self, word: &str) -> &[Use] {
        self.uses.get(word).map_or(&[], Vec::as_slice)
    }

    /// The word of a phrase that `word` is, with one letter left out, added or swapped. Another letter, or another beginning, makes another word.
    fn corrected(&self, word: String) -> String {
        if word.len() < 3 || self.uses.contains_key(&word) {
            return word;
        }
        let is_slip = |known: &&String| {
            known.chars().next() == word.chars().next()
                && strsim::osa_distance(known, &word) == 1
                && strsim::hamming(known, &word) != Ok(1)
        };
        let meant = self.weights.keys().filter(is_slip).min();
        meant.cloned().unwrap_or(word)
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
        let mut synonyms: HashMap<String, Vec<String>> = HashMap::new();
        for [part, others] in fitting {
            for other in others {
                synonyms
                    .entry(other.clone())
                    .or_default()
                    .extend_from_slice(part);
            }
        }
        // An own phrase may say `primary` itself.
        for word in words(&with_terms(expression)) {
            synonyms.entry(word).or_default();
        }
        Self {
            expression,
            words: own,
            synonyms,
            meaning: words(PhraseDoc::of(expression).map_or("", |doc| &doc.meaning))
                .into_iter()
                .collect(),
        }
    }

    /// Its words, the closest use of each last.
    fn uses(&self) -> impl Iterator<Item = (&String, Use)> {
        let meaning = self.meaning.iter().filter(|it| !is_parameter(it));
        let meaning = meaning.map(|it| (it, Use::Meaning));
        let synonyms = self.synonyms.keys().map(|it| (it, Use::Synonym));
        meaning
            .chain(synonyms)
            .chain(self.words.iter().map(|it| (it, Use::Own)))
    }
}

/// `text` with nodes, counts and durations as steps write them.
fn with_arguments(text: &str) -> String {
    const FORMS: &[(&str, &str)] = &[
        (
            r#"(?:(?:node|server|replica|peer) ?-?\d+\b|node "[^"]*"|n\d\b)(?:'s)?"#,
            "NODE_1",
        ),
        (r"(?:\d+|three|four|five)[ -]node\b", "3 nodes"),
        (
            r"\d+ ?(?:ms|s|secs?|min|milliseconds?|hours?)\b",
            "1 second",
        ),
    ];
    static RULES: LazyLock<Rules> = LazyLock::new(|| Rules::of(FORMS, |it| format!(r"(?i)\b{it}")));
    RULES.apply(text)
}

fn with_terms(text: &str) -> String {
    static RULES: LazyLock<Rules> =
        LazyLock::new(|| Rules::of(TERMS, |it| format!(r"(?i-u)\b(?:{it})\b")));
    RULES.apply(text)
}

/// Patterns with their replacements, which apply in this order.
struct Rules(Vec<(Regex, &'static str)>);

impl Rules {
    fn of(table: &[(&str, &'static str)], pattern: fn(&str) -> String) -> Self {
        let compile = |form| Regex::new(&pattern(form)).expect("the pattern is valid");
        let rules = table.iter().map(|(form, own)| (compile(form), *own));
        Self(rules.collect())
    }

    fn apply(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, (form, own)| {
            form.replace_all(&text, *own).into_owned()
        })
    }
}

/// The stems of the words of `text`. A parameter is one word, and so are those of a kind.
fn words(text: &str) -> Vec<String> {
    let word = regex!(r"\{\w*\}|\p{L}+|%");
    let text = text.to_lowercase().replace("(s)", "");
    let words = word.find_iter(&text).map(|it| it.as_str());
    let telling = words.filter(|word| !FILLERS.split(' ').any(|it| it == *word));
    let stems = telling.map(|word| match word {
        "{count}" | "{amount}" | "{float}" | "{status_code}" => "{int}",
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
