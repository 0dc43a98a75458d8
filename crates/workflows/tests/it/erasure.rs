//! An erasure and a worker, each interrupted by the other after every store call.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::records::RecordStore as _;
use belfry_core::ports::topics::TopicStore as _;
use belfry_core::ports::workflows::RunEraser as _;
use belfry_domain::inbox::{MessageSources, MessageState};
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_domain::{DeliveryId, KeyKind, derive_key};
use belfry_inbox::{Group, InboxDeps, Inboxes, Message, NewMessage};
use belfry_service::{ServiceOptions, Services};
use belfry_templates::inputs::INBOX_SLOT;
use belfry_test_support::policy::DAY;
use belfry_workflows::triggers::{TriggerOutcome, TriggerTarget};
use serde_json::json;

use crate::batches::{comment, comment_steps};
use crate::harness::{Harness, MINUTE, delay, owner, send};

async fn erase_ann(harness: &Harness) {
    erase(harness, "ann").await;
}

pub async fn erase(harness: &Harness, person: &str) {
    harness.store.erase_recipient_topics(&owner(), person).await.unwrap();
    while !harness.service.erasure.erase_runs(&owner(), person, &*harness.store).await.unwrap() {}
}

/// Whether the trigger's stored content has the word "private".
pub async fn has_private_data(harness: &Harness, id: TriggerId) -> bool {
    let key = derive_key(KeyKind::Trigger, &[id.0.as_bytes().as_slice()]).in_partition_of(id.0);
    let body = harness.store.get_records(vec![key]).await.remove(0).unwrap();
    String::from_utf8(harness.services.platform.vault.open_record(key, &body).unwrap()).unwrap().contains("private")
}

async fn count_notifications(harness: &Harness, recipient: &str) -> usize {
    let mut count = 0;
    for id in harness.accepted_ids() {
        let record = harness.store.read(&owner(), id).await.unwrap().unwrap();
        count += usize::from(record.notification.recipient.as_deref() == Some(recipient));
    }
    count
}

#[tokio::test(start_paused = true)]
async fn a_step_in_progress_creates_no_notification_once_its_recipient_is_erased() {
    let mut counts_at_erasure = Vec::new();
    for call_number in 1..100 {
        let harness = Harness::new(&comment_steps(100)).await;
        harness.put_profile("bob", &[]).await;
        let mut shared_comment = comment("shared", "7");
        shared_comment["to"] = json!({"recipients": ["ann", "bob"]});
        harness.trigger("k", &shared_comment).await;
        let work = async {
            for duration in [Duration::ZERO, 11 * MINUTE, 11 * MINUTE] {
                harness.advance_time(duration).await;
            }
        };
        let erase = async {
            erase_ann(&harness).await;
            count_notifications(&harness, "ann").await
        };
        let Some(count_at_erasure) = harness.records.stall.interrupt(work, call_number, erase).await else { break };

        let counts = (count_notifications(&harness, "ann").await, count_notifications(&harness, "bob").await);
        assert_eq!(counts, (count_at_erasure, 2), "erased after call {call_number}");
        counts_at_erasure.push(count_at_erasure);
    }
    counts_at_erasure.dedup();
    assert_eq!(counts_at_erasure, [0, 1, 2], "the erasure comes before, between and after the two sends");
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_closes_during_an_erasure_leaves_no_run() {
    let mut interruption_count = 0;
    for call_number in 1..100 {
        let harness = Harness::new(&comment_steps(100)).await;
        let mut shared_comment = comment("shared", "7");
        shared_comment["to"] = json!({"recipients": ["ann", "bob"]});
        harness.start("k", &shared_comment).await;
        if harness
            .records
            .stall
            .interrupt(erase_ann(&harness), call_number, harness.advance_time(11 * MINUTE))
            .await
            .is_none()
        {
            break;
        }
        let runs = harness.service.exports.export_runs(&owner(), "ann", None).await.unwrap().items;
        assert!(runs.is_empty(), "closed after call {call_number}");
        interruption_count += 1;
    }
    assert!(interruption_count >= 4, "the erasure reads three lists and deletes the run");
}

#[tokio::test(start_paused = true)]
async fn a_trigger_loses_its_data_and_content_with_its_last_recipient() {
    let harness = Harness::new(&[send("in_app", "inbox", "welcome")]).await;
    harness.subscribe("own", ["ann"]).await;
    harness.subscribe("shared", ["ann", "bob"]).await;
    let body = json!({"class": "transactional", "content": {"subject": "Hello", "text": "private"}});
    let TriggerOutcome::Created(inline) = harness.submit("inline", TriggerTarget::Topic("own"), &body).await else {
        panic!("the notification is refused");
    };
    let body = |topic: &str| json!({"to": {"topics": [topic]}, "data": {"title": "private"}});
    let own = harness.start("own", &body("own")).await;
    let shared = harness.start("shared", &body("shared")).await;
    let unstarted = harness.trigger("unstarted", &body("own")).await;

    erase_ann(&harness).await;
    harness.advance_time(MINUTE).await;
    for (id, expected) in [(inline.id, false), (own, false), (unstarted, false), (shared, true)] {
        assert_eq!(has_private_data(&harness, id).await, expected, "{id}");
    }
    erase(&harness, "bob").await;
    assert!(!has_private_data(&harness, shared).await);
}

#[tokio::test(start_paused = true)]
async fn an_erased_subscriber_gets_no_run_however_many_runs_are_cancelled() {
    let harness = Harness::new(&[send("in_app", "inbox", "welcome")]).await;
    harness.subscribe("news", ["ann", "bob"]).await;
    let id = harness.trigger("k", &json!({"to": {"topics": ["news"]}, "cancel_key": "all"})).await;
    for chunk in 0..5 {
        let people: Vec<String> = (0..1_000).map(|number| format!("user{chunk}-{number}")).collect();
        harness.cancel(&json!({"cancel_key": "all", "recipients": people})).await;
    }
    // The subscription stays, as it does for a worker that read its page before the erasure.
    assert!(harness.service.erasure.erase_runs(&owner(), "ann", &*harness.store).await.unwrap());
    harness.advance_time(MINUTE).await;
    assert_eq!(harness.accepted_ids(), [RunId::new(id, "bob").notification_id("in_app")]);
    assert!(harness.service.runs.get_run(&owner(), RunId::new(id, "ann")).await.unwrap().is_none());

    harness.advance_time(60 * MINUTE).await;
    assert_eq!(harness.store.get_records(vec![RunId::new(id, "ann").0]).await, [Ok(Vec::new())]);
}

#[tokio::test(start_paused = true)]
async fn an_actors_unsent_batches_are_reported_on_every_page_and_after_a_long_delay() {
    let batch = json!({"name": "gather", "batch": {"window": "10m"}});
    let harness = Harness::new(&[batch, delay("28d"), send("mail", "email", "digest")]).await;
    let people: Vec<String> = (0..20).map(|number| format!("user{number}")).collect();
    for person in &people {
        harness.put_profile(person, &[]).await;
    }
    for actor in ["ann", "bob"] {
        harness.start(actor, &json!({"to": {"recipients": people}, "actor": actor, "data": {"title": "Plan"}})).await;
    }
    for _ in 0..31 {
        harness.advance_time(DAY).await;
    }
    erase_ann(&harness).await;
    let mut retained_ids = Vec::new();
    let mut after: Option<String> = None;
    loop {
        let page =
            harness.service.erasure.erase_actor(&owner(), "ann", after.as_deref(), &*harness.store).await.unwrap();
        retained_ids.extend(page.retained_ids);
        after = page.next_cursor;
        if after.is_none() {
            break;
        }
    }
    assert_eq!(retained_ids.len(), 20);
    assert!(harness.accepted_ids().iter().all(|id| retained_ids.contains(&id.to_string())));
    assert_eq!(harness.batch_titles().await.len(), 20, "unsent messages keep their content");
}

fn attach_inboxes(harness: &mut Harness) -> Arc<Inboxes> {
    let deps = &harness.services.deps;
    let store = &harness.store;
    let inboxes = Inboxes::new(InboxDeps {
        records: store.clone(),
        vault: deps.vault.clone(),
        clock: deps.clock.clone(),
        telemetry: deps.telemetry.clone(),
        may_have_documents: true,
    });
    let services = Arc::new(Services::with_options(
        deps.clone(),
        &[7; 32],
        ServiceOptions { inboxes: Some(inboxes.clone()), ..ServiceOptions::default() },
    ));
    harness.rebuild_service(|deps| deps.services = services);
    inboxes
}

#[tokio::test(start_paused = true)]
async fn an_actor_is_erased_from_an_inbox_message_for_as_long_as_it_is_retained() {
    let batch = json!({"name": "gather", "batch": {"window": "10m"}});
    let mut harness = Harness::new(&[batch, send("in_app", "inbox", "digest")]).await;
    let inboxes = attach_inboxes(&mut harness);
    let by = |actor| json!({"to": {"recipients": ["ann"]}, "actor": actor, "data": {"title": "Plan"}});
    harness.start("shown", &by("cy")).await;
    let not_shown = harness.start("not shown", &by("bob")).await;
    harness.advance_time(11 * MINUTE).await;
    let notification = harness.accepted_ids()[0];
    let delivery = DeliveryId::new(notification, "inbox", INBOX_SLOT);
    let now = harness.services.platform.clock.now();
    let message = Message {
        id: delivery.send_key(1),
        notification,
        delivery,
        group: Group { brand: None, class: "digest".into(), category: None, app: None },
        payload: json!({"title": "bobby and\tcy"}).to_string(),
        created_at: now,
        expires_at: now.plus(90 * DAY),
        state: MessageState::Unread,
        actor: None,
        snoozed_until: None,
        completed_actions: [].into(),
        version: 0,
    };
    let new = NewMessage {
        message,
        sources: MessageSources { keys: Vec::new(), at: now, sequence: None },
        retry_until: now,
        collapse: None,
    };
    let ann = RecipientRef { owner: owner(), recipient: "ann".into() };
    inboxes.add(&ann, &new, 9, &|| true).await.unwrap();
    for _ in 0..8 {
        harness.advance_time(10 * DAY).await;
    }
    assert!(harness.service.triggers.trigger_status(&owner(), not_shown).await.unwrap().is_none());
    erase(&harness, "cy").await;
    harness.service.erasure.erase_actor(&owner(), "cy", None, &*harness.store).await.unwrap();
    assert_eq!(inboxes.export(&ann, None).await.unwrap().messages, []);
}
