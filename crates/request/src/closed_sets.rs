//! OpenAPI string enums whose values are derived from the domain's enums.

use belfry_core::message::PushType;
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::suppressions::supports_suppression;
use belfry_domain::broadcast::HaltReason;
use belfry_domain::delivery::StateName;
use belfry_domain::device::{SkipReason, TokenRejection};
use belfry_domain::endpoint::DisabledReason;
use belfry_domain::inbox::MessageState;
use belfry_domain::login_code::CodeVerdict;
use belfry_domain::outcome::{OutcomeKind, ReasonCode};
use belfry_domain::suppression::SuppressionKind as DomainSuppressionKind;
use belfry_domain::timeline::Resolution;
use belfry_domain::{ChannelKind, engagement, frequency};
use utoipa::openapi::schema::{ObjectBuilder, Type};

/// Declares a unit struct whose OpenAPI schema is a string enum with the given values.
#[macro_export]
macro_rules! closed_set {
    ($(#[$doc:meta])* $name:ident = $values:expr $(, $description:literal)?) => {
        $crate::schema::named_schema!($(#[$doc])* $name = |_| {
            $crate::closed_sets::string_enum($values)$(.description(Some($description)))?.build()
        });
    };
}

#[must_use]
pub fn string_enum(values: Vec<&str>) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::String).enum_values(Some(values))
}

/// Returns the JSON name of a unit variant. The views that the CLI reads hold names rather than enums, so that it can
/// show the values that a newer server adds.
pub fn json_name(variant: impl serde::Serialize) -> String {
    serde_json::json!(variant).as_str().unwrap_or_default().to_owned()
}

/// The value in `channels` that selects every device, whatever its kind.
pub const ALL_PUSH_CHANNELS: &str = "push";

/// Returns the channels that can send a login code, apart from [`ALL_PUSH_CHANNELS`].
pub fn login_code_channels() -> Vec<&'static str> {
    ChannelKind::matching(|channel| channel.spec().sends_login_codes && !channel.is_push())
        .map(ChannelKind::name)
        .collect()
}

pub fn variant_names<T: Copy>(variants: &[T], name: fn(T) -> &'static str) -> Vec<&'static str> {
    variants.iter().map(|variant| name(*variant)).collect()
}

closed_set!(
    /// The states of a broadcast.
    BroadcastState = belfry_domain::broadcast::BroadcastState::NAMES.to_vec()
);
closed_set!(
    /// Why a broadcast is paused or aborted.
    BroadcastHalt = variant_names(HaltReason::ALL, HaltReason::name)
);
closed_set!(
    /// The states of a delivery.
    State = variant_names(StateName::ALL, StateName::name)
);
closed_set!(
    /// The channels.
    Channel = variant_names(ChannelKind::ALL, ChannelKind::name)
);
closed_set!(
    /// A channel that a request may name, or `push` for all devices.
    ChannelAsked = [variant_names(ChannelKind::ALL, ChannelKind::name), vec![ALL_PUSH_CHANNELS]].concat()
);
closed_set!(
    /// The kind of target that a pause applies to.
    PausedWhat = belfry_domain::pause::PAUSE_KINDS.to_vec()
);
closed_set!(
    /// The outcome of an attempt.
    Outcome = variant_names(OutcomeKind::ALL, OutcomeKind::name)
);
closed_set!(
    /// The reason for an attempt's outcome.
    Why = variant_names(ReasonCode::ALL, ReasonCode::name)
);
closed_set!(
    /// An operator's resolution of an unknown or parked delivery.
    ResolvedTo = variant_names(Resolution::ALL, Resolution::name)
);
closed_set!(
    /// Why a device token is invalid: it is no longer in use, is unknown to the provider, or belongs to another app.
    TokenFault = variant_names(TokenRejection::ALL, TokenRejection::name)
);
closed_set!(
    /// The channels on which addresses can be suppressed.
    SuppressedChannel = ChannelKind::ALL
        .iter()
        .filter(|channel| supports_suppression(**channel))
        .map(|channel| channel.name())
        .collect()
);
closed_set!(
    /// The origin of a suppression.
    SuppressionKind = variant_names(DomainSuppressionKind::ALL, DomainSuppressionKind::name)
);

closed_set!(
    /// Why a stored device was skipped: the provider reported that its token is no longer in use, or rejects it.
    LeftOutWhy = variant_names(SkipReason::ALL, SkipReason::name)
);
closed_set!(
    /// The result of checking a one-time code.
    CodeReason = variant_names(CodeVerdict::ALL, CodeVerdict::name)
);
closed_set!(
    /// The channels on which a one-time code can be sent.
    CodeChannel = [login_code_channels(), vec![ALL_PUSH_CHANNELS]].concat()
);
closed_set!(
    /// How webhooks are signed.
    Signing = vec!["hmac", "ed25519"]
);
closed_set!(
    /// How Belfry authenticates to a webhook receiver.
    EndpointAuthKind = vec!["basic", "bearer", "none"]
);
closed_set!(
    /// Why an endpoint is disabled.
    Disabled = variant_names(DisabledReason::ALL, DisabledReason::name)
);
closed_set!(
    /// The state of an inbox message.
    InboxState = variant_names(MessageState::ALL, MessageState::name)
);
closed_set!(
    /// The channels of devices.
    DeviceKind = variant_names(&ChannelKind::PUSH, ChannelKind::name)
);
closed_set!(
    /// The APNs push types that have tokens of their own.
    DevicePushType = variant_names(PushType::WITH_OWN_TOKEN, PushType::name)
);
closed_set!(Permission = variant_names(&KeyPermission::ALL, KeyPermission::name), "A permission of an API key.");

closed_set!(
    /// How often a recipient gets the messages of a category.
    Frequency = variant_names(frequency::Frequency::ALL, frequency::Frequency::name)
);
closed_set!(
    /// What is tracked in an email.
    Tracked = variant_names(engagement::Tracked::ALL, engagement::Tracked::name)
);
