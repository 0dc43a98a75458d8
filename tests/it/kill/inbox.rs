//! At-most-once inbox messages across a kill.

use std::time::Duration;

use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use belfry_test_support::wait::wait_until;
use serde_json::json;

use super::server::ServerDir;

const TIMEOUT: Duration = Duration::from_secs(60);
const MESSAGE_COUNT: usize = 100;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn smoke_every_interrupted_message_arrives_once_and_takes_one_slot_of_its_cap() {
    let stub = SmtpStub::start(SmtpScript::default()).await;
    let config = format!(
        "caps = ['all']\n[caps.all]\nper = 'recipient'\nlimit = {MESSAGE_COUNT}\nwindow = '1d'\non_limit = 'suppress'\n\
         [channels.inbox]\nproviders = ['bell']\n[providers.bell]\nkind = 'inbox'\n"
    );
    let server_dir = ServerDir::new(stub.address(), &config);
    let server = server_dir.start();
    let mut client = server.client();
    let pause = client.post("/v1/pauses", "pause", &json!({"what": "all"})).unwrap().json();
    let request = json!({"class": "marketing", "to": {"recipient": "ann"}, "channels": ["inbox"], "content": {"push": {"title": "T"}}});
    let ids: Vec<_> = (0..MESSAGE_COUNT)
        .map(|key| client.post("/v1/notifications", &key.to_string(), &request).unwrap().json()["id"].take())
        .collect();
    client.delete(&format!("/v1/pauses/{}", pause["id"].as_str().unwrap())).unwrap();
    // Writes to one inbox are serial, so many calls are in progress when the first one ends.
    wait_until("a message arrives", TIMEOUT, || {
        (client.get("/v1/inbox/ann?limit=1").unwrap().json()["unread"] != 0).then_some(())
    });
    server.kill();

    let server = server_dir.start();
    let mut client = server.client();
    for id in ids {
        let path = format!("/v1/notifications/{}", id.as_str().unwrap());
        wait_until("the message is accepted", TIMEOUT, || {
            (client.get(&path).unwrap().json()["state"] == "accepted").then_some(())
        });
    }
    assert_eq!(client.get("/v1/inbox/ann").unwrap().json()["unread"], MESSAGE_COUNT);
}
