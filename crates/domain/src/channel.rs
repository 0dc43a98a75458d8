//! The channels, and the table of what differs between them. Code that treats several channels alike reads
//! [`ChannelKind::spec`] instead of naming them.
//!
//! Content is deliberately an exhaustive `match`, and requests have one named field per channel. The compiler finds
//! those places when a channel is added, and the fields give the OpenAPI schema.

use crate::lane::named_enum;

named_enum!(
    /// The medium through which a recipient is notified.
    ChannelKind {
        Email = "email",
        Apns = "apns",
        Fcm = "fcm",
        WebPush = "web_push",
        Expo = "expo",
        Sms = "sms",
        Webhook = "webhook",
        Chat = "chat",
        Inbox = "inbox",
        WhatsApp = "whatsapp",
    }
);

named_enum!(
    /// A channel as recipients see it in their preferences: all push channels count as one.
    ChannelGroup {
        Email = "email",
        Push = "push",
        Sms = "sms",
        WhatsApp = "whatsapp",
        Chat = "chat",
        Webhook = "webhook",
        Inbox = "inbox",
    }
);

/// What a channel delivers to. It decides how an address is parsed, masked, indexed and suppressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressKind {
    Email,
    Device,
    Phone,
    Webhook,
    Chat,
    /// The recipient's id.
    Recipient,
}

/// The template files that messages are rendered from.
pub mod parts {
    pub const SUBJECT: &str = "subject.txt";
    pub const TEXT: &str = "text.txt";
    pub const HTML: &str = "html.html";
    /// Alternative to [`HTML`].
    pub const MJML: &str = "html.mjml";
    /// Alternative to [`HTML`], to which it is compiled.
    pub const MARKDOWN: &str = "body.md";
    pub const SMS: &str = "sms.txt";
    pub const PUSH: &str = "push.json";
    pub const SLACK: &str = "slack.json";
    pub const WHATSAPP: &str = "whatsapp.json";
}

/// One row of the channel table.
#[derive(Clone, Copy, Debug)]
pub struct ChannelSpec {
    /// The name in headings and sentences.
    pub label: &'static str,
    pub group: ChannelGroup,
    pub address: AddressKind,
    pub required_part: Option<&'static str>,
    pub optional_parts: &'static [&'static str],
    /// Maximum length of a message's text, in characters.
    pub max_text_chars: usize,
    /// Whether its providers can fail over to each other. Otherwise an address belongs to one service.
    pub fails_over: bool,
    pub reports_delivered: bool,
    pub reports_seen: bool,
    pub sends_login_codes: bool,
    /// Whether providers keep sending after a STOP reply, so that only Belfry enforces it.
    pub providers_ignore_stop: bool,
}

impl ChannelSpec {
    const fn new(label: &'static str, group: ChannelGroup, address: AddressKind) -> Self {
        Self {
            label,
            group,
            address,
            required_part: None,
            optional_parts: &[],
            max_text_chars: 1024 * 1024,
            fails_over: false,
            reports_delivered: false,
            reports_seen: false,
            sends_login_codes: false,
            providers_ignore_stop: false,
        }
    }

    /// Returns every template file that the channel reads.
    pub fn parts(self) -> impl Iterator<Item = &'static str> {
        self.required_part.into_iter().chain(self.optional_parts.iter().copied())
    }
}

impl ChannelKind {
    /// The channels that reach devices, which requests and templates call `push`.
    pub const PUSH: [Self; 4] = [Self::Apns, Self::Fcm, Self::WebPush, Self::Expo];
    /// The push channels that a recipient's `push` preference turns on or off. Expo is not listed, because it
    /// inherits the settings of APNs and FCM.
    pub const DIRECT_PUSH: [Self; 3] = [Self::Apns, Self::Fcm, Self::WebPush];

    #[must_use]
    pub const fn spec(self) -> ChannelSpec {
        match self {
            Self::Email => ChannelSpec {
                required_part: Some(parts::SUBJECT),
                optional_parts: &[parts::TEXT, parts::HTML, parts::MJML, parts::MARKDOWN],
                fails_over: true,
                reports_delivered: true,
                sends_login_codes: true,
                ..ChannelSpec::new("Email", ChannelGroup::Email, AddressKind::Email)
            },
            Self::Apns | Self::Fcm | Self::WebPush | Self::Expo => ChannelSpec {
                required_part: Some(parts::PUSH),
                reports_seen: true,
                sends_login_codes: true,
                ..ChannelSpec::new("Push", ChannelGroup::Push, AddressKind::Device)
            },
            Self::Sms => ChannelSpec {
                required_part: Some(parts::SMS),
                // Ten segments.
                max_text_chars: 1_600,
                fails_over: true,
                reports_delivered: true,
                sends_login_codes: true,
                ..ChannelSpec::new("SMS", ChannelGroup::Sms, AddressKind::Phone)
            },
            Self::WhatsApp => ChannelSpec {
                required_part: Some(parts::WHATSAPP),
                max_text_chars: 4_096,
                fails_over: true,
                reports_delivered: true,
                reports_seen: true,
                sends_login_codes: true,
                providers_ignore_stop: true,
                ..ChannelSpec::new("WhatsApp", ChannelGroup::WhatsApp, AddressKind::Phone)
            },
            Self::Webhook => ChannelSpec::new("Webhook", ChannelGroup::Webhook, AddressKind::Webhook),
            Self::Chat => ChannelSpec {
                required_part: Some(parts::TEXT),
                optional_parts: &[parts::SLACK],
                ..ChannelSpec::new("Chat", ChannelGroup::Chat, AddressKind::Chat)
            },
            Self::Inbox => ChannelSpec {
                required_part: Some(parts::PUSH),
                reports_seen: true,
                ..ChannelSpec::new("Inbox", ChannelGroup::Inbox, AddressKind::Recipient)
            },
        }
    }

    #[must_use]
    pub const fn is_push(self) -> bool {
        matches!(self.spec().address, AddressKind::Device)
    }

    /// Whether a profile can hold the channel's address.
    #[must_use]
    pub const fn has_profile_address(self) -> bool {
        matches!(self.spec().address, AddressKind::Email | AddressKind::Phone)
    }

    #[must_use]
    pub const fn uses_phone(self) -> bool {
        matches!(self.spec().address, AddressKind::Phone)
    }

    #[must_use]
    pub const fn fails_over(self) -> bool {
        self.spec().fails_over
    }

    /// Whether content can be written for one provider, so that a message uses only the providers that can send it.
    #[must_use]
    pub const fn routes_by_content(self) -> bool {
        matches!(self, Self::WhatsApp)
    }

    /// Returns the channel of a sender that received a STOP. Except on SMS, a sender starts with `CHANNEL:`.
    #[must_use]
    pub fn of_sender(sender: &str) -> Self {
        sender.split_once(':').and_then(|(name, _)| name.parse().ok()).unwrap_or(Self::Sms)
    }

    pub fn matching(predicate: impl Fn(Self) -> bool) -> impl Iterator<Item = Self> {
        Self::ALL.iter().copied().filter(move |channel| predicate(*channel))
    }

    /// Lists the matching channels for a sentence, such as `email, sms or chat`.
    #[must_use]
    pub fn list_names(predicate: impl Fn(Self) -> bool, conjunction: &str) -> String {
        let names: Vec<_> = Self::matching(predicate).map(Self::name).collect();
        match names.split_last() {
            Some((last, others)) if !others.is_empty() => format!("{} {conjunction} {last}", others.join(", ")),
            _ => names.concat(),
        }
    }
}

impl ChannelGroup {
    pub fn channels(self) -> impl Iterator<Item = ChannelKind> {
        ChannelKind::matching(move |channel| channel.spec().group == self)
    }
}
