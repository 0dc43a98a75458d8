//! Parses requests in the format of the Apprise API: JSON, a form, or a form with files.

use std::collections::BTreeMap;
use std::fmt::Display;

use belfry_core::message::mail::content_type_error;
use belfry_core::policy::integrations::{Destination, MAX_DESTINATIONS, TaggedDestination};
use belfry_core::text;
use belfry_domain::timeline::EntryPoint;
use belfry_request::fields::FieldProblem;
use belfry_request::json::{JsonKind, RawJson};
use belfry_templates::plain;
use mail_parser_0::decoders::html::html_to_text;
use serde_json::{Map, Value, json};

use super::{
    IntegrationMessage, content_for_all_channels, content_hashes_json, join_with_spaces, markdown, mime,
    strip_control_chars,
};

const MESSAGE_TYPES: [&str; 4] = ["info", "success", "warning", "failure"];
const BODY_FORMATS: [&str; 3] = ["text", "markdown", "html"];
/// The fields that are read, besides those whose names start with `attach`.
const KNOWN_FIELDS: [&str; 7] = ["body", "title", "type", "format", "urls", "tag", "tags"];
const MAX_VALUES: usize = 1_000;

type Result<T> = std::result::Result<T, FieldProblem>;

/// The fields and files of an Apprise request. Unknown fields are ignored, as in the Apprise API.
#[derive(Default)]
pub struct AppriseRequest {
    fields: BTreeMap<String, Vec<String>>,
    files: Vec<Value>,
}

impl AppriseRequest {
    /// # Errors
    /// The body does not match its content type, or has attachments in an unsupported form.
    pub fn parse(content_type: &str, body: &[u8]) -> Result<Self> {
        let mut request = Self::default();
        match content_type.split(';').next().unwrap_or_default().trim().to_lowercase().as_str() {
            "application/json" => request.parse_json(body)?,
            "multipart/form-data" => request
                .parse_multipart(content_type, body)
                .ok_or_else(|| field_problem("", "must be a complete multipart form with at most 1,000 parts"))?,
            _ => {
                let fields = form_urlencoded::parse(text::strip_bom(body)).filter(|(name, _)| is_known_field(name));
                for (index, (name, value)) in fields.enumerate() {
                    check_value_count(index + 1)?;
                    request.add_value(&name, value.into_owned());
                }
            }
        }
        if ["attach", "attachment", "attachments"].iter().any(|name| !request.first_value(name).is_empty()) {
            return Err(field_problem("/attachments", UNSUPPORTED_ATTACHMENT_MESSAGE));
        }
        Ok(request)
    }

    /// Appends a value to a field. Query parameters are added last, so the body takes precedence.
    pub fn add_value(&mut self, name: &str, value: String) {
        self.fields.entry(name.to_owned()).or_default().push(value);
    }

    /// Reads the JSON text without building a tree, which for a body of many tiny values would use many times the body
    /// size in memory.
    fn parse_json(&mut self, body: &[u8]) -> Result<()> {
        let not_json_error = |cause: &dyn Display| field_problem("", &format!("must be a JSON object, but is {cause}"));
        let decoded = text::decode(body).map_err(|error| not_json_error(&error))?;
        let object = RawJson::parse(&decoded).map_err(|error| not_json_error(&error))?;
        if object.kind() != JsonKind::Object {
            return Err(field_problem("", "must be a JSON object"));
        }
        // Fields are read in the order of their names, and for a repeated name the last value wins.
        let mut members = BTreeMap::new();
        for (name, value) in object.members().filter(|(name, _)| is_known_field(name)) {
            members.insert(name, value);
            check_value_count(members.len())?;
        }
        for (name, value) in members {
            let single_value = (value.kind() != JsonKind::List).then_some(value);
            for (index, value) in value.items().chain(single_value).enumerate() {
                check_value_count(index + 1)?;
                self.add_json_value(&name, value)?;
            }
        }
        Ok(())
    }

    fn add_json_value(&mut self, name: &str, value: RawJson<'_>) -> Result<()> {
        let invalid_value_error = || field_problem("", "must be a JSON object with valid strings and numbers");
        match value.kind() {
            JsonKind::Text => self.add_value(name, value.text().ok_or_else(invalid_value_error)?.into_owned()),
            // Ignore files beyond the limit: an email with that many is rejected anyway, and other channels do not use
            // them.
            JsonKind::Object if name.starts_with("attach") && self.files.len() < MAX_VALUES => {
                let is_file_member = |key: &str| ["base64", "filename", "mimetype"].contains(&key);
                let file_members = value.members().filter(|(key, _)| is_file_member(key));
                let file = file_members
                    .filter_map(|(key, text)| Some((key.into_owned(), text.text()?.into_owned())))
                    .collect();
                self.files.push(parse_attachment(file, self.files.len())?);
            }
            // The tags in a nested list must all match, which is written by joining them with spaces.
            JsonKind::List => self.add_value(name, join_with_spaces(value.items().filter_map(RawJson::text))),
            JsonKind::Number | JsonKind::Bool => {
                self.add_value(name, value.as_str().parse::<Value>().map_err(|_| invalid_value_error())?.to_string());
            }
            JsonKind::Null | JsonKind::Object => {}
        }
        Ok(())
    }

    fn parse_multipart(&mut self, content_type: &str, body: &[u8]) -> Option<()> {
        let raw = [format!("Content-Type: {content_type}\r\n\r\n").as_bytes(), body].concat();
        let form = mime::parse(&raw).filter(|form| !form.root().parts().any(mime::is_damaged))?;
        for part in form.root().parts().skip(1) {
            match part.attachment_name() {
                Some(_) => self.files.push(mime::to_attachment(part, self.files.len() + 1, "")),
                None => {
                    let name = part.content_disposition()?.attribute("name")?;
                    self.add_value(name, String::from_utf8(part.decoded().into_owned()).ok()?);
                }
            }
        }
        Some(())
    }

    /// Returns a field's non-blank values.
    fn values(&self, name: &str) -> impl Iterator<Item = &str> {
        self.fields.get(name).into_iter().flatten().map(String::as_str).filter(|value| !value.trim().is_empty())
    }

    fn first_value(&self, name: &str) -> &str {
        self.values(name).next().unwrap_or_default()
    }

    /// Returns the entry of `allowed` that the field names, ignoring case, or the first entry if the field is blank.
    fn read_choice(&self, name: &str, allowed: &[&'static str]) -> Result<&'static str> {
        let choice = allowed
            .iter()
            .find(|option| self.first_value(name).is_empty() || option.eq_ignore_ascii_case(self.first_value(name)));
        choice
            .copied()
            .ok_or_else(|| field_problem(&format!("/{name}"), &format!("must be one of {}", allowed.join(", "))))
    }

    /// Returns the destinations listed in the request's `urls` field.
    pub fn destinations_from_urls(&self) -> Result<Vec<Destination>> {
        let mut urls: Vec<String> = Vec::new();
        for piece in
            self.values("urls").flat_map(|text| text.split([',', ' ', '\n', '\r'])).filter(|text| !text.is_empty())
        {
            match urls.last_mut() {
                // The piece continues a comma-separated list within a URL.
                Some(last_url) if !piece.contains(':') => last_url.extend([",", piece]),
                _ => urls.push(piece.to_owned()),
            }
            if urls.len() > MAX_DESTINATIONS + 1 {
                break;
            }
        }
        let mut destinations = Vec::new();
        for (index, url) in urls.iter().enumerate().take(MAX_DESTINATIONS + 1) {
            destinations
                .extend(Destination::parse(url).map_err(|reason| field_problem(&format!("/urls/{index}"), reason))?);
        }
        let detail = format!("must list 1 to {MAX_DESTINATIONS} destinations; alternatively, post to /notify/<target>");
        if (1..=MAX_DESTINATIONS).contains(&destinations.len()) {
            Ok(destinations)
        } else {
            Err(field_problem("/urls", &detail))
        }
    }

    /// Returns the target's destinations that the request's tags select: a comma means *or*, a space *and*. A request
    /// without tags selects the untagged destinations.
    ///
    /// # Errors
    /// No destination is selected.
    pub fn destinations_from_tags(&self, entries: &[TaggedDestination]) -> Result<Vec<Destination>> {
        let requested_tag_sets = || {
            let tag_sets = self.values("tag").chain(self.values("tags")).flat_map(|text| text.split(','));
            tag_sets.filter(|text| !text.trim().is_empty())
        };
        let is_selected = |entry: &&TaggedDestination| {
            let has_tag = |tag: &str| tag == "all" || entry.tags.iter().any(|entry_tag| entry_tag == tag);
            requested_tag_sets().any(|tag_set| tag_set.split_whitespace().all(has_tag))
                || requested_tag_sets().next().is_none() && entry.tags.is_empty()
        };
        let destinations: Vec<_> = entries.iter().filter(is_selected).map(|entry| entry.destination.clone()).collect();
        if destinations.is_empty() {
            Err(field_problem(
                "/tag",
                "matches none of the target's destinations; use the tag all to select every destination",
            ))
        } else {
            Ok(destinations)
        }
    }

    /// Builds the message, with an empty idempotency key.
    ///
    /// # Errors
    /// A field is invalid.
    pub fn into_message(mut self, class: &str, to: Vec<Destination>) -> Result<IntegrationMessage> {
        let (message_type, format) =
            (self.read_choice("type", &MESSAGE_TYPES)?, self.read_choice("format", &BODY_FORMATS)?);
        let files = std::mem::take(&mut self.files);
        let body = self.first_value("body");
        if body.is_empty() && files.is_empty() {
            return Err(field_problem("/body", "is required, unless there is an attachment"));
        }
        let build_content = |text: &str, html: Option<&str>| {
            let title = self.first_value("title");
            let is_blank = title.is_empty() && text.trim().is_empty();
            let mut content =
                content_for_all_channels(if is_blank { "(no subject)" } else { title }, text, message_type);
            if let Some(html) = html.filter(|html| !html.is_empty()) {
                content.insert("html".into(), strip_control_chars(html).into());
            }
            content
        };
        // Stored fingerprints are of Markdown as it was written, and of HTML with its tags stripped.
        let mut content =
            if format == "html" { build_content(&html_to_text(body), Some(body)) } else { build_content(body, None) };
        content.insert("attachments".into(), Value::Array(files));
        let fingerprint_json = content_hashes_json(&content);
        let rendered = (format == "markdown").then(|| markdown::to_html(body));
        if let Some(html) = rendered.as_deref().or((format == "html").then_some(body)) {
            // If the HTML is too large or complex to lay out, its tags are only stripped.
            let text = plain::is_simple(html).then(|| plain::from_html(html)).flatten();
            content.extend(match text {
                Some(text) => build_content(text.trim_end(), Some(html)),
                // Markdown's HTML could outgrow the limit on bodies.
                None if rendered.is_some() => build_content(
                    &markdown::to_text(body),
                    Some(html).filter(|html| html.len() <= plain::MAX_HTML_BYTES),
                ),
                None => build_content(&html_to_text(html), Some(html)),
            });
        }
        Ok(IntegrationMessage {
            key: String::new(),
            via: EntryPoint::Http,
            traceparent: None,
            request_fields: Map::from_iter([("class".to_owned(), json!(class))]),
            fingerprint_json,
            relayed: None,
            content,
            to: to.into_iter().map(Into::into).collect(),
        })
    }
}

const UNSUPPORTED_ATTACHMENT_MESSAGE: &str =
    "must be files in a form, or objects with filename and base64; attachments are not fetched from URLs";

fn parse_attachment(mut object: Value, index: usize) -> Result<Value> {
    let base64 = Some(object["base64"].take())
        .filter(Value::is_string)
        .ok_or_else(|| field_problem("/attachments", UNSUPPORTED_ATTACHMENT_MESSAGE))?;
    let name = object["filename"].as_str().and_then(mime::base_name);
    let name = name.map_or_else(|| format!("part-{}", index + 1), str::to_owned);
    // A content type that cannot be sent unchanged, such as `message/rfc822`, is replaced with the default type, as it
    // is in a form.
    let content_type = object["mimetype"].as_str().filter(|text| content_type_error(text).is_none());
    Ok(json!({"filename": name, "content_type": content_type.unwrap_or(mime::DEFAULT_CONTENT_TYPE), "base64": base64}))
}

fn is_known_field(name: &str) -> bool {
    KNOWN_FIELDS.contains(&name) || name.starts_with("attach")
}

fn check_value_count(count: usize) -> Result<()> {
    if count > MAX_VALUES { Err(field_problem("", "must have at most 1,000 values")) } else { Ok(()) }
}

fn field_problem(pointer: &str, detail: &str) -> FieldProblem {
    FieldProblem::new(pointer, detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_is_parsed_as_leniently_as_in_the_apprise_api() {
        let body = "\u{feff}{\"body\":\"first\",\"body\":1.50,\"title\":null,\"tag\":[\"a\",[\"b\",7,\"c\"]],\"x\":{\"y\":[]}}";
        let request = AppriseRequest::parse("application/json", body.as_bytes()).unwrap();
        assert_eq!((request.first_value("body"), request.first_value("title")), ("1.5", ""));
        assert_eq!(request.values("tag").collect::<Vec<_>>(), ["a", "b c"]);
        let problem = AppriseRequest::parse("application/json", b"{\"body\":").err().unwrap();
        assert!(problem.detail.starts_with("must be a JSON object, but is not valid JSON"), "{}", problem.detail);
    }

    #[test]
    fn too_many_values_are_refused_and_unknown_fields_do_not_count() {
        let parse_form =
            |repeated_field: &str| AppriseRequest::parse("", (repeated_field.repeat(1_000) + "body=Hi").as_bytes());
        assert_eq!(parse_form("other=1&").unwrap().first_value("body"), "Hi");
        assert_eq!(parse_form("tag=a&").err().unwrap().detail, "must have at most 1,000 values");
        let urls = json!({"urls": vec!["mailto:ann@example.com"; 1_001]}).to_string();
        assert!(AppriseRequest::parse("application/json", urls.as_bytes()).is_err());
    }

    fn parse_message(request: &Value) -> IntegrationMessage {
        let parsed = AppriseRequest::parse("application/json", request.to_string().as_bytes()).unwrap();
        parsed.into_message("receipt", Vec::new()).unwrap()
    }

    #[test]
    fn html_to_text_separates_table_cells_and_preserves_links() {
        let html =
            "<h1>Queue</h1><table><tr><td>depth</td><td>12</td></tr></table><a href='https://x.example/q'>Open</a>";
        let content = parse_message(&json!({"format": "html", "body": html})).content;
        assert_eq!([&content["subject"], &content["html"]], ["Queue", html]);
        for field in ["text", "sms", "chat"] {
            let words: Vec<&str> = content[field].as_str().unwrap().split_whitespace().collect();
            assert_eq!(words, ["Queue", "depth", "12", "Open", "<https://x.example/q>"], "{field}");
        }
    }

    #[test]
    fn markdown_is_rendered_and_keeps_its_fingerprint() {
        let body = "db_1 is **down**\nowner: <none>, [log](https://x.example/l)";
        let message = parse_message(&json!({"format": "markdown", "body": body}));
        let html = "<p>db_1 is <strong>down</strong><br />\n\
                    owner: &lt;none&gt;, <a href=\"https://x.example/l\">log</a></p>\n";
        assert_eq!([&message.content["subject"], &message.content["html"]], ["db_1 is down", html]);
        for field in ["text", "sms", "chat"] {
            assert_eq!(message.content[field], "db_1 is down\nowner: <none>, log <https://x.example/l>", "{field}");
        }
        assert_eq!(message.fingerprint_json, parse_message(&json!({"body": body})).fingerprint_json);
    }

    #[test]
    fn long_markdown_loses_its_marks_and_keeps_its_links() {
        for (line_count, has_html) in [(1_000, true), (10_000, false)] {
            let body = "**down** [log](https://x.example/l)\n".repeat(line_count);
            let content = parse_message(&json!({"format": "markdown", "body": body})).content;
            let text = content["text"].as_str().unwrap();
            assert!(text.trim_end().lines().eq(std::iter::repeat_n("down log <https://x.example/l>", line_count)));
            assert_eq!(content.contains_key("html"), has_html);
        }
    }

    #[test]
    fn the_fingerprint_of_html_does_not_depend_on_the_layout() {
        let html = "<div>a</div><div>b</div>";
        let tag_stripped_content = json!({"subject": "ab", "text": "ab", "html": html, "attachments": []});
        let message = parse_message(&json!({"format": "html", "body": html}));
        assert_eq!(message.content["text"], "a\nb");
        assert_eq!(message.fingerprint_json, content_hashes_json(tag_stripped_content.as_object().unwrap()));
    }

    #[test]
    fn unsupported_attachment_type_becomes_octet_stream() {
        for (declared_type, sent_type) in [
            ("message/rfc822", "application/octet-stream"),
            ("multipart/related", "application/octet-stream"),
            ("", "application/octet-stream"),
            ("text/csv;charset=utf-8", "text/csv;charset=utf-8"),
        ] {
            let file = json!({"filename": "out/report", "mimetype": declared_type, "base64": "YQ=="});
            let content = parse_message(&json!({"body": "See file", "attachments": [file]})).content;
            assert_eq!(
                content["attachments"],
                json!([{"filename": "report", "content_type": sent_type, "base64": "YQ=="}])
            );
        }
    }
}
