//! Checks that a stored template's work is limited, and that it otherwise renders like a folder template.

use std::sync::Arc;

use belfry_core::message::RenderedContent;
use serde_json::value::RawValue;

use super::Draft;
use crate::lint::UnsubscribeByClass;
use crate::preview::{PreviewOptions, render_channels};
use crate::{RenderError, RenderErrorKind, TemplateCatalog};

fn render(text: &str, data: &str) -> Result<String, RenderError> {
    let meta = "description = 'Test'\nchannels = ['sms']\nlocale = 'en'\n";
    let files = [("meta.toml".to_owned(), meta.to_owned()), ("sms.txt".to_owned(), text.to_owned())].into();
    let folder = TemplateCatalog::new(Vec::new());
    let draft = Draft::compile("t", files, &folder, &UnsubscribeByClass::new(), &Arc::default()).unwrap();
    let options = PreviewOptions { data: RawValue::from_string(data.to_owned()).ok(), ..PreviewOptions::default() };
    let (_, mut messages) = render_channels(&draft.catalog, "t", &options, None, None).unwrap();
    let RenderedContent::Sms { text, .. } = messages.remove(0).1? else { panic!("not an SMS") };
    Ok(text)
}

#[test]
fn work_on_large_values_runs_out_of_fuel() {
    let text = "x".repeat(200_000);
    let rows = format!("[[\"{text}\"]]");
    let data = format!(r#"{{"a": {rows}, "b": {rows}, "s": "{text}", "t": "{text}"}}"#);
    for expression in [
        "a == b",
        "s != t",
        "a < b < a",
        "a[0] in b",
        "a is eq(b)",
        "s is startingwith t",
        "s[-1]",
        "s[199990:]",
        "a|sort",
        "a|unique",
        "a|max",
        "['x']|select('in', b)|list",
    ] {
        let source = format!("{{% for i in range(500) %}}{{% if {expression} %}}{{% endif %}}{{% endfor %}}x");
        assert_eq!(render(&source, &data).unwrap_err().kind, RenderErrorKind::TooLarge, "{expression}");
    }
}

#[test]
fn metering_does_not_change_results() {
    let data = r#"{"a": [3, 1], "b": [3, 1], "i": 1, "s": "abc", "m": {"abc": "v"}, "rows": [{"n": "y"}, {"n": "x"}]}"#;
    for (expression, expected) in [
        ("a == b", "true"),
        ("not a != b and i in a", "true"),
        ("s not in m", "false"),
        ("(s or m)[i] ~ s[-1] ~ s[:1] ~ m[s]", "bcav"),
        ("i is eq b[i]", "true"),
        ("0 < i < a[0]", "true"),
        ("rows|sort(attribute='n')|map(attribute='n')|join(s)", "xabcy"),
        ("rows|selectattr('n', 'in', ['x'])|list|length", "1"),
        ("' x '|trim ~ s|trim('a')", "xbc"),
    ] {
        assert_eq!(render(&format!("{{{{ {expression} }}}}"), data).as_deref(), Ok(expected), "{expression}");
    }
    assert_eq!(render("{{ a == missing }}", data).unwrap_err().pointer.as_deref(), Some("/missing"));
}
