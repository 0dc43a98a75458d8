//! Literals in a template are validated at load time, even in branches that are never taken. A variable that is missing
//! from the data is reported by name, whichever filter uses it.

use belfry_domain::ChannelKind;
use belfry_templates::{RenderErrorKind, TemplateCatalog};

use crate::{META, render, single_template, template_dir, template_inputs};

fn load_errors(text: &str) -> Vec<String> {
    let dir = template_dir(&[("t/meta.toml", META), ("t/sms.txt", text)]);
    let problems = TemplateCatalog::load(dir.path()).map(drop).err().unwrap_or_default();
    problems.iter().map(ToString::to_string).collect()
}

#[test]
fn a_wrong_style_or_zone_is_found_in_a_branch_that_is_not_rendered() {
    let errors_for =
        |expression: &str| load_errors(&format!("{{% if false %}}\n{{{{ {expression} }}}}\n{{% endif %}}"));
    for (expression, expected) in [
        ("at|date('lnog')", "unknown style \"lnog\"; did you mean \"long\"?"),
        ("at|time('x')", "unknown style \"x\"; the style must be short, medium, long or full"),
        ("at|datetime(1)", "the style must be short, medium, long or full"),
        ("at|date(style='long')", "`date` has no `style=` argument; use `date(\"long\")`"),
        (
            "at|date('long', 'Asia/Tokyo')",
            "`date` takes one style; pass the time zone by name: `zone=\"Europe/Stockholm\"`",
        ),
        ("at|time(zon='Asia/Tokyo')", "`time` has no `zon=` argument; did you mean `zone=`?"),
        ("at|time(zone='Asia/Tokio')", "unknown time zone \"Asia/Tokio\"; did you mean \"Asia/Tokyo\"?"),
        ("at|time(zone='Mars')", "unknown time zone \"Mars\"; use an IANA name such as Europe/Stockholm"),
        ("total|decimal(21)", "the number of decimal places must be between 0 and 20"),
        ("total|percent(places=2)", "`percent` has no `places=` argument; use `percent(2)`"),
        ("total|decimal(1, 2)", "`decimal` takes one argument: the number of digits"),
        ("total|decimal('2')", "the number of decimal places must be between 0 and 20"),
        ("url|link('https')", "`link` takes no arguments"),
        ("total|number(2)", "`number` takes no arguments"),
        ("items|map('date', 'lnog')|join", "unknown style \"lnog\"; did you mean \"long\"?"),
        ("'01.12.2026'|date", "invalid time"),
        ("'1,5'|decimal", "not a number"),
    ] {
        let errors = errors_for(expression);
        assert_eq!(errors.len(), 1, "{expression}: {errors:?}");
        assert!(errors[0].starts_with(&format!("t/sms.txt:2: {expected}")), "{expression}: {errors:?}");
    }
    for valid_expression in [
        "at|date",
        "at|date('short')",
        "at|date(how)",
        "at|time('full', zone='europe/stockholm')",
        "at|time(zone=belfry.time_zone or 'UTC')",
        "total|decimal(0)",
        "total|percent(places)",
        "items|map('date', 'long')|join",
        "'2026-12-01'|date",
        "1.5|decimal(2)",
    ] {
        assert_eq!(errors_for(valid_expression), Vec::<String>::new(), "{valid_expression}");
    }
}

/// A newer release must still render stored template versions, so their literals are not validated again.
#[test]
fn a_stored_version_with_an_invalid_literal_is_still_imported() {
    let valid_catalog = single_template(&[("sms.txt", "{% if x %}{{ at|date('long') }}{% endif %}!")]);
    let version = valid_catalog.freeze("t", None).unwrap().version;
    let mut exported = valid_catalog.export(&version).unwrap();
    exported.files = exported.files.replace("'long'", "'lnog'");
    let import_result = single_template(&[("sms.txt", "x")]).import(&exported);
    assert!(import_result.is_ok(), "{import_result:?}");
}

/// Every filter except `default`, with sample arguments.
const STRICT_FILTERS: [&str; 47] = [
    "abs",
    "attr('x')",
    "bool",
    "capitalize",
    "count",
    "date('long')",
    "datetime",
    "decimal(2)",
    "dictsort",
    "e",
    "escape",
    "first",
    "float",
    "format(1)",
    "indent(2)",
    "int",
    "items",
    "join(', ')",
    "last",
    "length",
    "lines",
    "link",
    "list",
    "lower",
    "map('upper')",
    "max",
    "min",
    "number",
    "percent",
    "reject('even')",
    "rejectattr('x')",
    "replace('a', 'b')",
    "reverse",
    "round",
    "safe",
    "select('even')",
    "selectattr('x')",
    "sort",
    "split(',')",
    "string",
    "sum",
    "time",
    "title",
    "tojson",
    "trim",
    "unique",
    "upper",
];

#[test]
fn a_missing_variable_is_named_whichever_filter_uses_it() {
    let mut failures = Vec::new();
    for filter in STRICT_FILTERS.into_iter().chain(["default('x')", "d('x')"]) {
        for (name, pointer) in [("at", "/at"), ("order.at", "/order/at")] {
            let catalog = single_template(&[("sms.txt", &format!("Hi\n{{{{ {name}|{filter}|list }}}}"))]);
            let result = render(&catalog, &template_inputs(&catalog, "t", None, r#"{"order": {}}"#), ChannelKind::Sms);
            let Err(error) = result else { panic!("{filter} accepted an undefined value") };
            let actual = (error.kind, error.line, error.pointer.as_deref(), error.message.as_str());
            let expected_message = format!("`{name}` is not in the data");
            let is_reported = actual == (RenderErrorKind::MissingVariable, 2, Some(pointer), expected_message.as_str());
            if is_reported != STRICT_FILTERS.contains(&filter) {
                failures.push(format!("{filter}: {error}, {:?}", error.pointer));
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn filters_wrapped_with_the_missing_variable_check_behave_normally() {
    let catalog = single_template(&[(
        "sms.txt",
        "{{ a|dictsort(reverse=true)|tojson }}|{{ t|indent(2, first=true) }}|{{ t|indent(width=1) }}|{{ '%s-%s'|format(1, 2) }}|\
         {{ t|lines|join(',') }}|{{ t|split('\n', 1)|length }}|{{ l|sort(reverse=true)|join }}|{{ l|max }}{{ l|min }}|{{ '<'|e }}",
    )]);
    let json = r#"{"a": {"x": 1, "y": 2}, "t": "p\nq", "l": [1, 3, 2]}"#;
    let message = render(&catalog, &template_inputs(&catalog, "t", None, json), ChannelKind::Sms).unwrap();
    assert_eq!(crate::body_text(&message), "[[\"y\",2],[\"x\",1]]|  p\n  q|p\n q|1-2|p,q|2|321|31|&lt;");
    // The work of the wrapped filters is still bounded.
    let catalog = single_template(&[("sms.txt", "{{ t|indent(999999999) }}")]);
    let error = render(&catalog, &template_inputs(&catalog, "t", None, json), ChannelKind::Sms).unwrap_err();
    assert_eq!(
        (error.kind, error.message.as_str()),
        (RenderErrorKind::TooLarge, "the template exceeds the work limit for one message")
    );
}

#[test]
fn data_that_looks_like_a_variable_name_does_not_leak_into_errors() {
    let catalog = single_template(&[("sms.txt", "{{ a - b }} {{ c|int }}")]);
    let json = r#"{"a": "secret` is undefined", "b": "`word` is undefined", "c": "`hidden` is undefined"}"#;
    let error =
        render(&catalog, &template_inputs(&catalog, "t", None, json), ChannelKind::Sms).unwrap_err().to_string();
    assert!(!["secret", "word", "hidden"].iter().any(|word| error.contains(word)), "{error}");
}
