//! Suppressions that an earlier release stored under a phone number that was not normalised.

use std::sync::Arc;

use belfry_core::crypto::secret::Secret;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::installation::InstallationStore as _;
use belfry_core::ports::suppressions::{SuppressionEntry, SuppressionStore as _};
use belfry_core::system::SystemClock;
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::address;
use belfry_store_sqlite::SqliteStore;
use serde_json::json;
use tokio::runtime::Runtime;

use super::{ANN_PHONE, expect_final_state, sms_request};
use crate::server::LiveServer;

/// Writes to the SQLite file of a stopped server, because the API would normalise the number.
fn suppress_unnormalised_number(server: &LiveServer, phone_number: &str) {
    let store = SqliteStore::open(&server.dir.path().join("belfry.db"), Arc::new(SystemClock)).unwrap();
    server.runtime.block_on(async {
        let secret = Secret::new(&store.get_or_init_secret([0; 32]).await.unwrap());
        let entry = SuppressionEntry {
            channel: ChannelKind::Sms,
            address_hash: address::hash(&secret, ChannelKind::Sms, phone_number),
            address_mask: "+46…67".into(),
            kind: SuppressionKind::Manual,
            category: None,
            brand: None,
            except: Vec::new(),
            sender: None,
            since: UnixMs(0),
            until: None,
            origin: "key_1".into(),
            note: None,
            people: Default::default(),
        };
        let owner = Owner { tenant: "default".into(), environment: "live".into() };
        store.put_suppression(&owner, &entry).await.unwrap();
        store.close().await;
    });
}

#[test]
fn a_waiting_sms_is_suppressed_by_an_entry_for_its_unnormalised_number() {
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), "", &[]);
    let pause = server.post("/v1/pauses", "pause", &json!({"what": "class", "name": "receipt"}));
    let [ann_id, bob_id] = [ANN_PHONE, "+46701234568"].map(|to| server.send(to, &sms_request("receipt", to, "Hello")));
    server.stop();
    suppress_unnormalised_number(&server, "+460701234567");
    server.restart("");
    server.call("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
    expect_final_state(&server, &ann_id, "suppressed");
    expect_final_state(&server, &bob_id, "accepted");
}
