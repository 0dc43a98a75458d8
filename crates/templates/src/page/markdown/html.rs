//! Writes Markdown events as email HTML, with inline styles and the classes that the layout's dark mode uses.

use pulldown_cmark::{Alignment, CodeBlockKind, Event, HeadingLevel, LinkType, Tag};

use super::statements::WORD_BOUNDARY;
use super::text::TextWriter;
use crate::language::{HtmlEscaped, is_link};
use crate::page::tags::MaskedText;

const BLOCK: &str = "margin:0 0 16px;";
const PANEL: &str = "border:1px solid #d9dfe7;border-radius:8px;background-color:#f5f7fa;";
const MONOSPACE: &str = "font-family:ui-monospace,Menlo,Consolas,monospace;font-size:14px;";
pub const LINK: &str = "class=\"plain\" style=\"color:{{ belfry.brand.link_color or '#1f4fd8' }};font-weight:600;\"";
const BUTTON: &str = "class=\"button\" style=\"display:inline-block;margin:8px 0;padding:12px 24px;\
     border:1px solid {{ belfry.brand.link_color or '#1f4fd8' }};border-radius:8px;\
     background-color:{{ belfry.brand.color or '#1f4fd8' }};color:{{ belfry.brand.text_color or '#ffffff' }};\
     font-weight:600;text-align:center;text-decoration:none;mso-border-alt:none;\"";
/// Outlook for Windows pads only table cells, so it gets one around a button.
const OUTLOOK_CELL: [&str; 2] = [
    "<!--[if mso]><table role=\"presentation\" cellpadding=\"0\" cellspacing=\"0\" border=\"0\"><tr>\
     <td style=\"padding:12px 24px;background-color:{{ belfry.brand.color or '#1f4fd8' }};\"><![endif]-->",
    "<!--[if mso]></td></tr></table><![endif]-->",
];
const RULE: &str = "<hr class=\"line\" style=\"margin:24px 0;border:0;border-top:1px solid #e4e8ee;\">\n";
pub const LINE_BREAK: &str = "<br>\n";
pub const PARAGRAPH_START: &str = "<p style=\"margin:0 0 16px;\">";
pub const ITEM_START: &str = "<li style=\"margin:0 0 6px;\">";
const IMAGE_END: &str = "\" style=\"max-width:100%;height:auto;border:0;\">";
const UNSAFE_SCHEMES: [&str; 5] = ["blob", "data", "file", "javascript", "vbscript"];

/// The markup before and after an element's content.
type Element = (String, String);

pub struct Writer<'a> {
    pub html: String,
    masked: &'a MaskedText,
    text: TextWriter<'a>,
    /// The closing markup of the open elements.
    open: Vec<String>,
    /// The length of `open` outside the image whose `alt` text is being written.
    image_depth: Option<usize>,
    columns: Vec<Alignment>,
    column: usize,
    is_header_row: bool,
}

impl<'a> Writer<'a> {
    pub const fn new(masked: &'a MaskedText, source: &'a str) -> Self {
        Self {
            html: String::new(),
            masked,
            text: TextWriter::new(masked, source),
            open: Vec::new(),
            image_depth: None,
            columns: Vec::new(),
            column: 0,
            is_header_row: false,
        }
    }

    pub fn write_statement(&mut self, placeholder: &str) {
        self.html.extend([placeholder, "\n"]);
    }

    pub fn write(&mut self, event: Event<'_>) -> Result<(), &'static str> {
        let is_alt_text = self.image_depth.is_some();
        let markup = match event {
            Event::Start(tag) => {
                let (start, end) = if is_alt_text { Element::default() } else { self.element(tag)? };
                self.open.push(end);
                start
            }
            Event::End(_) => {
                let end = self.open.pop().unwrap_or_default();
                self.image_depth.take_if(|depth| *depth == self.open.len());
                end
            }
            Event::Html(html) | Event::InlineHtml(html) if html.contains("<!--") => {
                return Err("HTML is shown as text, so this comment would be sent; write {# … #} instead");
            }
            Event::Html(html) | Event::InlineHtml(html) if matches!(html.trim(), "<br>" | "<br/>" | "<br />") => {
                "<br>".to_owned()
            }
            Event::Code(code) if !is_alt_text => {
                format!("<code class=\"code\" style=\"padding:1px 6px;{PANEL}{MONOSPACE}\">{}</code>", escape(&code))
            }
            Event::Text(text) if self.is_before("</pre>") => self.text.code(&text),
            Event::Text(text) if !is_alt_text => self.text.prose(&text, self.is_before("</a>")),
            Event::InlineHtml(html) if !is_alt_text && !self.is_before("</a>") => {
                self.text.autolink(&html).unwrap_or_else(|| escape(&html))
            }
            Event::Text(text) | Event::Code(text) | Event::Html(text) | Event::InlineHtml(text) => escape(&text),
            // Unlike in CommonMark, every line break is kept, which people expect of a signature.
            Event::SoftBreak | Event::HardBreak if !is_alt_text => LINE_BREAK.to_owned(),
            Event::Rule => RULE.to_owned(),
            _ => " ".to_owned(),
        };
        self.html += &markup;
        Ok(())
    }

    /// Whether an element with this end tag is open.
    fn is_before(&self, end_tag: &str) -> bool {
        self.open.iter().any(|end| end.starts_with(end_tag))
    }

    fn element(&mut self, tag: Tag<'_>) -> Result<Element, &'static str> {
        let list_style = format!("{BLOCK}padding:0 24px;");
        Ok(match tag {
            // A statement between items must not change their spacing.
            Tag::Paragraph if self.html.ends_with(ITEM_START) => (" ".to_owned(), String::new()),
            Tag::Paragraph | Tag::HtmlBlock => (PARAGRAPH_START.to_owned(), "</p>\n".to_owned()),
            Tag::Heading { level, .. } => {
                let size = match level {
                    HeadingLevel::H1 => "margin:0 0 16px;font-size:24px;",
                    HeadingLevel::H2 => "margin:28px 0 12px;font-size:19px;",
                    _ => "margin:24px 0 8px;font-size:16px;",
                };
                block(&level.to_string(), "", &format!("{size}line-height:1.25;font-weight:700;"))
            }
            Tag::BlockQuote(_) => {
                block("blockquote", " class=\"panel\"", &format!("{BLOCK}padding:16px 20px 0;{PANEL}"))
            }
            Tag::CodeBlock(CodeBlockKind::Indented) => {
                return Err("this indentation would show the line as code; remove it, or put code between ``` lines");
            }
            Tag::CodeBlock(_) => block(
                "pre",
                " class=\"code\"",
                &format!("{BLOCK}padding:16px 20px;{PANEL}{MONOSPACE}white-space:pre-wrap;"),
            ),
            Tag::List(None) => block("ul", "", &list_style),
            Tag::List(Some(first)) => block("ol", &format!(" start=\"{first}\""), &list_style),
            Tag::Item => (format!("\n{ITEM_START}"), "</li>".to_owned()),
            Tag::Table(columns) => {
                self.columns = columns;
                block("table", " width=\"100%\" cellpadding=\"0\" cellspacing=\"0\" border=\"0\"", BLOCK)
            }
            Tag::TableHead | Tag::TableRow => {
                self.is_header_row = tag == Tag::TableHead;
                self.column = 0;
                unstyled("tr")
            }
            Tag::TableCell => self.cell(),
            Tag::Emphasis => unstyled("em"),
            Tag::Strong => unstyled("strong"),
            Tag::Strikethrough => unstyled("s"),
            Tag::Link { link_type, dest_url, title, .. } => {
                let scheme = if link_type == LinkType::Email { "mailto:" } else { "" };
                let (attributes, [before, after]) = match &*title {
                    "" => (LINK.to_owned(), ["", ""]),
                    title if title.eq_ignore_ascii_case("button") => (BUTTON.to_owned(), OUTLOOK_CELL),
                    title => (format!("title=\"{}\" {LINK}", escape(title)), ["", ""]),
                };
                let target = self.target(&format!("{scheme}{dest_url}"))?;
                (format!("{before}<a href=\"{target}\" {attributes}>"), format!("</a>{after}"))
            }
            Tag::Image { dest_url, .. } => {
                self.image_depth = Some(self.open.len());
                let url = if dest_url.starts_with("cid:") { escape(&dest_url) } else { self.url(&dest_url)? };
                (format!("<img src=\"{url}\" alt=\""), IMAGE_END.to_owned())
            }
            // The other elements belong to extensions that are turned off.
            _ => Element::default(),
        })
    }

    fn cell(&mut self) -> Element {
        let alignment = match self.columns.get(self.column) {
            Some(Alignment::Left) => "left",
            Some(Alignment::Center) => "center",
            Some(Alignment::Right) => "right",
            _ => "{{ 'right' if belfry.direction|default('ltr') == 'rtl' else 'left' }}",
        };
        self.column += 1;
        let gap = if self.column < self.columns.len() { "12px" } else { "0" };
        let style = format!("padding:8px {gap} 8px 0;border-bottom:1px solid #e4e8ee;vertical-align:top;");
        block(if self.is_header_row { "th" } else { "td" }, &format!(" class=\"line\" align=\"{alignment}\""), &style)
    }

    /// Like [`Self::url`], but also allows a link to an app, if the author wrote its scheme.
    fn target(&self, url: &str) -> Result<String, &'static str> {
        let is_written = |scheme: &str| self.masked.placeholders(scheme).is_empty();
        let app_link = url.split_once(':').filter(|(scheme, rest)| is_written(scheme) && is_app_link(scheme, rest));
        let Some((_, rest)) = app_link else { return self.url(url) };
        // The `link` filter knows no apps, so it checks the rest under a scheme that it does know.
        let check = self.url(&format!("https:{rest}"))?;
        let url = escape(&url.replace(' ', "%20"));
        Ok(if is_written(rest) { url } else { format!("{{% set belfry_url %}}{check}{{% endset %}}{url}") })
    }

    /// A URL with template tags is checked as a whole when it is rendered; any other is checked now.
    fn url(&self, url: &str) -> Result<String, &'static str> {
        let url = url.replace(' ', "%20");
        if !self.masked.placeholders(&url).is_empty() {
            return Ok(format!("{{% filter link %}}{}{{% endfilter %}}", escape(&url)));
        }
        is_link(&url).then(|| escape(&url)).ok_or("a link must start with https:, http:, mailto: or tel:")
    }
}

/// Whether the parts around a URL's first colon lead to an app, rather than to the web, a script or a file.
fn is_app_link(scheme: &str, rest: &str) -> bool {
    let is_scheme = scheme.starts_with(|c: char| c.is_ascii_alphabetic())
        && scheme.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c));
    let is_host_and_port = (scheme.contains('.') || scheme == "localhost") && !rest.starts_with('/');
    let is_unsafe = UNSAFE_SCHEMES.iter().any(|name| scheme.eq_ignore_ascii_case(name));
    is_scheme && !is_host_and_port && !is_unsafe && !is_link(&format!("{scheme}:"))
}

fn block(name: &str, attributes: &str, style: &str) -> Element {
    (format!("<{name}{attributes} style=\"{style}\">"), format!("</{name}>\n"))
}

fn unstyled(name: &str) -> Element {
    (format!("<{name}>"), format!("</{name}>"))
}

/// Also escapes braces, because the result is compiled as a template.
pub fn escape(text: &str) -> String {
    HtmlEscaped(text).to_string().replace('{', "&#123;").replace(WORD_BOUNDARY, "")
}
