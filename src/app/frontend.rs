//! The HTTP listener. During startup it only reports that the node is waiting for the store. It then switches to the
//! API's router without dropping connections.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use belfry_admin::Admin;
use belfry_api::Drain;
use belfry_api::server::startup::{self, StartupDeps, StoreWait};
use belfry_api::server::{Server, SwappableRouter};
use belfry_core::observe::log_throttle::LogThrottle;
use belfry_core::observe::store_health::{StoreHealthEvent, StoreHealthListener};
use belfry_core::observe::{SmtpEvent, TelemetryEvent, TelemetrySink};
use belfry_core::ports::clock::Clock;
use belfry_telemetry::Recorder;
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::{Role, Roles, server_limits};
use crate::config::Config;

/// Forwards store health events to telemetry and tracks why startup is waiting. Each reason is logged only once a
/// minute, because the connection is retried every second.
pub struct StartupMonitor {
    recorder: Arc<Recorder>,
    clock: Arc<dyn Clock>,
    current_wait: Mutex<Option<StoreWait>>,
    log_throttle: Mutex<LogThrottle<String>>,
}

impl StartupMonitor {
    pub fn new(recorder: Arc<Recorder>, clock: Arc<dyn Clock>) -> Self {
        Self { recorder, clock, current_wait: Mutex::default(), log_throttle: Mutex::default() }
    }

    pub fn store_wait(&self) -> Option<StoreWait> {
        self.current_wait.lock().clone()
    }

    /// Records the reason for waiting. Returns whether it should be logged.
    pub fn record_wait(&self, reason: &str) -> bool {
        let mut current_wait = self.current_wait.lock();
        let since = current_wait.as_ref().map_or_else(|| self.clock.now(), |wait| wait.since);
        *current_wait = Some(StoreWait { reason: reason.to_owned(), since });
        drop(current_wait);
        self.log_throttle.lock().should_log(reason.to_owned(), self.clock.monotonic())
    }
}

impl StoreHealthListener for StartupMonitor {
    fn report(&self, event: StoreHealthEvent) {
        if let StoreHealthEvent::WaitingForServers { reason } = &event
            && !self.record_wait(reason)
        {
            return;
        }
        self.recorder.report(event);
    }

    fn telemetry(&self) -> Arc<dyn TelemetrySink> {
        self.recorder.clone()
    }
}

impl TelemetrySink for StartupMonitor {
    fn record(&self, event: &TelemetryEvent) {
        self.recorder.record(event);
    }
}

/// The HTTP and SMTP listeners. Dropping this stops them and closes their connections.
pub(super) struct Frontend {
    /// The active router.
    pub router: SwappableRouter,
    pub drain: Drain,
    pub listener_tasks: JoinSet<()>,
    /// The address of the SMTP listener, if it is enabled.
    pub smtp_address: Option<SocketAddr>,
    /// The bound SMTP listener with its connection limit and grace period, held until startup completes.
    pending_smtp: Option<(TcpListener, usize, Duration)>,
}

impl Frontend {
    pub async fn open(
        config: &Config,
        listener: TcpListener,
        address: SocketAddr,
        roles: Roles,
        monitor: &Arc<StartupMonitor>,
    ) -> anyhow::Result<Self> {
        let (smtp_config, mut pending_smtp, mut smtp_address) = (&config.integrations.smtp, None, None);
        if smtp_config.enabled && roles.has(Role::Api) {
            let smtp_listener = TcpListener::bind(smtp_config.listen)
                .await
                .context(format!("integrations.smtp.listen: {}", smtp_config.listen))?;
            smtp_address = Some(smtp_listener.local_addr()?);
            pending_smtp = Some((smtp_listener, smtp_config.max_connections.into(), config.engine.shutdown_grace.0));
        }
        let drain = Drain::default();
        let server = Server {
            limits: server_limits(config),
            drain: drain.clone(),
            telemetry: Arc::clone(&monitor.recorder) as _,
        };
        let (wait_monitor, metrics_recorder) = (Arc::clone(monitor), Arc::clone(&monitor.recorder));
        let startup_deps = StartupDeps {
            store_wait: Arc::new(move || wait_monitor.store_wait()),
            metrics: Arc::new(move || metrics_recorder.render_metrics()),
            clock: Arc::clone(&monitor.clock),
            telemetry: Arc::clone(&monitor.recorder) as _,
            public_url: config.public_url(address),
            roles: roles.names(),
        };
        let swappable_router = SwappableRouter::new(startup::router(startup_deps));
        let router_receiver = swappable_router.subscribe();
        let mut listener_tasks = JoinSet::new();
        listener_tasks.spawn(async move {
            server.serve_swappable(listener, router_receiver).await;
        });
        Ok(Self { router: swappable_router, drain, listener_tasks, smtp_address, pending_smtp })
    }

    /// Completes startup: switches to the full router and starts the SMTP listener.
    pub fn start_serving(&mut self, roles: Roles, deps: belfry_api::Deps, admin: &Arc<Admin>) {
        if let Some(((listener, max_connections, grace_period), address)) =
            self.pending_smtp.take().zip(self.smtp_address)
        {
            deps.telemetry.record(&TelemetryEvent::SmtpIn(SmtpEvent::Listening(address)));
            self.listener_tasks.spawn(belfry_api::integrations::smtp::serve(
                listener,
                belfry_api::state::Api::shared(deps.clone()),
                max_connections,
                grace_period,
            ));
        }
        self.router.replace(if roles.has(Role::Api) {
            belfry_dashboard::router(deps, admin.clone())
        } else {
            belfry_api::ops_router(deps)
        });
    }
}
