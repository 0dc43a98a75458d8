//! One audience row: its stored form, and the notification request built from it and the broadcast's content.

use std::fmt::Write as _;

use belfry_accept::brands::find_brand_id;
use belfry_core::ports::StoreError;
use belfry_domain::UnixMs;
use belfry_domain::broadcast::Broadcast;
use belfry_request::instant::{self, rfc3339};
use belfry_request::json::{Node, Value, parse};
use belfry_request::object::members;
use belfry_templates::json::JsonEscaped;

/// A parsed row that has passed the checks that do not depend on the broadcast's content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AudienceRow {
    /// Line number in the uploaded file.
    pub line: u64,
    /// Identifies the row within its broadcast.
    pub id: String,
    /// The recipient, as a JSON object.
    pub to: String,
    /// The row's template data, as a JSON object.
    pub template_data: String,
    /// The values of the cells that `template_data` has as a workbook shows them, as a JSON object of strings.
    pub cell_values: Option<String>,
}

impl AudienceRow {
    /// Returns what takes the place of an erased person's row. It has no address, so every release refuses it.
    pub(crate) fn erased(line: u64) -> Self {
        Self { line, id: format!("erased {line}"), to: "{}".into(), template_data: "{}".into(), cell_values: None }
    }

    /// Returns what stays in a chunk whose rows have all been skipped, because a chunk cannot be empty.
    pub(super) fn opted_out(line: u64) -> Self {
        Self { id: format!("opted out {line}"), ..Self::erased(line) }
    }

    pub(super) fn removal_reason(&self) -> Option<&'static str> {
        (self.to == "{}")
            .then(|| if self.id.starts_with("erased") { "was erased" } else { "has opted out or repeats another row" })
    }

    /// Encodes the row as one line of JSON.
    #[must_use]
    pub fn encode(&self) -> String {
        let cell_values = self.cell_values.as_ref().map(|values| format!(",{values}")).unwrap_or_default();
        format!("[{},\"{}\",{},{}{cell_values}]", self.line, JsonEscaped(&self.id), self.to, self.template_data)
    }

    /// Returns a string member of `to`.
    pub(super) fn recipient_field(&self, name: &str) -> Option<String> {
        // Most rows have neither a recipient nor a time zone, so avoid parsing them.
        if !self.to.contains(name) {
            return None;
        }
        let node = parse(self.to.as_bytes()).ok()?;
        node.member(name).and_then(Node::text).map(str::to_owned)
    }

    /// Returns the variable names in the row's template data.
    pub(super) fn data_names(&self) -> Vec<String> {
        let data = parse(self.template_data.as_bytes());
        data.map(|data| data.source().members().map(|(name, _)| name.into_owned()).collect()).unwrap_or_default()
    }

    pub(crate) fn decode(line: &str) -> Option<Self> {
        let node = parse(line.as_bytes()).ok()?;
        let Value::List(parts) = node.value else { return None };
        let [line_number, id, to, template_data, rest @ ..] = &parts[..] else { return None };
        let cell_values = rest.first().map(|values| values.raw.to_owned());
        let Value::Number(line_number) = line_number.value else { return None };
        let (id, to, template_data) = (id.text()?.to_owned(), to.raw.to_owned(), template_data.raw.to_owned());
        Some(Self { line: line_number.parse().ok()?, id, to, template_data, cell_values })
    }
}

/// Decodes the rows of a stored chunk.
///
/// # Errors
/// [`StoreError::Corrupt`].
pub fn decode_chunk(chunk: &str) -> Result<Vec<AudienceRow>, StoreError> {
    let decode_row = |line| AudienceRow::decode(line).ok_or_else(|| StoreError::Corrupt("invalid audience row".into()));
    chunk.lines().map(decode_row).collect()
}

/// The notification that a broadcast sends to each of its rows.
#[derive(Clone, Debug)]
pub struct BroadcastContent {
    /// Request members that are the same for all rows, as JSON without the braces.
    common_members: String,
    /// Template data shared by all rows, as names and raw JSON values.
    shared_data: Vec<(String, String)>,
    /// Whether the notification is rendered from a template.
    uses_template: bool,
    /// The name of that template.
    pub(super) template: Option<String>,
    /// The id of the brand that the notification names.
    pub(super) brand: Option<String>,
    /// The `to.app` of the rows that have none, as JSON.
    pub(super) app: Option<String>,
    /// Whether the notification sets one `reference` for all rows.
    has_reference: bool,
    /// The channels that the notification names, if any.
    pub(super) channels: Vec<String>,
    /// Whether a row is refused if its message would show a blank cell. Only a preview sets this.
    pub(super) rejects_gaps: bool,
    pub(super) is_preview: bool,
    pub(super) expires_at: Option<UnixMs>,
}

/// The request member that holds the notification sent to each row.
pub(super) const NOTIFICATION_MEMBER: &str = "notification";
/// Notification members that are set per row.
pub(super) const PER_ROW_MEMBERS: &[&str] = &["to", "unique", "send_at", "intent_at"];

impl BroadcastContent {
    /// Parses the stored create request. `default_group` is used if the notification has no `group`.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`].
    pub fn from_stored(stored_json: &str, default_group: &str) -> Result<Self, StoreError> {
        let corrupt_error = || StoreError::Corrupt("invalid broadcast content".into());
        let node = parse(stored_json.as_bytes()).map_err(|_| corrupt_error())?;
        let notification = node.member(NOTIFICATION_MEMBER).ok_or_else(corrupt_error)?;
        let mut content = Self::from_notification(notification, default_group).ok_or_else(corrupt_error)?;
        if let (Some(partial), None) = (node.member("partial"), notification.member("partial")) {
            write!(content.common_members, ",\"partial\":{}", partial.raw).unwrap_or_default();
        }
        Ok(content)
    }

    /// Like [`Self::from_stored`], with the group and the brand that the broadcast supplies.
    pub(super) fn of_broadcast(broadcast: &Broadcast, stored_json: &str) -> Result<Self, StoreError> {
        let mut content = Self::from_stored(stored_json, &broadcast.id.to_string())?;
        if let (None, Some(brand)) = (&content.brand, &broadcast.audience_brand) {
            write!(content.common_members, ",\"brand\":\"{}\"", JsonEscaped(brand)).unwrap_or_default();
            content.brand = Some(brand.clone());
        }
        Ok(content)
    }

    pub(super) fn from_notification(notification: &Node<'_>, default_group: &str) -> Option<Self> {
        let Value::Object(members) = &notification.value else { return None };
        let (mut common_members, mut shared_data, mut uses_template) = (Vec::new(), Vec::new(), true);
        for (name, member) in members.iter().filter(|(_, member)| !member.is_null()) {
            match (name.as_ref(), &member.value) {
                (name, _) if name == "app" || PER_ROW_MEMBERS.contains(&name) => {}
                ("data", Value::Object(members)) => {
                    shared_data =
                        members.iter().map(|(name, value)| (name.to_string(), value.raw.to_owned())).collect();
                }
                (name, _) => common_members.push(format!("\"{}\":{}", JsonEscaped(name), member.raw)),
            }
            uses_template &= name != "content" || notification.member("template").is_some();
        }
        if notification.member("group").is_none() {
            common_members.push(format!("\"group\":\"{}\"", JsonEscaped(default_group)));
        }
        let channels = notification.member("channels").into_iter().flat_map(|list| list.source().items());
        Some(Self {
            channels: channels.filter_map(|channel| Some(channel.text()?.into_owned())).collect(),
            common_members: common_members.join(","),
            shared_data,
            uses_template,
            template: notification.member("template").and_then(|name| name.text()).map(str::to_owned),
            brand: find_brand_id(notification.source()),
            app: notification.member("app").map(|app| app.raw.to_owned()),
            has_reference: notification.member("reference").is_some(),
            rejects_gaps: false,
            is_preview: false,
            expires_at: notification.member("expires_at").and_then(Node::text).and_then(instant::parse),
        })
    }

    /// Whether inline content, which is sent as written, looks like a template.
    pub(super) fn has_literal_placeholders(&self) -> bool {
        // In JSON, only a string can have two opening braces in a row.
        !self.uses_template && self.common_members.contains("{{")
    }

    /// Whether rows supply template data. If not, everything in a row besides its address is unused.
    #[must_use]
    pub const fn uses_template(&self) -> bool {
        self.uses_template
    }

    /// Returns the variable names in the template data that all rows share.
    pub(super) fn shared_names(&self) -> impl Iterator<Item = &str> {
        self.shared_data.iter().map(|(name, _)| name.as_str())
    }

    /// Builds the request for one row's notification. Row data overrides the shared data.
    #[must_use]
    pub fn build_request(&self, row: &AudienceRow, send_at: Option<UnixMs>) -> String {
        let to_with_app = self.add_app(&row.to);
        let mut request_json = format!("{{{},\"to\":{}", self.common_members, to_with_app.as_ref().unwrap_or(&row.to));
        if !self.has_reference {
            // Use the row id as the reference. Addresses are shown masked, so this is how a listed recipient is traced
            // back to the uploaded file.
            write!(request_json, ",\"reference\":\"{}\"", JsonEscaped(&row.id)).unwrap_or_default();
        }
        if self.uses_template {
            request_json.push_str(",\"data\":");
            self.write_merged_data(&row.template_data, &mut request_json);
        }
        if let Some(at) = send_at {
            write!(request_json, ",\"send_at\":\"{}\"", rfc3339(at)).unwrap_or_default();
        }
        request_json.push('}');
        request_json
    }

    /// Returns `to` with the broadcast's app, or `None` if it stays as it is.
    fn add_app(&self, to: &str) -> Option<String> {
        let app = self.app.as_ref()?;
        let to = parse(to.as_bytes()).ok().filter(|to| to.member("app").is_none())?;
        let mut json = format!("{{\"app\":{app}");
        for (name, value) in members(&to).filter(|(name, _)| *name != "app") {
            write!(json, ",\"{}\":{}", JsonEscaped(name), value.raw).unwrap_or_default();
        }
        Some(json + "}")
    }

    pub(super) fn write_merged_data(&self, row_data: &str, out: &mut String) {
        if self.shared_data.is_empty() {
            out.push_str(row_data);
            return;
        }
        let row_data = parse(row_data.as_bytes());
        let row_data: &[_] = match row_data.as_ref().map(|node| &node.value) {
            Ok(Value::Object(members)) => &members[..],
            _ => &[],
        };
        let shared_members =
            self.shared_data.iter().filter(|(name, _)| row_data.iter().all(|(row_name, _)| row_name != name));
        let shared_members = shared_members.map(|(name, raw)| (name.as_str(), raw.as_str()));
        let members = shared_members.chain(row_data.iter().map(|(name, node)| (name.as_ref(), node.raw)));
        out.push('{');
        for (index, (name, raw)) in members.enumerate() {
            let comma = if index == 0 { "" } else { "," };
            write!(out, "{comma}\"{}\":{raw}", JsonEscaped(name)).unwrap_or_default();
        }
        out.push('}');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(template_data: &str) -> AudienceRow {
        AudienceRow {
            line: 7,
            id: "\"a\"".into(),
            to: r#"{"email":"ann@example.com"}"#.into(),
            template_data: template_data.into(),
            cell_values: None,
        }
    }

    #[test]
    fn a_row_round_trips_as_one_line() {
        let rows = [row(r#"{"a":"line\nbreak \u2028","n":9007199254740993}"#), row("{}")];
        let encoded: Vec<String> = rows.iter().map(AudienceRow::encode).collect();
        assert_eq!(decode_chunk(&encoded.join("\n")).unwrap(), rows);
        for invalid_chunk in ["{}", "[1,2]", r#"["1","id",{},{}]"#, r#"[1,2,{},{}]"#, "[1"] {
            assert!(decode_chunk(invalid_chunk).is_err(), "{invalid_chunk}");
        }
    }

    #[test]
    fn row_data_overrides_shared_data() {
        let content = BroadcastContent::from_stored(
            r#"{"name":"x","notification":{"class":"marketing","data":{"a":1,"b":2.50},"template":"news"}}"#,
            "brc_1",
        )
        .unwrap();
        assert_eq!(
            content.build_request(&row(r#"{"b":"own","c":[3]}"#), None),
            r#"{"class":"marketing","template":"news","group":"brc_1","to":{"email":"ann@example.com"},"reference":"\"a\"","data":{"a":1,"b":"own","c":[3]}}"#
        );
        let at = Some(UnixMs(1_500));
        assert_eq!(
            content.build_request(&row("{}"), at),
            r#"{"class":"marketing","template":"news","group":"brc_1","to":{"email":"ann@example.com"},"reference":"\"a\"","data":{"a":1,"b":2.50},"send_at":"1970-01-01T00:00:01.500Z"}"#
        );
    }

    #[test]
    fn inline_content_ignores_row_data() {
        let content = BroadcastContent::from_stored(
            r#"{"notification":{"class":"m","content":{"text":"Hi"},"group":"g"}}"#,
            "brc_1",
        )
        .unwrap();
        assert!(!content.uses_template());
        assert_eq!(
            content.build_request(&row(r#"{"b":1}"#), None),
            r#"{"class":"m","content":{"text":"Hi"},"group":"g","to":{"email":"ann@example.com"},"reference":"\"a\""}"#
        );
    }
}
