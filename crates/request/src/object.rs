//! Request objects. [`request!`] declares one, and derives its parser, known fields and OpenAPI schema from that.

use std::borrow::Cow;
use std::sync::OnceLock;

use utoipa::openapi::Object;

use super::fields::{FieldProblem, ProblemKind, Problems};
use super::json::{Node, Value, child_pointer};
use super::rules::{Reader, Rule};
use super::schema::Components;

/// Arrays and objects with more children than this are rejected without being examined, to limit memory use. Template
/// data and webhook bodies have no such limit.
pub(super) const MAX_EXAMINED_CHILDREN: usize = 10_000;

/// A JSON object with fixed fields, which may borrow from the request's text `'a`. Implemented by [`request!`].
pub trait RequestObject<'a>: Sized {
    /// Returns the names of the fields, in the order of their declaration.
    fn field_names() -> &'static [&'static str];

    /// Reads the declared fields, and ignores any others.
    fn read_fields(node: &Node<'a>, problems: &mut Problems) -> Self;

    /// Returns the schema, and adds those that it refers to to `components`.
    fn object_schema(components: &mut Components) -> Object;

    /// Reads the declared fields, and reports any others. Returns `None` if `node` is not an object.
    fn read_object(node: &Node<'a>, problems: &mut Problems) -> Option<Self> {
        Self::read_known(node, Self::field_names(), problems)
    }

    /// As [`Self::read_object`], for a variant of the request that allows the fields `known_names`.
    fn read_known(node: &Node<'a>, known_names: &[&str], problems: &mut Problems) -> Option<Self> {
        check_fields(node, known_names, problems).map(|()| Self::read_fields(node, problems))
    }

    /// Parses a whole request. `validate` checks what involves several fields or the server's state, and builds the result.
    /// It also runs if fields are invalid, so that all problems are reported at once.
    ///
    /// # Errors
    /// Every invalid field.
    fn parse_with<T>(
        node: &Node<'a>,
        validate: impl FnOnce(Self, &mut Problems) -> Option<T>,
    ) -> Result<T, Vec<FieldProblem>> {
        Problems::collect(|problems| validate(Self::read_object(node, problems)?, problems))
    }
}

/// Reports the members that are not in `known_names`. Returns `None` if `node` cannot be read as an object.
pub fn check_fields(node: &Node<'_>, known_names: &[&str], problems: &mut Problems) -> Option<()> {
    // Count the members only if the text is long enough to have too many: each takes at least five bytes.
    if node.raw.len() > 5 * MAX_EXAMINED_CHILDREN && node.source().members().nth(MAX_EXAMINED_CHILDREN).is_some() {
        problems.add("", format!("has too many fields; expected only {}", known_names.join(", ")));
        return None;
    }
    require_object(node, problems)?;
    for (name, _) in members_with_nulls(node) {
        if !known_names.contains(&name.as_ref()) {
            let detail = format!("unknown field; expected one of {}", known_names.join(", "));
            problems
                .add_permanent(FieldProblem::new(child_pointer("", name), detail).with_kind(ProblemKind::UnknownField));
        }
    }
    Some(())
}

/// Reports a value that is not an object.
pub fn require_object(node: &Node<'_>, problems: &mut Problems) -> Option<()> {
    problems.check("", matches!(node.value, Value::Object(_)).then_some(()).ok_or("must be an object"))
}

/// Returns an object's members. One that is `null` counts as absent.
pub fn members<'n, 'a>(node: &'n Node<'a>) -> impl Iterator<Item = (&'n str, &'n Node<'a>)> {
    members_with_nulls(node).iter().filter(|(_, value)| !value.is_null()).map(|(name, value)| (name.as_ref(), value))
}

pub fn members_with_nulls<'n, 'a>(node: &'n Node<'a>) -> &'n [(Cow<'a, str>, Node<'a>)] {
    if let Value::Object(members) = &node.value { members } else { &[] }
}

/// A field whose validation depends on other fields. It tells an absent value from an invalid one, and its problems are
/// reported only when its value is taken.
pub struct Field<T> {
    name: &'static str,
    value: Option<T>,
    problems: Option<Box<Problems>>,
    is_present: bool,
    is_null: bool,
}

impl<T> Field<T> {
    /// Whether the request has a value other than `null` for the field, valid or not.
    pub const fn is_present(&self) -> bool {
        self.is_present
    }

    /// Whether the request sets the field to `null`.
    pub const fn is_null(&self) -> bool {
        self.is_null
    }

    /// Reports the field's problems, and returns its value.
    pub fn take(&mut self, problems: &mut Problems) -> Option<T> {
        if let Some(own) = &mut self.problems {
            problems.append_under(&self.name, own);
        }
        self.value.take()
    }

    /// As [`Self::take`], and reports an absent field.
    pub fn take_required(&mut self, problems: &mut Problems) -> Option<T> {
        if !self.is_present {
            problems.add(child_pointer("", self.name), "is required");
        }
        self.take(problems)
    }

    /// Reads the member `name` of `object`.
    pub fn read<'a>(object: &Node<'a>, name: &'static str, rule: &Rule<impl Reader<'a, T>>) -> Self {
        FieldType::from_member(name, find_member(object, name), rule, &mut Problems::default())
    }
}

fn find_member<'n, 'a>(object: &'n Node<'a>, name: &str) -> Option<&'n Node<'a>> {
    members_with_nulls(object).iter().find(|(key, _)| key == name).map(|(_, node)| node)
}

/// A type that a field of a request can have, if its rule reads a `T`.
pub trait FieldType<T>: Sized {
    fn absent(name: &'static str) -> Self;

    fn from_member<'a>(
        name: &'static str,
        member: Option<&Node<'a>>,
        rule: &Rule<impl Reader<'a, T>>,
        problems: &mut Problems,
    ) -> Self;

    /// Reads the member `name`. Most fields of a request are optional and absent, so `is_required` caches what is needed
    /// to skip them without creating their rule.
    fn read_member<'a, R: Reader<'a, T>>(
        object: &Node<'a>,
        name: &'static str,
        rule: fn() -> Rule<R>,
        is_required: &OnceLock<bool>,
        problems: &mut Problems,
    ) -> Self {
        match find_member(object, name) {
            None if !*is_required.get_or_init(|| rule().schema.is_required) => Self::absent(name),
            member => Self::from_member(name, member, &rule(), problems),
        }
    }
}

impl<T> FieldType<T> for Field<T> {
    fn absent(name: &'static str) -> Self {
        Self { name, value: None, problems: None, is_present: false, is_null: false }
    }

    fn from_member<'a>(
        name: &'static str,
        member: Option<&Node<'a>>,
        rule: &Rule<impl Reader<'a, T>>,
        _: &mut Problems,
    ) -> Self {
        let is_null = member.is_some_and(Node::is_null);
        let mut problems = Problems::default();
        let value = rule.read_optional(member, &mut problems);
        let problems = (!problems.is_empty()).then(|| Box::new(problems));
        Self { name, value, problems, is_present: member.is_some() && !is_null, is_null }
    }
}

impl<T> FieldType<T> for Option<T> {
    fn absent(_: &'static str) -> Self {
        None
    }

    fn from_member<'a>(
        name: &'static str,
        member: Option<&Node<'a>>,
        rule: &Rule<impl Reader<'a, T>>,
        problems: &mut Problems,
    ) -> Self {
        problems.within(name, |problems| rule.read_optional(member, problems))
    }
}

impl<T> FieldType<Vec<T>> for Vec<T> {
    fn absent(_: &'static str) -> Self {
        Self::new()
    }

    fn from_member<'a>(
        name: &'static str,
        member: Option<&Node<'a>>,
        rule: &Rule<impl Reader<'a, Self>>,
        problems: &mut Problems,
    ) -> Self {
        Option::from_member(name, member, rule, problems).unwrap_or_default()
    }
}

/// Declares structs that implement [`RequestObject`] and `ToSchema`.
///
/// ```text
/// request! {
///     /// Doc comments are the descriptions in the OpenAPI document.
///     pub struct NewNote {
///         pub title: Option<String> = text(100).required(),
///         pub tags: Vec<String> = list(10, text(32)),
///         pub until: Field<UnixMs> = timestamp(),
///     }
/// }
/// ```
///
/// Each field has a [`Rule`], for which the functions of [`rules`](super::rules) are in scope. An `Option` is `None`,
/// and a `Vec` is empty, if the value is absent or invalid. A [`Field`] tells the two apart. A required field is an
/// `Option` too, because checks across fields run even if some fields are invalid.
///
/// - `struct Name<'a>` can borrow from the request's text.
/// - `struct Name as Other` names the schema.
/// - `#[flatten]` on the first field includes the fields of another request object.
/// - `=> function` after the closing brace, followed by `;`, adjusts the schema.
#[doc(hidden)]
#[macro_export]
macro_rules! declare_requests {
    ($(
        $(#[doc = $doc:literal])*
        $(#[derive $derives:tt])?
        $vis:vis struct $name:ident $(<$lifetime:lifetime>)? $(as $schema_name:ident)? {
            $(#[flatten] $base_vis:vis $base:ident: $base_type:ty,)?
            $(
                $(#[doc = $field_doc:literal])*
                $(#[serde $serde:tt])?
                $field_vis:vis $field:ident: $field_type:ty = $rule:expr,
            )+
        } $(=> $adjust_schema:expr;)?
    )+) => {$(
        $(#[doc = $doc])*
        $(#[derive $derives])?
        $vis struct $name $(<$lifetime>)? {
            $($base_vis $base: $base_type,)?
            $($(#[doc = $field_doc])* $(#[serde $serde])? $field_vis $field: $field_type,)+
        }

        const _: () = {
            #[allow(unused_imports, reason = "a request may use only rules of its own")]
            use $crate::rules::*;
            use $crate::{fields, json, object, schema};

            impl<'a> object::RequestObject<'a> for $name $(<$lifetime>)? {
                fn field_names() -> &'static [&'static str] {
                    static NAMES: std::sync::LazyLock<Vec<&str>> = std::sync::LazyLock::new(|| {
                        [$(<$base_type>::field_names(),)? &[$(const { object::member_name(stringify!($field)) }),+][..]].concat()
                    });
                    &NAMES
                }

                fn read_fields(node: &json::Node<'a>, problems: &mut fields::Problems) -> Self {
                    Self {
                        $($base: <$base_type>::read_fields(node, problems),)?
                        $($field: {
                            static IS_REQUIRED: std::sync::OnceLock<bool> = std::sync::OnceLock::new();
                            object::FieldType::read_member(node, const { object::member_name(stringify!($field)) }, || $rule, &IS_REQUIRED, problems)
                        },)+
                    }
                }

                fn object_schema(components: &mut schema::Components) -> schema::Object {
                    let mut object = schema::strict_object(&[$($doc),*]);
                    $(schema::include(&mut object, <$base_type>::object_schema(components));)?
                    $($rule.schema.add_to(&mut object, const { object::member_name(stringify!($field)) }, &[$($field_doc),*], components);)+
                    $($adjust_schema(&mut object);)?
                    object
                }
            }

            schema::named_schema!(
                impl $(<$lifetime>)? for $name $(<$lifetime>)?,
                [$(stringify!($schema_name),)? stringify!($name)][0],
                <Self as object::RequestObject>::object_schema
            );
        };
    )+};
}
#[doc(inline)]
pub use declare_requests as request;

/// Returns the JSON name of a field. One that is a Rust keyword is declared as `r#if`.
#[must_use]
pub const fn member_name(field: &'static str) -> &'static str {
    if matches!(field.as_bytes(), [b'r', b'#', ..]) { field.split_at(2).1 } else { field }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::json::parse;

    request! {
        /// A note.
        struct Note {
            /// Its title.
            title: Option<String> = text(3).required(),
            tags: Vec<String> = list(2, nested().then(|Tag { name }, _| name)),
            pinned: Field<bool> = boolean(),
        }

        struct Tag {
            name: Option<String> = identifier(|text| text.parse::<u8>().map(|_| text.to_owned())),
        }
    }

    #[test]
    fn every_problem_is_reported_with_its_full_pointer() {
        let node = parse(br#"{"title": null, "tags": [{"name": "1"}, {"name": 1, "a/b": 1}, {}]}"#).unwrap();
        let problems = Note::parse_with(&node, |note, _| Some(note.tags)).unwrap_err();
        let expected = [
            ("/tags", "must contain at most 2 items, got 3"),
            ("/tags/1/a~1b", "unknown field; expected one of name"),
            ("/tags/1/name", "must be a string"),
            ("/title", "is required"),
        ];
        let mut expected = expected.map(|(pointer, detail)| FieldProblem::new(pointer, detail));
        expected[1].kind = Some(ProblemKind::UnknownField);
        assert_eq!(problems, expected);
    }

    #[test]
    fn a_field_reports_its_problems_when_it_is_taken() {
        let node = parse(br#"{"title": "a", "pinned": "true"}"#).unwrap();
        assert_eq!(Note::parse_with(&node, |note, _| note.title.filter(|_| note.pinned.is_present())), Ok("a".into()));
        let taken = Note::parse_with(&node, |mut note, problems| note.pinned.take(problems));
        assert_eq!(taken, Err(vec![FieldProblem::new("/pinned", "must be true or false")]));
    }

    #[test]
    fn the_schema_follows_from_the_rules() {
        let schema = json!(Note::object_schema(&mut Vec::new()));
        let title = json!({"type": "string", "description": "Its title.", "minLength": 1, "maxLength": 3});
        assert_eq!(schema["properties"]["title"], title);
        assert_eq!(schema["properties"]["tags"]["items"]["$ref"], "#/components/schemas/Tag");
        assert_eq!(schema["required"], json!(["title"]));
        assert_eq!(schema["additionalProperties"], false);
    }
}
