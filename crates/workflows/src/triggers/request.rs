//! Parses the bodies of triggers, topic notifications and cancellations.

use std::collections::BTreeSet;

use belfry_core::text::recipient_id::{INVALID_ID_MESSAGE, is_valid_id};
use belfry_domain::ChannelKind;
use belfry_service::accept::submission::{MAX_NAME_CHARS, REQUEST_MEMBERS};
use belfry_service::request::fields::{FieldProblem, ObjectReader, Problems, read_text, single_line};
use belfry_service::request::json::{MAX_DEPTH, Node, Value};

use super::audience::Audience;
use super::record::TopicNotification;

/// Maximum number of ids in `to.recipients`, in `exclude` and in a cancellation's `recipients`.
pub const MAX_RECIPIENTS: usize = 1_000;
pub const MAX_TOPICS: usize = 100;
/// Maximum size of a trigger's data, and of a topic notification's content, as JSON text.
pub const MAX_DATA_BYTES: usize = 128 * 1024;
/// Maximum nesting depth of a trigger's data. It leaves room for the levels that a batch and a notification wrap around
/// the data.
const MAX_DATA_DEPTH: usize = MAX_DEPTH - 4;

pub const TRIGGER_MEMBERS: &[&str] = &["to", "actor", "exclude", "data", "brand", "cancel_key"];
/// Request fields that apply only to a single-recipient notification, and so are not allowed in a topic notification.
pub const SINGLE_INTENT_MEMBERS: &[&str] = &["to", "unique", "intent_at"];
/// Fields of a topic notification that are parsed here. The others are copied to each recipient's notification.
const INTERPRETED_MEMBERS: &[&str] = &["class", "template", "channels", "data", "brand", "actor", "exclude"];

pub(super) struct TriggerRequest {
    pub audience: Audience,
    /// The indexes in `to.recipients` of values that are not recipient ids.
    pub invalid_recipients: Vec<u16>,
    pub actor: Option<String>,
    pub data: String,
    pub brand: Option<String>,
    pub cancel_key: Option<String>,
    pub notification: Option<TopicNotification>,
}

impl TriggerRequest {
    pub fn parse(node: &Node<'_>) -> Result<Self, Vec<FieldProblem>> {
        let mut problems = Problems::default();
        let Some(object) = ObjectReader::open(node, "", TRIGGER_MEMBERS, &mut problems) else {
            return Err(problems.into_sorted());
        };
        let mut request = Self::read_common_members(&object, &mut problems);
        request.cancel_key = object.text("cancel_key", single_line(MAX_NAME_CHARS), &mut problems);
        match object.get("to") {
            Some(to) => request.read_audience(to, &mut problems),
            None => problems.add("/to", "is required"),
        }
        if problems.is_empty() { Ok(request) } else { Err(problems.into_sorted()) }
    }

    pub fn parse_topic_notification(topic: &str, node: &Node<'_>) -> Result<Self, Vec<FieldProblem>> {
        let mut problems = Problems::default();
        let shared_members = REQUEST_MEMBERS.iter().copied().filter(|name| !SINGLE_INTENT_MEMBERS.contains(name));
        let known_members: Vec<&str> = shared_members.chain(["actor", "exclude"]).collect();
        let Some(object) = ObjectReader::open(node, "", &known_members, &mut problems) else {
            return Err(problems.into_sorted());
        };
        if !is_valid_id(topic) {
            problems.add("", format!("the topic's name {INVALID_ID_MESSAGE}"));
        }
        let mut request = Self::read_common_members(&object, &mut problems);
        request.audience.topics.push(topic.to_owned());
        request.notification = Some(read_notification(&object, &mut problems));
        if problems.is_empty() { Ok(request) } else { Err(problems.into_sorted()) }
    }

    fn read_common_members(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> Self {
        let actor = object.get("actor").and_then(|node| read_id(node, "/actor", problems));
        let mut excluded = read_ids(object, "exclude", MAX_RECIPIENTS, problems);
        excluded.extend(actor.clone());
        let data = object.get("data");
        if data.is_some_and(|data| !matches!(data.value, Value::Object(_))) {
            problems.add("/data", "must be an object");
        }
        if data.is_some_and(|data| belfry_templates::json::validate(data.raw, MAX_DATA_DEPTH).is_err()) {
            problems.add("/data", format!("must be nested at most {MAX_DATA_DEPTH} levels deep"));
        }
        check_size(object, "data", problems);
        Self {
            audience: Audience { excluded, ..Audience::default() },
            invalid_recipients: Vec::new(),
            actor,
            data: data.map_or("{}", |data| data.raw).to_owned(),
            brand: object.text("brand", single_line(MAX_NAME_CHARS), problems),
            cancel_key: None,
            notification: None,
        }
    }

    /// Reads `to`. An invalid recipient id is recorded and skipped; it is an error only if the audience is otherwise
    /// empty.
    fn read_audience(&mut self, node: &Node<'_>, problems: &mut Problems) {
        let Some(to) = ObjectReader::open(node, "/to", &["topics", "recipients"], problems) else { return };
        self.audience.topics = read_ids(&to, "topics", MAX_TOPICS, problems).into_iter().collect();
        let mut recipients = BTreeSet::new();
        for (index, (_, node)) in (0_u16..).zip(to.list("recipients", MAX_RECIPIENTS, problems)) {
            match node.text().filter(|id| is_valid_id(id)) {
                Some(id) => recipients.extend([id.to_owned()]),
                None => self.invalid_recipients.push(index),
            }
        }
        self.audience.recipients = recipients.into_iter().collect();
        if !self.audience.is_empty() {
            return;
        }
        for index in &self.invalid_recipients {
            problems.add(format!("/to/recipients/{index}"), INVALID_ID_MESSAGE);
        }
        if problems.is_empty() {
            problems.add("/to", "must name at least one topic or recipient");
        }
    }
}

fn read_notification(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> TopicNotification {
    if object.has("data") && !object.has("template") {
        problems.add("/data", "is allowed only with template, not with inline content");
    }
    check_size(object, "content", problems);
    let channels = object.list("channels", ChannelKind::ALL.len() + 1, problems);
    if channels.is_empty() && matches!(object.get("channels").map(|node| &node.value), Some(Value::List(_))) {
        problems.add("/channels", "must name at least one channel, or be omitted");
    }
    let forwarded_members = object.members().filter(|(name, _)| !INTERPRETED_MEMBERS.contains(name));
    TopicNotification {
        class: object.required_text("class", single_line(64), problems).unwrap_or_default(),
        template: object.text("template", single_line(128), problems),
        channels: (channels.into_iter())
            .filter_map(|(pointer, node)| read_text(node, &pointer, single_line(64), problems))
            .collect(),
        members: forwarded_members.map(|(name, node)| (name.to_owned(), node.raw.to_owned())).collect(),
    }
}

fn check_size(object: &ObjectReader<'_, '_>, name: &str, problems: &mut Problems) {
    let size = object.get(name).map_or(0, |node| node.raw.len());
    if size > MAX_DATA_BYTES {
        problems.add(object.pointer_to(name), format!("must be at most {MAX_DATA_BYTES} bytes of JSON, got {size}"));
    }
}

fn read_id(node: &Node<'_>, pointer: &str, problems: &mut Problems) -> Option<String> {
    let id = node.text().filter(|id| is_valid_id(id));
    if id.is_none() {
        problems.add(pointer, INVALID_ID_MESSAGE);
    }
    id.map(str::to_owned)
}

fn read_ids(object: &ObjectReader<'_, '_>, name: &str, max_ids: usize, problems: &mut Problems) -> BTreeSet<String> {
    let items = object.list(name, max_ids, problems);
    items.into_iter().filter_map(|(pointer, node)| read_id(node, &pointer, problems)).collect()
}

#[derive(Clone, PartialEq, Eq)]
pub struct CancelRequest {
    pub cancel_key: String,
    /// `None` cancels the runs of all recipients.
    pub recipients: Option<BTreeSet<String>>,
}

impl CancelRequest {
    /// Parses `{"cancel_key": …, "recipients": […]}`.
    ///
    /// # Errors
    /// Every invalid field.
    pub fn parse(node: &Node<'_>) -> Result<Self, Vec<FieldProblem>> {
        let mut problems = Problems::default();
        let Some(object) = ObjectReader::open(node, "", &["cancel_key", "recipients"], &mut problems) else {
            return Err(problems.into_sorted());
        };
        let cancel_key = object.required_text("cancel_key", single_line(MAX_NAME_CHARS), &mut problems);
        let recipients =
            object.has("recipients").then(|| read_ids(&object, "recipients", MAX_RECIPIENTS, &mut problems));
        if problems.is_empty() && recipients.as_ref().is_some_and(BTreeSet::is_empty) {
            problems.add("/recipients", "must name at least one recipient, or be omitted to cancel for all");
        }
        match cancel_key {
            Some(cancel_key) if problems.is_empty() => Ok(Self { cancel_key, recipients }),
            _ => Err(problems.into_sorted()),
        }
    }
}
