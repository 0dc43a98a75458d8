//! No template or data, however it is written, can exhaust the process's stack, memory or time.

use belfry_domain::ChannelKind;
use belfry_templates::inputs::InlineMessage;
use belfry_templates::push::{MAX_VALUES, PushFormat};
use belfry_templates::{RenderErrorKind, TemplateCatalog, TemplateError};
use proptest::prelude::*;

use crate::{META, body_text, inline_inputs, raw_json, render, single_template, template_dir, template_inputs};

/// Loads a template with this text and returns the first error, or `None` if it is valid.
fn first_load_error(text: &str) -> Option<TemplateError> {
    let load_result = TemplateCatalog::load(template_dir(&[("t/meta.toml", META), ("t/sms.txt", text)]).path());
    load_result.err().map(|errors| errors.into_iter().next().unwrap())
}

fn render_sms(text: &str, json: &str) -> Result<String, (RenderErrorKind, String)> {
    let catalog = single_template(&[("sms.txt", text)]);
    let result = render(&catalog, &template_inputs(&catalog, "t", None, json), ChannelKind::Sms);
    result.map(|message| body_text(&message).to_owned()).map_err(|error| (error.kind, error.to_string()))
}

#[test]
fn a_push_with_too_many_values_is_rejected_unless_it_has_the_v1_format() {
    let catalog = single_template(&[("sms.txt", "x")]);
    let push = format!(r#"{{"title":"T","web_push":{{"unused":[{}0]}}}}"#, "0,".repeat(MAX_VALUES));
    let mut inputs = inline_inputs(InlineMessage { push: Some(raw_json(&push)), ..InlineMessage::default() });
    assert_eq!(render(&catalog, &inputs, ChannelKind::Apns).unwrap_err().kind, RenderErrorKind::TooLarge);
    inputs.push_format = PushFormat::V1;
    assert_eq!(body_text(&render(&catalog, &inputs, ChannelKind::Apns).unwrap()), r#"{"aps":{"alert":{"title":"T"}}}"#);
}

#[test]
fn expressions_that_can_grow_without_bound_are_rejected() {
    for text in [
        "{% set ns = namespace(a=[]) %}x",
        "{% set a = dict(x=1) %}x",
        "{% set a = [a] %}x",
        "{% set a = [a, a] %}x",
        "{% set a = (a, a) %}x",
        "{% set a = {'x': a, 'y': a} %}x",
        "{% set a = a + a %}x",
        "{% set a = a * 2 %}x",
        "{% set a = 2 * a %}x",
        "{% set a = (a if b else [a, a]) %}x",
        "{% set a = b or [a, a] %}x",
        "{% set a = [a, a]|list %}x",
        "{% set a = [a, a]|sort %}x",
        "{% set a = [a, a]|default(1) %}x",
        "{% set a = b|default([a, a]) %}x",
        "{% set a = a|chain(a) %}x",
        "{% set a = a|zip(a) %}x",
        "{% set a = a|batch(2, a) %}x",
        "{% set a = a|groupby('x') %}x",
        "{% set a = rows|map(attribute='x', default=a)|list %}x",
        "{% set a = rows|map('default', a, true)|list %}x",
        "{% set a = rows|sum(start=a) %}x",
        "{% set a = a[0:] %}x",
        "{% set a = a|reverse %}x",
        "{% with a = [b, b] %}x{% endwith %}",
        "{% for x in [[a, a]] %}x{% endfor %}",
        "{% for x in [a + a] %}x{% endfor %}",
        "{% macro f(a=[b]) %}{% endmacro %}x",
        "{% macro f(a) %}{% endmacro %}{{ f([b, b]) }}",
        "{% macro f(a) %}{% endmacro %}{{ f(b + b) }}",
        "{% macro f(a) %}{% endmacro %}{% call f([b]) %}{% endcall %}",
        "{{ a * 100000000 ~ '' }}",
        "{{ (a * 100000000)|string }}",
        "{{ (a * 100000000)|join }}",
        "{{ a * 2 == b * 2 }}",
        "{{ [a, a] ~ '' }}",
        "{{ [a, a]|upper }}",
        "{% for a in x %}{% set b = [a] %}{% endfor %}",
        "{% block b %}{% filter replace('x', [a]) %}{% endfilter %}{% endblock %}",
    ] {
        let error = first_load_error(text).unwrap_or_else(|| panic!("should have been rejected: {text}"));
        assert_eq!((error.file.as_str(), error.line), ("sms.txt", 1), "{text}: {error}");
    }
}

#[test]
fn common_template_expressions_are_allowed() {
    let json = r#"{"n": 2, "price": 9.50, "name": "Ada Lovelace", "list": ["b", "a", "c"], "of": {"b": 1, "a": 2}}"#;
    for (text, expected) in [
        ("{{ n + 1 }} {{ n * 2 }} {{ n - 1 }}", "3 4 1"),
        ("{% set twice = n|number * 2 %}{{ twice + 1 }}", "5"),
        ("{% set sum = (n + n)|number %}{{ sum }}", "4"),
        ("{% set line = '-' * 3 %}{{ line }}", "---"),
        ("{% set next = n + 1 %}{{ next }}", "3"),
        ("{{ '%.2f'|format(price|number * 3) }}", "28.50"),
        ("{% if n * 2 > 3 %}yes{% endif %}", "yes"),
        ("{{ [name, n]|join(', ') }}", "Ada Lovelace, 2"),
        ("{% if n in [1, 2] and name in [name, 'x'] %}yes{% endif %}", "yes"),
        ("{% for x in [n, name] %}{{ x }};{% endfor %}", "2;Ada Lovelace;"),
        ("{{ {'a': n, 'b': name}['b'] }}", "Ada Lovelace"),
        ("{% set words = {'a': 'A', 'b': ['B', 'BB']} %}{{ words.b[1] }}", "BB"),
        ("{% set a, b = name, n %}{{ b }}{{ a }}", "2Ada Lovelace"),
        ("{% for x in list[:2] %}{{ x }}{% endfor %}{{ list|sort|first }}{{ name[:3] }}", "baaAda"),
        ("{% set short = name[:3]|string %}{{ short }}{{ list|reverse|join }}", "Adacab"),
        ("{% for k, v in of|items %}{{ k }}{{ v }}{% endfor %}", "a2b1"),
        ("{% for x in list %}{{ loop.index + 1 }}{{ x if not loop.last else '.' }}{% endfor %}", "2b3a4."),
        ("{{ list|map('upper')|join }}{{ [of]|map(attribute='a')|join }}", "BAC2"),
        ("{% macro f(x) %}<{{ x }}>{% endmacro %}{{ f(name[:3]) }}{{ f(n + 1) }}", "<Ada><3>"),
        ("{% if list|length * 2 == 6 %}six{% endif %}", "six"),
    ] {
        assert_eq!(render_sms(text, json).as_deref(), Ok(expected), "{text}");
    }
}

#[test]
fn deeply_nested_templates_are_rejected_before_parsing() {
    let repeat = |fragment: &str, times: usize| fragment.repeat(times);
    for (text, expected) in [
        (format!("{{{{ {}1 }}}}", repeat("not ", 24_000)), "more than 2000 tokens"),
        (format!("{{{{ 1{} }}}}", repeat("~1", 30_000)), "more than 2000 tokens"),
        (format!("{{{{ 1{} }}}}", repeat("|string", 30_000)), "more than 2000 tokens"),
        (format!("{{{{ {}1 }}}}", repeat("-", 24_000)), "more than 2000 tokens"),
        (format!("{{{{ '}}}}' {} }}}}", repeat("~1", 30_000)), "more than 2000 tokens"),
        (format!("{{% if 1 %}}{}{{% endif %}}", repeat("{% elif 1 %}", 9_000)), "`elif`"),
        (repeat("{% if 1 %}", 9_000), "recursion"),
        (repeat("{{ 1 }}", 30_000), "more than 50000 tokens"),
        (format!("{{{{ {}{} }}}}", repeat("[", 900), repeat("]", 900)), "recursion"),
    ] {
        let error = first_load_error(&text).unwrap_or_else(|| panic!("should have been rejected: {expected}"));
        assert!(error.message.contains(expected), "{error}");
        assert_eq!((error.file.as_str(), error.line), ("sms.txt", 1));
    }
}

/// Uses the deepest nesting that is allowed, with stack frames larger than those of a release build.
#[test]
fn the_deepest_allowed_template_fits_the_stack() {
    let repeat = |fragment: &str, times: usize| fragment.repeat(times);
    for text in [
        format!("{{{{ {}1 }}}}", repeat("not ", 1_900)),
        format!("{{{{ 1{} }}}}", repeat("~1", 990)),
        format!("{{{{ x{} }}}}", repeat("|string", 990)),
        format!("{{{{ {}1 }}}}", repeat("-", 1_900)),
        format!("{{{{ {}1 }}}}", repeat("1 if 1 else ", 499)),
        format!("{{{{ x{} }}}}", repeat("[0:]", 390)),
        format!("{{% if 0 %}}{}x{{% endif %}}", repeat("{% elif 0 %}", 499)),
        format!("{{{{ {}1{} }}}}", repeat("(", 70), repeat(")", 70)),
        format!("{}x{}", repeat("{% if 1 %}", 140), repeat("{% endif %}", 140)),
        format!("{}x{}", repeat("{% for a in [1] %}", 36), repeat("{% endfor %}", 36)),
        // No nesting: as many consecutive statements as a file may contain.
        format!("{}{{{{ a }}}}", repeat("{% set a = (a|default('x'))[0:]|string %}", 2_500)),
        "{% macro f(a) %}{{ f(a[0:][0:][0:]) }}{% endmacro %}{{ f(x) }}".to_owned(),
        "{% for a in [x] recursive %}{{ loop(a) }}{% endfor %}".to_owned(),
        "{% include 'sms.txt' %}".to_owned(),
    ] {
        let start = &text[..60.min(text.len())];
        let catalog = TemplateCatalog::load(template_dir(&[("t/meta.toml", META), ("t/sms.txt", &text)]).path())
            .unwrap_or_else(|errors| panic!("{start}: {errors:?}"));
        let inputs = template_inputs(&catalog, "t", None, r#"{"x": ["y", ["z"]]}"#);
        // Rendering may succeed or fail, as long as it returns in time.
        let result = render(&catalog, &inputs, ChannelKind::Sms);
        assert!(result.finished_in_time(), "{start}");
    }
}

trait RenderResultExt {
    fn finished_in_time(&self) -> bool;
}

impl<T> RenderResultExt for Result<T, belfry_templates::RenderError> {
    fn finished_in_time(&self) -> bool {
        self.as_ref().err().is_none_or(|error| error.kind != RenderErrorKind::TimedOut)
    }
}

#[test]
fn infinite_recursion_is_reported_as_a_recursion_error() {
    for text in ["{% include 'sms.txt' %}", "{% macro f() %}{{ f() }}{% endmacro %}{{ f() }}"] {
        let (kind, message) = render_sms(text, "{}").unwrap_err();
        assert_eq!(kind, RenderErrorKind::TooLarge);
        assert!(message.contains("call each other"), "{message}");
    }
}

#[test]
fn work_is_bounded_for_data_with_many_items() {
    let data_with_items = |count: usize| format!("{{\"items\": [{}1]}}", "1,".repeat(count));
    for (text, count) in [
        ("{{ items|join(items|string) }}", 40_000),
        ("{{ items|map('string')|join(',')|replace('1', items|string) }}", 40_000),
        ("{{ range(90000)|map('string')|join(',') }}", 1),
        ("{{ ('a' * 9000)|split('a')|list|length * 99999999 }}", 1),
        (
            "{% set a = '0123456789' %}{% for x in items %}{% set a = a ~ a %}{% endfor %}{{ items|tojson|length }}",
            9_000,
        ),
        ("{{ '%9999999999d'|format(1) }}", 1),
    ] {
        // Any result is fine, as long as it is not a timeout.
        let result = render_sms(text, &data_with_items(count));
        assert!(result.is_ok() || !matches!(result, Err((RenderErrorKind::TimedOut, _))), "{text}: {result:?}");
    }
}

/// Comparing two large values takes a long time but uses almost none of the template engine's fuel (its instruction
/// budget).
const SLOW_TEMPLATE: &str = "{% for x in range(9000) %}{% if a == b %}{% endif %}{% endfor %}x";

/// Returns data that is small enough to be read well within the time limit, so that the time runs out inside the
/// template.
fn large_data() -> String {
    let rows = format!("[[{}1]]", "1,".repeat(50_000));
    format!("{{\"a\": {rows}, \"b\": {rows}}}")
}

#[test]
fn a_render_timeout_names_the_template_and_does_not_block_others() {
    let catalog = single_template(&[("sms.txt", SLOW_TEMPLATE), ("push.json", "{\"title\": \"{{ n }}\"}")]);
    let other_catalog = single_template(&[("sms.txt", "{{ n }}")]);
    let inputs = template_inputs(&catalog, "t", None, &large_data());
    let error = render(&catalog, &inputs, ChannelKind::Sms).unwrap_err();
    assert_eq!(error.kind, RenderErrorKind::TimedOut);
    assert_eq!(error.to_string(), "t/sms.txt: did not finish within 2 s");
    // While that render is still running, its template fails immediately and other templates render normally.
    let second_error = render(&catalog, &inputs, ChannelKind::Apns).unwrap_err();
    assert_eq!((second_error.kind, second_error.file.as_str()), (RenderErrorKind::TimedOut, "t"));
    for index in 0..8 {
        let inputs = template_inputs(&other_catalog, "t", None, &format!("{{\"n\": {index}}}"));
        assert_eq!(body_text(&render(&other_catalog, &inputs, ChannelKind::Sms).unwrap()), index.to_string());
    }
}

proptest! {
    // Most combinations are rejected, and only those that load count as cases.
    #![proptest_config(ProptestConfig { cases: 32, max_global_rejects: 5_000, ..ProptestConfig::default() })]

    /// Any combination of template tags is either rejected or rendered in time.
    #[test]
    fn any_combination_of_tags_terminates(
        tags in proptest::collection::vec(
            prop_oneof![
                Just("{% set a = a|default(x) %}"), Just("{% set a = a|map('list')|list %}"),
                Just("{% set a = (a|default(x))|list %}"), Just("{% for x in x %}"), Just("{% endfor %}"),
                Just("{% for y in [x, a] %}"), Just("{% macro m(q) %}"), Just("{% endmacro %}"), Just("{{ m(x) }}"),
                Just("{{ a|string ~ x }}"), Just("{% if a == x %}"), Just("{% endif %}"), Just("{% set x = x ~ x %}"),
                Just("{{ x|tojson }}"), Just("{% include 'sms.txt' %}"), Just("{{ a|unique|sort|join }}"),
                Just("{% set a = x|dictsort|list %}"), Just("{{ loop(x) }}"), Just("{% set a = [1, [2, 3]] %}"),
            ],
            1..24,
        ),
    ) {
        let text = tags.concat();
        let Ok(catalog) = TemplateCatalog::load(template_dir(&[("t/meta.toml", META), ("t/sms.txt", &text)]).path()) else {
            return Err(TestCaseError::reject("the template does not load"));
        };
        let inputs = template_inputs(&catalog, "t", None, r#"{"x": [["p", {"k": "v"}], "q", 1.50]}"#);
        let result = render(&catalog, &inputs, ChannelKind::Sms);
        prop_assert!(result.finished_in_time(), "{text}");
    }
}
