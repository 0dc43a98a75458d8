//! Parses a request for a login code and builds the notification request for it.

use belfry_core::policy::Policy;
use belfry_domain::ChannelKind;
use belfry_domain::escalation::{Escalation, EscalationStep, SkipCondition};
use serde_json::Value as Json;

use super::CODE_CLASS;
use crate::accept::channels::ALL_PUSH_CHANNELS;
use crate::request::fields::{FieldProblem, ObjectReader, Problems, single_line};
use crate::request::json::Node;

const REQUEST_MEMBERS: &[&str] = &["recipient", "purpose", "to", "channels", "template", "data", "reference", "brand"];
const TO_MEMBERS: &[&str] = &["email", "phone", "devices", "locale", "time_zone"];
/// Template variables that Belfry supplies and callers must not set.
const RESERVED_VARIABLES: [&str; 2] = ["code", "valid_until"];

/// Identifies a set of codes by recipient and purpose.
pub struct CodeScope {
    pub recipient: String,
    pub purpose: String,
}

impl CodeScope {
    pub fn parse(request: &ObjectReader<'_, '_>, problems: &mut Problems) -> Option<Self> {
        let recipient = request.required_text("recipient", single_line(255), problems);
        let purpose = request.required_text("purpose", single_line(255), problems);
        Some(Self { recipient: recipient?, purpose: purpose? })
    }
}

pub(super) struct CodeRequest {
    pub scope: CodeScope,
    /// Channel groups in fallback order.
    channels: Vec<Vec<ChannelKind>>,
    /// The notification's JSON text before and after the [`RESERVED_VARIABLES`] members.
    json_around_code: (String, String),
}

impl CodeRequest {
    pub fn parse(node: &Node<'_>) -> Result<Self, Vec<FieldProblem>> {
        let mut problems = Problems::default();
        let parsed = ObjectReader::open(node, "", REQUEST_MEMBERS, &mut problems)
            .and_then(|object| Self::from_object(&object, &mut problems));
        parsed.filter(|_| problems.is_empty()).ok_or_else(|| problems.into_sorted())
    }

    fn from_object(request: &ObjectReader<'_, '_>, problems: &mut Problems) -> Option<Self> {
        let to = request.get("to").and_then(|node| ObjectReader::open(node, "/to", TO_MEMBERS, problems));
        let data = request.get("data").and_then(|node| ObjectReader::open_any(node, "/data", problems));
        // In template data, `null` is a value like any other.
        let data_members = || data.iter().flat_map(ObjectReader::members_with_nulls);
        let data_has = |member_name: &str| data_members().any(|(name, _)| name == member_name);
        for name in RESERVED_VARIABLES.iter().filter(|name| data_has(name)) {
            problems.add(format!("/data/{name}"), "must be omitted: Belfry generates this value");
        }
        let channels = parse_channels(request, problems);
        let scope = CodeScope::parse(request, problems)?;
        let template = request.get("template").map_or("\"login_code\"", |node| node.raw);
        let forwarded_members =
            serialize_members(request.members().filter(|(name, _)| ["reference", "brand"].contains(name)));
        let data_has_purpose = data_has("purpose");
        let to = serialize_members(to.iter().flat_map(ObjectReader::members));
        let mut data = serialize_members(data_members());
        // The purpose goes into the metadata because support staff need it to look up the verification attempts and any
        // lockout.
        let [recipient, purpose] = [&scope.recipient, &scope.purpose].map(|text| Json::from(text.as_str()));
        // Unlike the code, `purpose` is not a reserved variable: callers may already pass their own to their templates.
        if !data_has_purpose {
            data += &format!(r#","purpose":{purpose}"#);
        }
        let json_before_code = format!(
            r#"{{"class":"{CODE_CLASS}","template":{template}{forwarded_members},"metadata":{{"purpose":{purpose}}},"to":{{"recipient":{recipient}{to}}},"data":{{"#
        );
        Some(Self { scope, channels, json_around_code: (json_before_code, data + "}}") })
    }

    /// Returns the notification request as JSON, with zeros in place of the code.
    pub fn notification_json(&self, digit_count: usize, valid_until: &str) -> String {
        let ((before, after), zeros) = (&self.json_around_code, "0".repeat(digit_count));
        format!(r#"{before}"code":"{zeros}","valid_until":"{valid_until}"{after}"#)
    }

    /// Builds the escalation that tries one channel after another: the request's channels if given, else the class's
    /// channels. Returns `None` if the class's own escalation applies.
    pub fn fallback_escalation(&self, policy: &Policy) -> Option<Escalation> {
        let mut stages = self.channels.clone();
        if stages.is_empty() && policy.admission_rules(CODE_CLASS).escalation.is_none() {
            // A real code must not go to the outbox, where anyone with read access would see it.
            stages = policy
                .served_channels(&policy.classes.get(CODE_CLASS)?.channels)
                .into_iter()
                .map(|channel| vec![channel])
                .collect();
        }
        let mut stages = stages.into_iter();
        let to_step = |channels| EscalationStep {
            delay: policy.login_code_rules.fallback_after,
            skip_if: SkipCondition::Accepted,
            channels,
        };
        Some(Escalation { initial_channels: stages.next()?, later_steps: stages.map(to_step).collect() })
    }
}

/// Serializes each member with a leading comma, keeping the value as the caller wrote it.
fn serialize_members<'n, 'a: 'n>(members: impl Iterator<Item = (&'n str, &'n Node<'a>)>) -> String {
    members.map(|(name, node)| format!(",{}:{}", Json::from(name), node.raw)).collect()
}

fn parse_channels(request: &ObjectReader<'_, '_>, problems: &mut Problems) -> Vec<Vec<ChannelKind>> {
    let mut stages = Vec::new();
    for (pointer, node) in request.list("channels", 3, problems) {
        let group = match node.text() {
            Some("email") => Some(vec![ChannelKind::Email]),
            Some("sms") => Some(vec![ChannelKind::Sms]),
            Some(ALL_PUSH_CHANNELS) => Some(ChannelKind::PUSH.to_vec()),
            _ => None,
        };
        match group.filter(|group| !stages.contains(group)) {
            Some(group) => stages.push(group),
            None => problems.add(pointer, "must be email, sms or push, each at most once"),
        }
    }
    stages
}
