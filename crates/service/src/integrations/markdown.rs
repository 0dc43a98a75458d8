//! Converts the Markdown of an alert to HTML or text.

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html};

fn parse(markdown: &str) -> Parser<'_> {
    Parser::new_ext(markdown, Options::ENABLE_TABLES | Options::ENABLE_STRIKETHROUGH)
}

/// Returns the text and the links' addresses without any layout, in time that is linear in the input.
pub(super) fn to_text(markdown: &str) -> String {
    let mut output = String::new();
    let mut address = None;
    for event in parse(markdown) {
        match event {
            Event::Text(text) | Event::Code(text) | Event::Html(text) | Event::InlineHtml(text) => output += &text,
            Event::Start(Tag::Link { dest_url, .. }) => address = Some(dest_url),
            Event::End(TagEnd::Link) => output += &address.take().map(|url| format!(" <{url}>")).unwrap_or_default(),
            Event::End(TagEnd::TableCell) => output.push('\t'),
            Event::End(TagEnd::Emphasis | TagEnd::Strong | TagEnd::Strikethrough | TagEnd::Image) => {}
            Event::SoftBreak | Event::HardBreak | Event::End(_) => output.push('\n'),
            _ => {}
        }
    }
    output
}

/// Keeps every line break, as Apprise does. HTML is shown as text, because an alert may say `<none>` or `List<T>`.
pub(super) fn to_html(markdown: &str) -> String {
    let events = parse(markdown).flat_map(|event| match event {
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
