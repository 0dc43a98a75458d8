//! Starts the probes that tell workers when to poll: one for the live store, and one for records in Postgres.

use std::sync::Arc;
use std::time::Duration;

use belfry_admin::settings::StoredSettings;
use belfry_core::policy::overrides::ProviderOverrides;
use belfry_core::policy::sender_refusals::SenderRefusals;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::due::{DueIndex, ProbeReport, ProbeRequest};
use belfry_core::ports::records::RecordStore;
use belfry_core::system::SystemClock;
use belfry_core::worker::probe;
use belfry_engine::Engine;
use belfry_service::dead_letters::worker::RedriveWorker;

use super::Role;
use super::components::AppComponents;
use super::mirror::Mirror;
use crate::config::Config;

struct LiveProbe {
    store: Arc<dyn DueIndex>,
    engine: Engine,
    has_records: bool,
    /// Set if this node moves records.
    move_after: Option<Duration>,
    /// Set if this node copies to the mirror.
    mirror: Option<Arc<Mirror>>,
}

impl LiveProbe {
    async fn find_work(self: Arc<Self>) -> Result<ProbeReport, StoreError> {
        let request = ProbeRequest {
            lanes: self.engine.lanes(),
            documents: vec![
                StoredSettings::key().key,
                ProviderOverrides::document_key(),
                SenderRefusals::document_key(),
            ],
            lists: vec![RedriveWorker::list_key()],
            has_records: self.has_records,
            move_after: self.move_after,
            mirror_versions: self.mirror.as_ref().map(|mirror| mirror.confirmed_versions().clone()).unwrap_or_default(),
        };
        let report = self.store.find_work(&request).await?;
        if let Some(mirror) = &self.mirror {
            mirror.record_probe(request.mirror_versions, report.mirror_complete_until.clone());
        }
        Ok(report)
    }
}

async fn find_queued_work(records: Arc<dyn RecordStore>) -> Result<ProbeReport, StoreError> {
    probe::find_queued_work(&*records, SystemClock.now()).await
}

impl AppComponents {
    pub(super) fn start_probes(&self, config: &Config, engine: &Engine) {
        let interval = config.engine.poll_interval.0;
        let is_worker = self.roles.has(Role::Worker);
        let is_scheduler = self.roles.has(Role::Scheduler);
        let has_mover = is_scheduler && self.stores.history.is_some() && config.history.move_records;
        let has_records_in_postgres = self.stores.postgres_records.is_some();
        let live_probe = Arc::new(LiveProbe {
            store: self.stores.due_index.clone(),
            engine: engine.clone(),
            has_records: is_worker && !has_records_in_postgres,
            move_after: has_mover.then_some(config.history.move_after.0),
            mirror: self.stores.mirror.clone().filter(|_| is_scheduler),
        });
        self.supervisor.spawn("probe", live_probe, move |live_probe, context| {
            probe::run(context, interval, move || live_probe.clone().find_work())
        });
        if is_worker && has_records_in_postgres {
            self.supervisor.spawn("probe", self.stores.records.clone(), move |records, context| {
                probe::run(context, interval, move || find_queued_work(records.clone()))
            });
        }
    }
}
