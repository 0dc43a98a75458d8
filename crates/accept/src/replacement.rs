//! Turns a planned notification into the replacement of one that the store has lost.

use belfry_core::policy::Policy;
use belfry_domain::UnixMs;
use belfry_domain::digest::{DigestMembership, DigestSlot};

use super::Candidate;
use super::digest_items::digest_group_key;

/// What is known about a lost notification.
#[derive(Clone, Copy)]
pub struct LostOriginal {
    pub accepted_at: UnixMs,
    /// For a local `send_at`, when that time first comes in any zone. The recipient's zone may have changed.
    pub earliest_send_at: Option<UnixMs>,
    /// The time of the active post-restore hold.
    pub restored_at: Option<UnixMs>,
}

impl Candidate {
    /// Whether a delivery of this notification would become due after `at`.
    #[must_use]
    pub fn is_due_after(&self, at: UnixMs) -> bool {
        let Ok(Some(planned)) = &self.plan else { return false };
        planned.deliveries.iter().any(|delivery| delivery.state.is_waiting() && delivery.due_at > at)
    }

    #[must_use]
    pub fn replacing_lost(mut self, policy: &Policy, original: LostOriginal) -> Self {
        let Ok(Some(planned)) = &mut self.plan else { return self };
        let notification = &mut planned.notification;
        let Some(class) = policy.classes.get(&notification.class) else { return self };
        notification.inherit_message_keys(original.accepted_at);
        let earliest_send_at = original.earliest_send_at.or(notification.send_at);
        // The lost notification was not due yet, so the new plan's times are still right.
        if earliest_send_at > Some(notification.created_at) {
            return self;
        }
        let due_at = |send_at: Option<UnixMs>| send_at.map_or(original.accepted_at, |at| at.max(original.accepted_at));
        for delivery in &mut planned.deliveries {
            let planned_expiry = delivery.expires_at;
            delivery.replace_lost(class, due_at(notification.send_at), due_at(earliest_send_at));
            if policy.admission_rules(&class.name).digest.is_none() || delivery.expires_at <= delivery.created_at {
                continue;
            }
            // A digest item needs time to wait for another slot.
            delivery.expires_at = planned_expiry;
            // Joining a digest that is open now would send the item despite the restore's hold. So it gets a slot that
            // ended at the restore, and the engine adds it after the release.
            if let Some(ends_at) = original.restored_at.filter(|at| delivery.is_on_hold(Some(*at))) {
                let slot = DigestSlot { group: digest_group_key(notification, delivery), ends_at };
                delivery.digest_membership = Some(DigestMembership::new(slot));
            }
        }
        self
    }
}
