//! Warns of rows that a preview counts as sent, although they will not arrive or probably should not.

use std::collections::BTreeSet;

use belfry_core::policy::Policy;
use belfry_core::policy::consent::ConsentQuery;
use belfry_core::policy::holders::HolderSource;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::PlannedNotification;
use belfry_domain::admission::HolderConsent;
use belfry_domain::broadcast::{AudienceLayout, Broadcast};
use belfry_request::warnings::{WarningCode, Warnings};

use super::BroadcastService;
use super::preview::BroadcastPreview;
use super::row::AudienceRow;
use super::row_service::broadcast_caller;

const BLOCKED_WARNING: &str = "Some rows have an address that belongs only to blocked recipients. This class sends to \
    them, because the rows name no recipient. To skip them, put the recipients' ids in a column named `recipient`.";

/// Number of rows whose ids are looked up.
const SAMPLED_ID_COUNT: usize = 100;

impl BroadcastService {
    /// Warns if the column `id` holds user ids, because the author then expects those people's choices to apply.
    pub(super) async fn check_id_column(
        &self,
        broadcast: &Broadcast,
        layout: &AudienceLayout,
        rows: &[AudienceRow],
        preview: &mut BroadcastPreview,
    ) -> Result<(), StoreError> {
        let Some(column) = layout.fields.iter().find(|column| column.field == "id") else { return Ok(()) };
        let unnamed_rows = rows.iter().filter(|row| row.recipient_field("recipient").is_none());
        let ids = BTreeSet::from_iter(unnamed_rows.take(SAMPLED_ID_COUNT).map(|row| row.id.clone()));
        let stored = self.loader.load_stored_recipients(&broadcast_caller(broadcast), ids.clone()).await?;
        preview.ids_are_recipients = ids.iter().any(|id| stored.contains(id));
        if preview.ids_are_recipients {
            let message = format!(
                "The column `{}` holds the ids of stored recipients, but only tells the rows apart, so their preferences \
                 and blocks may not apply. Rename it to `recipient`, or map it to that field.",
                column.column
            );
            preview.warnings.add(WarningCode::IdIsNotRecipient, message);
        }
        Ok(())
    }

    pub(super) async fn add_row_warnings(
        &self,
        policy: &Policy,
        rows: &[PlannedNotification],
        warnings: &mut Warnings,
    ) -> Result<(), StoreError> {
        let mut queries = Vec::new();
        for PlannedNotification { notification, deliveries, inputs, .. } in rows {
            for delivery in deliveries.iter().filter(|delivery| delivery.state.is_waiting()) {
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
            if HolderConsent::is_address_blocked(&consent?.holders) {
                warnings.add(WarningCode::AddressOfBlockedRecipient, BLOCKED_WARNING);
            }
        }
        Ok(())
    }
}
