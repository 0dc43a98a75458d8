//! Warns of rows that a preview counts as sent, although they will not arrive or probably should not.

use belfry_core::policy::consent::ConsentQuery;
use belfry_core::policy::holders::HolderSource;
use belfry_core::policy::{OUTBOX_PROVIDER, Policy};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::PlannedNotification;
use belfry_domain::ending::OutboxUse;
use belfry_request::warnings::{WarningCode, Warnings};

use super::BroadcastService;

const BLOCKED_WARNING: &str = "Some rows have an address that belongs only to blocked recipients. This class sends to \
    them, because the rows name no recipient. To skip them, put the recipients' ids in a column named `recipient`.";

impl BroadcastService {
    pub(super) async fn add_row_warnings(
        &self,
        policy: &Policy,
        rows: &[PlannedNotification],
        warnings: &mut Warnings,
    ) -> Result<(), StoreError> {
        let mut queries = Vec::new();
        for PlannedNotification { notification, deliveries, inputs, .. } in rows {
            for delivery in deliveries.iter().filter(|delivery| delivery.state.is_waiting()) {
                let channel = delivery.channel;
                if delivery.lane.provider == OUTBOX_PROVIDER
                    && policy.outbox_use(channel, &notification.environment) == OutboxUse::Fallback
                {
                    let message =
                        format!("The channel {channel} has no provider, so its messages reach nobody. Add one.");
                    warnings.add(WarningCode::ChannelWithoutProvider, message);
                }
                // A class with `unsubscribe` has skipped such rows already.
                if !policy.offers_unsubscribe(&notification.class)
                    && let Some(address) = self.directory.recipients.address_sent_alone(delivery, notification, inputs)
                {
                    let mut query = ConsentQuery::new(delivery, notification, false);
                    query.include_holders(Some(address));
                    queries.push(query);
                }
            }
        }
        for consent in self.directory.load_consent(queries).await {
            let holders = consent?.holders;
            if !holders.is_empty() && holders.iter().all(|holder| holder.is_blocked) {
                warnings.add(WarningCode::AddressOfBlockedRecipient, BLOCKED_WARNING);
            }
        }
        Ok(())
    }
}
