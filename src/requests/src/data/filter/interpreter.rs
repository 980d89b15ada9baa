//! Compiles and runs jq filters. Running one is safe only in a worker process.

use std::{
    collections::{HashMap, hash_map::Entry},
    sync::LazyLock,
};

use jaq_core::{
    Compiler, Ctx, Vars,
    data::JustLut,
    load::{Arena, File, Loader},
};
use jaq_json::{Num, Val, read};
use readable::shortened;
use regex::Regex;

use super::{
    Bindings, REMEMBERED_MAX,
    library::{self, Library},
    lists::Lists,
};
use crate::data::{
    json::{self, Value},
    text::{BYTES_MAX, TextForm, table_of},
};

/// Replaces each `null` of an answer, to see where the filter puts it.
const REPORTED_NULL: &str = "\0null";
/// The number of characters of an error, which may quote the whole answer.
const SHOWN_CHARS_MAX: usize = 300;

/// Replaces the `tonumber` of jaq, which reads only the `0` of `"0x14"`.
const TO_NUMBER: &str = r#"
def tonumber:
  . as $text
  | def invalid: error("cannot parse \($text | tojson) as a number");
    def digit: if 48 <= . and . <= 57 then . - 48 elif 97 <= . and . <= 102 then . - 87 else invalid end;
    if isnumber then .
    elif isstring | not then invalid
    elif length > 2 and (.[:2] | ascii_downcase) == "0x"
    then reduce (.[2:] | ascii_downcase | explode[] | digit) as $digit (0; . * 16 + $digit)
    else (try [fromjson] catch []) | if length == 1 and (.[0] | isnumber) then .[0] else invalid end
    end;
"#;

/// Replaces the `contains` of jaq, for which a list lacks every text. As in jq, that is an error.
const CONTAINS: &str = r#"
def plain_contains($part): contains($part);
def contains($part):
  if (isarray or isobject) and type != ($part | type)
  then error("cannot look for a \($part | type) in an \(type); apply `contains` to its items, or write `tojson` before it")
  else plain_contains($part) end;
"#;

/// Replaces `length`, which is 0 for the `null` of a misspelt key. The string is [`REPORTED_NULL`].
const STRICT_LENGTH: &str = r#"
def plain_length: length;
def length: if . == null then error("null has no strict length") elif . == "\u0000null" then 0 else plain_length end;
"#;
/// The error of that definition.
const NO_LENGTH: &str = "null has no strict length";

type Compiled = jaq_core::Filter<JustLut<Val>>;

/// A filter with its variables.
struct Program<'a> {
    code: &'a str,
    bindings: &'a Bindings,
    /// Those of `bindings`, in their order.
    values: Vec<Val>,
}

/// The state of a worker.
#[derive(Default)]
pub(crate) struct Interpreter {
    /// The compiled filters, by their code and whether `length` is strict.
    filters: HashMap<(String, bool), Compiled>,
    lists: Lists,
}

impl Interpreter {
    /// The result of the filter `code` for the answer `text`, as [`json::sent`] writes it.
    pub(crate) fn run(
        &mut self,
        code: &str,
        bindings: &Bindings,
        text: &str,
        form: TextForm,
        is_plain_jq: bool,
    ) -> Result<String, String> {
        let (input, other) = match form {
            TextForm::Messages => (self.lists.parse(text)?, None),
            TextForm::String | TextForm::Table => inputs(code, text, form)?,
        };
        let values = bindings.values().map(|json| parse(json));
        let program = Program {
            code,
            bindings,
            values: values.collect::<Result<_, _>>()?,
        };
        let result = self.run_on(&program, &input, is_plain_jq);
        result.or_else(|error| {
            // A probe for a key reports its result as an error.
            let other = other.filter(|_| !error.contains(super::keys::MET));
            let result = other.and_then(|it| self.run_on(&program, &it, is_plain_jq).ok());
            result.ok_or(error)
        })
    }

    fn run_on(
        &mut self,
        program: &Program,
        input: &Val,
        is_plain_jq: bool,
    ) -> Result<String, String> {
        if !is_plain_jq && self.measures_missing_key(program, input)? {
            return Ok(json::sent(&Value::Missing));
        }
        let filter = self.compiled(program, false)?;
        let Some(result) = only_result(filter, program, input.clone())? else {
            return Ok(json::sent(&Value::Missing));
        };
        // jq gives null for a key that does not exist. A second run shows which nulls come from the answer.
        let traced = (has_null(&result) && has_null(input))
            .then(|| only_result(filter, program, with_traced_nulls(input)).ok()?)
            .flatten();
        let result = json::sent(&to_value(&result, traced.as_ref(), 0)?);
        if result.len() > BYTES_MAX {
            return Err(format!(
                "its result is larger than the limit of {BYTES_MAX} bytes"
            ));
        }
        Ok(result)
    }

    /// Whether the filter takes the `length` of a `null` that `input` does not have.
    fn measures_missing_key(&mut self, program: &Program, input: &Val) -> Result<bool, String> {
        if !program.code.contains("length") {
            return Ok(false);
        }
        let strict = self.compiled(program, true)?;
        let measures_null =
            only_result(strict, program, input.clone()).is_err_and(|it| it.contains(NO_LENGTH));
        Ok(measures_null && only_result(strict, program, with_traced_nulls(input)).is_err())
    }

    fn compiled(&mut self, program: &Program, is_strict: bool) -> Result<&Compiled, String> {
        // Otherwise earlier filters would use up the memory of this one.
        if self.filters.len() >= REMEMBERED_MAX {
            self.filters.clear();
        }
        Ok(
            match self.filters.entry((program.code.to_owned(), is_strict)) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    entry.insert(compile(program.code, program.bindings, is_strict)?)
                }
            },
        )
    }
}

const QUOTING_ADVICE: &str = r#"; in an application file, write a recorded text as "{{ name }}", and a number as ("{{ name }}" | tonumber)"#;

/// Compiles `code`, with [`STRICT_LENGTH`] if it `is_strict`.
pub(super) fn compile(
    code: &str,
    bindings: &Bindings,
    is_strict: bool,
) -> Result<Compiled, String> {
    static OWN: LazyLock<[Library; 3]> =
        LazyLock::new(|| [TO_NUMBER, CONTAINS, STRICT_LENGTH].map(Library::parse));
    let own = if is_strict { &OWN[..] } else { &OWN[..2] };
    let definitions = library::needed_by(code, own);
    let functions = jaq_core::funs()
        .chain(jaq_std::funs())
        .chain(jaq_json::funs())
        .chain(super::bytes::functions());
    let arena = Arena::default();
    let invalid = || format!("{code:?} is not a jq filter");
    let has_tag = code.contains("{{");
    let advice = if has_tag { QUOTING_ADVICE } else { "" };
    let modules = Loader::new(definitions)
        .load(&arena, File { path: (), code })
        .map_err(|_| invalid() + advice)?;
    let variables = bindings.keys().map(String::as_str);
    let compiler = Compiler::default()
        .with_funs(functions)
        .with_global_vars(variables);
    compiler.compile(modules).map_err(|errors| {
        let names = errors.into_iter().flat_map(|(_, errors)| errors);
        let names: Vec<&str> = names.map(|(name, _)| name).collect();
        format!("{}: unknown {}", invalid(), names.join(", "))
    })
}

/// The input for the filter `code`, and another reading of `text` in case the filter cannot take the first.
fn inputs(code: &str, text: &str, form: TextForm) -> Result<(Val, Option<Val>), String> {
    static ASKS_FOR_FIELD: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"\.[A-Za-z_"\[]|\b(?:has|keys\w*|\w+_entries)\b"#)
            .expect("the expression is valid")
    });
    static READS_ALL_FIELDS: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"\.\[\]|\b(?:keys\w*|\w+_entries)\b").expect("the expression is valid")
    });
    if json::check_syntax(text).is_ok() {
        return Ok((parse(text)?, None));
    }
    if matches!(form, TextForm::String) {
        return Ok((text.to_owned().into(), None));
    }
    let whole: Val = text.trim().to_owned().into();
    let Some(table) = table_of(text)? else {
        return Ok((whole, None));
    };
    let fields = parse(&table.fields.to_string())?;
    if !table.repeated.is_empty() {
        // The table lacks those lines, so it serves only a filter that names other fields.
        let names_repeated = table.repeated.iter().any(|name| code.contains(name));
        let is_enough = ASKS_FOR_FIELD.is_match(code) && !READS_ALL_FIELDS.is_match(code);
        return Ok((whole, (is_enough && !names_repeated).then_some(fields)));
    }
    // One such line is often a time or a token. For several, a filter such as `length` means their fields.
    let has_lines = text.trim().contains('\n') && code.trim() != ".";
    Ok(if has_lines || ASKS_FOR_FIELD.is_match(code) {
        (fields, Some(whole))
    } else {
        (whole, Some(fields))
    })
}

pub(super) fn parse(json: &str) -> Result<Val, String> {
    read::parse_single(json.as_bytes()).map_err(|error| error.to_string())
}

fn only_result(filter: &Compiled, program: &Program, input: Val) -> Result<Option<Val>, String> {
    let context = Ctx::<JustLut<Val>>::new(&filter.lut, Vars::new(program.values.clone()));
    let mut results = filter.id.run((context, input)).map(|result| {
        result.map_err(|exception| match exception.get_err() {
            Ok(error) => {
                readable::text(&shortened(&error.to_string(), SHOWN_CHARS_MAX)).into_owned()
            }
            Err(_) => "it called halt".to_owned(),
        })
    });
    let first = results.next().transpose()?;
    if first.is_some() && results.next().transpose()?.is_some() {
        return Err("it gives several results; collect them in a list with [ .. ]".to_owned());
    }
    Ok(first)
}

fn has_null(value: &Val) -> bool {
    match value {
        Val::Arr(list) => list.iter().any(has_null),
        Val::Obj(table) => table.values().any(has_null),
        other => matches!(other, Val::Null),
    }
}

fn with_traced_nulls(value: &Val) -> Val {
    match value {
        Val::Null => REPORTED_NULL.to_owned().into(),
        Val::Arr(list) => list.iter().map(with_traced_nulls).collect(),
        Val::Obj(table) => {
            let traced = |(key, it): (&Val, &Val)| (key.clone(), with_traced_nulls(it));
            Val::obj(table.iter().map(traced).collect())
        }
        other => other.clone(),
    }
}

/// `traced` is the same part of the result for the answer with traced nulls.
fn to_value(value: &Val, traced: Option<&Val>, depth: usize) -> Result<Value, String> {
    if depth > json::DEPTH_MAX {
        return Err(json::too_deep());
    }
    Ok(match value {
        Val::Null if traced.and_then(as_text).as_deref() == Some(REPORTED_NULL) => Value::Null,
        Val::Null => Value::Missing,
        Val::Bool(value) => Value::Bool(*value),
        Val::Num(Num::Float(it)) if *it == f64::INFINITY => json::number(json::INFINITY),
        Val::Num(Num::Float(it)) if *it == f64::NEG_INFINITY => {
            json::number(json::NEGATIVE_INFINITY)
        }
        Val::Num(number) => json::number(&number.to_string()),
        Val::BStr(_) | Val::TStr(_) => as_text(value)
            .ok_or("its result is not valid UTF-8")?
            .into(),
        Val::Arr(list) => {
            let entries = list.iter().enumerate().map(|(index, entry)| {
                let traced = match traced {
                    Some(Val::Arr(traced)) => traced.get(index),
                    _ => None,
                };
                to_value(entry, traced, depth + 1)
            });
            Value::Array(entries.collect::<Result<_, _>>()?)
        }
        Val::Obj(table) => {
            let entries = table.iter().map(|(key, entry)| {
                let traced = match traced {
                    Some(Val::Obj(traced)) => traced.get(key),
                    _ => None,
                };
                let key = as_text(key).ok_or("a key of its result is not a string")?;
                Ok((key, to_value(entry, traced, depth + 1)?))
            });
            Value::Object(entries.collect::<Result<_, String>>()?)
        }
    })
}

fn as_text(value: &Val) -> Option<String> {
    match value {
        Val::BStr(bytes) | Val::TStr(bytes) => String::from_utf8(bytes.to_vec()).ok(),
        _ => None,
    }
}
