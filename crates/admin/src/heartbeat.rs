//! Node heartbeats. Every few seconds a node stores its status and counters, and checks whether a reload was requested.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::observe::counters::{Counter, Counters, OMITTED_ANNOTATIONS, Tally, TallyGauges};
use belfry_core::ports::StoreError;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::store_format::StoreFormat;
use belfry_core::timeout::with_store_timeout;
use belfry_core::worker::WorkerContext;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use crate::latest_calls::LatestCalls;
use crate::logs::{LogKind, LogLine};
use crate::rollout::{ConfigFingerprint, NodeConfiguration, SILENT_AFTER};
use crate::{Admin, Result, STORE_TIMEOUT, document_key, lock};

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);
/// A node with no heartbeat for this long is no longer shown.
const NODE_TTL: Duration = Duration::from_secs(600);
/// Nodes delete old heartbeats themselves. The expiry only keeps every heartbeat from being mirrored to Postgres.
const STORED_LIFETIME: Duration = Duration::from_secs(3_650 * 86_400);
const MAX_PENDING_LINES: usize = 64;
const NODE_PAGE_SIZE: u16 = 127;
/// Together these limit the warnings in a heartbeat to about 10 KB.
const MAX_WARNINGS: usize = 20;
const MAX_WARNING_CHARS: usize = 400;

#[derive(Clone, Serialize, Deserialize)]
pub struct Heartbeat {
    pub node: String,
    pub(super) version: String,
    roles: String,
    started_at: UnixMs,
    pub(super) at: UnixMs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) configuration: Option<NodeConfiguration>,
    /// The name of the newest store format that the node supports. Releases before 0.4 omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    format: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<NodeWarning>,
    /// The counts since the previous heartbeat, which was `interval_ms` ago.
    counters: Counters,
    #[serde(rename = "over_ms")]
    interval_ms: i64,
    #[serde(rename = "lasting")]
    gauges: TallyGauges,
    #[serde(default)]
    latest_calls: LatestCalls,
    circuits: Vec<CircuitStatus>,
    flows: Vec<FlowState>,
}

/// A warning about a node's configuration.
#[derive(Clone, Serialize, Deserialize)]
pub struct NodeWarning {
    pub text: String,
    /// Whether `doctor` fails because of it.
    pub is_serious: bool,
}

#[derive(Clone, Serialize, Deserialize)]
struct CircuitStatus {
    provider: String,
    service: Option<String>,
    since: UnixMs,
    hint: String,
    cause: String,
}

/// The state of an event source or sink.
#[derive(Clone, Serialize, Deserialize)]
struct FlowState {
    side: String,
    name: String,
    lag: Option<u64>,
    #[serde(rename = "paused")]
    is_paused: bool,
    #[serde(rename = "trouble")]
    error: Option<String>,
}

impl Heartbeat {
    fn supported_format(&self) -> StoreFormat {
        match &self.format {
            Some(name) => {
                StoreFormat::ALL.into_iter().find(|format| format.name() == name).unwrap_or(StoreFormat::CURRENT)
            }
            None if self.configuration.is_some() => StoreFormat::V0_3,
            None => StoreFormat::V0_2,
        }
    }
}

impl Document for Heartbeat {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.at.plus(STORED_LIFETIME))
    }
}

/// Identifies the most recent reload request.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
struct ReloadNonce(u64);

impl Document for ReloadNonce {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

#[derive(Default)]
pub(super) struct HeartbeatState {
    pub heartbeat: Option<Heartbeat>,
    configuration: Option<NodeConfiguration>,
    warnings: Vec<NodeWarning>,
    counters: Counters,
    /// Annotations not yet stored. They are buffered through a store outage, which is when they tend to be produced.
    pending_lines: Vec<LogLine>,
}

fn heartbeat_key(node: &str) -> DocumentKey {
    DocumentKey::in_list(document_key("nodes", ""), document_key("node", node))
}

pub(crate) async fn heartbeat_keys(vault: &Vault) -> Result<Vec<Key>> {
    let mut keys = Vec::new();
    loop {
        let after = keys.last().copied();
        let page = vault.documents.list_document_keys(document_key("nodes", ""), after, NODE_PAGE_SIZE).await?;
        keys.extend_from_slice(&page);
        if page.len() < usize::from(NODE_PAGE_SIZE) {
            return Ok(keys);
        }
    }
}

/// A running node, as its heartbeat describes it.
pub struct RunningNode {
    /// Its name and version.
    pub description: String,
    pub format: StoreFormat,
}

/// Returns the running nodes that cannot read `format`, oldest release first.
pub async fn find_older_nodes(vault: &Vault, format: StoreFormat, now: UnixMs) -> Result<Vec<RunningNode>> {
    let is_older = |node: &Heartbeat| now.since(node.at) <= SILENT_AFTER && node.supported_format() < format;
    let mut nodes = Vec::new();
    for heartbeat in vault.get_each::<Heartbeat>(heartbeat_keys(vault).await?).await {
        // A node that stopped before a key rotation must not block every start.
        if let Some(older) = heartbeat.or_else(StoreError::absent_if_missing_key)?.filter(is_older) {
            let description = format!("{} (version {})", older.node, older.version);
            nodes.push(RunningNode { description, format: older.supported_format() });
        }
    }
    nodes.sort_by_key(|node| node.format);
    Ok(nodes)
}

/// Returns the names of the nodes whose heartbeat is recent. Only nodes that share their store have one.
pub async fn running_nodes(vault: &Vault, now: UnixMs) -> Result<Vec<String>> {
    let heartbeats = vault.get_all::<Heartbeat>(heartbeat_keys(vault).await?).await?.into_iter().flatten();
    Ok(heartbeats.filter(|heartbeat| now.since(heartbeat.at) <= SILENT_AFTER).map(|heartbeat| heartbeat.node).collect())
}

impl Admin {
    pub async fn run_heartbeats(self: Arc<Self>, context: WorkerContext) {
        let (clock, mut last_reload_nonce) = (&self.deps.clock, None);
        let started_at = clock.now();
        for heartbeat_number in 1..=u64::MAX {
            let heartbeat = self.build_heartbeat(started_at);
            // Errors are ignored: the engine reports an unavailable store, and the next heartbeat retries.
            with_store_timeout(
                &*self.deps.clock,
                STORE_TIMEOUT,
                self.publish_heartbeat(heartbeat, &mut last_reload_nonce),
            )
            .await
            .ok();
            self.save_activity().await;
            if heartbeat_number.is_multiple_of(20) {
                self.sweep_logs().await.and(self.load_heartbeats().await).ok();
            }
            context.sleep(HEARTBEAT_INTERVAL).await;
        }
    }

    /// Stores what this node has noted about its API keys.
    pub async fn save_activity(&self) {
        let saves = async { futures::join!(self.save_key_uses(), self.save_rejections()).0 };
        with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, saves).await.ok();
    }

    fn build_heartbeat(&self, started_at: UnixMs) -> Heartbeat {
        let (deps, mut state, now) = (&self.deps, lock(&self.heartbeat_state), self.deps.clock.now());
        let Tally { mut counters, annotations, gauges } = deps.node_services.take_tally();
        counters.add_all(&std::mem::take(&mut state.counters));
        state.pending_lines.extend(annotations.iter().map(|(kind, text)| self.new_log_line(&deps.node, kind, text)));
        if state.pending_lines.len() > MAX_PENDING_LINES {
            let (kind, text) = OMITTED_ANNOTATIONS;
            state.pending_lines.truncate(MAX_PENDING_LINES);
            state.pending_lines.push(self.new_log_line(&deps.node, kind, text));
        }
        let circuits = deps.node_services.open_circuits().into_iter().map(|circuit| CircuitStatus {
            provider: circuit.provider,
            service: circuit.service.map(Into::into),
            since: circuit.since,
            hint: circuit.reason.hint().into(),
            cause: circuit.cause.name().into(),
        });
        let flows = deps.node_services.flow_statuses().into_iter().map(|((side, name), flow)| FlowState {
            side: side.name().into(),
            name,
            lag: flow.stats.lag,
            is_paused: flow.paused,
            error: flow.first_problem().cloned(),
        });
        let interval_ms = state.heartbeat.as_ref().map_or(0, |previous| now.0 - previous.at.0).max(1_000);
        let mut latest_calls = state.heartbeat.take().map(|previous| previous.latest_calls).unwrap_or_default();
        latest_calls.record(&counters, now);
        let heartbeat = Heartbeat {
            latest_calls,
            started_at,
            at: now,
            configuration: state.configuration.clone(),
            warnings: state.warnings.clone(),
            counters,
            interval_ms,
            gauges,
            circuits: circuits.collect(),
            flows: flows.collect(),
            ..self.empty_heartbeat()
        };
        state.heartbeat.insert(heartbeat).clone()
    }

    /// Checks for a reload request, then stores the heartbeat, its counters and the pending log lines.
    /// `last_reload_nonce` is `None` until the nonce has been read once.
    async fn publish_heartbeat(
        &self,
        heartbeat: Heartbeat,
        last_reload_nonce: &mut Option<Option<ReloadNonce>>,
    ) -> Result<()> {
        let reload_nonce =
            self.deps.vault.get(document_key("reload", "")).await.or_else(StoreError::absent_if_missing_key)?;
        if last_reload_nonce.replace(reload_nonce).is_some_and(|previous| previous != reload_nonce)
            && reload_nonce.is_some()
        {
            self.reload_requested.notify_one();
        }
        self.store_heartbeat().await?;
        self.add_counters(&heartbeat.counters).await?;
        let pending_lines = lock(&self.heartbeat_state).pending_lines.clone();
        for line in pending_lines {
            self.write_log(LogKind::Annotations, &line).await?;
            lock(&self.heartbeat_state).pending_lines.remove(0);
        }
        Ok(())
    }

    /// Stores the latest heartbeat, if there is one. It is read under the document's lock, so that a slower write cannot
    /// bring back an earlier configuration.
    async fn store_heartbeat(&self) -> Result<()> {
        if !self.deps.store.is_shared {
            return Ok(());
        }
        let write_latest = |stored: &mut Option<Heartbeat>| stored.clone_from(&lock(&self.heartbeat_state).heartbeat);
        self.deps.vault.update(heartbeat_key(&self.deps.node), write_latest).await
    }

    /// Tells the other nodes of a configuration, before this node accepts work that needs it. If the write fails, the
    /// next heartbeat tells them.
    pub async fn announce_configuration(&self, sections: ConfigFingerprint) {
        {
            let HeartbeatState { heartbeat, configuration, .. } = &mut *lock(&self.heartbeat_state);
            if configuration.as_ref().is_some_and(|current| current.sections == sections) {
                return;
            }
            *configuration = Some(NodeConfiguration { sections, loaded_at: self.deps.clock.now() });
            heartbeat.get_or_insert_with(|| self.empty_heartbeat()).configuration.clone_from(configuration);
        }
        with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, self.store_heartbeat()).await.ok();
        with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, self.load_heartbeats()).await.ok();
    }

    /// Replaces the warnings that the dashboard shows for this node. Other nodes see them after the next heartbeat.
    pub fn set_config_warnings(&self, mut warnings: Vec<NodeWarning>) {
        warnings.sort_by_key(|warning| !warning.is_serious);
        if warnings.len() > MAX_WARNINGS {
            let omitted_count = warnings.drain(MAX_WARNINGS - 1..).count();
            let text = format!("{omitted_count} more warnings are in the node's log");
            warnings.push(NodeWarning { text, is_serious: false });
        }
        for warning in &mut warnings {
            warning.text = warning.text.chars().take(MAX_WARNING_CHARS).collect();
        }
        let mut state = lock(&self.heartbeat_state);
        if let Some(heartbeat) = &mut state.heartbeat {
            heartbeat.warnings.clone_from(&warnings);
        }
        state.warnings = warnings;
    }

    fn empty_heartbeat(&self) -> Heartbeat {
        let now = self.deps.clock.now();
        Heartbeat {
            node: self.deps.node.clone(),
            version: env!("CARGO_PKG_VERSION").into(),
            roles: self.deps.roles.clone(),
            started_at: now,
            at: now,
            configuration: None,
            warnings: Vec::new(),
            format: Some(StoreFormat::CURRENT.name().into()),
            counters: Counters::default(),
            interval_ms: 1_000,
            gauges: TallyGauges::default(),
            latest_calls: LatestCalls::default(),
            circuits: Vec::new(),
            flows: Vec::new(),
        }
    }

    /// Returns the nodes' heartbeats, and deletes those that have expired.
    pub(super) async fn load_heartbeats(&self) -> Result<Vec<Heartbeat>> {
        let vault = &self.deps.vault;
        let keys = heartbeat_keys(vault).await?;
        let mut heartbeats = Vec::<Heartbeat>::new();
        for (key, heartbeat) in keys.clone().into_iter().zip(vault.get_each::<Heartbeat>(keys).await) {
            match heartbeat {
                // Its age is unknown. A node that is still running stores another.
                Err(StoreError::Corrupt(_)) => {
                    vault.remove(DocumentKey::in_list(document_key("nodes", ""), key)).await?
                }
                heartbeat => heartbeats.extend(heartbeat?),
            }
        }
        let now = self.deps.clock.now();
        // A node of an older format has stopped, because this node runs.
        let has_ended = |heartbeat: &mut Heartbeat| {
            now.since(heartbeat.at) > NODE_TTL || heartbeat.supported_format() < StoreFormat::CURRENT
        };
        for ended in Vec::from_iter(heartbeats.extract_if(.., has_ended)) {
            vault.remove(heartbeat_key(&ended.node)).await?;
        }
        Ok(heartbeats)
    }

    /// Removes this node's heartbeat; call after the last heartbeat. If the removal fails, the node is shown as silent.
    pub async fn deregister(&self) {
        self.save_activity().await;
        if self.deps.store.is_shared {
            with_store_timeout(
                &*self.deps.clock,
                STORE_TIMEOUT,
                self.deps.vault.remove(heartbeat_key(&self.deps.node)),
            )
            .await
            .ok();
        }
    }

    pub async fn request_reload(&self) -> Result<()> {
        self.deps
            .vault
            .replace(document_key("reload", "").into(), |stored| *stored = Some(ReloadNonce(self.deps.rng.next_u64())))
            .await
    }

    pub(super) fn count(&self, counter: Counter<'_>) {
        lock(&self.heartbeat_state).counters.add(counter, 1);
    }

    /// Counts a duplicate request. `sender` is the public name of the API key.
    pub fn record_duplicate(&self, sender: &str) {
        self.count(Counter::Chart("sender", sender));
    }
}
