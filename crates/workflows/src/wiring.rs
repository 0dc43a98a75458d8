//! Builds the components in layers. Each depends only on components that are built before it.

use std::sync::Arc;

use belfry_core::records::Records;
use belfry_core::work_queue::QueuedWork;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::batches::Batches;
use crate::batches::actors::ActorErasure;
use crate::fetches::{Attempts, Fetches};
use crate::privacy::Exports;
use crate::recovery::Recovery;
use crate::recovery::versions::VersionCopies;
use crate::runs::decisions::Conditions;
use crate::runs::erasure::Erasure;
use crate::runs::events::RunEvents;
use crate::runs::progress::ProgressReader;
use crate::runs::record::RunRecords;
use crate::runs::runner::StepRunner;
use crate::runs::sends::Sends;
use crate::runs::throttles::Throttles;
use crate::runs::views::Runs;
use crate::triggers::accept::Triggers;
use crate::triggers::attachments::{MAX_BYTES_IN_PROGRESS, TriggerAttachments};
use crate::triggers::cancellation::Cancellations;
use crate::triggers::early_start::RunHandovers;
use crate::triggers::erasure::TriggerErasure;
use crate::triggers::expiry::TriggerRetention;
use crate::triggers::fan_out::FanOuts;
use crate::triggers::people::TriggerPeople;
use crate::triggers::record::TriggerRecords;
use crate::waits::downtime::Downtime;
use crate::waits::events::Waits;
use crate::waits::wakes::RunWaker;
use crate::worker::Worker;
use crate::{WorkflowDeps, WorkflowService};

pub(crate) fn build(deps: &WorkflowDeps) -> WorkflowService {
    let storage = storage(deps);
    let steps = steps(deps, &storage);
    let cleanup = cleanup(deps, &storage, &steps);
    let worker = worker(deps, &storage, &steps, &cleanup);
    let waker = worker.waker.clone();
    WorkflowService {
        definitions: deps.definitions.clone(),
        triggers: triggers(deps, &storage, &steps, &cleanup, &worker),
        runs: worker.runs.clone(),
        waits: Arc::new(Waits {
            trigger_records: storage.trigger_records.clone(),
            waker: waker.clone(),
            cancellations: cleanup.cancellations.clone(),
            deliveries: deps.services.deps.deliveries.clone(),
            secret: deps.services.platform.secret.clone(),
            definitions: deps.definitions.clone(),
            records: storage.records.clone(),
            clock: deps.services.platform.clock.clone(),
            rng: deps.services.platform.rng.clone(),
            policy: deps.services.platform.policy.clone(),
        }),
        exports: Arc::new(Exports {
            trigger_records: storage.trigger_records.clone(),
            run_records: storage.run_records.clone(),
            records: storage.records.clone(),
        }),
        cancellations: cleanup.cancellations,
        retention: cleanup.retention,
        erasure: cleanup.erasure,
        fetches: steps.fetches,
        recovery: worker.recovery.clone(),
        worker,
        waker,
        run_events: storage.run_events,
    }
}

/// Reads and writes records.
struct Storage {
    records: Arc<Records>,
    versions: Arc<VersionCopies>,
    trigger_records: Arc<TriggerRecords>,
    run_events: Arc<RunEvents>,
    run_records: Arc<RunRecords>,
    attachments: Arc<TriggerAttachments>,
    people: Arc<TriggerPeople>,
}

fn storage(deps: &WorkflowDeps) -> Storage {
    let records = Arc::new(Records {
        store: deps.workflows.clone(),
        vault: deps.services.platform.vault.clone(),
        clock: deps.services.platform.clock.clone(),
        telemetry: deps.services.platform.telemetry.clone(),
        queued: QueuedWork::default(),
    });
    let versions = Arc::new(VersionCopies {
        definitions: deps.definitions.clone(),
        records: records.clone(),
        has_separate_store: deps.separate_live_store.is_some(),
        copied: Mutex::default(),
    });
    let trigger_records = Arc::new(TriggerRecords {
        policy: deps.services.platform.policy.clone(),
        versions: versions.clone(),
        records: records.clone(),
        clock: deps.services.platform.clock.clone(),
    });
    let run_events = Arc::new(RunEvents {
        records: records.clone(),
        clock: deps.services.platform.clock.clone(),
        telemetry: deps.services.platform.telemetry.clone(),
        policy: deps.services.platform.policy.clone(),
        sinks: deps.run_event_sinks.clone(),
    });
    let run_records = Arc::new(RunRecords {
        policy: deps.services.platform.policy.clone(),
        trigger_records: trigger_records.clone(),
        run_events: run_events.clone(),
        deliveries: deps.services.deliveries(),
        records: records.clone(),
        clock: deps.services.platform.clock.clone(),
        has_separate_store: deps.separate_live_store.is_some(),
    });
    let attachments = Arc::new(TriggerAttachments {
        secret: deps.services.platform.secret.clone(),
        records: records.clone(),
        policy: deps.services.platform.policy.clone(),
        memory: Semaphore::new(MAX_BYTES_IN_PROGRESS),
    });
    let people = Arc::new(TriggerPeople {
        topics: deps.topics.clone(),
        trigger_records: trigger_records.clone(),
        recipients: deps.services.directory.recipients.clone(),
        content_check: deps.services.deps.content_check.clone(),
        platform: deps.services.platform.clone(),
    });
    Storage { records, versions, trigger_records, run_events, run_records, attachments, people }
}

/// Carries out each kind of step.
struct Steps {
    progress: Arc<ProgressReader>,
    conditions: Arc<Conditions>,
    sends: Arc<Sends>,
    fetches: Arc<Fetches>,
    batches: Arc<Batches>,
    throttles: Arc<Throttles>,
}

fn steps(deps: &WorkflowDeps, storage: &Storage) -> Steps {
    let progress = Arc::new(ProgressReader {
        circuits: deps.circuits.clone(),
        inbox: deps.services.inbox(),
        deliveries: deps.services.deps.deliveries.clone(),
        loss_gate: deps.services.platform.loss_gate.clone(),
        clock: deps.services.platform.clock.clone(),
        policy: deps.services.platform.policy.clone(),
    });
    let conditions = Arc::new(Conditions {
        downtime: Downtime::default(),
        vault: deps.services.platform.vault.clone(),
        progress: progress.clone(),
        sandbox: deps.services.loader.sandbox().clone(),
        definitions: deps.definitions.clone(),
        records: storage.records.clone(),
        recipients: deps.services.deps.recipients.clone(),
        clock: deps.services.platform.clock.clone(),
    });
    let sends = Arc::new(Sends {
        recipients: deps.services.deps.recipients.clone(),
        attachments: storage.attachments.clone(),
        progress: progress.clone(),
        intake: deps.services.intake.clone(),
        loader: deps.services.loader.clone(),
        rollout: deps.services.platform.rollout.clone(),
        records: storage.records.clone(),
        deliveries: deps.services.deps.deliveries.clone(),
        clock: deps.services.platform.clock.clone(),
    });
    let fetches = Arc::new(Fetches {
        trigger_records: storage.trigger_records.clone(),
        run_records: storage.run_records.clone(),
        endpoints: deps.services.directory.endpoints.clone(),
        records: storage.records.clone(),
        pauses: deps.pauses.clone(),
        clock: deps.services.platform.clock.clone(),
        policy: deps.services.platform.policy.clone(),
        attempts: Attempts::default(),
    });
    let batches = Arc::new(Batches {
        run_records: storage.run_records.clone(),
        conditions: conditions.clone(),
        sends: sends.clone(),
        preferences: deps.services.directory.preferences.clone(),
        records: storage.records.clone(),
        topics: deps.topics.clone(),
        vault: deps.services.platform.vault.clone(),
        clock: deps.services.platform.clock.clone(),
    });
    let throttles = Arc::new(Throttles {
        run_records: storage.run_records.clone(),
        conditions: conditions.clone(),
        records: storage.records.clone(),
        caps: deps.caps.clone(),
        clock: deps.services.platform.clock.clone(),
    });
    Steps { progress, conditions, sends, fetches, batches, throttles }
}

/// Ends, erases and deletes triggers and runs.
struct Cleanup {
    cancellations: Arc<Cancellations>,
    trigger_erasure: Arc<TriggerErasure>,
    erasure: Arc<Erasure>,
    retention: Arc<TriggerRetention>,
}

fn cleanup(deps: &WorkflowDeps, storage: &Storage, steps: &Steps) -> Cleanup {
    let waker = Arc::new(RunWaker {
        trigger_records: storage.trigger_records.clone(),
        wake_queue: deps.services.wake_queue.clone(),
        records: storage.records.clone(),
        clock: deps.services.platform.clock.clone(),
    });
    let cancellations = Arc::new(Cancellations {
        waker,
        throttles: steps.throttles.clone(),
        people: storage.people.clone(),
        trigger_records: storage.trigger_records.clone(),
        run_records: storage.run_records.clone(),
        records: storage.records.clone(),
        clock: deps.services.platform.clock.clone(),
    });
    let actor_erasure = Arc::new(ActorErasure {
        trigger_records: storage.trigger_records.clone(),
        inbox: deps.services.inbox(),
        records: storage.records.clone(),
        deliveries: deps.services.deps.deliveries.clone(),
        clock: deps.services.platform.clock.clone(),
        policy: deps.services.platform.policy.clone(),
    });
    let trigger_erasure = Arc::new(TriggerErasure {
        trigger_records: storage.trigger_records.clone(),
        attachments: storage.attachments.clone(),
        records: storage.records.clone(),
        clock: deps.services.platform.clock.clone(),
    });
    let erasure = Arc::new(Erasure {
        run_records: storage.run_records.clone(),
        actor_erasure: actor_erasure.clone(),
        trigger_erasure: trigger_erasure.clone(),
        records: storage.records.clone(),
        clock: deps.services.platform.clock.clone(),
        has_separate_store: deps.separate_live_store.is_some(),
    });
    let retention = Arc::new(TriggerRetention {
        trigger_records: storage.trigger_records.clone(),
        run_records: storage.run_records.clone(),
        attachments: storage.attachments.clone(),
        cancellations: cancellations.clone(),
        actor_erasure: actor_erasure.clone(),
        definitions: deps.definitions.clone(),
        records: storage.records.clone(),
        clock: deps.services.platform.clock.clone(),
    });
    Cleanup { cancellations, trigger_erasure, erasure, retention }
}

fn triggers(
    deps: &WorkflowDeps,
    storage: &Storage,
    steps: &Steps,
    cleanup: &Cleanup,
    worker: &Worker,
) -> Arc<Triggers> {
    Arc::new(Triggers {
        fan_outs: worker.fan_outs.clone(),
        cancellations: cleanup.cancellations.clone(),
        versions: storage.versions.clone(),
        trigger_records: storage.trigger_records.clone(),
        attachments: storage.attachments.clone(),
        people: storage.people.clone(),
        conditions: steps.conditions.clone(),
        intake: deps.services.intake.clone(),
        loader: deps.services.loader.clone(),
        directory: deps.services.directory.clone(),
        secret: deps.services.platform.secret.clone(),
        definitions: deps.definitions.clone(),
        records: storage.records.clone(),
        deliveries: deps.services.deps.deliveries.clone(),
        vault: deps.services.platform.vault.clone(),
        clock: deps.services.platform.clock.clone(),
        rng: deps.services.platform.rng.clone(),
        telemetry: deps.services.platform.telemetry.clone(),
        policy: deps.services.platform.policy.clone(),
        has_separate_store: deps.separate_live_store.is_some(),
    })
}

fn runner(deps: &WorkflowDeps, storage: &Storage, steps: &Steps) -> Arc<StepRunner> {
    Arc::new(StepRunner {
        run_records: storage.run_records.clone(),
        attachments: storage.attachments.clone(),
        progress: steps.progress.clone(),
        conditions: steps.conditions.clone(),
        sends: steps.sends.clone(),
        fetches: steps.fetches.clone(),
        batches: steps.batches.clone(),
        sandbox: deps.services.loader.sandbox().clone(),
        records: storage.records.clone(),
        throttles: steps.throttles.clone(),
        clock: deps.services.platform.clock.clone(),
    })
}

fn recovery(deps: &WorkflowDeps, storage: &Storage, steps: &Steps) -> Option<Arc<Recovery>> {
    Some(Arc::new(Recovery {
        run_records: storage.run_records.clone(),
        attachments: storage.attachments.clone(),
        conditions: steps.conditions.clone(),
        sends: steps.sends.clone(),
        intake: deps.services.intake.clone(),
        rollout: deps.services.platform.rollout.clone(),
        records: storage.records.clone(),
        holds: deps.holds.clone(),
        vault: deps.services.platform.vault.clone(),
        clock: deps.services.platform.clock.clone(),
        telemetry: deps.services.platform.telemetry.clone(),
        policy: deps.services.platform.policy.clone(),
        live_store: deps.separate_live_store.clone()?,
    }))
}

fn worker(deps: &WorkflowDeps, storage: &Storage, steps: &Steps, cleanup: &Cleanup) -> Arc<Worker> {
    let runner = runner(deps, storage, steps);
    let fan_outs = Arc::new(FanOuts {
        handovers: RunHandovers::default(),
        trigger_records: storage.trigger_records.clone(),
        run_records: storage.run_records.clone(),
        people: storage.people.clone(),
        cancellations: cleanup.cancellations.clone(),
        runner: runner.clone(),
        trigger_erasure: cleanup.trigger_erasure.clone(),
        records: storage.records.clone(),
        topics: deps.topics.clone(),
        clock: deps.services.platform.clock.clone(),
        policy: deps.services.platform.policy.clone(),
    });
    Arc::new(Worker {
        runs: Arc::new(Runs {
            trigger_records: storage.trigger_records.clone(),
            run_records: storage.run_records.clone(),
            progress: steps.progress.clone(),
            sends: steps.sends.clone(),
            records: storage.records.clone(),
            deliveries: deps.services.deps.deliveries.clone(),
            clock: deps.services.platform.clock.clone(),
        }),
        run_events: storage.run_events.clone(),
        run_records: storage.run_records.clone(),
        fetches: steps.fetches.clone(),
        batches: steps.batches.clone(),
        runner,
        retention: cleanup.retention.clone(),
        fan_outs,
        waker: cleanup.cancellations.waker.clone(),
        recovery: recovery(deps, storage, steps),
        sandbox: deps.services.loader.sandbox().clone(),
        records: storage.records.clone(),
        deliveries: deps.services.deps.deliveries.clone(),
        holds: deps.holds.clone(),
        clock: deps.services.platform.clock.clone(),
    })
}
