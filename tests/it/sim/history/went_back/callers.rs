//! The requests that the script makes. Each is retried on a random node until it is answered.

use std::time::Duration;

use belfry_accept::plan::Arrival;
use belfry_accept::response::AcceptOutcome;
use belfry_accept::stored_recipients::RequestContext;
use belfry_core::ports::changes::without_change_log;
use belfry_domain::NotificationId;
use belfry_domain::login_code::{CodeCheckResponse, CodeVerdict};
use belfry_domain::timeline::EntryPoint;
use belfry_request::caller::Caller;
use belfry_request::json::parse;
use belfry_service::Services;
use belfry_service::otp::CodeScope;
use serde_json::{Value, json};

use super::cluster::Cluster;
use crate::sim::bugs::Bug;
use crate::sim::scenario::owner;

pub fn caller() -> Caller {
    Caller {
        tenant: "acme".into(),
        environment: "live".into(),
        namespace: "main".into(),
        key_id: "key_1".into(),
        only: None,
    }
}

fn arrival(key: &str) -> Arrival {
    Arrival { key: key.into(), via: EntryPoint::Http, traceparent: None }
}

fn accepted_id(outcome: AcceptOutcome) -> Option<NotificationId> {
    match outcome {
        AcceptOutcome::Created(receipt) | AcceptOutcome::Replayed(receipt) => receipt.id.parse().ok(),
        AcceptOutcome::Remembered(tombstone) => tombstone.id.parse().ok(),
        AcceptOutcome::Refused(refusal) if refusal.is_timeout() => None,
        other => panic!("the simulation sends only valid requests: {other:?}"),
    }
}

impl Cluster {
    pub async fn wait_for<T>(&self, find: impl Fn() -> Option<T>) -> T {
        loop {
            if let Some(found) = find() {
                return found;
            }
            self.run.world.sim.sleep(Duration::from_millis(200)).await;
        }
    }

    async fn call<T, F: Future<Output = Option<T>>>(&self, bug: Bug, request: impl Fn(Services) -> F) -> T {
        let sim = &self.run.world.sim;
        let find_node = || {
            self.redis.connect().ok()?;
            self.services(1 + sim.random_below(self.plan.node_count as u64) as usize, bug)
        };
        loop {
            if let Some(answer) = request(self.wait_for(find_node).await).await {
                return answer;
            }
            sim.sleep(Duration::from_millis(300)).await;
        }
    }

    /// Sends an email to the address `key`, unless `fields` has another `to`.
    pub async fn send(&self, key: &str, class: &str, fields: Value) -> NotificationId {
        let mut body = json!({"class": class, "to": {"email": format!("{key}@example.com")}});
        body["content"] = json!({"subject": "Hello", "text": "Hello"});
        body.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        let ids = &Vec::from_iter(body["to"]["recipient"].as_str().map(String::from));
        let body = &body.to_string();
        self.call(Bug::OutdatedProfileIsUsed, |services| async move {
            let caller = &caller();
            let recipients =
                &services.loader.load_stored_recipients(caller, ids.iter().cloned().collect()).await.ok()?;
            let context =
                RequestContext { caller, recipients, brands: &Default::default(), templates: &Default::default() };
            let candidate =
                services.intake.prepare(context, &arrival(key), &parse(body.as_bytes()).unwrap(), None).await;
            accepted_id(services.intake.accept(caller, vec![candidate]).await.ok()?.pop()?)
        })
        .await
    }

    pub async fn request_code(&self, key: &str, name: &str) -> NotificationId {
        let to = json!({"email": format!("{name}@example.com")});
        let body = &json!({"recipient": name, "purpose": "login", "to": to}).to_string();
        self.call(Bug::CodesIgnoreLoss, |services| async move {
            accepted_id(
                services.otp().send(&caller(), &arrival(key), &parse(body.as_bytes()).unwrap()).await.ok()?.unwrap(),
            )
        })
        .await
    }

    /// Returns whether the code was accepted.
    pub async fn log_in(&self, key: &str, name: &str, code: &str) -> bool {
        let scope = &CodeScope { recipient: name.into(), purpose: "login".into() };
        let check =
            |services: Services| async move { services.otp().check(&caller(), key, scope, None, code).await.ok() };
        matches!(self.call(Bug::CodesIgnoreLoss, check).await, CodeCheckResponse::First(result) if result.verdict == CodeVerdict::Ok)
    }

    pub async fn set_address(&self, name: &str, address: &str) {
        let fields = &serde_json::from_value(json!({"email": format!("{address}@example.com")})).unwrap();
        self.call(Bug::OutdatedProfileIsUsed, |services| async move {
            services.directory.recipients.replace_profile(&owner(), name, fields).await.ok()?.ok()
        })
        .await;
    }

    pub async fn delete_recipient(&self, name: &str) {
        let owner = &owner();
        self.call(Bug::OutdatedProfileIsUsed, |services| async move {
            let note = services.directory.recipients.note_deletion(owner, name);
            if self.plan.bug == Some(Bug::RemovalsNotLogged) { without_change_log(note).await } else { note.await }
                .ok()?;
            services.directory.recipients.remove_recipient(owner, name).await.ok()
        })
        .await;
    }
}
