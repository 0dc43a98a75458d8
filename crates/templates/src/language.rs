//! The template language: minijinja's Jinja, minus anything non-deterministic. No clock, randomness, counters or file
//! access; a missing value is an error; work and output are bounded. [`grammar`](super::grammar) adds further
//! restrictions.

use std::fmt::Write as _;
use std::{fmt, io};

use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Kwargs, Value, ValueKind};
use minijinja::{AutoEscape, Environment, Error, ErrorKind, Output, State, UndefinedBehavior, filters};

use crate::error::{RenderError, RenderErrorKind};
use crate::json::JsonEscaped;
use crate::page::tags::{TemplateTagKind, find_template_tags};
use crate::rewrite::remove_checks;
use crate::strict_filters::{self, ensure_defined};
use crate::value::{ExactNumber, to_json};
use crate::{regional, slack};

/// Work budget ("fuel") for rendering one part of a message. One unit is an instruction, or 64 bytes read or written. A
/// digest of a thousand entries uses a quarter of it; the whole budget takes some tens of milliseconds.
const MAX_FUEL: u64 = 200_000;
/// Maximum output of `tojson` for one value, in bytes.
const MAX_JSON_BYTES: usize = 2 * 1024 * 1024;
/// Recursion limit for files, macros and loops. A macro counts as four levels, an include as ten.
const RECURSION_LIMIT: usize = 40;
const JSON_ESCAPE: AutoEscape = AutoEscape::Custom(std::borrow::Cow::Borrowed("json"));

/// One of Belfry's own error messages, wrapped in an engine error. It never contains a data value, whereas the engine's
/// messages may.
#[derive(Debug)]
pub(super) struct DataFreeMessage {
    text: String,
    /// The variable that the message is about; empty if it is not known.
    variable: String,
}

impl fmt::Display for DataFreeMessage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl std::error::Error for DataFreeMessage {}

pub(super) fn data_free_error(message: &'static str) -> Error {
    Error::new(ErrorKind::InvalidOperation, "")
        .with_source(DataFreeMessage { text: message.to_owned(), variable: String::new() })
}

/// Returns an error whose `problem` completes a sentence about a variable. The variable's name may be empty.
pub(super) fn variable_error(variable: &str, problem: &str) -> Error {
    let text = if variable.is_empty() { format!("a value {problem}") } else { format!("`{variable}` {problem}") };
    Error::new(ErrorKind::InvalidOperation, "").with_source(DataFreeMessage { text, variable: variable.to_owned() })
}

/// Returns the message of an error that Belfry's own filters raised.
pub(super) fn data_free_message(error: &Error) -> Option<&DataFreeMessage> {
    std::error::Error::source(error)?.downcast_ref()
}

pub(super) fn is_in_json(state: &State) -> bool {
    *state.auto_escape() == JSON_ESCAPE
}

/// Returns the syntax settings, under which a line that contains only a block tag produces no output line.
pub(super) fn syntax() -> SyntaxConfig {
    SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).build().unwrap_or_else(|_| SyntaxConfig::default())
}

/// Creates a configured environment with no templates.
#[must_use]
pub fn environment() -> Environment<'static> {
    let mut env = Environment::new();
    env.set_syntax(syntax());
    // Debug mode is needed only so that errors can name the missing variable; the state dump is never printed.
    env.set_debug(true);
    env.set_undefined_behavior(UndefinedBehavior::Strict);
    env.set_fuel(Some(MAX_FUEL));
    env.set_recursion_limit(RECURSION_LIMIT);
    env.set_auto_escape_callback(auto_escape_for);
    env.set_formatter(write_value);
    // Remove `debug` and `pprint`, which can print the whole context, including every value.
    env.remove_global("debug");
    env.remove_filter("pprint");
    // Remove whatever carries state between loop iterations or builds nested lists: both can grow without bound.
    for name in ["namespace", "dict"] {
        env.remove_global(name);
    }
    for name in ["batch", "chain", "groupby", "slice", "zip"] {
        env.remove_filter(name);
    }
    for test_name in ["filter", "test"] {
        env.remove_test(test_name);
    }
    env.add_filter("number", number_filter);
    env.add_filter("int", |state: &State, value: Value, default: Option<Value>, options: Kwargs| {
        filters::int(state, &to_native_number(value), default, None, options)
    });
    env.add_filter("float", |state: &State, value: Value, default: Option<Value>, options: Kwargs| {
        filters::float(state, &to_native_number(value), default, options)
    });
    env.add_filter(
        "round",
        |state: &State, value: Value, precision: Option<i32>, method: Option<&str>, options: Kwargs| {
            ensure_defined(state, &value)?;
            filters::round(to_native_number(value), precision, method, options)
        },
    );
    env.add_filter("abs", |state: &State, value: Value| {
        ensure_defined(state, &value)?;
        filters::abs(to_native_number(value))
    });
    strict_filters::register(&mut env);
    regional::register(&mut env);
    crate::text_filters::register(&mut env);
    env.add_filter("tojson", tojson_filter);
    env.add_filter("link", link_filter);
    env.add_test("number", |value: &Value| {
        value.kind() == ValueKind::Number || value.downcast_object_ref::<ExactNumber>().is_some()
    });
    env
}

/// Chooses escaping by file name, so that an included file keeps its own rule.
fn auto_escape_for(file: &str) -> AutoEscape {
    match file.rsplit('.').next() {
        Some("html" | "mjml") => AutoEscape::Html,
        Some("json") => JSON_ESCAPE,
        _ => AutoEscape::None,
    }
}

/// Prints the result of a `{{ … }}` tag, escaped for the file's format.
fn write_value(out: &mut Output, state: &mut State, value: &Value) -> Result<(), Error> {
    write_in_region(out, state, value, regional::region_for_text(state, value).as_deref())
}

/// `region` is from [`regional::region_for_text`].
pub(super) fn write_in_region(
    out: &mut Output,
    state: &State,
    value: &Value,
    region: Option<&regional::RegionalSettings>,
) -> Result<(), Error> {
    let skip_escaping = value.is_safe() || *state.auto_escape() == AutoEscape::None;
    let in_json = is_in_json(state);
    match value.kind() {
        ValueKind::Bool => out.write_str(if value.is_true() { "true" } else { "false" })?,
        ValueKind::Number => write!(out, "{value}")?,
        ValueKind::None if in_json => out.write_str("null")?,
        ValueKind::None => {
            return Err(data_free_error(
                "null cannot be printed; supply a fallback with `default`, or test it with `is none`",
            ));
        }
        ValueKind::String => {
            let text = value.as_str().unwrap_or_default();
            if region.is_some_and(|region| region.is_slack) {
                write!(out, "{}", JsonEscaped(&slack::mark(text)))?;
            } else if skip_escaping {
                out.write_str(text)?;
            } else if in_json {
                write!(out, "{}", JsonEscaped(text))?;
            } else {
                write!(out, "{}", HtmlEscaped(text))?;
            }
        }
        // An `if` expression without `else` yields an undefined value, which prints nothing.
        ValueKind::Undefined => {}
        _ if value.downcast_object_ref::<ExactNumber>().is_some() => write!(out, "{value}")?,
        _ => return Err(data_free_error("a list or an object cannot be printed; use a loop, `join` or `tojson`")),
    }
    Ok(())
}

/// Escapes the five characters that are special in HTML text and quoted attributes.
pub(crate) struct HtmlEscaped<'a>(pub &'a str);

impl fmt::Display for HtmlEscaped<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut run_start = 0;
        for (offset, byte) in self.0.bytes().enumerate() {
            let entity = match byte {
                b'&' => "&amp;",
                b'<' => "&lt;",
                b'>' => "&gt;",
                b'"' => "&quot;",
                b'\'' => "&#39;",
                _ => continue,
            };
            out.write_str(&self.0[run_start..offset])?;
            out.write_str(entity)?;
            run_start = offset + 1;
        }
        out.write_str(&self.0[run_start..])
    }
}

/// Converts a number preserved as text to the engine's float; returns other values unchanged.
fn to_native_number(value: Value) -> Value {
    value.downcast_object_ref::<ExactNumber>().map_or_else(|| value.clone(), |exact| Value::from(exact.to_f64()))
}

/// The `number` filter, for calculating with or comparing a number that may have a fraction: `{{ price|number * 2 }}`.
fn number_filter(state: &State, value: Value) -> Result<Value, Error> {
    ensure_defined(state, &value)?;
    let number = to_native_number(value);
    match f64::try_from(number.clone()) {
        Ok(float) if number.kind() == ValueKind::Number && !float.is_finite() => {
            Err(data_free_error("the number is too large for arithmetic"))
        }
        _ if number.kind() == ValueKind::Number => Ok(number),
        _ => Err(data_free_error("`number` requires a numeric value")),
    }
}

/// The `tojson` filter: serializes any value as JSON.
fn tojson_filter(state: &State, value: &Value) -> Result<Value, Error> {
    ensure_defined(state, value)?;
    let mut json = to_json(value, MAX_JSON_BYTES).map_err(data_free_error)?;
    if regional::is_slack(state) {
        slack::mark_strings(&mut json);
    }
    let text = json.to_string();
    Ok(if *state.auto_escape() == JSON_ESCAPE { Value::from_safe_string(text) } else { Value::from(text) })
}

/// The `link` filter: allows only http, https, mailto and tel URLs, so that an email client cannot execute one.
fn link_filter(state: &State, value: &Value) -> Result<Value, Error> {
    ensure_defined(state, value)?;
    let text = value.as_str().ok_or_else(|| data_free_error("`link` requires a string"))?;
    if !is_link(text) && !crate::people::stand_ins::is_stand_in_text(state, text) {
        return Err(data_free_error(if has_link_scheme(text) {
            "a link cannot have a space or a control character; add `|urlencode` to a value that is only part of it"
        } else {
            "must be a link that starts with https:, http:, mailto: or tel:"
        }));
    }
    Ok(value.clone())
}

pub(crate) fn is_link(text: &str) -> bool {
    has_link_scheme(text) && !text.contains(|c: char| c.is_control() || c.is_whitespace())
}

fn has_link_scheme(text: &str) -> bool {
    let scheme = text.split_once(':').map(|(scheme, _)| scheme.to_ascii_lowercase());
    matches!(scheme.as_deref(), Some("https" | "http" | "mailto" | "tel"))
}

/// Renders one file, to at most `max_bytes`.
///
/// # Errors
/// If the data does not suit the template, or the output exceeds the limit.
pub fn render(
    env: &Environment<'_>,
    template: &str,
    file: &str,
    context: &Value,
    max_bytes: usize,
) -> Result<String, RenderError> {
    let convert_error = |error: &Error| to_render_error(template, file, (error, max_bytes));
    let compiled = env.get_template(file).map_err(|error| convert_error(&error))?;
    let mut out = BoundedWriter { bytes: Vec::with_capacity(compiled.source().len().min(max_bytes)), max_bytes };
    compiled.render_captured_to(context.clone(), &mut out).map_err(|error| convert_error(&error))?;
    String::from_utf8(out.bytes).map_err(|_| RenderError::new(RenderErrorKind::Failed, "the result is not UTF-8"))
}

struct BoundedWriter {
    bytes: Vec<u8>,
    max_bytes: usize,
}

impl io::Write for BoundedWriter {
    fn write(&mut self, chunk: &[u8]) -> io::Result<usize> {
        if self.bytes.len() + chunk.len() > self.max_bytes {
            return Err(io::Error::from(io::ErrorKind::FileTooLarge));
        }
        self.bytes.extend_from_slice(chunk);
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Converts an engine error to a render error. Copies only template text, because the engine error's details may
/// contain data values.
fn to_render_error(template: &str, file: &str, (error, max_bytes): (&Error, usize)) -> RenderError {
    // An error in an included file is the source of the including file's error. A source without a line is a filter's
    // own error, and shares its parent's location.
    let mut innermost = error;
    while let Some(inner) = std::error::Error::source(innermost).and_then(|source| source.downcast_ref::<Error>())
        && inner.line().is_some()
    {
        innermost = inner;
    }
    let name = innermost.name().unwrap_or(file);
    let path = if name.starts_with(crate::files::SHARED) { name.to_owned() } else { format!("{template}/{name}") };
    let expression = &*failing_expression(innermost).unwrap_or_default();
    let data_free_message = data_free_message(innermost);
    let mut render_error = match innermost.kind() {
        ErrorKind::UndefinedError => {
            let variable =
                innermost.detail().and_then(|detail| detail.strip_prefix('`')).and_then(|rest| rest.split('`').next());
            missing_variable_error(variable.filter(|name| !name.contains("(...)")).unwrap_or(expression))
        }
        _ if undefined_variable(innermost).is_some() => {
            missing_variable_error(undefined_variable(innermost).unwrap_or_default())
        }
        ErrorKind::OutOfFuel => {
            RenderError::new(RenderErrorKind::TooLarge, "the template exceeds the work limit for one message")
        }
        ErrorKind::WriteFailure => {
            RenderError::new(RenderErrorKind::TooLarge, format!("the output exceeds {max_bytes} bytes"))
        }
        ErrorKind::InvalidOperation if innermost.detail() == Some("recursion limit exceeded") => RenderError::new(
            RenderErrorKind::TooLarge,
            format!(
                "files, macros or blocks call each other more than {RECURSION_LIMIT} levels deep, or recurse \
                 endlessly"
            ),
        ),
        _ if let Some(message) = data_free_message.filter(|message| !message.variable.is_empty()) => RenderError {
            pointer: to_json_pointer(&message.variable),
            ..RenderError::new(RenderErrorKind::Failed, &message.text)
        },
        kind => {
            let message = data_free_message.map_or_else(|| describe_error_kind(kind), ToString::to_string);
            let expression_suffix = if expression.is_empty() {
                String::new()
            } else {
                format!(" (`{}`)", truncate_to_one_line(expression))
            };
            let mut render_error = RenderError::new(RenderErrorKind::Failed, format!("{message}{expression_suffix}"));
            render_error.pointer = to_json_pointer(expression.split('|').next().unwrap_or_default().trim());
            render_error
        }
    };
    render_error.file = path;
    render_error.line = innermost.line().unwrap_or(0);
    render_error
}

fn missing_variable_error(name: &str) -> RenderError {
    let mut error = RenderError::new(RenderErrorKind::MissingVariable, format!("`{name}` is not in the data"));
    error.pointer = to_json_pointer(name);
    error.missing_variable = Some(name.into());
    error
}

/// Returns the undefined variable that made an operation fail; the engine's message ends with its name. The message may
/// also quote a value, so the name is accepted only if it occurs in the template.
fn undefined_variable(error: &Error) -> Option<&str> {
    let (before, _) = error.detail()?.rsplit_once("` is undefined")?;
    let (_, name) = before.rsplit_once('`')?;
    let is_in_template = error.template_source().is_some_and(|source| source.contains(name));
    (is_in_template && !name.is_empty()).then_some(name)
}

/// Returns the template text that failed. For a filter, it includes the rest of the tag, so that the filter's input is
/// visible.
fn failing_expression(error: &Error) -> Option<String> {
    let (source, range) = (error.template_source()?, error.range()?);
    let before = remove_checks(source.get(..range.start)?);
    if before.ends_with("{% filter ") && source.get(range.clone()) == Some("link") {
        return Some(unencoded_values(source.get(range.end..)?.split("{% endfilter").next()?));
    }
    if !before.trim_end().ends_with('|') {
        return source.get(range).map(|text| remove_checks(text.trim()));
    }
    let start = before.rfind(['{', '%', '('])? + 1;
    let end = range.end + source.get(range.end..)?.find(['}', '%', ')', '|'])?;
    Some(remove_checks(format!("{}{}", &before[start..], source.get(range.start..end)?).trim()))
}

/// Lists the values of a URL that can make it invalid. Markdown checks a whole URL with `{% filter link %}`.
fn unencoded_values(url: &str) -> String {
    let tags = find_template_tags(url).into_iter().filter(|tag| tag.kind == TemplateTagKind::Value);
    let expressions = tags.map(|tag| remove_checks(&url[tag.range])).filter(|tag| !tag.contains("urlencode"));
    let names = expressions.map(|tag| {
        let input = tag.split('|').next().unwrap_or_default();
        input.trim_matches(|c: char| c.is_whitespace() || "{}-".contains(c)).to_owned()
    });
    Vec::from_iter(names).join("` or `")
}

fn describe_error_kind(kind: ErrorKind) -> String {
    match kind {
        ErrorKind::InvalidOperation => {
            "invalid operation on these values; apply `|number` before calculating with or comparing a fractional \
             number"
                .to_owned()
        }
        other => other.to_string(),
    }
}

fn truncate_to_one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(120).collect()
}

/// Converts `order.items[0].name` to `/order/items/0/name`. Returns `None` for anything but a plain path.
#[must_use]
pub fn to_json_pointer(expression: &str) -> Option<String> {
    // A literal does not refer to the caller's data.
    if !expression.starts_with(|c: char| c.is_alphabetic() || c == '_') {
        return None;
    }
    let mut path = String::new();
    for segment in expression.replace('[', ".").replace(']', "").split('.') {
        let segment = segment.trim_matches(|quote| quote == '"' || quote == '\'');
        if segment.is_empty() || !segment.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '-') {
            return None;
        }
        write!(path, "/{segment}").ok()?;
    }
    Some(path)
}

#[cfg(test)]
mod tests {
    use super::super::grammar::{FILTERS, TESTS};
    use super::*;

    #[test]
    fn the_environment_has_every_filter_and_test_the_grammar_allows() {
        let is_registered = |name: &str, category: &str| {
            let mut env = environment();
            env.add_test("filter", minijinja::tests::is_filter);
            env.add_test("test", minijinja::tests::is_test);
            let source = format!("{name:?} is {category}");
            let result = env.compile_expression(&source).unwrap().eval(());
            result.unwrap().is_true()
        };
        for name in FILTERS {
            assert!(is_registered(name, "filter"), "{name}");
        }
        for name in TESTS {
            assert!(is_registered(name, "test"), "{name}");
        }
        for removed in ["pprint", "batch", "chain", "groupby", "slice", "zip"] {
            assert!(!is_registered(removed, "filter") && !FILTERS.contains(&removed), "{removed}");
        }
    }
}
