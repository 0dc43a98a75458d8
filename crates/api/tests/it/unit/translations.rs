//! The hosted pages' texts and the choice of their language.

use std::collections::BTreeMap;

use belfry_api::preferences::pages::translations::{
    MAX_ACCEPTED_LANGUAGES, TRANSLATIONS, Translations, localized_title,
};
use belfry_domain::channel::ChannelGroup;

#[test]
fn every_language_has_every_text_and_the_same_placeholders() {
    let english = &TRANSLATIONS["en"];
    let placeholders =
        |text: &str| ["{category}", "{address}", "{sender}"].map(|placeholder| text.contains(placeholder));
    for (language, texts) in TRANSLATIONS.iter() {
        assert_eq!(texts.keys().collect::<Vec<_>>(), english.keys().collect::<Vec<_>>(), "{language}");
        for (name, text) in texts {
            assert_eq!(placeholders(text), placeholders(&english[name]), "{language}: {name}");
        }
    }
    assert!(ChannelGroup::ALL.iter().all(|channel| english.contains_key(channel.name())));
}

#[test]
fn a_locale_falls_back_to_the_closest_available_language() {
    let language_for = |locale, accept_language| Translations::select(locale, accept_language).language;
    assert_eq!(language_for(Some("de-AT"), ""), "de");
    assert_eq!(language_for(Some("pt_BR"), "fr-CA, en;q=0.5"), "fr");
    assert_eq!(language_for(Some(""), ";;,"), "en");
    let titles = [("en", "News"), ("de", "Neues"), ("de-at", "Neuigkeiten")]
        .map(|(language, text)| (language.into(), text.into()));
    let title_for = |locale| {
        localized_title(&titles.clone().into(), "the_news", Some(locale), Translations::select(Some(locale), ""))
    };
    assert_eq!(["de-AT", "de-CH", "sv"].map(title_for), ["Neuigkeiten", "Neues", "News"]);
    assert_eq!(localized_title(&BTreeMap::new(), "the_news", None, Translations::select(None, "")), "the news");
}

#[test]
fn the_browsers_preferred_language_is_chosen() {
    for (accept_language, language) in [
        ("xx, sv;q=0.8", "sv"),
        ("en;q=0.1,sv", "sv"),
        ("en;q=0.1 , sv ; Q=0.2", "sv"),
        ("de;q=0.5, fr;q=0.5", "de"),
        ("fr;q=0.5, de;q=0.5", "fr"),
        ("en-GB;q=0.9, de;q=1.000, en;q=0.1", "de"),
        ("de;q=0.125, en-US;q=0.5, en;q=0.1", "en"),
        ("de;q=0, fr;q=0.001", "fr"),
        ("*", "en"),
        ("de;q=0.5, *", "en"),
        ("en;q=0, *;q=0.1", "sv"),
        ("sv, *;q=0.5", "sv"),
        ("xx", "en"),
        ("", "en"),
        // A language with a malformed quality is ignored.
        ("de;q=2, nl;q=0.1", "nl"),
        ("de;q=0.1234, nl;q=0.1", "nl"),
        ("de;q=1.001, nl;q=0.1", "nl"),
        ("de;q=, nl;q=+0.1, fr;q=-1, es;q=.5, sv;q=0.", "en"),
    ] {
        assert_eq!(Translations::select(None, accept_language).language, language, "{accept_language}");
    }
    let longest_header = "xx,".repeat(MAX_ACCEPTED_LANGUAGES - 1) + "nl";
    assert_eq!(Translations::select(None, &longest_header).language, "nl");
    assert_eq!(
        Translations::select(None, &format!("xx,{longest_header}")).language,
        "en",
        "entries beyond the limit are ignored"
    );
}
