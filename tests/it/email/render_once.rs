//! The message that is rendered at accept is handed to the first attempt.

use std::sync::Arc;

use belfry_accept::plan::{Arrival, derive_notification_id};
use belfry_accept::stored_recipients::RequestContext;
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::NoopTelemetry;
use belfry_core::ports::claim_at_accept::{LocalWorker, PendingAccept};
use belfry_core::ports::deliveries::{DeliveryStore, PlannedNotification};
use belfry_core::ports::renderer::{MessageRenderError, MessageRenderer as _};
use belfry_core::system::SystemRng;
use belfry_domain::timeline::EntryPoint;
use belfry_request::caller::Caller;
use belfry_request::json;
use belfry_service::render::Templates;
use belfry_service::{ServiceDeps, Services};
use belfry_store_contract::harness::ManualClock;
use belfry_store_sqlite::SqliteStore;
use belfry_templates::{TemplateCatalog, hash};
use belfry_test_support::policy::policy;
use tokio::sync::watch;

struct BusyWorker;

impl LocalWorker for BusyWorker {
    fn try_accept(
        self: Arc<Self>,
        _: &Arc<dyn DeliveryStore>,
        batch: Vec<PlannedNotification>,
    ) -> Result<PendingAccept, Vec<PlannedNotification>> {
        Err(batch)
    }
}

fn catalog_with_text(text: &str) -> Arc<TemplateCatalog> {
    let root = tempfile::tempdir().unwrap();
    let folder = root.path().join("note");
    std::fs::create_dir(&folder).unwrap();
    let meta = "description = 'A note'\nlocale = 'en'\nchannels = ['email']";
    for (name, content) in [("meta.toml", meta), ("sample.json", "{}"), ("subject.txt", "Note"), ("text.txt", text)] {
        std::fs::write(folder.join(name), content).unwrap();
    }
    Arc::new(TemplateCatalog::load(root.path()).unwrap())
}

#[tokio::test]
async fn only_the_first_attempt_reuses_the_message_rendered_at_accept() {
    let clock = ManualClock::new();
    let store = SqliteStore::in_memory(clock.clone());
    let catalog = watch::Sender::new(catalog_with_text("Hello"));
    let templates = Templates::new(catalog.subscribe(), store.clone(), store.clone());
    let deps = ServiceDeps {
        vault: Vault::new(store.clone(), clock.clone(), "", &[7; 32]),
        deliveries: store.clone(),
        content_check: Arc::new(templates.clone()),
        recipients: store.clone(),
        suppressions: store.clone(),
        preferences: store.clone(),
        digests: store.clone(),
        clock,
        rng: Arc::new(SystemRng),
        telemetry: Arc::new(NoopTelemetry),
        policy: Arc::new(|| Arc::new(policy())),
    };
    let services = Services::new(deps, &[7; 32]);
    let worker: Arc<dyn LocalWorker> = Arc::new(BusyWorker);
    services.intake.attach_worker(Arc::downgrade(&worker));
    let caller = &Caller {
        tenant: "acme".into(),
        environment: "live".into(),
        namespace: "main".into(),
        key_id: "key_1".into(),
        only: None,
    };
    let context = RequestContext {
        caller,
        recipients: &Default::default(),
        brands: &Default::default(),
        templates: &Default::default(),
    };
    let arrival = Arrival { key: "k".into(), via: EntryPoint::Http, traceparent: None };
    let request = json::parse(br#"{"class":"receipt","to":{"email":"ann@example.com"},"template":"note"}"#).unwrap();
    services
        .intake
        .accept(caller, vec![services.intake.prepare(context, &arrival, &request, None).await])
        .await
        .unwrap();
    let id = derive_notification_id(caller, &arrival.key, None);
    let delivery = store.read(&caller.owner(), id).await.unwrap().unwrap().deliveries.remove(0);
    let inputs = store.get_inputs(id).await.unwrap().unwrap();

    // The pinned version was never stored, so from now on it cannot be rendered.
    catalog.send_replace(catalog_with_text("Goodbye"));
    let renderer = templates.for_sending(&services);
    let first = renderer.render(&delivery, &inputs).await.ok().unwrap();
    assert_eq!(first.message.body().trim_end(), "Hello");
    assert_eq!([&first.hash, &hash(&first.message)], [&delivery.content_hash; 2]);
    assert!(matches!(renderer.render(&delivery, &inputs).await, Err(MessageRenderError::Permanent(_))));
}
