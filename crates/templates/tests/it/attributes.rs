//! An attribute means the same in a template as in a workflow's condition, and prints as it was stored.

use belfry_core::person::Person;
use belfry_domain::ChannelKind;
use belfry_domain::workflow::Evaluator as _;
use belfry_templates::cells::{CellValue, Cells};
use belfry_templates::conditions::{RunEvaluator, RunVariables};
use belfry_templates::inputs::ContentSource;
use belfry_templates::people::People;
use belfry_templates::{RenderError, RenderRules};
use serde_json::json;

use crate::{body_text, render, single_template, template_inputs};

const OWN: &str = "belfry.recipient.attributes.x";
const DATA: &str = r#"{"word": "no", "flag": "false", "limit": "1,200", "nothing": null}"#;

/// Renders for a recipient and an actor whose attribute `x` is `value`. `$` in the text stands for the recipient's.
fn render_under(rules: RenderRules, is_row: bool, value: &str, text: &str) -> Result<String, RenderError> {
    let macros = "{% macro show(flag) %}{{ 'on' if flag else 'off' }}{% endmacro %}";
    let catalog = single_template(&[("sms.txt", &format!("[{}]", text.replace('$', OWN))), ("text.txt", macros)]);
    let person = Person { id: "ann".into(), attributes: [("x".into(), value.into())].into(), ..Person::default() };
    let mut inputs = template_inputs(&catalog, "t", None, DATA);
    inputs.people = Some(People::for_preview(Some(person.clone()), vec![person]).into());
    inputs.source.set_template_rules(rules);
    if let ContentSource::Template { cells, .. } = &mut inputs.source {
        let values = [("limit".into(), CellValue::Number("1200".into()))].into();
        *cells = is_row.then(|| Cells { values, ..Cells::default() }.into());
    }
    let message = render(&catalog, &inputs, ChannelKind::Sms)?;
    Ok(body_text(&message).trim_matches(['[', ']']).to_owned())
}

#[track_caller]
fn assert_renders(value: &str, text: &str, expected: &str) {
    for is_row in [false, true] {
        assert_eq!(render_under(RenderRules::CURRENT, is_row, value, text).unwrap(), expected, "{text} {is_row}");
    }
}

#[test]
fn a_template_decides_as_a_workflow_does() {
    let flags = ["false", "False", "true", "0", "1", "no", "NO", " off ", "yes", "", "pro"];
    let flag_tests = [
        "$",
        "not $",
        "$ and true",
        "$ or false",
        "$|lower|trim",
        "$|bool",
        "$ == false",
        "true != $",
        "$ is false",
        "$ is not true",
        "$ in [false, 'pro']",
        "$ not in ['pro']",
        "($ or 'SE') == 'SE'",
        "$ == 0",
    ];
    let ordered = ["9.50", "007", "2.11.0", "25.11.2025", "9:30", "pro"];
    let comparisons = ["$ < 100", "$ == 7", "$ == '7'", "$ > '2.5.0'", "$ == '2025-11-25'", "$ < '1:00 pm'"];
    for (values, conditions) in [(&flags[..], &flag_tests[..]), (&ordered, &comparisons)] {
        for (value, condition) in values.iter().flat_map(|value| conditions.iter().map(move |test| (value, test))) {
            let recipient = json!({"attributes": {"x": value}}).to_string();
            let variables = RunVariables {
                data: "{}",
                recipient: Some(&recipient),
                actor: None,
                brand: None,
                items: None,
                results: None,
            };
            let in_workflow =
                RunEvaluator::new(&variables).condition(&condition.replace('$', "recipient.attributes.x"), &[]);
            let expected = in_workflow.ok().map(|is_true| if is_true { "on" } else { "off" });
            let text = format!("{{% if {condition} %}}on{{% else %}}off{{% endif %}}");
            for is_row in [false, true] {
                let rendered = render_under(RenderRules::CURRENT, is_row, value, &text).ok();
                assert_eq!(rendered.as_deref(), expected, "{condition} of {value:?}, in a row: {is_row}");
            }
        }
    }
}

#[test]
fn an_attribute_is_false_however_the_template_reaches_it() {
    for text in [
        "{{ 'on' if belfry.actor.attributes.x else 'off' }}",
        "{{ 'on' if belfry.actors_by_id['ann'].attributes['x'] else 'off' }}",
        "{{ 'on' if $|default(true) else 'off' }}",
        "{{ 'off' if $ is eq(false) else 'on' }}",
        "{{ 'off' if $ is false else 'on' }}",
        "{{ 'on' if $ is true else 'off' }}",
        "{% set own = belfry.recipient.attributes %}{% set flag = own.x %}{{ 'on' if flag else 'off' }}",
        "{% for actor in belfry.actors if actor.attributes.x %}on{% else %}off{% endfor %}",
        "{% for name, value in belfry.recipient.attributes|items %}{{ 'on' if value else 'off' }}{% endfor %}",
        "{% from 'text.txt' import show %}{{ show($) }}",
        "{{ 'on' if belfry.actors|selectattr('attributes.x')|list else 'off' }}",
    ] {
        assert_renders("no", text, "off");
        assert_renders("true", text, "on");
    }
}

#[test]
fn an_attribute_prints_as_it_was_stored() {
    for value in ["01234", "0", "NO", "1.50"] {
        assert_renders(value, "{{ $ }} {{ $ or 'none' }} {{ $|default('none', true) }}", &[value; 3].join(" "));
    }
    assert_renders("false", "{{ $ }} {{ $|upper }} {{ $|tojson }} {{ $ or 'none' }}", r#"false FALSE "false" none"#);
}

#[test]
fn an_attribute_is_ordered_against_a_cells_number() {
    assert_eq!(render_under(RenderRules::CURRENT, true, "900", "{{ 'below' if $ < limit }}").unwrap(), "below");
}

#[test]
fn data_and_earlier_messages_render_as_before() {
    for text in [
        "{{ 'on' if word else 'off' }} {{ flag or 'none' }} {{ flag == false }} {{ word not in [false] }}",
        "{{ nothing == 'a' }} {{ nothing|trim != '' }} {{ 'a' if nothing|upper else 'b' }} {{ 'a' if missing else 'b' }}",
        "{{ missing == 'a' }}",
        "{{ missing.member or 'a' }}",
        "{{ 'a' if belfry.recipient.attributes.missing else 'b' }}",
    ] {
        let [before, now] = [RenderRules::V4, RenderRules::CURRENT].map(|rules| {
            render_under(rules, false, "no", &format!("{{{{ $ }}}} {text}")).map_err(|error| error.pointer)
        });
        assert_eq!(now, before, "{text}");
    }
    for is_row in [false, true] {
        assert_eq!(render_under(RenderRules::V4, is_row, "false", "{{ 'on' if $ else 'off' }}").unwrap(), "on");
    }
}
