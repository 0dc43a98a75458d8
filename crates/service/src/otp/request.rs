//! Parses a request for a login code and builds the notification request for it.

use belfry_accept::address_slot::AddressSlot;
use belfry_accept::channel_names::parse_channel;
use belfry_core::policy::Policy;
use belfry_domain::ChannelKind;
use belfry_domain::escalation::{Escalation, EscalationStep, SkipCondition};
use belfry_request::closed_sets::{ALL_PUSH_CHANNELS, login_code_channels};
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::{Node, RawJson, Value};
use belfry_request::object::{RequestObject as _, check_fields, members, request};
use belfry_request::recipient::{DeviceRequest, MAX_DEVICES};
use belfry_request::rules::{Reader, Rule};
use belfry_request::schema::Kind;
use belfry_request::warnings::{WarningCode, Warnings};
use belfry_request::{closed_sets, rules};
use serde::{Serialize, Serializer};
use serde_json::value::{RawValue, to_raw_value};

use super::{CODE_CLASS, DEFAULT_TEMPLATE};

/// Template variables that Belfry supplies and callers must not set.
const RESERVED_VARIABLES: [&str; 2] = ["code", "valid_until"];

/// Identifies a set of codes by recipient and purpose.
pub struct CodeScope {
    pub recipient: String,
    pub purpose: String,
}

request! {
    pub struct CodeHolder {
        pub recipient: Option<String> = scope_part(),
        pub purpose: Option<String> = scope_part(),
    }

    pub struct NewCode<'a> {
        /// Your ID for the recipient. The recipient does not have to be stored.
        pub recipient: Option<String> = scope_part().example("ann"),
        /// What the code is for. A code is valid only for the purpose it was issued for.
        pub purpose: Option<String> = scope_part().example("login"),
        /// What the code approves, such as a payment's id, amount and payee. The code is valid only in a check with the
        /// same text, and another text gets another code. Only a keyed hash is stored, and the template does not receive it.
        pub binding: Option<String> = binding_text(),
        pub to: Option<Members> = custom(Kind::of::<CodeAddresses>(), read_addresses),
        /// Channels to try in order; each is used only if the earlier ones failed. Defaults to the channels of the class
        /// `code`, starting with those that have an address in `to`. To verify an address, name only its channel.
        pub channels: Vec<Vec<ChannelKind>> =
            sparse_list(login_code_channels().len() + 1, identifier(parse_stage))
                .then(distinct_stages)
                .doc_as::<closed_sets::CodeChannel>(),
        /// Defaults to `login_code`. The template receives `code` and `valid_until` in addition to `data`.
        pub template: Option<RawJson<'a>> = raw(Kind::String).doc_bounds(..=128),
        pub data: Option<RawJson<'a>> = raw_object(),
        pub reference: Option<RawJson<'a>> = raw(Kind::String).doc_bounds(..=255),
        /// The id of the brand to send with. Defaults to the brand named `default`, if there is one.
        pub brand: Option<RawJson<'a>> = raw(Kind::String).doc_pattern(BRAND_ID_PATTERN),
    }

    /// Where to send the code. Omitted fields are taken from the stored recipient.
    pub struct CodeAddresses<'a> {
        pub email: Option<RawJson<'a>> = raw(Kind::String).example("ann@example.com"),
        pub phone: Option<RawJson<'a>> = raw(Kind::String),
        pub devices: Vec<RawJson<'a>> = list(MAX_DEVICES, raw(Kind::of::<DeviceRequest>())),
        /// Sends a push only to the devices of this app.
        pub app: Option<RawJson<'a>> = raw(Kind::String),
        pub locale: Option<RawJson<'a>> = raw(Kind::String),
        pub time_zone: Option<RawJson<'a>> = raw(Kind::String),
    }
}

/// The recipient or the purpose of a code.
pub fn scope_part<'a>() -> Rule<impl Reader<'a, String>> {
    rules::text(255).required()
}

pub fn binding_text<'a>() -> Rule<impl Reader<'a, String>> {
    rules::multiline_text(1_024)
}

impl CodeHolder {
    #[must_use]
    pub fn into_scope(self) -> Option<CodeScope> {
        Some(CodeScope { recipient: self.recipient?, purpose: self.purpose? })
    }
}

pub(super) struct CodeRequest {
    pub scope: CodeScope,
    pub binding: Option<String>,
    /// Channel groups in fallback order.
    channels: Vec<Vec<ChannelKind>>,
    /// The channels that have an address in `to`. The others use the stored recipient's.
    addressed_channels: Vec<ChannelKind>,
    /// The members of `to`, with the recipient's id.
    to: Members,
    /// The caller's template data, with the purpose.
    data: Members,
    /// The members that the notification takes over as they are.
    forwarded: Members,
}

/// The members of a JSON object, in order, with their values as the caller wrote them.
#[derive(Clone, Default)]
pub struct Members(Vec<(String, Box<RawValue>)>);

impl Members {
    fn new<'a>(members: impl Iterator<Item = (impl Into<String>, RawJson<'a>)>) -> Self {
        let to_member = |(name, value): (_, RawJson<'_>)| {
            Some((Into::into(name), RawValue::from_string(value.as_str().into()).ok()?))
        };
        Self(members.filter_map(to_member).collect())
    }

    fn get(&self, name: &str) -> Option<&RawValue> {
        self.0.iter().find(|(member, _)| member == name).map(|(_, value)| &**value)
    }

    /// Appends a member, unless there is one with this name.
    fn add_default(&mut self, name: &str, value: &impl Serialize) {
        if self.get(name).is_none() {
            self.0.extend(to_raw_value(value).map(|value| (name.to_owned(), value)));
        }
    }
}

impl Serialize for Members {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

/// The [`RESERVED_VARIABLES`]. The code is all zeros, because the real one is added only when the message is sent.
#[derive(PartialEq, Eq)]
pub(super) struct CodeVariables {
    pub digit_count: usize,
    pub valid_until: String,
}

impl CodeRequest {
    pub fn parse(node: &Node<'_>) -> Result<Self, Vec<FieldProblem>> {
        NewCode::parse_with(node, |request, problems| Self::validate(request, node, problems))
    }

    fn validate(request: NewCode<'_>, node: &Node<'_>, problems: &mut Problems) -> Option<Self> {
        let NewCode { recipient, purpose, binding, to, channels, template, data, reference, brand } = request;
        // In template data, `null` is a value like any other.
        let data_members = || data.into_iter().flat_map(RawJson::members);
        let data_has = |member_name: &str| data_members().any(|(name, _)| name == member_name);
        for name in RESERVED_VARIABLES.iter().filter(|name| data_has(name)) {
            problems.add(format!("/data/{name}"), "must be omitted: Belfry generates this value");
        }
        let scope = CodeScope { recipient: recipient?, purpose: purpose? };
        let forwarded = [("template", template), ("reference", reference), ("brand", brand)].into_iter();
        let mut forwarded = Members::new(forwarded.filter_map(|(name, value)| Some((name, value?))));
        forwarded.add_default("template", &DEFAULT_TEMPLATE);
        forwarded.add_default("class", &CODE_CLASS);
        // Support staff need the purpose to look up the verification attempts and any lockout.
        forwarded.add_default("metadata", &serde_json::json!({"purpose": scope.purpose}));
        let mut to = to.unwrap_or_default();
        to.add_default("recipient", &scope.recipient);
        // Unlike the code, `purpose` is not a reserved variable: callers may already pass their own to their templates.
        let mut data = Members::new(data_members());
        data.add_default("purpose", &scope.purpose);
        let addressed_channels = node.member("to").map(addressed_channels).unwrap_or_default();
        Some(Self { scope, binding, channels, addressed_channels, to, data, forwarded })
    }

    /// Returns the request's own `to.time_zone`.
    pub fn time_zone(&self) -> Option<&str> {
        serde_json::from_str(self.to.get("time_zone")?.get()).ok()
    }

    /// Returns the request for the code's notification, which is then validated like a caller's.
    pub fn notification_json(&self, variables: &CodeVariables) -> serde_json::Result<String> {
        let mut data = Members::default();
        data.add_default("code", &"0".repeat(variables.digit_count));
        data.add_default("valid_until", &variables.valid_until);
        data.0.extend_from_slice(&self.data.0);
        let mut notification = self.forwarded.clone();
        notification.add_default("to", &self.to);
        notification.add_default("data", &data);
        serde_json::to_string(&notification)
    }

    /// Builds the escalation that tries one channel after another: the request's channels in their order, else the
    /// class's, starting with those that have an address in `to`.
    pub fn fallback_escalation(&self, policy: &Policy) -> Option<Escalation> {
        if !self.channels.is_empty() {
            return escalation_through(self.channels.iter().cloned(), policy);
        }
        let escalation = policy.admission_rules(CODE_CLASS).escalation.clone().or_else(|| {
            // A real code must not go to the outbox, where anyone with read access would see it.
            let channels = policy.served_channels(&policy.classes.get(CODE_CLASS)?.channels);
            escalation_through(channels.into_iter().map(|channel| vec![channel]), policy)
        })?;
        self.with_addressed_stages_first(escalation, policy)
    }

    fn with_addressed_stages_first(&self, escalation: Escalation, policy: &Policy) -> Option<Escalation> {
        let later_stages = escalation.later_steps.iter().map(|step| &step.channels);
        let mut stages = Vec::from_iter([&escalation.initial_channels].into_iter().chain(later_stages).cloned());
        let is_stored_only =
            |stage: &Vec<ChannelKind>| !stage.iter().any(|channel| self.addressed_channels.contains(channel));
        if stages.iter().is_sorted_by_key(is_stored_only) {
            return Some(escalation);
        }
        // The class's conditions are dropped, because one such as `seen` may not be observable on the new first channel.
        stages.sort_by_key(is_stored_only);
        escalation_through(stages.into_iter(), policy)
    }

    /// Warns if the caller gave an address, but the code can also be read at a stored one.
    pub fn check_stored_addresses(&self, slots: &[AddressSlot], warnings: &mut Warnings) {
        if !self.addressed_channels.is_empty()
            && let Some(stored) = slots.iter().find(|slot| !self.addressed_channels.contains(&slot.channel))
        {
            let message = format!(
                "The code can go to the recipient's stored {} address, so a correct code verifies neither that nor \
                 the address in `to`. To verify an address, name only its channel in `channels`.",
                stored.channel
            );
            warnings.add(WarningCode::CodeMayUseStoredAddress, message);
        }
    }
}

/// Builds an escalation in which each stage is used only if no earlier one was accepted.
fn escalation_through(mut stages: impl Iterator<Item = Vec<ChannelKind>>, policy: &Policy) -> Option<Escalation> {
    let to_step = |channels| EscalationStep {
        delay: policy.login_code_rules.fallback_after,
        skip_if: SkipCondition::Accepted,
        channels,
    };
    Some(Escalation { initial_channels: stages.next()?, later_steps: stages.map(to_step).collect() })
}

fn addressed_channels(to: &Node<'_>) -> Vec<ChannelKind> {
    let has_address = |channel: &ChannelKind| {
        members(to).any(|(name, value)| match name {
            "email" => *channel == ChannelKind::Email,
            "phone" => channel.uses_phone(),
            "devices" => channel.is_push() && matches!(&value.value, Value::List(devices) if !devices.is_empty()),
            _ => false,
        })
    };
    ChannelKind::ALL.iter().copied().filter(has_address).collect()
}

/// Reads the members of `to`. Their values are validated as part of the code's notification.
fn read_addresses(node: &Node<'_>, problems: &mut Problems) -> Option<Members> {
    check_fields(node, CodeAddresses::field_names(), problems)?;
    Some(Members::new(members(node).map(|(name, value)| (name, value.source()))))
}

fn invalid_stage() -> String {
    format!("must be {} or {ALL_PUSH_CHANNELS}, each at most once", login_code_channels().join(", "))
}

fn parse_stage(name: &str) -> Result<Vec<ChannelKind>, String> {
    let is_allowed = name == ALL_PUSH_CHANNELS || login_code_channels().contains(&name);
    parse_channel(name).ok().filter(|_| is_allowed).map(<[_]>::to_vec).ok_or_else(invalid_stage)
}

fn distinct_stages(items: Vec<Option<Vec<ChannelKind>>>, problems: &mut Problems) -> Option<Vec<Vec<ChannelKind>>> {
    let mut stages = Vec::new();
    for (index, stage) in rules::valid_items(items) {
        if stages.contains(&stage) {
            problems.add(format!("/{index}"), invalid_stage());
        }
        stages.push(stage);
    }
    Some(stages)
}
