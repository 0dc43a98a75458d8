//! Parsing of the preference page's topic form.

use belfry_api::preferences::pages::topics::TopicRequest;

#[test]
fn parse_accepts_only_valid_topic_list_fields() {
    let parse = |text: &str| TopicRequest::parse(&form_urlencoded::parse(text.as_bytes()).into_owned().collect());
    let expected = TopicRequest { after: Some("a".into()), change: Some(("doc-7".into(), false)) };
    assert_eq!(parse("topics_after=a&unmute=doc-7"), Some(expected));
    for text in ["", "mute=", "mute=a%20b", "mute=a&unmute=a", "mute=a&shown=news/email"] {
        assert_eq!(parse(text), None, "{text}");
    }
}
