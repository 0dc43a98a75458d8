//! Stand-ins for erased and sample people.

use belfry_core::crypto::actors::FrozenActor;
use belfry_domain::ChannelKind;
use belfry_templates::RenderError;
use belfry_templates::people::People;

use crate::{body_text, render, single_template, template_inputs};

fn render_for(people: People, text: &str) -> Result<String, RenderError> {
    let text = format!("[{text}]");
    let catalog = single_template(&[
        ("subject.txt", "s"),
        ("text.txt", "t"),
        ("sms.txt", &text),
        ("push.json", r#"{"title": "t"}"#),
    ]);
    let mut inputs = template_inputs(&catalog, "t", None, r#"{"empty": ""}"#);
    inputs.people = Some(people.into());
    render(&catalog, &inputs, ChannelKind::Sms).map(|message| body_text(&message).to_owned())
}

fn erased() -> People {
    People::from_events(&[Some(("zoe", Some(&FrozenActor::default())))])
}

fn samples() -> People {
    People::for_preview(None, Vec::new())
}

#[test]
fn a_template_renders_for_erased_and_sample_actors() {
    for (text, expected) in [
        ("{{ belfry.actor.avatar_url|default('https://a.example')|link }}", "[https://a.example]"),
        ("{% if belfry.actor.attributes.url is defined %}at {{ belfry.actor.attributes.url|link }}{% endif %}", "[]"),
        ("{{ belfry.actor.name }}{{ belfry.actor.avatar_url|link }}", "[Someone]"),
        ("{% filter link %}{{ belfry.actor.attributes.url }}{% endfilter %}", "[]"),
        ("{% macro a(url) %}{{ url|link }}{% endmacro %}{{ a(belfry.actors_by_id['gone'].avatar_url) }}", "[]"),
        ("{{ belfry.actor.attributes.level|int + 1 }}", "[1]"),
    ] {
        assert_eq!(render_for(erased(), text).expect(text), expected);
        render_for(samples(), text).expect(text);
    }
}

#[test]
fn stand_ins_hide_no_error_in_the_data() {
    let text = "{{ belfry.recipient.avatar_url|link }}{{ belfry.recipient.attributes.url|link }}{{ title }}";
    assert_eq!(render_for(samples(), text).unwrap_err().pointer.unwrap(), "/title");
    let error = render_for(erased(), "{{ belfry.actor.name }}{{ empty|link }}").unwrap_err();
    assert!(error.to_string().contains("must be a link"), "{error}");
}

#[test]
fn the_recipient_has_their_own_locale_although_the_template_lacks_it() {
    let text =
        "{{ belfry.locale }} {{ belfry.recipient.locale|default('unset') }} {{ 'locale' in belfry.recipient|tojson }}";
    let catalog = single_template(&[
        ("subject.txt", "s"),
        ("text.txt", "t"),
        ("sms.txt", text),
        ("push.json", r#"{"title": "t"}"#),
    ]);
    for (locale, people, expected) in [
        (Some("es-MX"), None, "en es-mx false"),
        (None, None, "en unset false"),
        (Some("vi"), Some(samples()), "en vi false"),
        (None, Some(samples()), "en en false"),
    ] {
        let mut inputs = template_inputs(&catalog, "t", locale, "{}");
        inputs.people = people.map(Box::new);
        assert_eq!(body_text(&render(&catalog, &inputs, ChannelKind::Sms).unwrap()).to_lowercase(), expected);
    }
}
