//! Comparisons, nulls, direction and locales under the current rendering rules, and under those of earlier messages.

use belfry_domain::ChannelKind;
use belfry_templates::inputs::RenderInputs;
use belfry_templates::lint::lint_catalog;
use belfry_templates::{RenderError, TemplateCatalog};
use serde_json::{Value, json};

use crate::{body_text, render, render_email, single_template, template_inputs};

const DATA: &str = r#"{"text": "9.50", "exact": 19.90, "id": "007", "word": "secret", "nothing": null, "count": 7,
    "rows": [{"n": "9"}, {"n": 200}, {}], "gaps": [{"n": null}, {"n": 1}], "day": "2027-04-03"}"#;

/// Renders an expression in a file of the reader's language.
fn evaluate(expression: &str, locale: &str) -> Result<String, RenderError> {
    let source = format!("{{{{ {expression} }}}}");
    let translation = format!("{}/text.txt", &locale[..2]);
    let catalog = single_template(&[("text.txt", &source), (&translation, &source)]);
    let message = render(&catalog, &template_inputs(&catalog, "t", Some(locale), DATA), ChannelKind::Chat)?;
    Ok(body_text(&message).replace(['\u{a0}', '\u{202f}'], " "))
}

#[test]
fn numeric_text_compares_as_a_number_and_null_counts_as_absent() {
    for (expression, expected) in [
        ("text > 100", "false"),
        ("9 < text <= 9.5", "true"),
        ("text < '10'", "true"),
        ("exact > text and exact < 20", "true"),
        ("text == 9.5 and count == '7' and id in [7, 8]", "true"),
        ("id == '7' or word == 7 or nothing == 0", "false"),
        ("day < '2027-12-01'", "true"),
        ("rows|selectattr('n', 'gt', 100)|list|length", "1"),
        ("['100', '9.5', 20]|sort|join(' ')", "9.5 20 100"),
        ("['9.50', 100]|max ~ ' ' ~ ['9.50', 100]|min", "100 9.50"),
        ("nothing is defined", "false"),
        ("nothing is none", "true"),
        ("nothing|default('you')", "you"),
        ("[id, nothing, word]|join(' ')", "007 secret"),
        ("gaps|join(' ', attribute='n') ~ (gaps|map(attribute='n')|list)[:2]|reverse|join(' ')", "11"),
        ("nothing|lower == 'vip' or 'n' in nothing|lower", "false"),
        ("'a' if nothing|trim|length else 'b' if word|replace('s', '')|upper == 'ECRET'", "b"),
        ("[nothing, word]|map('upper')|join", "SECRET"),
        ("'a' ~ (nothing or 'b') ~ (word if false) ~ count", "ab7"),
    ] {
        assert_eq!(evaluate(expression, "en").as_deref(), Ok(expected), "{expression}");
    }
}

#[test]
fn a_mixed_ordering_or_a_printed_null_is_an_error_that_names_the_variable() {
    for (expression, name, problem) in [
        ("word > 100", "word", "is text that is not a number, and cannot be compared with a number"),
        ("count < nothing", "nothing", "is null, and cannot be compared with a number"),
        ("1 < rows", "rows", "is a list, and cannot be compared with a number"),
        ("'Hello ' ~ nothing", "nothing", "is null and cannot be printed"),
        ("(nothing and word) ~ ''", "nothing", "is null and cannot be printed"),
        ("absent|lower == 'a'", "absent", "is not in the data"),
        ("nothing|string", "nothing", "is null and cannot be printed"),
        ("nothing|upper|trim", "nothing", "is null and cannot be printed"),
        ("'%s'|format(nothing)", "nothing", "is null and cannot be printed"),
        ("absent|upper", "absent", "is not in the data"),
        ("absent > 1", "absent", "is not in the data"),
    ] {
        let error = evaluate(expression, "en").unwrap_err();
        assert!(error.message.starts_with(&format!("`{name}` {problem}")), "{expression}: {error}");
        assert_eq!(error.pointer, Some(format!("/{name}")), "{expression}");
    }
}

#[test]
fn null_is_a_value_in_json_but_not_a_word_in_its_strings() {
    let render_push = |source| {
        let catalog = single_template(&[("push.json", source)]);
        render(&catalog, &template_inputs(&catalog, "t", None, DATA), ChannelKind::Inbox)
    };
    let message = render_push(r#"{"title": "\"", "data": {"a": {{ nothing }} } }"#).unwrap();
    assert_eq!(body_text(&message), r#"{"title":"\"","data":{"a":null}}"#);
    assert!(render_push(r#"{"title": "Hi {{ nothing }}"}"#).unwrap_err().message.contains("is null"));
}

#[test]
fn a_message_accepted_under_the_first_rules_renders_as_it_did() {
    let catalog = single_template(&[("text.txt", "{{ text > 100 }} {{ nothing|string }} {{ day|date('short') }}")]);
    let stored = serde_json::to_string(&template_inputs(&catalog, "t", Some("en-GB"), DATA)).unwrap();
    let inputs = RenderInputs::from_stored(&stored.replace(r#","rules":"v7""#, "")).unwrap();
    assert_eq!(body_text(&render(&catalog, &inputs, ChannelKind::Chat).unwrap()), "true None 4/3/27");
}

#[test]
fn every_built_in_template_treats_a_null_field_as_a_missing_one() {
    let mut rendered_count = 0;
    let catalog = TemplateCatalog::built_in().unwrap();
    for name in catalog.names() {
        let sample: Value = serde_json::from_str(catalog.sample(name, None).unwrap()).unwrap();
        for field in sample.as_object().unwrap().keys() {
            let mut with_null = sample.clone();
            with_null[field] = Value::Null;
            let mut without = sample.clone();
            without.as_object_mut().unwrap().remove(field);
            for channel in [ChannelKind::Email, ChannelKind::Inbox] {
                let [actual, expected] = [&with_null, &without].map(|data| {
                    render(&catalog, &template_inputs(&catalog, name, None, &data.to_string()), channel).ok()
                });
                // A loop over null is empty, even if the list is required.
                assert!(actual == expected || (sample[field].is_array() && expected.is_none()), "{name}: {field}");
                rendered_count += usize::from(expected.is_some());
            }
        }
    }
    assert!(rendered_count > 0, "no template renders without one of its fields");
}

#[test]
fn direction_follows_the_language_and_values_in_the_other_direction_are_isolated() {
    let catalog = TemplateCatalog::built_in().unwrap();
    let data = json!({"author": "أحمد <b>", "title": "Plan", "text": "OK", "url": "https://app.example/خطة"});
    let email = render_email(&catalog, &template_inputs(&catalog, "comment", Some("ar"), &data.to_string()));
    assert_eq!(email.subject, "\u{2068}أحمد <b>\u{2069} commented on Plan");
    assert!(email.text.contains("\nhttps://app.example/خطة\n"), "{}", email.text);
    let html = email.html.unwrap();
    assert!(
        html.contains(r#"<html lang="en" dir="ltr">"#)
            && html.contains("<strong>\u{2068}أحمد &lt;b&gt;\u{2069}</strong>"),
        "{html}"
    );

    let body = "{% set isolate_values = true %}{{ belfry.direction == 'rtl' }} {{ word }} {{ id }}";
    let catalog =
        single_template(&[("subject.txt", "S"), ("text.txt", body), ("he/text.txt", body), ("fa/subject.txt", "S")]);
    for (locale, expected) in [("he", "true \u{2068}secret\u{2069} 007\n"), ("fa", "false secret 007\n")] {
        assert_eq!(render_email(&catalog, &template_inputs(&catalog, "t", Some(locale), DATA)).text, expected);
    }
}

#[test]
fn a_locale_finds_the_folder_that_cldr_considers_closest() {
    for (requested, folders, expected) in [
        ("zh-TW", "zh zh-Hant", "zh-Hant"),
        ("zh-HK", "zh-CN zh-TW", "zh-TW"),
        ("zh_CN", "zh-Hans zh-Hant", "zh-Hans"),
        ("zh-Hant-TW", "zh zh-HK zh-TW", "zh-TW"),
        ("zh-TW", "zh", "zh"),
        ("nb-NO", "no", "no"),
        ("no", "nb", "nb"),
        ("iw", "he", "he"),
        ("es-MX", "es es-419", "es-419"),
        ("pt-AO", "pt pt-PT", "pt-PT"),
        ("de-AT", "de-CH de-DE", "de-DE"),
        ("de-AT", "de de-DE", "de"),
        ("en-CA", "en-IN", "en"),
        ("sv", "de", "en"),
    ] {
        let paths: Vec<String> = folders.split(' ').map(|folder| format!("{folder}/sms.txt")).collect();
        let files: Vec<_> = paths.iter().map(|path| (path.as_str(), "Hello")).collect();
        assert_eq!(single_template(&files).freeze("t", Some(requested)).unwrap().locale, expected, "{requested}");
    }
}

#[test]
fn filters_format_for_the_readers_language_and_region() {
    let polish = "plural(one='# plik', few='# pliki', many='# plików', other='# pliku')";
    for (expression, locale, expected) in [
        ("day|date('short')", "en-GB", "03/04/2027"),
        ("day|date('short')", "en-US", "4/3/27"),
        ("1234567|decimal", "en_IN", "12,34,567"),
        ("1234.5|currency('EUR')", "de", "1.234,50 €"),
        ("'-1234.5'|currency('usd')", "en", "-$1,234.50"),
        ("exact|currency('USD')", "en-CA", "US$19.90"),
        ("exact|currency('CHF')", "en", "CHF 19.90"),
        ("1234.5|currency('JPY')", "en", "¥1,234.5"),
        ("'1234.56'|currency('COP')", "en", "COP 1,234.56"),
        ("'1234.5'|currency('HUF')", "en", "HUF 1,234.50"),
        ("'1200.00'|currency('COP')", "en", "COP 1,200"),
        ("'1.799'|currency('EUR')", "en", "€1.799"),
        ("'0.000000001'|currency('EUR')", "en", "€0.000000001"),
        ("'0.30000000000000004'|currency('EUR')", "en", "€0.30"),
        ("'19.899999999999999'|currency('EUR')", "en", "€19.90"),
        ("0|currency('EUR')", "en", "€0.00"),
        ("5|currency('usd', minor_units=true)", "en", "$0.05"),
        ("5|currency('USD', minor_units=false)", "en", "$5.00"),
        ("123456|currency('COP', minor_units=true)", "en", "COP 1,234.56"),
        ("1200|currency('JPY', minor_units=true)", "en", "¥1,200"),
        ("1250|currency('KWD', minor_units=true)", "en", "KWD 1.250"),
        ("50000|currency('ISK', minor_units=2)", "en", "ISK 500"),
        ("1999|currency('USD', 0, minor_units=true)", "en", "$20"),
        ("text|currency('SEK', 0)", "sv", "10 kr"),
        ("1|plural('# file', '# files')", "en", "1 file"),
        ("1200|plural('# file', '# files')", "en", "1,200 files"),
        ("0|plural(zero='No files', one='# file', other='# files')", "en", "No files"),
        ("0|plural('# fichier', '# fichiers')", "fr", "0 fichier"),
        (&format!("22|{polish}"), "pl", "22 pliki"),
        (&format!("12|{polish}"), "pl", "12 plików"),
        (&format!("text|{polish}"), "pl", "9,50 pliku"),
        ("word|truncate(6)", "en", "secret"),
        ("word|truncate(5, end='...')", "en", "se..."),
        ("'🇸🇪🇳🇴🇩🇰'|truncate(2)", "en", "🇸🇪…"),
        ("'a b&c/é'|urlencode", "en", "a%20b%26c%2F%C3%A9"),
        ("{'q': 'a+b', 'n': exact, 'x': nothing}|urlencode", "en", "n=19.90&q=a%2Bb"),
    ] {
        assert_eq!(evaluate(expression, locale).as_deref(), Ok(expected), "{expression}");
    }
}

#[test]
fn an_invalid_currency_argument_fails_the_render() {
    for arguments in ["minor_units=word", "minor_units=21", "minor=true"] {
        assert!(evaluate(&format!("5|currency('USD', {arguments})"), "en").is_err(), "{arguments}");
    }
}

#[test]
fn an_amount_that_was_accepted_under_earlier_rules_is_still_rounded() {
    let catalog = single_template(&[("text.txt", "{{ 1234.5|currency('JPY') }}")]);
    let stored = serde_json::to_string(&template_inputs(&catalog, "t", None, DATA)).unwrap();
    let inputs = RenderInputs::from_stored(&stored.replace(r#""rules":"v7""#, r#""rules":"v3""#)).unwrap();
    assert_eq!(body_text(&render(&catalog, &inputs, ChannelKind::Chat).unwrap()), "¥1,235");
}

#[test]
fn the_linter_reports_every_way_in_which_html_is_left_unescaped() {
    for (html, expected) in [
        ("\n{% autoescape false %}{{ name }}{% endautoescape %}", vec![("html.html", 2)]),
        ("{% include 'sms.txt' %}", vec![("html.html", 1)]),
        ("{% autoescape true %}{{ name }}{% endautoescape %}{% include 'subject.txt' %}", vec![]),
    ] {
        let catalog =
            single_template(&[("html.html", html), ("sms.txt", "<p>{{ name }}</p>"), ("subject.txt", "Hello")]);
        let findings = lint_catalog(&catalog, &Default::default());
        let unescaped = findings.iter().filter(|finding| finding.rule == "unescaped");
        assert_eq!(
            unescaped.map(|finding| (finding.file.as_str(), finding.line)).collect::<Vec<_>>(),
            expected,
            "{html}"
        );
    }
}

#[test]
fn exponents_and_an_undefined_zone_change_only_for_messages_with_the_newest_rules() {
    let data = r#"{"sum": 1E+1, "at": "2027-03-28T05:00:00+02:00", "nothing": null}"#;
    for (expression, previous, current) in [
        ("sum", "1E+1", Some("10")),
        ("at|time('short', zone=missing)", "23:00", None),
        ("at|time('short', zone=nothing)", "23:00", Some("23:00")),
        ("at|time('short', zone=missing|default('Europe/Berlin'))", "05:00", Some("05:00")),
    ] {
        let catalog = single_template(&[("text.txt", &format!("{{{{ {expression} }}}}"))]);
        let mut inputs = template_inputs(&catalog, "t", Some("en-GB"), data);
        inputs.time_zone = Some("America/New_York".into());
        let stored = serde_json::to_string(&inputs).unwrap().replace(r#""rules":"v7""#, r#""rules":"v5""#);
        let text_of = |inputs| render(&catalog, inputs, ChannelKind::Chat).map(|text| body_text(&text).to_owned());
        let earlier_inputs = RenderInputs::from_stored(&stored).unwrap();
        assert_eq!(text_of(&earlier_inputs).unwrap(), previous, "{expression}");
        match (text_of(&inputs), current) {
            (Err(error), None) => assert!(error.message.contains("`missing`"), "{}", error.message),
            (text, current) => assert_eq!(text.ok().as_deref(), current, "{expression}"),
        }
    }
}

#[test]
fn an_open_override_and_a_rare_plural_change_only_for_messages_with_the_newest_rules() {
    let data = json!({"open": "Ann\u{202e}", "stray": "Ann\u{2069}", "paired": "\u{202d}+46 70\u{202c}"}).to_string();
    for (locale, expression, previous, current) in [
        ("en", "open", "Ann\u{202e}", "Ann"),
        ("en", "stray", "Ann\u{2069}", "Ann"),
        ("en", "paired", "\u{202d}+46 70\u{202c}", "\u{202d}+46 70\u{202c}"),
        ("gsw", "1|plural('Tag', 'Täg')", "Täg", "Tag"),
        ("se", "2|plural(one='one', two='two', other='other')", "other", "two"),
        ("mg", "0|plural('one', 'other')", "other", "one"),
        ("ja", "1|plural('one', 'other')", "other", "other"),
    ] {
        let source = format!("{{{{ {expression} }}}}");
        let catalog = single_template(&[("text.txt", &source), (&format!("{locale}/text.txt"), &source)]);
        let inputs = template_inputs(&catalog, "t", Some(locale), &data);
        let stored = serde_json::to_string(&inputs).unwrap().replace(r#""rules":"v7""#, r#""rules":"v6""#);
        let text_of = |inputs| body_text(&render(&catalog, inputs, ChannelKind::Chat).unwrap()).to_owned();
        assert_eq!([text_of(&RenderInputs::from_stored(&stored).unwrap()), text_of(&inputs)], [previous, current]);
    }
}
