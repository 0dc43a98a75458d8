//! A miss is about a person. A required delivery's failure is one only if neither its notification nor its run's
//! fallback may still reach them, and several failures count once.

use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::endings::load_ending_context;
use belfry_core::observe::misses::Miss;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::ending::{AlertRule, Ending, MissCause, Subject};
use belfry_domain::funnel::Stage;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{ChannelKind, Delivery, DeliveryId, Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::DeliveryService;
use crate::workflows::Fallbacks;

/// Longer than the time between two checks of an ended run.
const REPORT_RETENTION: Duration = Duration::from_secs(3_600);

/// Which delivery or run has reported a person's miss. Its own later failure, after a redrive, counts again.
#[derive(Serialize, Deserialize)]
struct Reporter(Key, UnixMs);

impl Document for Reporter {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.1)
    }
}

/// The inbox takes every message, so it shows nothing until the person has seen it.
fn may_reach(delivery: &Delivery, ending: Option<Ending>) -> bool {
    (delivery.channel != ChannelKind::Inbox || delivery.stages().contains(Stage::Read))
        && matches!(ending, None | Some(Ending::Reached | Ending::Unknown))
}

impl DeliveryService {
    /// Returns the misses that these failures amount to. If the store cannot tell, each of them is one.
    pub async fn find_misses(&self, record: &NotificationRecord, failures: &[(DeliveryId, MissCause)]) -> Vec<Miss> {
        let failed = failures
            .iter()
            .filter_map(|(id, cause)| Some((record.deliveries.iter().find(|own| own.id == *id)?, *cause)));
        // A Cc or a Bcc is another person.
        let (mut counted, own): (Vec<_>, Vec<_>) = failed.partition(|(delivery, _)| delivery.is_cc_or_bcc());
        let mut misses = Vec::new();
        if let Some((first, _)) = own.first() {
            match self.miss_of_person(record, first.id.0).await {
                Ok(miss) => misses.extend(miss),
                Err(_) => counted.extend(own),
            }
        }
        misses.extend(
            counted
                .into_iter()
                .filter_map(|(delivery, cause)| Miss::of_delivery(delivery, &record.notification, cause)),
        );
        misses
    }

    /// Returns the miss to report if the notification has failed, nothing else may reach its person, and nobody but
    /// `reporter` has reported that. It has the cause that alerts soonest.
    ///
    /// # Errors
    /// [`StoreError`]: safe to retry.
    pub async fn miss_of_person(&self, record: &NotificationRecord, reporter: Key) -> Result<Option<Miss>, StoreError> {
        let notification = &record.notification;
        let owner = Owner::from_notification(notification);
        let fallbacks = match &notification.workflow {
            Some(origin) => self.workflows.get()?.fallbacks(&owner, origin.run, &origin.step).await?,
            None => Fallbacks::default(),
        };
        if fallbacks.is_pending {
            return Ok(None);
        }
        let mut records = vec![record.clone()];
        for id in fallbacks.later.iter().chain(&fallbacks.earlier) {
            records.extend(self.deliveries.read(&owner, *id).await?);
        }
        let context = load_ending_context(&*self.deliveries, &(self.platform.policy)(), &owner, &records).await?;
        let mut misses = Vec::new();
        for related in &records {
            for (delivery, ending) in context.deliveries(related) {
                // A fallback was sent because the earlier message was not enough.
                if may_reach(delivery, ending) && !fallbacks.earlier.contains(&related.notification.id) {
                    return Ok(None);
                }
                let cause = ending.and_then(Ending::miss_cause).filter(|_| delivery.class == notification.class);
                misses.extend(cause.and_then(|cause| Miss::of_delivery(delivery, &related.notification, cause)));
            }
        }
        let skipped = notification.workflow.iter().flat_map(|origin| origin.skipped_channels.values());
        let skipped_causes = skipped.filter_map(|reason| Subject::SkippedChannel(*reason).miss_cause());
        let has_failure = !misses.is_empty();
        misses.extend(
            skipped_causes.filter(|_| has_failure).filter_map(|cause| Miss::of_notification(notification, cause)),
        );
        let shared_id = match &notification.workflow {
            Some(origin) if fallbacks.has_any => Some(origin.run.0),
            _ => (misses.len() > 1).then_some(notification.id.0),
        };
        let urgency =
            |miss: &Miss| [AlertRule::Immediately, AlertRule::AtHighRate].map(|rule| miss.cause.alert_rule() != rule);
        let Some(miss) = misses.into_iter().min_by_key(urgency) else { return Ok(None) };
        let Some(shared_id) = shared_id else { return Ok(Some(miss)) };
        let now = self.platform.clock.now();
        let claim = |first: &mut Option<Reporter>| {
            first.take_if(|first| first.1 <= now);
            first.get_or_insert(Reporter(reporter, now.plus(REPORT_RETENTION))).0 == reporter
        };
        let key = owner.document_key("miss", &[&shared_id.to_string()]);
        Ok(self.platform.vault.replace(key.into(), claim).await?.then_some(miss))
    }
}
