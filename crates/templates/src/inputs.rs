//! The render inputs, stored when a request is accepted: where the message goes and what it is rendered from. Rendering
//! reads nothing else, so a retry after any crash renders the same message.

use std::borrow::Cow;
use std::collections::BTreeMap;

use belfry_core::brand::Brand;
use belfry_core::destination::concealed_address;
use belfry_core::message::{Address, AlternativeBody, Mailbox, OriginalHeaders, PushType};
use belfry_core::ports::StoreError;
use belfry_core::stored;
use belfry_domain::channel::AddressKind;
use belfry_domain::delivery::PRIMARY_SLOT;
use belfry_domain::notification::TemplateRef;
use belfry_domain::{ChannelKind, destination, endpoint};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::RenderRules;
use crate::cells::Cells;
use crate::people::People;
use crate::push::PushFormat;
use crate::raw_object::RawObject;
use crate::stored_attachments::InputAttachment;
use crate::tracking::Tracking;

/// The address slot of a delivery to the recipient's inbox. A slot is the name of one of a notification's addresses,
/// such as `cc/0` or `phone`.
pub const INBOX_SLOT: &str = "recipient";

/// Everything that a notification's messages are rendered from. Stored as one JSON string alongside the notification's
/// record, and purged earlier than the record.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct RenderInputs {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub people: Option<Box<People>>,
    pub to: Destinations,
    pub source: ContentSource,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub locale: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub links: Option<RecipientLinks>,
    /// An encrypted login code. The template receives it as `code`, which is absent from the stored data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// Left at its default if the notification has no push channel.
    #[serde(default, skip_serializing_if = "PushFormat::is_default")]
    pub push_format: PushFormat,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub brand: Option<Box<Brand>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tracking: Option<Box<Tracking>>,
}

/// The members of [`RenderInputs`] that are needed before rendering. They can be read whichever version wrote the rest.
#[derive(Deserialize)]
struct InputsSummary {
    time_zone: Option<String>,
    code: Option<String>,
}

/// The members of [`FrozenDevice`] that routing needs. They can be read whichever version wrote the rest.
#[derive(Deserialize)]
pub struct DeviceSummary {
    id: Option<String>,
    pub app: Option<String>,
    pub environment: Option<String>,
    pub activity: Option<String>,
    pub push_type: Option<PushType>,
    /// Whether the request has [`Destinations::app`].
    #[serde(skip)]
    pub requires_app: bool,
}

impl RenderInputs {
    /// Decodes stored inputs.
    ///
    /// # Errors
    /// As [`stored::decode`].
    pub fn from_stored(json: &str) -> Result<Self, StoreError> {
        stored::decode("a notification's content", json.as_bytes())
    }

    /// Returns the recipient of serialized inputs, and the device in this address slot.
    #[must_use]
    pub fn json_device(json: &str, slot: &str) -> Option<(Option<String>, DeviceSummary)> {
        #[derive(Deserialize)]
        struct Inputs {
            to: Devices,
        }
        #[derive(Deserialize)]
        struct Devices {
            recipient: Option<String>,
            app: Option<IgnoredAny>,
            devices: Vec<DeviceSummary>,
        }
        let Devices { recipient, app, devices } = serde_json::from_str::<Inputs>(json).ok()?.to;
        let (_, device) = devices
            .into_iter()
            .enumerate()
            .find(|(index, device)| device_slot(device.id.as_deref(), *index) == slot)?;
        Some((recipient, DeviceSummary { requires_app: app.is_some(), ..device }))
    }

    /// Returns the [`Self::time_zone`] of serialized inputs.
    #[must_use]
    pub fn json_time_zone(json: &str) -> Option<String> {
        serde_json::from_str::<InputsSummary>(json).ok()?.time_zone
    }

    /// Whether the serialized inputs contain a [`Self::code`].
    #[must_use]
    pub fn json_has_code(json: &str) -> bool {
        json.contains("\"code\":")
            && serde_json::from_str::<InputsSummary>(json).is_ok_and(|inputs| inputs.code.is_some())
    }

    /// Inserts `digits` as `code` into the template data, which always has other members.
    #[must_use]
    pub fn with_code(mut self, digits: &str) -> Option<Self> {
        let ContentSource::Template { data, .. } = &mut self.source else { return None };
        // Edit the JSON as text to preserve the caller's numbers and key order.
        *data = RawValue::from_string(format!("{{\"code\":\"{digits}\",{}", data.get().strip_prefix('{')?)).ok()?;
        Some(self)
    }

    /// Removes `code` from the template data. Returns `None` if there is none.
    #[must_use]
    pub fn without_code(mut self) -> Option<Self> {
        let ContentSource::Template { data, .. } = &mut self.source else { return None };
        let mut object: RawObject<'_> = serde_json::from_str(data.get()).ok()?;
        let position = object.members.iter().position(|(name, _)| name == "code")?;
        object.members.remove(position);
        *data = serde_json::value::to_raw_value(&object).ok()?;
        Some(self)
    }
}

/// Links to the recipient's unsubscribe and preferences pages, with one token per copy of an email.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct RecipientLinks {
    /// The installation's base URL, without a trailing slash.
    pub base: String,
    /// Whether recipients can unsubscribe from this email.
    pub unsubscribe: bool,
    /// Whether Belfry adds the unsubscribe link to the end of the email, because its author cannot place it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub footer: bool,
    /// The encrypted link token for each address slot.
    pub tokens: BTreeMap<String, String>,
}

impl RecipientLinks {
    /// Returns the unsubscribe URL for this slot, if unsubscribing is allowed.
    #[must_use]
    pub fn unsubscribe_url(&self, slot: &str) -> Option<String> {
        self.tokens.get(slot).filter(|_| self.unsubscribe).map(|token| format!("{}/u/{token}", self.base))
    }

    /// Returns the preferences URL for this slot.
    #[must_use]
    pub fn preferences_url(&self, slot: &str) -> Option<String> {
        self.tokens.get(slot).map(|token| format!("{}/u/{token}/preferences", self.base))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Destinations {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipient: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<Mailbox>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cc: Vec<Mailbox>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bcc: Vec<Mailbox>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phone: Option<Address>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub devices: Vec<FrozenDevice>,
    /// Only devices of this app are addressed, also when a delivery is readdressed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// Only the tokens of this Live Activity are addressed; without it, none are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activity: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhook: Option<Address>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chat: Option<Address>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stored: Vec<StoredDestination>,
}

/// A chat or webhook destination of the stored recipient.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct StoredDestination {
    pub id: String,
    pub channel: ChannelKind,
    /// Never a URL once it is stored; see [`Destinations::conceal_urls`].
    pub address: Address,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct FrozenDevice {
    /// `apns`, `fcm`, `web_push` or `expo`.
    pub kind: ChannelKind,
    /// The token, or for web push the subscription's JSON text.
    pub token: Address,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// Set if the token is that of this Live Activity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activity: Option<String>,
    /// Set if the token is only for pushes of this type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub push_type: Option<PushType>,
    /// The device's id, if it belongs to a stored recipient. `token` is then its token at the time the request was
    /// accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
}

pub use belfry_domain::device::DEVICE_SLOT_PREFIX;

/// What a message is rendered from. Externally tagged: serde buffers internally tagged enums, and a `RawValue` cannot
/// be read from that buffer.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum ContentSource {
    Template {
        template: TemplateRef,
        /// The caller's JSON verbatim, so numbers keep every digit.
        data: Box<RawValue>,
        /// Email fields that the request adds to the template's output: sender, reply-to, headers, attachments.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        envelope: Option<Box<InlineMessage>>,
        /// Present if the data comes from a row of a table, or is a digest with such rows.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cells: Option<Box<Cells>>,
        #[serde(default, skip_serializing_if = "RenderRules::is_default")]
        rules: RenderRules,
    },
    Inline(Box<InlineMessage>),
}

impl ContentSource {
    /// Creates a source from a pinned template and the caller's JSON.
    #[must_use]
    pub const fn template(template: TemplateRef, data: Box<RawValue>) -> Self {
        Self::Template { template, data, envelope: None, cells: None, rules: RenderRules::CURRENT }
    }

    /// Changes the rules under which a template is rendered.
    pub const fn set_template_rules(&mut self, new_rules: RenderRules) {
        if let Self::Template { rules, .. } = self {
            *rules = new_rules;
        }
    }

    /// Returns the content given in the request itself: the whole message, or the envelope of a templated email.
    #[must_use]
    pub fn inline_content(&self) -> Option<&InlineMessage> {
        match self {
            Self::Template { envelope, .. } => envelope.as_deref(),
            Self::Inline(inline) => Some(inline),
        }
    }

    /// Returns the content given in the request itself, mutably.
    pub fn inline_content_mut(&mut self) -> Option<&mut InlineMessage> {
        match self {
            Self::Template { envelope, .. } => envelope.as_deref_mut(),
            Self::Inline(inline) => Some(inline),
        }
    }

    /// Returns the pinned template, unless the content is inline.
    #[must_use]
    pub const fn template_ref(&self) -> Option<&TemplateRef> {
        match self {
            Self::Template { template, .. } => Some(template),
            Self::Inline(_) => None,
        }
    }
}

/// Content given in the request itself.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct InlineMessage {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Mailbox>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reply_to: Vec<Mailbox>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub html: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub headers: Vec<(String, String)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attachments: Vec<InputAttachment>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alternatives: Vec<AlternativeBody>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub raw_headers: Vec<(String, String)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sms: Option<String>,
    /// The caller's own JSON text, verbatim.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub push: Option<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhook: Option<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub whatsapp: Option<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relayed: Option<Box<RelayedHeaders>>,
    /// Left at its default unless the text is generated from the HTML under [`RenderRules::V3`] or later.
    #[serde(default, skip_serializing_if = "RenderRules::is_default")]
    pub rules: RenderRules,
}

/// The headers that a copy keeps from an email received over SMTP. `to` and `cc` are only shown: they are no
/// [`Destinations`], so nothing is sent to them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct RelayedHeaders {
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub to: Vec<Mailbox>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cc: Vec<Mailbox>,
    pub original: OriginalHeaders,
}

impl FrozenDevice {
    /// Returns the device's address slot. `index` is its position in the device list.
    fn slot(&self, index: usize) -> String {
        device_slot(self.id.as_deref(), index)
    }
}

fn device_slot(id: Option<&str>, index: usize) -> String {
    id.map_or_else(|| format!("device/{index}"), |id| format!("{DEVICE_SLOT_PREFIX}{id}"))
}

impl Destinations {
    /// Replaces the URLs of stored destinations, which are read again before each call.
    pub fn conceal_urls(&mut self) {
        for stored in &mut self.stored {
            stored.address =
                concealed_address(self.recipient.as_deref().unwrap_or_default(), &stored.id, &stored.address);
        }
    }

    /// Whether a device with this app and activity is addressed.
    #[must_use]
    pub fn selects_device(&self, app: Option<&str>, activity: Option<&str>) -> bool {
        self.activity.as_deref() == activity && self.app.as_deref().is_none_or(|required| app == Some(required))
    }

    /// Returns the device in this address slot, if the slot is a device's.
    #[must_use]
    pub fn device(&self, slot: &str) -> Option<&FrozenDevice> {
        self.devices.iter().enumerate().find(|(index, device)| device.slot(*index) == slot).map(|(_, device)| device)
    }

    /// Returns every address slot on `channel`, in order. Each Cc and Bcc address has its own slot: one recipient per
    /// transaction, so that each has its own outcome.
    #[must_use]
    pub fn slots(&self, channel: ChannelKind) -> Vec<(String, Address)> {
        self.iter_slots(channel).map(|(name, address)| (name.into_owned(), Address(address.to_owned()))).collect()
    }

    #[must_use]
    pub fn has_address(&self, channel: ChannelKind) -> bool {
        self.iter_slots(channel).next().is_some()
    }

    #[must_use]
    pub fn address(&self, channel: ChannelKind, slot: &str) -> Option<&str> {
        self.iter_slots(channel).find(|(name, _)| name == slot).map(|(_, address)| address)
    }

    /// Like [`Self::slots`], without copying.
    pub fn iter_slots(&self, channel: ChannelKind) -> impl Iterator<Item = (Cow<'_, str>, &str)> {
        let kind = channel.spec().address;
        let copies = [("cc", &self.cc), ("bcc", &self.bcc)]
            .into_iter()
            .filter(move |_| matches!(kind, AddressKind::Email) && self.email.is_some())
            .flat_map(|(name, mailboxes)| {
                mailboxes.iter().enumerate().map(move |(index, mailbox)| (format!("{name}/{index}"), &mailbox.email))
            });
        let devices = self
            .devices
            .iter()
            .enumerate()
            .filter(move |(_, device)| matches!(kind, AddressKind::Device) && device.kind == channel)
            .map(|(index, device)| (device.slot(index), &device.token));
        let stored =
            self.stored.iter().filter(move |stored| stored.channel == channel).map(
                move |StoredDestination { id, address, .. }| (destination::slot(channel, &address.0, id), address),
            );
        let others = copies.chain(devices).chain(stored).map(|(name, address)| (Cow::Owned(name), address.0.as_str()));
        self.main_slot(kind).map(|(name, address)| (Cow::Borrowed(name), address)).into_iter().chain(others)
    }

    fn main_slot(&self, kind: AddressKind) -> Option<(&str, &str)> {
        match kind {
            AddressKind::Email => Some((PRIMARY_SLOT, &self.email.as_ref()?.email.0)),
            AddressKind::Device => None,
            AddressKind::Phone => Some(("phone", &self.phone.as_ref()?.0)),
            AddressKind::Webhook => {
                let address = self.webhook.as_ref()?.0.as_str();
                Some((if address.starts_with(endpoint::ENDPOINT_PREFIX) { address } else { "webhook" }, address))
            }
            AddressKind::Chat => Some(("chat", &self.chat.as_ref()?.0)),
            AddressKind::Recipient => Some((INBOX_SLOT, self.recipient.as_deref()?)),
        }
    }
}
