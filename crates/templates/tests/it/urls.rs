//! Neither Markdown, the generated text nor tracking cuts or alters a URL.

use belfry_templates::lint::{ClassPages, lint_catalog};
use belfry_templates::plain::from_html;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::json;

use crate::*;

const INVOICE: &str =
    "<table><tr><td>Invoice 7</td><td><a href=\"https://shop.example/invoices/7\">Pay</a></td></tr></table>";
/// Includes Markdown's punctuation, names of character references, and characters that lines may break between.
const URL: &str = "https://x\\.test/([a-z0-9]{1,12}|[/_~*.,;:!$'+=?#@-]|__|&copy=|&reg_|&a=|%20|å|日本){0,25}[a-z0-9/]";

/// Each surrounds `…`.
const HTML_CONTEXTS: [&str; 11] = [
    "<p>Some words that fill most of the line, so that what follows does not fit: … and more.</p>",
    "<table><tr><td>Invoice 7</td><td>…</td><td>A long description that takes most of the table's width</td></tr></table>",
    "<table><tr><td></td><td>…<td>b<tr><td>c</table>",
    "<table role=presentation><tr><td>…</td></tr></table>",
    "<ul><li>…</li></ul>",
    "<ol><li>a<li>…</ol>",
    "<blockquote><blockquote><blockquote>…</blockquote></blockquote></blockquote>",
    "<pre>   …\n</pre>",
    "<h1>…</h1>",
    "<dl><dt>…</dt><dd>a</dd></dl>",
    "<center><div><b>…</b></div></center>",
];
const MARKDOWN_CONTEXTS: [&str; 7] =
    ["…", "See …, then _this_.", "**…**", "# …", "> - …", "1. a\n   1. …", "| A | B |\n|-|-|\n| 7 | … |"];

fn html_email(html: &str, rules: RenderRules) -> EmailMessage {
    let content = InlineMessage { subject: Some("s".into()), html: Some(html.into()), rules, ..Default::default() };
    render_email(&TemplateCatalog::built_in().unwrap(), &inline_inputs(content))
}

fn escape(url: &str) -> String {
    url.replace('&', "&amp;").replace('\'', "&#39;")
}

fn count_words(text: &str, word: &str) -> usize {
    text.split([' ', '\n', '<', '>']).filter(|candidate| *candidate == word).count()
}

/// Checks that a link to `url` leads there in both parts, with and without tracking.
fn assert_links_to(mut email: EmailMessage, url: &str) {
    assert!(email.text.contains(&format!("<{url}>")), "{url} in {}", email.text);
    track_clicks(&mut email, RenderRules::CURRENT);
    let target = format!("{{{}}}", url.replace('å', "%C3%A5").replace("日本", "%E6%97%A5%E6%9C%AC"));
    assert!(email.text.contains(&format!("<{target}>")), "{url} in {}", email.text);
    assert!(email.html.unwrap().contains(&format!("href=\"{}\"", escape(&target))), "{url}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn slow_a_url_survives_any_html(url in URL, contexts in prop::collection::vec(select(&HTML_CONTEXTS[..]), 0..16)) {
        let surround = |content: String| contexts.iter().fold(content, |inner, context| context.replace('…', &inner));
        // Authors often leave `&` unescaped in an attribute.
        for href in [escape(&url), url.replace("&reg_", "&amp;reg_")] {
            assert_links_to(html_email(&surround(format!("<a href=\"{href}\">Pay</a>")), RenderRules::CURRENT), &url);
        }
        let text = from_html(&surround(escape(&url).replace("x.test", "<b>x.test</b><wbr>"))).unwrap();
        prop_assert_eq!(count_words(&text, &url), 1, "{}", text);
    }

    #[test]
    fn slow_a_url_survives_any_markdown(url in URL, context in select(&MARKDOWN_CONTEXTS[..])) {
        // Between asterisks, one in the URL may be meant to end them.
        let url = if context.contains('*') { url.replace('*', "") } else { url };
        let email = |content: &str| {
            let catalog = single_template(&[("subject.txt", "s"), ("body.md", &context.replace('…', content))]);
            render_email(&catalog, &template_inputs(&catalog, "t", None, &json!({"url": url}).to_string()))
        };
        for link in [&format!("[Pay]({url})"), &format!("<{url}>"), "[Pay]({{ url }})", "<{{ url }}>"] {
            assert_links_to(email(link), &url);
        }
        for written in [&url, "{{ url }}"] {
            let EmailMessage { text, html, .. } = email(written);
            prop_assert!(text.contains(&url), "{}", text);
            let html = html.unwrap();
            prop_assert_eq!(html.matches("x.test").count(), html.matches(&escape(&url)).count(), "{}", html);
        }
    }
}

#[test]
fn a_table_with_a_url_has_a_line_for_each_row_and_others_keep_their_columns() {
    let columns = "<table><tr><td>Mug</td><td>9</td></tr><tr><td>Teapot</td><td>20</td></tr></table>";
    let text = from_html(&format!("<table><tr><td>{columns}{INVOICE}</td></tr></table>")).unwrap();
    let lines = Vec::from_iter(text.lines().filter(|line| !line.is_empty()));
    assert_eq!(lines, ["Mug    9", "Teapot 20", "Invoice 7 Pay <https://shop.example/invoices/7>"]);
}

#[test]
fn a_numbered_list_loses_nothing_outside_its_items() {
    assert_eq!(from_html("<ol><li>a</li><ul><li>b</li></ul></ol>").unwrap(), "- a\n- - b\n");
    // At the limit of nesting, the list is kept and its item is not.
    let html = "<div>".repeat(31) + "<ol><li><a href='https://x.test/'>Pay</a></ol>";
    assert!(from_html(&html).unwrap().contains("Pay <https://x.test/>"));
}

#[test]
fn a_target_is_read_as_a_browser_reads_it() {
    let text = from_html("<a href=' https://x.test/a b\n/c?d&copy=1&#38;e '>Go</a> <a href=' #top'>up</a>").unwrap();
    assert_eq!(text, "Go <https://x.test/a%20b/c?d&copy=1&e> up\n");
}

/// A second copy must equal the first, even if that had a mistake.
#[test]
fn a_message_accepted_under_earlier_rules_keeps_its_text() {
    let earlier_text =
        "Invoice 7 Pay\n          <https:/\n          /shop.ex\n          ample/in\n          voices/7\n          >\n";
    let catalog = single_template(&[("subject.txt", "s"), ("html.html", INVOICE)]);
    let inputs = template_inputs(&catalog, "t", None, "{}");
    assert_eq!(render_email(&catalog, &inputs).text, "Invoice 7 Pay <https://shop.example/invoices/7>\n");
    assert_eq!(render_email(&catalog, &with_second_rules(&inputs)).text, earlier_text);
    assert_eq!(html_email(INVOICE, RenderRules::default()).text, earlier_text);
}

#[test]
fn other_senders_marks_exempt_a_link_unless_it_was_accepted_under_earlier_rules() {
    let is_tracked = |mark: &str, rules| {
        let mut email = html_email(&format!("<a {mark} href=\"https://x.test/sign-in\">Sign in</a>"), rules);
        track_clicks(&mut email, rules);
        [email.text.contains('{'), email.html.unwrap().contains('{')]
    };
    for mark in [
        "clicktracking=\"off\"",
        "ses:no-track",
        "data-pm-no-track",
        "disable-tracking=true",
        "mc:disable-tracking=''",
        "data-msys-clicktrack=0",
        "class='button untracked'",
        "class=mktNoTrack",
    ] {
        assert_eq!(is_tracked(mark, RenderRules::CURRENT), [false; 2], "{mark}");
        assert_eq!(is_tracked(mark, RenderRules::default()), [true; 2], "{mark}");
    }
    for mark in ["clicktracking=on", "disable-tracking=false", "data-msys-clicktrack=1", "class"] {
        assert_eq!(is_tracked(mark, RenderRules::CURRENT), [true; 2], "{mark}");
    }
}

#[test]
fn lint_reports_a_value_in_a_query_string_in_any_part() {
    let url = "https://x.test/confirm?email={{ email }}";
    let body = format!("Hello\n\n[Confirm]({url})");
    let catalog = single_template(&[("body.md", &body), ("sms.txt", url)]);
    let mut findings = lint_catalog(&catalog, &ClassPages::new());
    findings.retain(|finding| finding.rule == "unencoded_value");
    let locations = Vec::from_iter(findings.iter().map(|finding| (finding.file.as_str(), finding.line)));
    assert_eq!(locations, [("body.md", 3), ("sms.txt", 1)]);
    assert!(findings[0].message.contains("`email`") && findings[0].message.contains("|urlencode"));
}
