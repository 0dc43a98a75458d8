//! Promoting from one environment to another.

use std::sync::Arc;
use std::sync::atomic::{AtomicIsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use belfry_admin::users::Role;
use belfry_core::brand::Brand;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::{DocumentKey, DocumentPart, DocumentStore};
use belfry_domain::Key;
use belfry_request::address::parse_mailbox;
use belfry_store_sqlite::SqliteStore;
use belfry_test_support::clock::ShiftedClock;
use belfry_workflows::definitions::MAX_WORKFLOWS;
use serde_json::{Value, json};

use crate::test_app::*;
use crate::test_dashboard::dashboard_app;
use crate::workflow_authoring::{Author, column, delayed, fetching};

fn request(expected: &Value) -> Value {
    json!({"from": "staging", "to": "live", "brands": ["acme"], "expected": expected})
}

async fn preview(live: &Author<'_>) -> Value {
    live.ok("POST promotions/preview", request(&Value::Null)).await
}

/// Fills staging with one of each kind, and live with an older workflow and template, which both have drafts.
async fn environments(app: &TestApp) -> [Author<'_>; 2] {
    let staging = Author::new(app, "staging").await;
    staging
        .ok("PUT categories/tips", json!({"class": "transactional", "titles": {"en": "Tips"}, "track": ["clicks"]}))
        .await;
    let defaults = json!({"categories": {"tips": {"sms": false}}});
    staging.ok("PUT brands/acme", json!({"name": "Acme", "workspace": true, "defaults": defaults})).await;
    staging.publish_note("New\n").await;
    let mut definition = delayed("2h");
    definition["category"] = "tips".into();
    staging.ok("PUT workflows/w", definition).await;
    let live = Author::new(app, "live").await;
    live.publish_note("Old\n").await;
    live.save_note("Unfinished").await;
    live.ok("PUT workflows/w", delayed("1h")).await;
    live.ok("PUT workflows/w/draft", json!({"definition": {"steps": []}})).await;
    [staging, live]
}

async fn assert_promoted(staging: &Author<'_>, live: &Author<'_>) {
    for (path, pointer) in
        [("categories/tips", ""), ("brands/acme", ""), ("templates/note", "/version"), ("workflows/w", "/source")]
    {
        assert_eq!(live.get(path).await.pointer(pointer), staging.get(path).await.pointer(pointer), "{path}");
    }
    assert_eq!(live.get("templates/note?version=latest").await["files"]["body.md"], "Unfinished");
    assert_eq!(live.get("workflows/w/draft").await["definition"], json!({"steps": []}));
    assert_eq!(column(&live.get("workflows/w/versions").await["data"], "is_live"), json!([true, false]));
}

#[tokio::test]
async fn what_was_previewed_is_applied_once_and_audited() {
    let app = dashboard_app().await;
    let [staging, live] = environments(&app).await;
    for (side, body) in [(&live, "Hotfix\n"), (&staging, "Newer\n")] {
        let stale = preview(&live).await;
        side.publish_note(body).await;
        assert_eq!(live.call("POST promotions", request(&stale["plan"])).await.status, 409);
        side.save_note("Unfinished").await;
    }
    live.ok("PUT workflows/legacy", delayed("1h")).await;
    let shown = preview(&live).await;
    assert_eq!(column(&shown["changes"], "action"), json!(["create", "create", "update", "update"]));
    assert_eq!(
        shown["changes"][2]["diff"],
        "--- live/note/body.md\n+++ staging/note/body.md\n@@ -1 +1 @@\n-Hotfix\n+Newer\n"
    );
    assert_eq!(shown["only_in_target"], json!([{"kind": "workflow", "name": "legacy"}]));
    let one =
        live.ok("POST promotions", json!({"from": "staging", "to": "live", "workflows": ["w"], "dry_run": true})).await;
    assert_eq!(column(&one["changes"], "name"), json!(["tips", "note", "w"]));
    for applied in [[true; 4], [false; 4]] {
        assert_eq!(
            column(&live.ok("POST promotions", request(&shown["plan"])).await["changes"], "applied"),
            json!(applied)
        );
    }
    assert_promoted(&staging, &live).await;
    let audit = app.audit_entries().await.join("\n");
    assert!(audit.contains("from=staging to=live category=tips brand=acme template=note workflow=w"), "{audit}");
}

#[tokio::test]
async fn any_problem_prevents_every_write() {
    let app = dashboard_app().await;
    let [staging, live] = environments(&app).await;
    live.ok("PUT categories/tips", json!({"class": "marketing"})).await;
    staging.ok("PUT workflows/w", fetching("a")).await;
    // The operator has withdrawn the domain since this was stored.
    let brand = Brand {
        id: "acme".into(),
        name: "Acme".into(),
        from: parse_mailbox("a@withdrawn.example").ok(),
        ..Brand::default()
    };
    app.services
        .directory
        .brands
        .put(&Owner { tenant: "acme".into(), environment: "staging".into() }, &brand)
        .await
        .unwrap();
    let editor = app.sign_in(Role::Editor).await;
    let problems = editor.post("/v1/promotions/preview", request(&Value::Null)).await["problems"].to_string();
    for cause in
        ["category tips: has the class marketing", "brand acme: `from`", "`fetch` step requires the admin role"]
    {
        assert!(problems.contains(cause), "{problems}");
    }
    assert!(preview(&live).await["warnings"].to_string().contains("workflow w: step `plan`"));
    assert_eq!(editor.post_status("/v1/promotions", request(&Value::Null)).await, 422);
    assert_eq!(live.get("templates/note").await["files"]["body.md"], "Old\n");
}

#[tokio::test]
async fn a_template_is_checked_against_the_targets_callers_and_workflows() {
    let app = TestApp::new().await;
    let [staging, live] = environments(&app).await;
    let meta = "description = \"d\"\nchannels = [\"sms\"]\nlocale = \"en\"";
    let saved =
        staging.ok("PUT templates/note", json!({"files": {"meta.toml": meta, "sms.txt": "{{ coupon }}"}})).await;
    staging.ok("POST templates/note/publish", json!({"version": saved["version"]})).await;
    app.clock.advance(Duration::from_secs(1));
    live.publish_note("Hotfix").await;
    live.ok("PUT workflows/w", delayed("3h")).await;
    let shown =
        live.ok("POST promotions/preview", json!({"from": "staging", "to": "live", "templates": ["note"]})).await;
    assert_eq!(column(&shown["changes"], "name"), json!(["note"]));
    assert!(shown["problems"][0].as_str().unwrap().starts_with("workflow w in live: "), "{shown}");
    let warnings = preview(&live).await["warnings"].to_string();
    for cause in ["note: uses `coupon`", "note: was changed in live more", "workflow w: was changed in live more"] {
        assert!(warnings.contains(cause), "{warnings}");
    }
}

#[tokio::test]
async fn a_workspace_keeps_its_settings_and_a_users_changes_are_all_audited() {
    let app = dashboard_app().await;
    let [staging, live] = environments(&app).await;
    live.ok("PUT categories/tips", json!({"class": "transactional"})).await;
    let defaults = json!({"categories": {"tips": {"email": false}}});
    let mut brand = live.ok("PUT brands/acme", json!({"name": "Old", "workspace": true, "defaults": defaults})).await;
    for index in 0..30 {
        staging.ok(&format!("PUT categories/c{index:030}"), json!({"class": "transactional"})).await;
    }
    app.sign_in(Role::Editor).await.post("/v1/promotions", request(&Value::Null)).await;
    brand["name"] = "Acme".into();
    assert_eq!(live.get("brands/acme").await, brand);
    let audit = app.audit_entries().await.join("\n");
    assert!(audit.matches("category=").count() == 31 && audit.contains("workflow=w"), "{audit}");
}

#[tokio::test]
async fn drafts_and_promotions_stay_within_the_limit_of_workflows() {
    let app = TestApp::new().await;
    let [staging, live] = environments(&app).await;
    let draft = json!({"definition": {}});
    for index in 1..MAX_WORKFLOWS {
        live.ok(&format!("PUT workflows/w{index}"), delayed("1h")).await;
        live.ok(&format!("PUT workflows/w{index}/draft"), draft.clone()).await;
    }
    let refused = live.call("PUT workflows/extra/draft", draft.clone()).await;
    assert!(refused.status.is_client_error() && refused.text.contains("200"), "{}", refused.text);
    live.ok("PUT workflows/w/draft", draft).await;
    assert_eq!(preview(&live).await["problems"], json!([]));
    staging.ok("PUT workflows/extra", delayed("1h")).await;
    assert_eq!(preview(&live).await["problems"], json!(["live would exceed the limit of 200 workflows"]));
}

#[tokio::test]
async fn a_promotion_has_at_most_a_thousand_changes() {
    let app = TestApp::new().await;
    let [_, live] = environments(&app).await;
    let staging = Owner { tenant: "acme".into(), environment: "staging".into() };
    let ids = Vec::from_iter((0..998).map(|index| format!("b{index}")));
    for id in &ids {
        let brand = Brand { id: id.clone(), name: "Acme".into(), ..Brand::default() };
        app.services.directory.brands.put(&staging, &brand).await.unwrap();
    }
    let request = |brands: &[String]| json!({"from": "staging", "to": "live", "brands": brands});
    assert_eq!(live.call("POST promotions", request(&ids)).await.error_pointers(), ["/workflows"]);
    let shown = live.ok("POST promotions/preview", request(&ids[1..])).await;
    assert_eq!((shown["changes"].as_array().unwrap().len(), &shown["problems"]), (1_000, &json!([])));
}

#[tokio::test]
async fn an_override_that_only_the_target_has_is_a_warning() {
    let app = TestApp::new().await;
    let live = Author::new(&app, "live").await;
    live.publish_note("Own").await;
    let saved = live.ok("PUT templates/welcome", json!({"files": live.get("templates/note").await["files"]})).await;
    live.ok("POST templates/welcome/publish", json!({"version": saved["version"]})).await;
    let warning = "template welcome: staging uses the server's version, but live keeps its own until you delete it";
    assert_eq!(preview(&live).await["warnings"], json!([warning]));
}

#[tokio::test]
async fn only_a_key_that_manages_both_environments_reads_or_writes_them() {
    let app = TestApp::new().await;
    for author in
        [Author::new(&app, "staging").await, Author::with_permissions(&app, "live", &[KeyPermission::Templates]).await]
    {
        for route in ["POST promotions", "POST promotions/preview"] {
            for [from, to] in [["staging", "live"], ["live", "staging"]] {
                assert_eq!(author.call(route, json!({"from": from, "to": to})).await.status, 403);
            }
        }
    }
}

/// Loses every write after a number of them, as a crash would.
struct FailingDocuments {
    store: Arc<SqliteStore>,
    writes_left: AtomicIsize,
}

#[async_trait]
impl DocumentStore for FailingDocuments {
    async fn swap_document(
        &self,
        key: DocumentKey,
        stamp: &[u8],
        document: &[u8],
        ttl: Option<Duration>,
    ) -> Result<bool, StoreError> {
        if self.writes_left.fetch_sub(1, Ordering::SeqCst) <= 0 {
            return Err(StoreError::Unavailable("crashed".into()));
        }
        self.store.swap_document(key, stamp, document, ttl).await
    }

    async fn get_documents(&self, keys: Vec<Key>, part: DocumentPart) -> Vec<Result<Vec<u8>, StoreError>> {
        self.store.get_documents(keys, part).await
    }

    async fn list_document_keys(&self, list: Key, after: Option<Key>, limit: u16) -> Result<Vec<Key>, StoreError> {
        self.store.list_document_keys(list, after, limit).await
    }
}

#[tokio::test]
async fn slow_a_promotion_interrupted_at_any_write_is_completed_by_repeating_it() {
    for writes in 0..=isize::MAX {
        let store = SqliteStore::in_memory(Arc::new(ShiftedClock::frozen()));
        let documents = Arc::new(FailingDocuments { store, writes_left: isize::MAX.into() });
        let options =
            TestAppOptions { documents: Some(documents.clone()), frozen_clock: true, ..TestAppOptions::default() };
        let app = TestApp::with_options(options).await;
        let [staging, live] = environments(&app).await;
        let plan = preview(&live).await["plan"].take();
        documents.writes_left.store(writes, Ordering::SeqCst);
        let status = live.call("POST promotions", request(&plan)).await.status;
        documents.writes_left.store(isize::MAX, Ordering::SeqCst);
        live.ok("POST promotions", request(&plan)).await;
        assert_promoted(&staging, &live).await;
        // Triggers read through the node's caches.
        let trigger =
            live.ok("POST workflows/w/trigger", json!({"to": {"recipients": ["ann"]}, "brand": "acme"})).await;
        assert_eq!(trigger["version"], staging.get("workflows/w").await["version"], "after {writes} writes");
        if status != 503 {
            return assert!(status == 200 && writes > 8);
        }
    }
}
