//! For previews: checks whether any cap is currently full. Capacity is reserved for all deliveries, so that they count
//! against each other, and then released.

use std::time::Duration;

use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::caps::{CapLimit, CapStore, EndReservationRequest, ReserveRequest, ReserveResult};
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, PlannedNotification};
use belfry_domain::caps::{ReservationOutcome, required_reservations, reservation_key};
use belfry_domain::subject::CallSubject;
use belfry_domain::{Class, Delivery, Notification, State};

/// How long a trial reservation blocks capacity if it cannot be released.
const TRIAL_RESERVATION_TTL: Duration = Duration::from_secs(10);

/// The delivery (with its notification) that would be sent to a provider, if any.
pub type PlannedCall<'a> = Option<(&'a Delivery, &'a Notification)>;

pub fn first_unsuppressed_call(new_notification: &PlannedNotification) -> PlannedCall<'_> {
    Some((
        new_notification.deliveries.iter().find(|delivery| delivery.state != State::Suppressed)?,
        &new_notification.notification,
    ))
}

/// Returns, for each call in order, whether a cap would block it.
pub async fn check_caps_full(
    policy: &Policy,
    caps: &dyn CapStore,
    calls: Vec<PlannedCall<'_>>,
) -> Result<Vec<bool>, StoreError> {
    let (mut is_full_by_call, mut releases) = (vec![false; calls.len()], Vec::new());
    let to_request = |call: PlannedCall<'_>| {
        call.and_then(|(delivery, notification)| {
            trial_reservation_request(delivery, notification, policy.classes.get(&notification.class)?, policy)
        })
    };
    let requests: Vec<_> =
        calls.into_iter().enumerate().filter_map(|(index, call)| Some((index, to_request(call)?))).collect();
    for batch in requests.chunks(MAX_BATCH_ITEMS) {
        let results = caps.reserve_caps(batch.iter().map(|(_, request)| request.clone()).collect()).await?;
        for ((index, request), result) in batch.iter().zip(results) {
            is_full_by_call[*index] = matches!(result, ReserveResult::Full { .. });
            releases.extend((result == ReserveResult::Reserved).then_some(EndReservationRequest {
                limits: request.limits.clone(),
                reservation_key: request.reservation_key,
                outcome: ReservationOutcome::Released,
            }));
        }
    }
    for batch in releases.chunks(MAX_BATCH_ITEMS) {
        caps.end_reservations(batch.to_vec()).await?;
    }
    Ok(is_full_by_call)
}

fn trial_reservation_request(
    delivery: &Delivery,
    notification: &Notification,
    class: &Class,
    policy: &Policy,
) -> Option<ReserveRequest> {
    let subject = CallSubject::from_delivery(delivery, notification, class);
    let limits: Vec<CapLimit> =
        required_reservations(policy.caps.get(&class.name)?, &subject).iter().map(CapLimit::from_reservation).collect();
    // Fence 0 is never used by a real claim.
    (!limits.is_empty()).then(|| ReserveRequest {
        limits,
        reservation_key: reservation_key(delivery, 0),
        max_duration: TRIAL_RESERVATION_TTL,
    })
}
