//! Status notifications from `serve` to systemd (`Type=notify`). Nothing is sent unless `NOTIFY_SOCKET` is set.

use belfry_core::ports::clock::{Clock, TaskSpawner};
use belfry_core::system::{SystemClock, SystemTasks};
use sd_notify::NotifyState;

/// Sends a status to systemd. Errors are ignored, because systemd itself detects a missing status and stops the
/// service.
fn notify(state: &[NotifyState<'_>]) {
    sd_notify::notify(state).ok();
}

/// Reports startup and pings the watchdog until the returned value is dropped. The pings come from an ordinary task, so
/// they stop if all runtime threads hang. An unavailable store or provider does not stop them, since a restart would
/// fix neither.
pub fn notify_starting() -> SystemTasks {
    notify(&[NotifyState::Status("opening the store")]);
    let tasks = SystemTasks::default();
    if let Some(watchdog_timeout) = sd_notify::watchdog_enabled().filter(|watchdog_timeout| !watchdog_timeout.is_zero())
    {
        let ping_loop = async move {
            loop {
                notify(&[NotifyState::Watchdog]);
                SystemClock.sleep_until(SystemClock.monotonic() + watchdog_timeout / 3).await;
            }
        };
        tasks.spawn("watchdog", Box::pin(ping_loop));
    }
    tasks
}

pub fn notify_ready() {
    notify(&[NotifyState::Ready, NotifyState::Status("serving")]);
}

pub fn notify_reloading() {
    notify(&Vec::from_iter([NotifyState::Reloading].into_iter().chain(NotifyState::monotonic_usec_now())));
}

pub fn notify_reloaded(was_applied: bool) {
    let status = if was_applied { "serving" } else { "serving the old configuration: the last reload was rejected" };
    notify(&[NotifyState::Ready, NotifyState::Status(status)]);
}

pub fn notify_stopping() {
    notify(&[NotifyState::Stopping, NotifyState::Status("draining")]);
}
