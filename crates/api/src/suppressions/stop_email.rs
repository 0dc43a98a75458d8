//! "Stop email to this address": unsubscribes an address from every class that can be turned off, and says what it still
//! gets.

use belfry_core::message::Address;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::suppressions::{OnConflict, SuppressionEntry};
use belfry_directory::suppressions::{ChannelAddress, NewSuppression, limit_reached_message};
use belfry_domain::ChannelKind;
use belfry_domain::subject::CallSubject;
use belfry_domain::suppression::SuppressionKind;
use belfry_request::address;
use serde::Serialize;

use super::SuppressionView;
use crate::preferences::pages::translations::negotiated_title;
use crate::problem::{Code, Problem};
use crate::state::Api;

#[derive(Serialize)]
pub struct EmailStop {
    /// Masked.
    address: String,
    stopped: bool,
    /// The classes whose email the address gets after the stop.
    still_sent: Vec<ClassName>,
    suppression: Option<SuppressionView>,
}

#[derive(Serialize)]
struct ClassName {
    class: String,
    title: String,
}

fn is_stop(entry: &SuppressionEntry) -> bool {
    entry.kind == SuppressionKind::Unsubscribe
        && entry.category.is_none()
        && entry.brand.is_none()
        && entry.until.is_none()
        && entry.except.is_empty()
}

/// Says whether email to the address is stopped, and what a stop leaves.
pub async fn describe(api: &Api, owner: &Owner, email: Address) -> Result<EmailStop, Problem> {
    let target = ChannelAddress { channel: ChannelKind::Email, address: email };
    let entries = api.call_store("suppressions", api.directory.suppressions.active_for_address(owner, &target)).await?;
    let catalog = api.call_store("category", api.directory.catalog(owner)).await?;
    let now = api.deps.clock.now();
    let mut still_sent = Vec::new();
    for class in catalog.policy.classes.values().filter(|class| class.required) {
        let subject = CallSubject { is_required: true, ..CallSubject::generic(&class.name, target.channel, "") };
        if !entries.iter().any(|entry| entry.to_rule().blocks(&subject, now)) {
            let title = negotiated_title(catalog.titles(&class.name), &class.name, "en");
            still_sent.push(ClassName { class: class.name.clone(), title });
        }
    }
    let suppression = entries.into_iter().find(is_stop).map(|entry| SuppressionView::new(owner, entry));
    Ok(EmailStop {
        address: address::mask(target.channel, &target.address),
        stopped: suppression.is_some(),
        still_sent,
        suppression,
    })
}

/// Stores an unsubscribe from everything. It replaces an earlier one that had an end or exceptions.
pub async fn stop(api: &Api, owner: &Owner, actor: &str, email: Address) -> Result<EmailStop, Problem> {
    let suppression = NewSuppression {
        target: ChannelAddress { channel: ChannelKind::Email, address: email.clone() },
        kind: SuppressionKind::Unsubscribe,
        category: None,
        brand: None,
        until: None,
        note: None,
        on_conflict: OnConflict::Replace,
    };
    let saved = api.call_store("suppress", api.directory.suppressions.put(owner, actor, suppression)).await?;
    saved.ok_or_else(|| Problem::new(Code::TooManySuppressions, limit_reached_message()))?;
    describe(api, owner, email).await
}
