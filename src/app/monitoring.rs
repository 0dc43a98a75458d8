//! Sets up alerts and traces from the configuration. Both start before the store is open.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use belfry_admin::alerts::{AlertChannel, AlertDestination, AlertPlan, AlertStores, Alerts};
use belfry_admin::key_expiry::KeyExpiries;
use belfry_core::message::Address;
use belfry_core::observe::TelemetrySink;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::system::{SystemClock, SystemRng, SystemTasks};
use belfry_core::worker::Supervisor;
use belfry_domain::{ChannelKind, Priority};
use belfry_engine::is_lane_paused;
use belfry_provider_kit::kind::{BuildContext, RetainedState};
use belfry_request::address;
use belfry_telemetry::Recorder;
use secrecy::ExposeSecret;
use tokio::sync::watch;

use super::components::AppComponents;
use super::run_detached;
use crate::config::{AlertTarget, Config, ConfigErrors, ConfigProblem, StoreKind};

const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The running alerting and tracing. The alert task ends when this is dropped.
pub(super) struct Monitoring {
    pub alerts: Arc<Alerts>,
    recorder: Arc<Recorder>,
    tasks: Arc<SystemTasks>,
}

impl Monitoring {
    /// Starts traces and alerts, and generates the node's name.
    pub async fn start(config: &Config, recorder: &Arc<Recorder>, clock: Arc<dyn Clock>) -> anyhow::Result<Self> {
        let node_name = format!("node-{:08x}", SystemRng.next_u64() >> 32);
        if config.traces.endpoint.is_some() {
            let (recorder, traces_config, node_name) = (recorder.clone(), config.traces.clone(), node_name.clone());
            run_detached(move || Ok(recorder.start_traces(&traces_config, &node_name)?)).await?;
        }
        let incident_source = recorder.clone();
        let alerts = Arc::new(Alerts {
            node: node_name,
            plan: watch::Sender::new(Arc::new(build_alert_plan(config)?)),
            store: OnceLock::new(),
            local_incidents: Box::new(move || incident_source.local_incidents()),
            clock,
            telemetry: recorder.clone(),
            unsaved_results: Default::default(),
        });
        let tasks = Arc::new(SystemTasks::default());
        let supervisor = Supervisor::new(tasks.clone(), alerts.clock.clone(), recorder.clone());
        supervisor.spawn("alerts", alerts.clone(), Alerts::run);
        supervisor.spawn("clock", recorder.clone(), |recorder, context| async move {
            loop {
                context.sleep(CLOCK_CHECK_INTERVAL).await;
                recorder.observe_clock();
            }
        });
        Ok(Self { alerts, recorder: recorder.clone(), tasks })
    }

    /// Gives the alert task access to the store, once that is open.
    pub fn attach_store(&self, config: &Config, components: &AppComponents) {
        let (policy, pauses) = (components.policy_manager.effective.subscribe(), components.pauses.clone());
        let clock = components.clock.clone();
        self.alerts.store.get_or_init(|| AlertStores {
            deliveries: components.stores.deliveries.clone(),
            vault: components.vault.clone(),
            key_expiries: KeyExpiries::new(components.stores.api_keys.clone(), components.clock.clone()),
            is_shared: config.store.kind == StoreKind::Redis && !components.stores.is_in_memory(),
            is_paused: Box::new(move |lane| {
                pauses
                    .snapshot()
                    .is_some_and(|snapshot| is_lane_paused(&policy.borrow(), snapshot.rules(), lane, clock.now()))
            }),
        });
    }

    /// Stops alerts and flushes traces. Call before closing the store.
    pub async fn stop(&self) {
        self.tasks.shutdown().await;
        self.alerts.deregister().await;
        if self.recorder.tracer().is_some() {
            let recorder = self.recorder.clone();
            let flush = move || {
                recorder.shutdown_traces();
                Ok(())
            };
            // If no thread can be started, the last spans are lost, as they would be without a collector.
            run_detached(flush).await.ok();
        }
    }
}

/// Builds the alert plan without connecting to anything.
///
/// # Errors
/// Returns each target address that its provider would reject, by configuration key.
pub fn build_alert_plan(config: &Config) -> Result<AlertPlan, ConfigErrors> {
    let (plan, problems) = build_partial_alert_plan(config);
    if problems.is_empty() { Ok(plan) } else { Err(ConfigErrors { problems }) }
}

/// Checks the stored targets. A mistake in another target must not make the stored provider that it names invalid.
pub(super) fn check_stored_targets(config: &Config) -> Result<(), ConfigErrors> {
    let mut config = config.clone();
    let targets = std::mem::take(&mut config.alerts.to).into_iter();
    config.alerts.to =
        targets.filter(|(name, _)| config.fixed_origin(&format!("alerts.to.{name}")).is_none()).collect();
    build_alert_plan(&config).map(drop)
}

/// Returns a plan with the targets that can be used, and the problems of the others. A target that waits for a stored
/// provider is left out silently, because the configuration warns about it.
#[must_use]
pub fn build_partial_alert_plan(config: &Config) -> (AlertPlan, Vec<ConfigProblem>) {
    let (alerts_config, mut targets, mut problems) = (&config.alerts, BTreeMap::new(), Vec::new());
    for (name, target_config) in alerts_config.to.iter().filter(|(_, target)| config.has_alert_provider(target)) {
        match build_target(config, target_config) {
            Ok(target) => drop(targets.insert(name.clone(), target)),
            Err(message) => {
                let key = format!(
                    "alerts.to.{name}.address{}",
                    if target_config.address_file.is_some() { "_file" } else { "" }
                );
                problems.push(ConfigProblem { origin: config.origin(&key), key, message, missing_key: None });
            }
        }
    }
    let max_lane_ages = [
        (Priority::High, alerts_config.max_queue_age.high),
        (Priority::Normal, alerts_config.max_queue_age.normal),
        (Priority::Low, alerts_config.max_queue_age.low),
    ];
    let plan = AlertPlan {
        installation_name: alerts_config.name.clone(),
        check_interval: alerts_config.interval.0,
        fire_after: alerts_config.after.0,
        takeover_delay: alerts_config.takeover_delay.0,
        max_lane_age: max_lane_ages.map(|(priority, age)| (priority, age.0)).into(),
        max_unknown_age: alerts_config.max_unknown_age.0,
        muted_kinds: alerts_config.mute.clone(),
        runbook_url: alerts_config.runbooks.clone(),
        targets,
    };
    (plan, problems)
}

/// Sends a test alert to a configured target.
///
/// # Errors
/// Returns the reason if the alert is not known to have arrived.
pub async fn send_test(plan: &AlertPlan, target_name: &str) -> Result<(), String> {
    if !plan.targets.contains_key(target_name) {
        return Err("its provider is missing, or rejects its address".into());
    }
    plan.send_test(target_name, &SystemClock).await
}

fn build_target(config: &Config, target_config: &AlertTarget) -> Result<AlertDestination, String> {
    let provider_name = &target_config.provider;
    let address = Address(target_config.address.as_ref().map_or("", |secret| secret.expose_secret().trim()).to_owned());
    let unsupported_error = || format!("{provider_name} cannot send alerts");
    let provider_config = config.providers.get(provider_name).ok_or_else(unsupported_error)?;
    let alert_channel = match provider_config.channel {
        Some(ChannelKind::Email) => {
            address::parse_email(&address.0)?;
            AlertChannel::Email
        }
        Some(ChannelKind::Chat) => AlertChannel::Chat,
        Some(ChannelKind::Webhook) => AlertChannel::Webhook,
        _ => return Err(unsupported_error()),
    };
    let (settings, retained_state) = (&provider_config.settings, RetainedState::default());
    let context = BuildContext::standalone(Arc::new(SystemClock), &retained_state);
    let provider = settings.build(&context).map_err(|error| format!("providers.{provider_name}.{error}"))?.adapter;
    settings.validate_alert_address(provider_name, provider.as_ref(), &address)?;
    Ok(AlertDestination { channel: alert_channel, provider, address, only_critical: target_config.only_critical })
}
