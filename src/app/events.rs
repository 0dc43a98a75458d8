//! Starts a server's event sources, sinks and redrives, and dry-runs an event without a server.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_brokers::{SinkConnector, SourceConnector, TransportConfig};
use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::pause_cache::PauseCache;
use belfry_core::policy::event_routes::SourceRules;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::events::{Connector, ReceivedMessage, SimulateReceiveFn, TransportError};
use belfry_core::slack::connections::Connections;
use belfry_core::system::{SystemClock, SystemRng};
use belfry_sandbox::Sandbox;
use belfry_service::dead_letters::worker::RedriveWorker;
use belfry_service::events::EventPreview;
use belfry_service::events::consumer::Consumer;
use belfry_service::events::publisher::Publisher;
use belfry_service::render::Templates;
use belfry_service::{ServiceDeps, ServiceOptions, Services};
use belfry_telemetry::Recorder;
use belfry_templates::conditions::check_event_condition;
use belfry_templates::expression;
use belfry_templates::stored::StoredTemplates;
use belfry_workflows::WorkflowService;
use belfry_workflows::definitions::Definitions;
use tokio::sync::{mpsc, watch};

use super::components::{self, AppComponents};
use super::providers::ProviderFactory;
use super::workflow_folder::load_workflows;
use super::{StoreOptions, Stores, label_names, load_templates};
use crate::config::{Config, ConfigProblem, SinkConfig};

/// A sink is deregistered after it has been absent from every node's configuration for this long.
const SINK_TTL: Duration = Duration::from_secs(7 * 24 * 3_600);
const SINK_REFRESH_INTERVAL: Duration = Duration::from_secs(3_600);

/// Signals from the server to its queue consumer and publisher tasks.
#[derive(Clone)]
pub(super) struct QueueSignals {
    /// The transport settings by name, replaced on every reload.
    pub transports: watch::Sender<BTreeMap<String, TransportConfig>>,
}

/// A connector that uses the transport settings and secrets from the most recent configuration reload.
pub(super) struct ReloadingConnector<F>(F);

#[async_trait]
impl<T: ?Sized + 'static, D: Connector<T>, F: Fn() -> D + Send + Sync + 'static> Connector<T>
    for ReloadingConnector<F>
{
    async fn connect(&self) -> Result<Box<T>, TransportError> {
        self.0().connect().await
    }
}

impl QueueSignals {
    pub fn new(config: &Config) -> Self {
        Self { transports: watch::Sender::new(config.transports.clone()) }
    }

    pub fn reloading_connector<D, F: Fn(TransportConfig) -> D>(
        &self,
        name: String,
        build_connector: F,
    ) -> ReloadingConnector<impl Fn() -> D + use<D, F>> {
        let transports = self.transports.subscribe();
        ReloadingConnector(move || build_connector(transports.borrow()[&name].clone()))
    }
}

impl AppComponents {
    /// Registers the configured sinks with the journal and refreshes them periodically. Must run before this node
    /// changes any delivery. An unavailable shard registers the sinks later, when its journal is first read.
    pub(super) async fn register_sinks(&self, config: &Config) {
        let (journal, telemetry) = (self.stores.journal.clone(), self.recorder.clone());
        let sink_names: Vec<String> = (config.sinks.iter())
            .flat_map(|(name, sink)| sink.events.iter().filter_map(move |kind| kind.journal_name(name)))
            .collect();
        let has_sinks = !sink_names.is_empty();
        let register = move || {
            let journal = journal.clone();
            let telemetry = telemetry.clone();
            let sink_names = sink_names.clone();
            async move {
                if let Err(error) = journal.register_sinks(sink_names, SINK_TTL).await {
                    telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "journal", error });
                }
            }
        };
        if has_sinks {
            register().await;
        }
        self.supervisor.spawn("sinks", register, |register, context| async move {
            loop {
                context.sleep(SINK_REFRESH_INTERVAL).await;
                register().await;
            }
        });
    }

    pub(super) fn start_queue_workers(&self, config: &Config, services: &Arc<Services>, publishers: Vec<Publisher>) {
        let Self { stores: Stores { deliveries, caps, holds, .. }, node_name: node, clock, recorder, .. } = self;
        for (name, source) in &config.sources {
            let policy = self.policy_manager.effective.subscribe();
            let consumer = Arc::new(Consumer {
                source_name: name.clone(),
                event_service: services.events(),
                dead_events: services.dead_events(),
                deliveries: deliveries.clone(),
                history_records: self.stores.postgres_records.is_some().then(|| self.stores.records.clone()),
                policy: Arc::new(move || policy.borrow().clone()),
                clock: clock.clone(),
                telemetry: recorder.clone(),
            });
            let (subscription, node) = (source.subscription(), node.clone());
            let source_connector = move |transport| SourceConnector {
                transport,
                subscription: subscription.clone(),
                node: node.clone(),
                clock: Arc::new(SystemClock),
            };
            let source_connector =
                Arc::new(self.queue_signals.reloading_connector(source.transport.clone(), source_connector));
            for reader_number in 1..=source.readers {
                let connector = source_connector.clone();
                self.supervisor.spawn_graceful("consumer", consumer.clone(), move |consumer, context| {
                    consumer.run_reader(reader_number, connector.clone(), context)
                });
            }
            self.supervisor.spawn("consumer lag", consumer, move |consumer, context| {
                consumer.monitor_lag(source_connector.clone(), context)
            });
        }
        let redriver = RedriveWorker {
            dead_letters: services.dead_letters(),
            caps: caps.clone(),
            holds: holds.clone(),
            telemetry: recorder.clone(),
        };
        self.supervisor.spawn("redrives", Arc::new(redriver), RedriveWorker::run);
        for publisher in publishers {
            self.supervisor.spawn("publisher", Arc::new(publisher), Publisher::run);
        }
    }

    /// Builds one publisher for each sink.
    pub(super) fn publishers(&self, config: &Config, services: &Services) -> Result<Vec<Publisher>, StoreError> {
        let Self { stores: Stores { deliveries, journal, .. }, node_name: node, .. } = self;
        let mut publishers = Vec::new();
        for (name, SinkConfig { transport, to, tenant, environment, states, events }) in config.sinks.clone() {
            let sink_connector =
                move |transport| SinkConnector { transport, destination: to.clone(), clock: Arc::new(SystemClock) };
            let sink = Box::new(self.queue_signals.reloading_connector(transport, sink_connector));
            publishers.push(Publisher {
                sink_name: name,
                node: node.clone(),
                owner: Owner { tenant, environment },
                kinds: events,
                states,
                sink,
                journal: journal.clone(),
                workflows: services.workflows.get()?,
                connections: Connections(services.platform.vault.clone()),
                replies: services.replies(),
                deliveries: deliveries.clone(),
                platform: services.platform.clone(),
            });
        }
        Ok(publishers)
    }
}

pub(super) fn validate_route_expressions(config: &Config) -> Vec<ConfigProblem> {
    let mut problems = Vec::new();
    for (name, route) in &config.routes {
        if let Some(Err(message)) = route.condition.as_deref().map(check_event_condition) {
            let key = format!("routes.{name}.if");
            problems.push(ConfigProblem { origin: config.origin(&key), key, message, missing_key: None });
        }
        let recipient_mappings =
            route.to.iter().map(|(key, expression_text)| (format!("to.{key}"), expression_text.as_str()));
        let data_fields = route.data_fields().into_iter().flatten();
        for (key, expression_text) in recipient_mappings
            .chain(data_fields.map(|(key, expression_text)| (format!("data.{key}"), expression_text.as_str())))
            .chain(route.exclude.iter().map(|expression_text| ("exclude".to_owned(), expression_text.as_str())))
            .chain(route.field_mappings().map(|(key, expression_text)| (key.to_owned(), expression_text)))
        {
            let key = format!("routes.{name}.{key}");
            problems.extend(expression::syntax_error(expression_text).map(|message| ConfigProblem {
                origin: config.origin(&key),
                key,
                message,
                missing_key: None,
            }));
        }
    }
    problems
}

/// The result stays valid after a reload, which cannot change a source's transport or queue.
pub(super) fn receive_simulator(config: &Config) -> SimulateReceiveFn {
    let sources = config.sources.clone();
    let kinds: BTreeMap<_, _> = config
        .transports
        .iter()
        .filter_map(|(name, transport)| Some((name.clone(), transport.validate().ok()?)))
        .collect();
    Arc::new(move |name, message| match sources.get(name) {
        Some(source) if let Some(kind) = kinds.get(&source.transport) => kind.simulate_receive(&source.from, message),
        _ => message,
    })
}

/// Dry-runs `event` through the accept path, against an empty in-memory store from which nothing is sent.
///
/// # Errors
/// Fails if the templates or providers are invalid.
pub async fn dry_run(
    config: &Config,
    source: &str,
    rules: &SourceRules,
    event: ReceivedMessage,
) -> anyhow::Result<EventPreview> {
    let clock = Arc::new(SystemClock);
    let store_options = StoreOptions {
        clock: clock.clone(),
        health_listener: Arc::new(NoopHealthListener),
        wait_for_servers: false,
        initialize: true,
    };
    let stores = Stores::open(config, true, store_options).await?;
    let vault = components::open_vault(config, &stores).await?;
    let definitions = Arc::new(Definitions::new(vault.clone(), clock.clone(), load_workflows(config, false)?));
    let telemetry = Arc::new(Recorder::new(label_names(config), clock.clone()));
    let inboxes = stores.inboxes(vault.clone(), telemetry.clone(), false);
    let Stores { deliveries, recipients, suppressions, preferences, digests, installation, outbox, .. } =
        stores.clone();
    let providers = ProviderFactory::new(config, outbox, inboxes, vault.clone(), clock.clone(), mpsc::channel(1).0);
    let policy = Arc::new(providers.build_policy(config, config.http.listen)?);
    let catalog = watch::channel(Arc::new(load_templates(config)?)).1;
    let stored_templates = StoredTemplates::new(
        catalog.clone(),
        vault.clone(),
        installation.clone(),
        clock.clone(),
        Sandbox::in_process(),
    );
    let templates = Arc::new(Templates::new(catalog, installation, deliveries.clone()));
    let service_deps = ServiceDeps {
        deliveries,
        content_check: templates,
        recipients,
        suppressions,
        preferences,
        digests,
        vault,
        clock,
        rng: Arc::new(SystemRng),
        telemetry,
        policy: Arc::new(move || policy.clone()),
    };
    let services = Arc::new(Services::with_options(
        service_deps,
        &[0; 32],
        ServiceOptions { stored_templates: Some(stored_templates), ..ServiceOptions::default() },
    ));
    let pauses = Arc::new(PauseCache::new(stores.pauses.clone()));
    // The services hold only a weak reference to the workflow service, so keep the service alive here.
    let _workflow_service = WorkflowService::new(stores.workflow_deps(&services, definitions, pauses));
    Ok(services.events().preview(source, rules, &receive_simulator(config)(source, event)).await?)
}
