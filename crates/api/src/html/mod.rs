//! Renders the hosted pages from the files in `templates`. Every value is escaped. The files' line breaks and
//! indentation are not part of the output, so keep a sentence or a tag on one line.

use std::fmt::Write as _;
use std::sync::LazyLock;

use minijinja::{Environment, Error, Output, State, UndefinedBehavior, Value};

const TEMPLATES: &[(&str, &str)] = &[
    ("categories.html", include_str!("templates/categories.html")),
    ("layout.html", include_str!("templates/layout.html")),
    ("macros.html", include_str!("templates/macros.html")),
    ("message.html", include_str!("templates/message.html")),
    ("preferences.html", include_str!("templates/preferences.html")),
    ("problems.html", include_str!("templates/problems.html")),
    ("quiet_hours.html", include_str!("templates/quiet_hours.html")),
    ("slack.html", include_str!("templates/slack.html")),
    ("topics.html", include_str!("templates/topics.html")),
    ("unsubscribe.html", include_str!("templates/unsubscribe.html")),
    ("wide_unsubscribes.html", include_str!("templates/wide_unsubscribes.html")),
];

static ENVIRONMENT: LazyLock<Environment<'static>> = LazyLock::new(|| {
    let mut environment = Environment::new();
    // An error must not quote the context, which has the link's token.
    environment.set_debug(false);
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_formatter(write_escaped);
    environment.add_global("stylesheet", Value::from_safe_string(include_str!("templates/recipient.css").into()));
    for (name, source) in TEMPLATES {
        let compact_source: String = source.lines().map(str::trim_start).collect();
        environment.add_template_owned(*name, compact_source).expect("the embedded templates are valid");
    }
    environment
});

/// Renders a page.
///
/// # Panics
/// If `context` lacks a variable that the template uses.
pub fn render(template: &str, context: Value) -> String {
    ENVIRONMENT
        .get_template(template)
        .and_then(|template| template.render(context))
        .expect("the context fits the template")
}

/// Escapes a value for text or a quoted attribute. Unlike minijinja's own formatter, it keeps the slashes of URLs.
fn write_escaped(output: &mut Output, _: &mut State, value: &Value) -> Result<(), Error> {
    if value.is_safe() {
        return Ok(write!(output, "{value}")?);
    }
    for character in value.to_string().chars() {
        match character {
            '&' => output.write_str("&amp;"),
            '<' => output.write_str("&lt;"),
            '>' => output.write_str("&gt;"),
            '"' => output.write_str("&quot;"),
            '\'' => output.write_str("&#39;"),
            other => output.write_char(other),
        }?;
    }
    Ok(())
}
