//! Time limits by a [`Clock`], which the simulation controls. A call that times out may still take effect.

use std::pin::pin;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::{Either, select};

use crate::ports::StoreError;
use crate::ports::clock::Clock;
use crate::ports::events::TransportError;

const BROKER_TIMEOUT: Duration = Duration::from_secs(15);

/// Returns `None` if `call` has not finished after `limit`.
pub async fn with_timeout<T>(clock: &dyn Clock, limit: Duration, call: impl Future<Output = T>) -> Option<T> {
    match select(pin!(call), clock.sleep_until(clock.monotonic() + limit)).await {
        Either::Left((output, _)) => Some(output),
        Either::Right(_) => None,
    }
}

/// Fails with [`StoreError::Unavailable`] after `limit`.
pub fn with_store_timeout<T>(
    clock: &dyn Clock,
    limit: Duration,
    call: impl Future<Output = Result<T, StoreError>>,
) -> impl Future<Output = Result<T, StoreError>> {
    with_timeout(clock, limit, call)
        .map(|result| result.unwrap_or_else(|| Err(StoreError::Unavailable("timed out".into()))))
}

/// A broker that keeps its socket open but never responds is unavailable too.
pub fn with_broker_timeout<T>(
    clock: &dyn Clock,
    call: impl Future<Output = Result<T, TransportError>>,
) -> impl Future<Output = Result<T, TransportError>> {
    let timed_out = || Err(TransportError(format!("no response within {BROKER_TIMEOUT:?}")));
    with_timeout(clock, BROKER_TIMEOUT, call).map(move |result| result.unwrap_or_else(timed_out))
}
