//! Stores what a file's consent columns say about an imported recipient.

use belfry_domain::ChannelKind;
use belfry_domain::suppression::SuppressionKind;
use belfry_request::address;
use belfry_tables::{ConsentColumn, Row};
use http::StatusCode;
use serde_json::{Value, json};

use crate::api::{Call, CallFailure, ImportApi};

/// The class that an opt-out in a column such as `Accepts Marketing` is limited to.
pub const MARKETING: &str = "marketing";

/// A suppression of the row's address or, if it has none, a preference of its recipient.
pub struct OptOut {
    pub line: u64,
    recipient: String,
    channel: ChannelKind,
    address: Option<String>,
    kind: SuppressionKind,
    /// A column such as `Accepts Marketing` must not stop order confirmations.
    is_marketing_only: bool,
    /// For push: the masked tokens that the file lists as not subscribed.
    inactive_tokens: Vec<String>,
}

pub(crate) enum OptOutResult {
    Stored,
    /// The person gets pushes on another device, which a preference would silence too.
    HasOtherDevice,
    /// With the server's reason.
    Refused(String),
}

fn is_about_row(status: StatusCode) -> bool {
    matches!(status, StatusCode::UNPROCESSABLE_ENTITY | StatusCode::MISDIRECTED_REQUEST | StatusCode::CONFLICT)
}

impl OptOut {
    pub fn new(
        line: u64,
        recipient: &str,
        channel: ChannelKind,
        address: Option<String>,
        inactive_tokens: Vec<String>,
    ) -> Self {
        let kind = SuppressionKind::Unsubscribe;
        Self {
            line,
            recipient: recipient.to_owned(),
            channel,
            address,
            kind,
            is_marketing_only: false,
            inactive_tokens,
        }
    }

    /// Returns one opt-out for each channel that the column is about.
    pub fn from_column(row: &Row, profile: &Value, column: &ConsentColumn) -> Vec<Self> {
        let consent = column.read(row.cell(column.index));
        let email = profile["email"].as_str().and_then(|text| Some(address::parse_mailbox(text).ok()?.email.0));
        let phone = profile["phone"].as_str().map(str::to_owned);
        let to_opt_out = |(channel, address)| {
            let kind = consent.suppression_kind(channel).filter(|_| column.applies_to(channel))?;
            Some(Self {
                kind,
                is_marketing_only: column.is_marketing_only() && kind == SuppressionKind::Unsubscribe,
                ..Self::new(row.line, profile["id"].as_str().unwrap_or_default(), channel, address, Vec::new())
            })
        };
        let whatsapp = (!column.applies_to_every_channel()).then(|| (ChannelKind::WhatsApp, phone.clone()));
        [(ChannelKind::Email, email), (ChannelKind::Sms, phone)]
            .into_iter()
            .chain(whatsapp)
            .filter_map(to_opt_out)
            .collect()
    }

    pub(crate) const fn has_address(&self) -> bool {
        self.address.is_some()
    }

    async fn has_other_device<A: ImportApi>(&self, api: &A) -> Result<bool, A::Error> {
        let recipient = match api.call(Call::ReadRecipient(&self.recipient)).await {
            Err(CallFailure { status: Some(status), .. })
                if status == StatusCode::NOT_FOUND || is_about_row(status) =>
            {
                return Ok(false);
            }
            result => result.map_err(|failure| failure.error)?,
        };
        Ok(recipient["devices"].as_array().into_iter().flatten().any(|device| {
            let token = device["token"].as_str().unwrap_or_default();
            device["kind"] == self.channel.name()
                && device["standing"] == "live"
                && device["activity"].is_null()
                && device["push_type"].is_null()
                && !self.inactive_tokens.iter().any(|inactive| inactive.eq_ignore_ascii_case(token))
        }))
    }

    pub(crate) async fn store<A: ImportApi>(&self, api: &A) -> Result<OptOutResult, A::Error> {
        if self.channel.is_push() && self.has_other_device(api).await? {
            return Ok(OptOutResult::HasOtherDevice);
        }
        let mut result = api.call(self.to_call(self.is_marketing_only)).await;
        if self.is_marketing_only
            && result.as_ref().is_err_and(|failure| failure.status == Some(StatusCode::UNPROCESSABLE_ENTITY))
        {
            // The server has no such class.
            result = api.call(self.to_call(false)).await;
        }
        match result {
            Ok(_) => Ok(OptOutResult::Stored),
            Err(failure) if failure.status.is_some_and(is_about_row) => {
                Ok(OptOutResult::Refused(failure.error.to_string()))
            }
            Err(failure) => Err(failure.error),
        }
    }

    fn to_call(&self, is_marketing_only: bool) -> Call<'_> {
        let channel = self.channel.name();
        if let Some(address) = &self.address {
            let category = is_marketing_only.then_some(MARKETING);
            let body = json!({"channel": channel, "address": address, "kind": self.kind.name(),
                "category": category, "keep_longer": true});
            return Call::Suppress(body);
        }
        let off = json!({channel: false});
        let changes = if is_marketing_only { json!({"categories": {MARKETING: off}}) } else { json!({"every": off}) };
        Call::UpdatePreferences { recipient: &self.recipient, changes }
    }
}
