//! Each command with its flags, from the attributes of clap.
//!
//! The sources have all programs and cargo features, whereas this test links only some.

use syn::{Field, Fields, GenericArgument, Item, PathArguments, Type, Variant};

use super::library::{ItemPath, Libraries, Options};

/// Each program, and the type of its arguments.
const PROGRAMS: [(&str, &str); 5] = [
    ("trellis", "trellis::command::Arguments"),
    (
        "trellis test",
        "trellis_harness::run::options::HarnessOptions",
    ),
    ("projection", "projection::command::Arguments"),
    (
        "cfgsync-server",
        "cfgsync_runtime::command::ServerArguments",
    ),
    (
        "cfgsync-client",
        "cfgsync_runtime::command::ClientArguments",
    ),
];

pub(super) fn lines(libraries: &Libraries) -> Vec<String> {
    let mut lines = Vec::new();
    for (program, arguments) in PROGRAMS {
        let path: ItemPath = arguments.split("::").map(str::to_owned).collect();
        lines.extend(after(program, &words_of_type(libraries, &path)));
    }
    lines
}

/// What may follow a command whose arguments or subcommands are the type at `path`.
fn words_of_type(libraries: &Libraries, path: &[String]) -> Vec<String> {
    let module = &path[..path.len() - 1];
    match libraries.item(path) {
        Some(Item::Struct(it)) => words_of_fields(libraries, module, &it.fields),
        Some(Item::Enum(it)) => {
            let variants = it.variants.iter();
            variants
                .flat_map(|it| subcommand(libraries, module, it))
                .collect()
        }
        _ => panic!("cannot find the arguments {}", path.join("::")),
    }
}

fn subcommand(libraries: &Libraries, module: &[String], variant: &Variant) -> Vec<String> {
    let words = words_of_fields(libraries, module, &variant.fields);
    let options = Options::of(&variant.attrs, "command");
    if options.has("flatten") {
        return words;
    }
    let names = options.names("name", kebab_case(&variant.ident));
    names.iter().flat_map(|name| after(name, &words)).collect()
}

fn words_of_fields(libraries: &Libraries, module: &[String], fields: &Fields) -> Vec<String> {
    let mut words = Vec::new();
    for field in fields {
        let path = libraries.resolve_type(module, element(&field.ty));
        let nesting = Options::of(&field.attrs, "command");
        if field.ident.is_none() || nesting.has("flatten") || nesting.has("subcommand") {
            let path = path.expect("nested arguments are a type of the workspace");
            words.extend(words_of_type(libraries, &path));
        } else {
            let values = values(path.and_then(|path| libraries.item(&path)));
            words.extend(flags(field).iter().flat_map(|flag| after(flag, &values)));
        }
    }
    words
}

fn flags(field: &Field) -> Vec<String> {
    let options = Options::of(&field.attrs, "arg");
    if options.has("skip") {
        return Vec::new();
    }
    let name = kebab_case(field.ident.as_ref().expect("a flag has a name"));
    let mut flags = Vec::new();
    if options.has("short") {
        let letter = options.values("short").pop();
        flags.push(format!("-{}", letter.as_deref().unwrap_or(&name[..1])));
    }
    if options.has("long") {
        flags.extend(
            options
                .names("long", name)
                .iter()
                .map(|it| format!("--{it}")),
        );
    }
    if flags.is_empty() {
        flags.push("ARGUMENT".to_owned());
    }
    flags
}

/// The values of a flag whose type is a `ValueEnum`.
fn values(item: Option<Item>) -> Vec<String> {
    match item {
        Some(Item::Enum(it)) if Options::of(&it.attrs, "derive").has("ValueEnum") => {
            let names =
                |it: &Variant| Options::of(&it.attrs, "value").names("name", kebab_case(&it.ident));
            it.variants.iter().flat_map(names).collect()
        }
        _ => Vec::new(),
    }
}

/// The `T` of `Option<T>`, `Vec<T>` and the like.
fn element(written: &Type) -> &Type {
    if let Type::Path(it) = written
        && let Some(last) = it.path.segments.last()
        && let PathArguments::AngleBracketed(arguments) = &last.arguments
        && let Some(GenericArgument::Type(inner)) = arguments.args.first()
    {
        return element(inner);
    }
    written
}

/// `first` alone, and followed by each of `words`.
fn after(first: &str, words: &[String]) -> Vec<String> {
    let longer = words.iter().map(|word| format!("{first} {word}"));
    longer.chain([first.to_owned()]).collect()
}

fn kebab_case(name: &syn::Ident) -> String {
    let mut text = String::new();
    for letter in name.to_string().replace('_', "-").chars() {
        if letter.is_uppercase() {
            text.push('-');
        }
        text.push(letter.to_ascii_lowercase());
    }
    text.trim_start_matches('-').to_owned()
}
