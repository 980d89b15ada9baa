//! Links the files of a schema, whether they come from `.proto` files or from reflection.
//!
//! A service often imports files that only declare options, such as `google/api/annotations.proto`,
//! and neither the project nor the node has a copy of them. Trellis needs no custom option, so it
//! removes those options. A missing import is then an error only if a message needs its types.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use prost_reflect::{
    DescriptorPool,
    prost_types::{
        DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
        UninterpretedOption,
        field_descriptor_proto::{Label, Type},
    },
};

/// Files that do not form a valid schema.
pub(crate) struct LinkError {
    problem: String,
    /// The imports of the invalid file that could not be found.
    pub(crate) missing_imports: Vec<String>,
}

impl fmt::Display for LinkError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.problem)?;
        if !self.missing_imports.is_empty() {
            let names = self.missing_imports.join(", ");
            write!(f, "; these imports of the file are missing: {names}")?;
        }
        Ok(())
    }
}

/// Adds `files` to `pool`. They may be in any order.
pub(crate) fn add_files(
    pool: &mut DescriptorPool,
    mut files: Vec<FileDescriptorProto>,
) -> Result<(), LinkError> {
    let public_imports: BTreeMap<String, Vec<String>> = pool
        .file_descriptor_protos()
        .chain(&files)
        .map(|it| (it.name().to_owned(), public_imports_of(it)))
        .collect();
    let mut missing_imports = BTreeMap::new();
    for file in &mut files {
        let imports = all_imports(file, &public_imports);
        if imports.contains(file.name()) {
            return Err(LinkError {
                problem: format!(
                    "{} imports itself, directly or through other files",
                    file.name()
                ),
                missing_imports: Vec::new(),
            });
        }
        let (found, missing): (Vec<_>, Vec<_>) = imports
            .into_iter()
            .partition(|it| public_imports.contains_key(it));
        let own_public = &public_imports[file.name()];
        file.public_dependency = (0..)
            .zip(&found)
            .filter_map(|(index, name)| own_public.contains(name).then_some(index))
            .collect();
        file.weak_dependency.clear();
        file.dependency = found;
        missing_imports.insert(file.name().to_owned(), missing);
        simplify_file(file);
    }
    pool.add_file_descriptor_protos(files)
        .map_err(|error| LinkError {
            // Only the form for debugging has the file and the line.
            problem: format!("{error:?}"),
            missing_imports: error
                .file()
                .and_then(|it| missing_imports.remove(it))
                .unwrap_or_default(),
        })
}

fn public_imports_of(file: &FileDescriptorProto) -> Vec<String> {
    file.public_dependency
        .iter()
        .filter_map(|index| file.dependency.get(usize::try_from(*index).ok()?).cloned())
        .collect()
}

/// The imports of `file`, and all files that those pass on with `import public`. The pool itself
/// follows only one such step.
fn all_imports(
    file: &FileDescriptorProto,
    public_imports: &BTreeMap<String, Vec<String>>,
) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    let mut pending: Vec<&String> = file.dependency.iter().collect();
    while let Some(name) = pending.pop() {
        if all.insert(name.clone()) {
            pending.extend(public_imports.get(name).into_iter().flatten());
        }
    }
    all
}

/// Removes the options of `file`, except for those that affect its messages.
fn simplify_file(file: &mut FileDescriptorProto) {
    file.options = None;
    for service in &mut file.service {
        service.options = None;
        for method in &mut service.method {
            method.options = None;
        }
    }
    file.message_type.iter_mut().for_each(simplify_message);
    file.enum_type.iter_mut().for_each(simplify_enum);
    simplify_fields(&mut file.extension);
}

fn simplify_message(message: &mut DescriptorProto) {
    if let Some(options) = &mut message.options {
        options.uninterpreted_option.clear();
        // The pool trusts this option, and would panic on a map without a valid key and value.
        if !are_key_and_value(&message.field) {
            options.map_entry = None;
        }
    }
    for oneof in &mut message.oneof_decl {
        oneof.options = None;
    }
    for range in &mut message.extension_range {
        range.options = None;
    }
    message.nested_type.iter_mut().for_each(simplify_message);
    message.enum_type.iter_mut().for_each(simplify_enum);
    simplify_fields(&mut message.field);
    simplify_fields(&mut message.extension);
}

fn simplify_enum(enumeration: &mut EnumDescriptorProto) {
    if let Some(options) = &mut enumeration.options {
        keep_only(&mut options.uninterpreted_option, "allow_alias");
    }
    for value in &mut enumeration.value {
        value.options = None;
    }
}

fn simplify_fields(fields: &mut Vec<FieldDescriptorProto>) {
    // An extension of a built-in message declares a custom option.
    fields.retain(|it| {
        !it.extendee()
            .trim_prefix('.')
            .starts_with("google.protobuf.")
    });
    for options in fields.iter_mut().filter_map(|it| it.options.as_mut()) {
        keep_only(&mut options.uninterpreted_option, "packed");
    }
}

fn keep_only(options: &mut Vec<UninterpretedOption>, name: &str) {
    options
        .retain(|it| matches!(&*it.name, [part] if !part.is_extension && part.name_part == name));
}

fn are_key_and_value(fields: &[FieldDescriptorProto]) -> bool {
    let field = |number| {
        fields
            .iter()
            .find(|it| it.number() == number && it.label() != Label::Repeated)
    };
    let is_key = |key: &FieldDescriptorProto| {
        key.type_name().is_empty()
            && !matches!(key.r#type(), Type::Double | Type::Float | Type::Bytes)
    };
    field(1).is_some_and(is_key) && field(2).is_some()
}
