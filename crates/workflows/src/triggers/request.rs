//! Parses the bodies of triggers, topic notifications and cancellations.

use std::collections::BTreeSet;

use belfry_accept::channel_names::channel_list;
use belfry_accept::inline::attachment_list;
use belfry_accept::request::{AppSelection, MAX_METADATA_BYTES, MAX_NAME_CHARS, NewNotification, label};
use belfry_core::crypto::secret::Secret;
use belfry_core::text::recipient_id::{INVALID_ID_MESSAGE, is_valid_id};
use belfry_directory::recipients::guests::id_recipient_or_guest;
use belfry_directory::recipients::patch::ProfilePatch;
use belfry_directory::recipients::request::{InlineRecipient, id_or_recipient};
use belfry_domain::UnixMs;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::{MAX_DEPTH, Node};
use belfry_request::object::{Field, RequestObject as _, members, request, require_object};
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::{Components, Kind, Object, named_schema, without};
use belfry_templates::stored_attachments::InputAttachment;

use super::audience::{Audience, SkippedRecipients};
use super::copies::{CopyAddress, copy_list};
use super::labels::Labels;
use super::record::TopicNotification;

/// Maximum number of ids in `to.recipients`, in `exclude` and in a cancellation's `recipients`.
pub const MAX_RECIPIENTS: usize = 1_000;
pub const MAX_TOPICS: usize = 100;
/// Maximum size of a trigger's data, and of a topic notification's content, as JSON text.
pub const MAX_DATA_BYTES: usize = 128 * 1024;
/// Maximum nesting depth of a trigger's data. It leaves room for the levels that a batch and a notification wrap around
/// the data.
pub(crate) const MAX_DATA_DEPTH: usize = MAX_DEPTH - 4;

/// Request fields that apply only to a single-recipient notification, and so are not allowed in a topic notification.
const SINGLE_INTENT_MEMBERS: &[&str] = &["to", "unique", "intent_at"];
/// The fields of a trigger that a topic notification has too.
const EXCLUSION_MEMBERS: [&str; 2] = ["actor", "exclude"];

request! {
    /// A request to run a workflow once for each person in an audience.
    pub struct NewTrigger {
        #[flatten]
        base: BaseTrigger,
        /// With `replace`: orders the triggers and cancellations of the `cancel_key`, such as a row's version or an
        /// event's time. A trigger that arrives after a higher one, or after a cancellation with the same or a higher
        /// one, is `superseded`: it sends nothing and changes no profile.
        sequence: Field<i64> = integer(),
        /// When the runs start, at most three years ahead. The topics are read then. Until then, the trigger can be
        /// replaced and cancelled. A time that has passed means now.
        start_at: Option<UnixMs> = timestamp(),
        /// The `reference` of the trigger's notifications. A batch keeps it if all of its items have the same.
        reference: Option<String> = label(),
        /// The `group` of the trigger's notifications. A batch keeps it if all of its items have the same.
        group: Option<String> = label(),
        /// The `scope` of the trigger's notifications, which caps use. A batch merges only triggers with the same.
        scope: Option<String> = label(),
        /// The `metadata` of the trigger's notifications, at most 4 KiB. A batch keeps it if all of its items have the
        /// same.
        metadata: Option<String> = canonical_object(MAX_METADATA_BYTES),
        /// With exactly one recipient: addresses that get a copy of each email. A batch merges only triggers with the
        /// same copies.
        cc: Vec<CopyAddress> = copy_list(),
        /// Like `cc`, but the emails do not show these addresses.
        bcc: Vec<CopyAddress> = copy_list(),
    }

    /// The fields of a trigger that a topic notification is also read into.
    struct BaseTrigger {
        pub to: Field<TriggerAudience> = nested::<TriggerAudience>().required(),
        /// The recipient who caused the event. They get no run. An object is merged into their profile.
        pub actor: Field<InlineRecipient> = id_or_recipient(identifier(parse_id)),
        /// Other recipients who get no run.
        pub exclude: Vec<String> = list(MAX_RECIPIENTS, identifier(parse_id)),
        /// The data for the workflow's templates, conditions and keys. At most 128 KiB.
        pub data: Option<String> = custom(Kind::Object, read_data::<MAX_DATA_BYTES>),
        /// Files for every email of the trigger, at most 10 MiB in total after decoding. A batch merges only triggers
        /// with the same attachments.
        pub attachments: Vec<InputAttachment> = attachment_list(),
        /// The id of a stored brand. Every message of the trigger uses the brand as it is now.
        pub brand: Option<String> = text(MAX_NAME_CHARS),
        /// Your name for cancelling the trigger's runs later. Several triggers can share one.
        pub cancel_key: Field<String> = text(MAX_NAME_CHARS),
        /// Cancels the earlier triggers with this `cancel_key`, and their unsent messages. Of concurrent ones exactly
        /// one stays, and a repeat changes nothing.
        pub replace: Option<bool> = boolean(),
        /// Skips the recipients whose inline profile is invalid, and ignores an actor's invalid profile, instead of
        /// refusing the trigger. The response lists them in `invalid_profiles`.
        pub partial: Option<bool> = boolean(),
    }

    /// At least one topic or recipient. A person who is reached in several ways gets one run.
    pub struct TriggerAudience {
        pub topics: Vec<String> = list(MAX_TOPICS, identifier(parse_id)),
        /// Recipient ids, or objects that are merged into the recipients' profiles. One with `email` needs no `id`.
        /// An invalid bare id is reported in the trigger's status and does not affect the others.
        pub recipients: Field<Vec<Option<InlineRecipient>>> = sparse_list(MAX_RECIPIENTS, audience_member()),
    }

    /// The fields of a topic notification that become a trigger and its step. The others are copied to each
    /// recipient's notification.
    struct TopicTrigger {
        #[flatten]
        trigger: BaseTrigger,
        class: Field<String> = text(64),
        category: Option<String> = text(64),
        template: Field<String> = text(128),
        channels: Vec<Option<String>> = channel_list(text(64)),
        app: Option<String> = text(255),
    }

    pub struct NewWorkflowCancellation {
        /// The `cancel_key` of the triggers.
        pub cancel_key: Option<String> = text(MAX_NAME_CHARS).required(),
        /// Cancels only these recipients' runs. Omit it to cancel all. A guest is `belfry:guest:ADDRESS`.
        pub recipients: Option<Vec<String>> = list(MAX_RECIPIENTS, identifier(parse_id)).doc_bounds(1..=MAX_RECIPIENTS),
        /// Cancels the triggers with the same or a lower `sequence` and their unsent messages, even those that arrive
        /// later, and spares those with a higher one. Not allowed with `recipients`.
        pub sequence: Option<i64> = integer(),
    }
}

named_schema!(NewTopicNotification = topic_notification_schema);

fn topic_notification_schema(components: &mut Components) -> Object {
    let description = "The body of `POST /v1/notifications` without `to`, `unique` and `intent_at`, and with `app`, \
        `actor` and `exclude`. `data` and `content` can have at most 128 KiB.";
    let mut object = without(NewNotification::object_schema(components), SINGLE_INTENT_MEMBERS, description);
    let trigger_fields = NewTrigger::object_schema(components).properties.into_iter();
    object.properties.extend(trigger_fields.filter(|(name, _)| EXCLUSION_MEMBERS.contains(&name.as_str())));
    object.properties.extend(AppSelection::object_schema(components).properties);
    object
}

/// Reads an id or a valid inline profile.
fn audience_member<'a>() -> Rule<impl Reader<'a, InlineRecipient>> {
    id_recipient_or_guest(rules::custom(Kind::String, |node, _| rules::parse_id(node.text()?).ok()))
        .then(|person, problems| problems.is_empty().then_some(person))
}

pub(crate) fn read_data<const MAX_BYTES: usize>(node: &Node<'_>, problems: &mut Problems) -> Option<String> {
    require_object(node, problems);
    if belfry_templates::json::validate(node.raw, MAX_DATA_DEPTH).is_err() {
        problems.add("", format!("must be nested at most {MAX_DATA_DEPTH} levels deep"));
    }
    rules::check_size(node.raw, MAX_BYTES, problems);
    Some(node.raw.to_owned())
}

pub(super) struct TriggerRequest {
    pub audience: Audience,
    pub is_partial: bool,
    pub skipped: SkippedRecipients,
    pub actor: Option<String>,
    /// The actor and the recipients with changes to their profiles, each with their JSON pointer.
    pub people: Vec<(String, InlineRecipient)>,
    /// Whether one of those changes replaces a stored address. Known once the profiles are read.
    pub replaces_address: bool,
    pub data: String,
    /// JSON text.
    pub attachments: Option<String>,
    pub brand: Option<String>,
    pub cancel_key: Option<String>,
    pub replaces: bool,
    pub sequence: Option<i64>,
    pub start_at: Option<UnixMs>,
    pub labels: Labels,
    pub cc: Vec<CopyAddress>,
    pub bcc: Vec<CopyAddress>,
    pub notification: Option<TopicNotification>,
}

impl TriggerRequest {
    pub fn parse(node: &Node<'_>, secret: &Secret, tenant: &str) -> Result<Self, Vec<FieldProblem>> {
        NewTrigger::parse_with(node, |fields, problems| {
            let NewTrigger { base: mut trigger, mut sequence, start_at, reference, group, scope, metadata, cc, bcc } =
                fields;
            let replaces = trigger.replace == Some(true);
            if replaces && !trigger.cancel_key.is_present() {
                problems.add("/replace", "needs `cancel_key`, which names the triggers to replace");
            }
            if sequence.is_present() && !replaces {
                problems.add("/sequence", "needs `replace`, because it decides which trigger replaces the others");
            }
            let sequence = sequence.take(problems);
            let labels = Labels { reference, group, scope, metadata };
            let cancel_key = trigger.cancel_key.take(problems);
            let to = trigger.to.take(problems);
            let mut request = Self {
                cancel_key,
                replaces,
                sequence,
                start_at,
                labels,
                cc,
                bcc,
                ..Self::without_audience(trigger, problems)
            };
            request.set_audience(to?, |person| person.identify_guest(secret, tenant), problems);
            Some(request)
        })
    }

    pub fn parse_topic_notification(topic: &str, node: &Node<'_>) -> Result<Self, Vec<FieldProblem>> {
        let mut known_names = NewNotification::field_names_except(SINGLE_INTENT_MEMBERS);
        known_names.extend(EXCLUSION_MEMBERS);
        known_names.extend(AppSelection::field_names());
        Problems::collect(|problems| {
            let TopicTrigger { trigger, mut class, category, mut template, channels, app } =
                TopicTrigger::read_known(node, &known_names, problems)?;
            if !is_valid_id(topic) {
                problems.add("", format!("the topic's name {INVALID_ID_MESSAGE}"));
            }
            if !class.is_present() && category.is_none() {
                problems.add("/class", "is required");
            }
            if trigger.data.is_some() && !template.is_present() {
                problems.add("/data", "is allowed only with template, not with inline content");
            }
            if let Some(content) = node.member("content") {
                problems.within("content", |problems| rules::check_size(content.raw, MAX_DATA_BYTES, problems));
            }
            let forwarded_members = members(node).filter(|(name, _)| !TopicTrigger::field_names().contains(name));
            let mut request = Self::without_audience(trigger, problems);
            request.audience.topics.push(topic.to_owned());
            request.notification = Some(TopicNotification {
                template: template.take(problems),
                class: class.take(problems).unwrap_or_default(),
                category,
                channels: channels.into_iter().flatten().collect(),
                app,
                members: forwarded_members.map(|(name, node)| (name.to_owned(), node.raw.to_owned())).collect(),
            });
            Some(request)
        })
    }

    fn without_audience(trigger: BaseTrigger, problems: &mut Problems) -> Self {
        let BaseTrigger { mut actor, exclude, data, attachments, brand, partial, .. } = trigger;
        let is_partial = partial == Some(true);
        let mut skipped = SkippedRecipients::default();
        let mut actor_problems = Problems::default();
        let mut actor = actor.take(&mut actor_problems);
        match &mut actor {
            Some(actor) if is_partial && !actor_problems.is_empty() => {
                actor.patch = ProfilePatch::default();
                skipped.add_profile_problems(actor_problems.permanent);
            }
            actor => report_profile_problems(actor_problems.permanent, actor.is_some(), problems),
        }
        let people = Vec::from_iter(actor.clone().map(|actor| ("/actor".to_owned(), actor)));
        let actor = actor.map(|actor| actor.id);
        Self {
            audience: Audience { excluded: exclude.into_iter().chain(actor.clone()).collect(), ..Audience::default() },
            is_partial,
            skipped,
            actor,
            people,
            replaces_address: false,
            data: data.unwrap_or_else(|| "{}".into()),
            attachments: (!attachments.is_empty()).then(|| serde_json::json!(attachments).to_string()),
            brand,
            cancel_key: None,
            replaces: false,
            sequence: None,
            start_at: None,
            labels: Labels::default(),
            cc: Vec::new(),
            bcc: Vec::new(),
            notification: None,
        }
    }

    /// An invalid recipient id is recorded and skipped; it is an error only if the audience is otherwise empty.
    fn set_audience(
        &mut self,
        TriggerAudience { topics, mut recipients }: TriggerAudience,
        identify_guest: impl Fn(&mut InlineRecipient),
        problems: &mut Problems,
    ) {
        let mut profile_problems = Problems::default();
        let mut recipients = profile_problems.within("to", |problems| recipients.take(problems)).unwrap_or_default();
        recipients.iter_mut().flatten().for_each(identify_guest);
        let invalid_recipients = (0_u16..).zip(&recipients).filter(|(_, id)| id.is_none());
        self.skipped.invalid = invalid_recipients.map(|(index, _)| index).collect();
        self.audience.topics = BTreeSet::from_iter(topics).into_iter().collect();
        self.audience.recipients =
            BTreeSet::from_iter(recipients.iter().flatten().map(|person| person.id.clone())).into_iter().collect();
        let inline = rules::valid_items(recipients).filter(|(_, person)| !person.patch.is_empty());
        self.people.extend(inline.map(|(index, person)| (format!("/to/recipients/{index}"), person)));
        let can_send_others = !self.audience.is_empty() && !profile_problems.has_any_at("/to/recipients");
        if self.is_partial && can_send_others {
            self.skipped.add_profile_problems(profile_problems.permanent);
        } else {
            report_profile_problems(profile_problems.permanent, can_send_others, problems);
        }
        if !self.audience.is_empty() {
            return;
        }
        for index in &self.skipped.invalid {
            let prefix = format!("/to/recipients/{index}/");
            if !problems.permanent.iter().any(|problem| problem.pointer.starts_with(&prefix)) {
                problems.add(format!("/to/recipients/{index}"), INVALID_ID_MESSAGE);
            }
        }
        if problems.is_empty() {
            problems.add("/to", "must name at least one topic or recipient");
        }
    }

    /// Leaves out the inline profiles that cannot be merged with the stored ones, and their recipients.
    pub fn skip_profiles(&mut self, problems: Vec<FieldProblem>) {
        let is_invalid =
            |pointer: &str| problems.iter().any(|problem| problem.pointer.starts_with(&format!("{pointer}/")));
        let invalid = self.people.iter().filter(|(pointer, _)| is_invalid(pointer));
        let ids: BTreeSet<String> = invalid.map(|(_, person)| person.id.clone()).collect();
        for (pointer, person) in self.people.iter_mut().filter(|(_, person)| ids.contains(&person.id)) {
            person.patch = ProfilePatch::default();
            self.skipped
                .invalid
                .extend(pointer.strip_prefix("/to/recipients/").and_then(|index| index.parse::<u16>().ok()));
        }
        self.audience.recipients.retain(|id| !ids.contains(id));
        self.skipped.add_profile_problems(problems);
    }
}

fn report_profile_problems(found: Vec<FieldProblem>, can_send_others: bool, problems: &mut Problems) {
    for mut problem in found {
        if can_send_others {
            problem.detail.push_str("; set `partial` to skip this profile");
        }
        problems.add_permanent(problem);
    }
}

#[derive(Clone, PartialEq, Eq)]
pub struct CancelRequest {
    pub cancel_key: String,
    /// `None` cancels the runs of all recipients.
    pub recipients: Option<BTreeSet<String>>,
    pub sequence: Option<i64>,
}

impl CancelRequest {
    /// Parses the body of a cancellation.
    ///
    /// # Errors
    /// Every invalid field.
    pub fn parse(node: &Node<'_>) -> Result<Self, Vec<FieldProblem>> {
        NewWorkflowCancellation::parse_with(node, |fields, problems| {
            let NewWorkflowCancellation { cancel_key, recipients, sequence } = fields;
            if problems.is_empty() && recipients.as_ref().is_some_and(Vec::is_empty) {
                problems.add("/recipients", "must name at least one recipient, or be omitted to cancel for all");
            }
            if sequence.is_some() && recipients.is_some() {
                problems.add("/sequence", "cannot be combined with `recipients`, because it orders whole triggers");
            }
            Some(Self { cancel_key: cancel_key?, recipients: recipients.map(BTreeSet::from_iter), sequence })
        })
    }
}
