//! Translates the descriptor of a file with `edition = ".."` to proto3.
//!
//! `prost-reflect` knows only proto2 and proto3. Of the features of an edition, three decide how a
//! field is encoded or shown, and a proto3 descriptor can express each of them:
//!
//! | feature | default | in proto3 |
//! | --- | --- | --- |
//! | `field_presence` | explicit | `optional` |
//! | `repeated_field_encoding` | packed | the option `packed` |
//! | `message_encoding` | with a length | the type `group`, if it is delimited |
//!
//! A file sets these features for all its fields, and a field can override them. Enums need no
//! feature: a number that an enum does not define is always shown as that number.

use prost::Message;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, FieldDescriptorProto,
    FileDescriptorProto,
    field_descriptor_proto::{Label, Type},
};

const IMPLICIT: i32 = 2;
const EXPANDED: i32 = 2;
const DELIMITED: i32 = 2;

// These types are the parts of `descriptor.proto` that lead to the features, which `prost-types`
// does not have.

#[derive(Message)]
struct File {
    #[prost(message, repeated, tag = 4)]
    messages: Vec<MessageType>,
    #[prost(message, repeated, tag = 7)]
    extensions: Vec<Field>,
    #[prost(message, required, tag = 8)]
    options: FileOptions,
}

#[derive(Message)]
struct FileOptions {
    #[prost(message, required, tag = 50)]
    features: Features,
}

#[derive(Message)]
struct MessageType {
    #[prost(message, repeated, tag = 2)]
    fields: Vec<Field>,
    #[prost(message, repeated, tag = 3)]
    nested: Vec<MessageType>,
    #[prost(message, repeated, tag = 6)]
    extensions: Vec<Field>,
}

#[derive(Message)]
struct Field {
    #[prost(message, required, tag = 8)]
    options: FieldOptions,
}

#[derive(Message)]
struct FieldOptions {
    #[prost(message, required, tag = 21)]
    features: Features,
}

#[derive(Message)]
struct Features {
    #[prost(int32, optional, tag = 1)]
    field_presence: Option<i32>,
    #[prost(int32, optional, tag = 3)]
    repeated_field_encoding: Option<i32>,
    #[prost(int32, optional, tag = 5)]
    message_encoding: Option<i32>,
}

/// Decodes the descriptor of a file. The result has the syntax proto2 or proto3.
pub(crate) fn decode(encoded: &[u8]) -> Result<FileDescriptorProto, String> {
    let mut file = FileDescriptorProto::decode(encoded).map_err(|error| error.to_string())?;
    match file.syntax() {
        "" | "proto2" => file.syntax = None,
        "proto3" => {}
        "editions" => {
            let edition = File::decode(encoded).map_err(|error| error.to_string())?;
            let inherited = &edition.options.features;
            translate_messages(&mut file.message_type, &edition.messages, inherited);
            translate_fields(&mut file.extension, &edition.extensions, inherited, |_| {
                false
            });
            file.enum_type.iter_mut().for_each(put_zero_first);
            file.syntax = Some("proto3".to_owned());
        }
        other => return Err(format!("{} has the unknown syntax {other:?}", file.name())),
    }
    Ok(file)
}

fn translate_messages(
    messages: &mut [DescriptorProto],
    edition: &[MessageType],
    inherited: &Features,
) {
    for (message, edition) in messages.iter_mut().zip(edition) {
        let is_entry = is_map_entry(message);
        let belongs_to_map = |field: &FieldDescriptorProto| {
            let type_name = field.type_name().rsplit('.').next();
            let is_its_entry =
                |it: &DescriptorProto| is_map_entry(it) && type_name == Some(it.name());
            is_entry || message.nested_type.iter().any(is_its_entry)
        };
        translate_fields(
            &mut message.field,
            &edition.fields,
            inherited,
            belongs_to_map,
        );
        translate_fields(
            &mut message.extension,
            &edition.extensions,
            inherited,
            |_| false,
        );
        translate_messages(&mut message.nested_type, &edition.nested, inherited);
        message.enum_type.iter_mut().for_each(put_zero_first);
    }
}

fn translate_fields(
    fields: &mut [FieldDescriptorProto],
    edition: &[Field],
    inherited: &Features,
    belongs_to_map: impl Fn(&FieldDescriptorProto) -> bool,
) {
    for (field, edition) in fields.iter_mut().zip(edition) {
        let own = &edition.options.features;
        if field.label() == Label::Repeated {
            let encoding = own
                .repeated_field_encoding
                .or(inherited.repeated_field_encoding);
            field.options.get_or_insert_default().packed = Some(encoding != Some(EXPANDED));
        } else if own.field_presence.or(inherited.field_presence) != Some(IMPLICIT) {
            field.proto3_optional = Some(true);
        }
        // A map and its values always have a length.
        if own.message_encoding.or(inherited.message_encoding) == Some(DELIMITED)
            && field.r#type() == Type::Message
            && !belongs_to_map(field)
        {
            field.set_type(Type::Group);
        }
    }
}

fn is_map_entry(message: &DescriptorProto) -> bool {
    message
        .options
        .as_ref()
        .is_some_and(|it| it.map_entry == Some(true))
}

/// A proto3 enum must begin with 0, which a closed enum of an edition need not do.
fn put_zero_first(enumeration: &mut EnumDescriptorProto) {
    if let Some(index) = enumeration.value.iter().position(|it| it.number() == 0) {
        enumeration.value[..=index].rotate_right(1);
        return;
    }
    let zero = EnumValueDescriptorProto {
        name: Some(format!("{}_0", enumeration.name())),
        number: Some(0),
        options: None,
    };
    enumeration.value.insert(0, zero);
    enumeration.reserved_range.clear();
}
