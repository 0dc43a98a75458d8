//! The operator's part of the script: an erasure, a pause and a setting, all made in the period that is lost.

use std::time::Duration;

use belfry_admin::settings::{StoredSettings, Values};
use belfry_core::ports::history::{LiveRecordStore as _, LiveState};
use belfry_core::ports::pauses::PauseStore as _;
use belfry_core::ports::recipients::RecipientStore as _;
use belfry_domain::NotificationId;
use belfry_domain::pause::PauseTarget;
use belfry_service::privacy::DataSubject;
use belfry_store_contract::samples::global_pause;
use serde_json::json;

use super::Rule;
use super::callers::caller;
use super::cluster::{Cluster, Mail};
use crate::sim::executor::WORLD;
use crate::sim::scenario::owner;
use crate::sim::workflows::cluster::expect_ready;

pub const ERASED_PERSON: &str = "erased";
pub const PAUSED_CLASS: &str = "notice";
const PAUSED_ADDRESS: &str = "paused";
const SETTING: &str = "providers.mail";

fn sender_setting(name: &str) -> Values {
    Values::from_iter([("from".to_owned(), json!(format!("{name}@example.com")))])
}

impl Cluster {
    fn set_sender(&self, name: &str) {
        let vault = self.run.node_accept_path(WORLD).vault;
        let previous = expect_ready(StoredSettings::load(&vault));
        let mut settings = previous.clone();
        settings.set(SETTING, Some(sender_setting(name)));
        assert!(expect_ready(settings.replace(&previous, &vault)));
    }

    /// Stores what the operator will change. Returns the messages to be erased: one that waits and one in flight.
    pub async fn prepare_operator_changes(&self) -> Vec<NotificationId> {
        self.set_sender("old");
        self.set_address(ERASED_PERSON, ERASED_PERSON).await;
        let send_at = self.run.world.now().plus(Duration::from_secs(15)).to_rfc3339();
        self.send(PAUSED_ADDRESS, PAUSED_CLASS, json!({"send_at": send_at})).await;
        let to = json!({"recipient": ERASED_PERSON});
        let waiting = self.send("waiting", "receipt", json!({"to": to, "send_at": send_at})).await;
        let in_flight = self.send("in flight", "receipt", json!({"to": to})).await;
        self.wait_for(|| self.mail().into_iter().find(|mail| mail.id == in_flight)).await;
        vec![waiting, in_flight]
    }

    pub async fn make_operator_changes(&self) {
        self.set_sender("new");
        let mut record = global_pause(PauseTarget::Class(PAUSED_CLASS.into()));
        record.pause.since = self.run.world.now();
        expect_ready(self.run.store.save_pause(&record));
        let subject = DataSubject { recipient: Some(ERASED_PERSON.into()), addresses: Vec::new() };
        let features = self.features.lock().unwrap()[&1].clone();
        while !features.privacy.erase(&caller(), &subject, &[]).await.unwrap().is_done {
            self.run.world.sim.sleep(Duration::from_millis(50)).await;
        }
    }

    /// `mail` is what was sent after the live store went back.
    pub fn check_operator_changes(&self, erased_ids: &[NotificationId], mail: &[Mail]) {
        let store = &self.run.store;
        let has_mail = |name: &str| mail.iter().any(|mail| mail.to == name);
        self.require(!has_mail(ERASED_PERSON), Rule::ErasedPersonGetsNothing);
        let states = expect_ready(store.look_up(erased_ids.to_vec()));
        let has_data = states.iter().any(|state| matches!(state, LiveState::Record(_)))
            || self.rows.entries().iter().any(|entry| erased_ids.contains(&entry.row.record.notification.id))
            || expect_ready(store.get_recipient(&owner(), ERASED_PERSON)).is_some();
        self.require(!has_data, Rule::ErasureIsKept);

        self.require(!has_mail(PAUSED_ADDRESS) && expect_ready(store.list_pauses()).len() == 1, Rule::PauseIsKept);

        for features in self.features.lock().unwrap().values() {
            let is_current = features.settings.lock().unwrap().values(SETTING) == Some(&sender_setting("new"));
            self.require(is_current, Rule::SettingIsKept);
        }
    }
}
