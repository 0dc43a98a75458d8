//! Selects the APNs tokens for a push's type. A template decides the type only when it is rendered, so a request to
//! somebody who has a token with a `push_type` is validated once more after that.
//!
//! The type must be known at accept, because it decides whether the person has a device at all, and so whether the
//! class falls back to another channel. A separate request field would save the second validation, but could contradict
//! the payload.

use belfry_core::message::{PushType, RenderedContent};
use belfry_domain::ChannelKind;
use belfry_request::json::RawJson;

/// The push type for which one validation of a request selects devices, and what it has found.
pub(crate) struct TokenSelection {
    /// While it is unknown, every device is selected.
    push_type: Option<PushType>,
    /// The type in the request's own content.
    pub inline_type: Option<PushType>,
    /// The type of the push that was rendered for APNs.
    pub rendered_type: Option<PushType>,
    /// Whether the type decides which devices get the push.
    pub depends_on_type: bool,
}

impl TokenSelection {
    pub fn for_request(request: RawJson<'_>) -> Self {
        let push_type = request.member("template").is_none().then(|| inline_push_type(request).unwrap_or_default());
        Self { push_type, inline_type: push_type, rendered_type: None, depends_on_type: false }
    }

    /// Keeps the devices with the push's type, or else those without one. Only APNs devices are ever removed.
    /// Otherwise an iPhone's `voip` token would silence the same person's Android phone.
    pub fn retain<T>(&mut self, devices: &mut Vec<T>, describe: impl Fn(&T) -> (ChannelKind, Option<PushType>)) {
        let mut device_types = devices.iter().filter_map(|device| describe(device).1);
        self.depends_on_type |= device_types.clone().next().is_some();
        let Some(push_type) = self.push_type else { return };
        let wanted_type = device_types.find(|device_type| *device_type == push_type);
        devices.retain(|device| {
            let (kind, device_type) = describe(device);
            kind != ChannelKind::Apns || device_type == wanted_type
        });
    }

    /// Returns the selection with which to validate again, if this one was not for the push's type.
    pub fn corrected(&self) -> Option<Self> {
        let push_type = Some(self.rendered_type.or(self.push_type).unwrap_or_default());
        (self.depends_on_type && push_type != self.push_type).then_some(Self {
            push_type,
            inline_type: self.inline_type,
            rendered_type: None,
            depends_on_type: false,
        })
    }
}

/// Returns the `apns.push_type` in a request's own content.
pub(crate) fn inline_push_type(request: RawJson<'_>) -> Option<PushType> {
    let name = request.member("content")?.member("push")?.member("apns")?.member("push_type")?.text()?;
    PushType::from_name(&name)
}

/// Returns the type with which a rendered push reaches an Apple device, directly or through FCM.
pub(crate) fn rendered_push_type(channel: ChannelKind, message: &RenderedContent) -> Option<PushType> {
    const HEADER: &str = "apns-push-type";
    match (channel, message) {
        (ChannelKind::Apns, RenderedContent::Push { settings, .. }) => Some(settings.push_type),
        (ChannelKind::Fcm, RenderedContent::Push { payload, .. }) if payload.contains(HEADER) => {
            let payload: serde_json::Value = serde_json::from_str(payload).ok()?;
            PushType::from_name(payload["apns"]["headers"][HEADER].as_str()?)
        }
        _ => None,
    }
}
