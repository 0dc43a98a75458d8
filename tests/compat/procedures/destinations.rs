//! A destination across a missing key, a key rotation, a store copy and a year. Chat has no provider here, so messages go
//! to the outbox.

use serde_json::{Value, json};

use super::copy::{COPY, prepare};
use super::{NEW_KEY, OLD_KEY, TODAY, open, set_keys};
use crate::api::{Api, expect_str};
use crate::installation::Store;
use crate::wait::wait_for;

fn count_missing_keys(api: &Api) -> u64 {
    let metrics = api.metrics();
    metrics.lines().find_map(|line| line.strip_prefix("belfry_encryption_key_missing_total ")?.parse().ok()).unwrap()
}

#[test]
fn a_schedule_reaches_a_destination_after_every_procedure() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    api.call("PUT /v1/recipients/zoe", json!({"email": "zoe@example.com"}));
    api.call("PUT /v1/recipients/zoe/destinations/team", json!({"chat": "https://chat.invalid/s3cret"}));
    let request = |channel: &str| {
        let content = json!({"subject": "Hi", "text": "Hello"});
        json!({"class": "receipt", "to": {"recipient": "zoe"}, "channels": [channel], "content": content})
    };
    api.call(
        "PUT /v1/schedules/yearly",
        json!({"cron": "0 9 10 1 *", "time_zone": "UTC", "notification": request("chat")}),
    );
    let notification = json!({"class": "receipt", "channels": ["chat"], "content": {"text": "News"}});
    let draft = json!({"name": "news", "notification": notification});
    let draft = api.with_idempotency_key("destinations").call("POST /v1/broadcasts", draft);
    let broadcast = format!("/v1/broadcasts/{}", expect_str(&draft["id"]));
    let upload = api.request(&format!("PUT {broadcast}/audience")).header("content-type", "text/csv");
    upload.body("id,recipient\n1,zoe\n").send().unwrap().error_for_status().unwrap();

    set_keys(&installation, &[NEW_KEY]);
    let api = installation.restart();
    api.call("PUT /v1/recipients/yan/destinations/team", json!({"chat": "slack:C1"}));
    let items = [("zoe", "chat"), ("zoe", "email"), ("yan", "chat")].map(|(recipient, channel)| {
        let mut item = request(channel);
        item["key"] = format!("{recipient}-{channel}").into();
        item["to"]["recipient"] = recipient.into();
        item
    });
    let results = &api.call("POST /v1/notifications/batch", json!({"items": items}))["data"];
    assert_eq!([0, 1, 2].map(|index| results[index]["status"].clone()), [503, 202, 202], "{results}");
    assert!(results[0]["problem"]["errors"][0].to_string().contains("encryption key is missing"), "{results}");
    let earlier_count = count_missing_keys(&api);
    api.call(&format!("POST {broadcast}/start"), Value::Null);
    wait_for("the vault and the broadcast to report the key", || {
        (count_missing_keys(&api) >= earlier_count + 2).then_some(()).ok_or_else(String::new)
    });
    assert!(installation.log().iter().all(|line| line["verb"] != "walk"), "a missing key is not an outage");

    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    let api = installation.restart();
    api.wait_for_messages("destination:zoe/team", 1);
    api.call("DELETE /v1/outbox", Value::Null);
    installation.run("store reencrypt", &[0]);
    installation.stop();
    set_keys(&installation, &[NEW_KEY]);
    prepare(&mut installation, |installation| installation.store = Store::Redis);
    installation.run(COPY, &[0]);
    installation.stop();
    installation.start("2027-01-10T09:00:00Z").wait_for_messages("destination:zoe/team", 1);
}
