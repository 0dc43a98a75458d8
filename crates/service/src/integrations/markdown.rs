//! Converts the Markdown of an alert to HTML.

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html};

/// Keeps every line break, as Apprise does. HTML is shown as text, because an alert may say `<none>` or `List<T>`.
pub(super) fn to_html(markdown: &str) -> String {
    let events = Parser::new_ext(markdown, Options::ENABLE_TABLES | Options::ENABLE_STRIKETHROUGH);
    let events = events.flat_map(|event| match event {
        Event::SoftBreak => [Some(Event::HardBreak), None],
        Event::Start(Tag::HtmlBlock) => [Some(Event::Start(Tag::Paragraph)), None],
        Event::End(TagEnd::HtmlBlock) => [Some(Event::End(TagEnd::Paragraph)), None],
        Event::Html(line) => [Some(Event::Text(line)), Some(Event::HardBreak)],
        Event::InlineHtml(tag) => [Some(Event::Text(tag)), None],
        event => [Some(event), None],
    });
    let mut output = String::new();
    html::push_html(&mut output, events.flatten());
    output
}
