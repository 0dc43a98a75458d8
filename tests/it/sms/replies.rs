//! Answers to an SMS, from Twilio's callback to a sink.

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::policy::recent_sends::RecentSends;
use belfry_domain::UnixMs;
use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::twilio_app::{AUTH_TOKEN, CODE_SENDER, MAIN_SENDER, PUBLIC_URL, TwilioApp, compute_signature};
use super::{ANN_PHONE, expect_final_state, sms_request};
use crate::concurrently::for_each_concurrently;
use crate::events::schema::assert_documented;

const BOB_PHONE: &str = "+46707654321";
const SQLITE: &str = "store.sqlite.path = '{dir}/belfry.db'\n";

/// Two tenants, whose sinks refuse everything until [`Self::publish`].
struct Replies {
    app: TwilioApp,
    other_key: String,
    broken_sink: ApiStub,
}

impl Replies {
    /// No sink is configured until [`Self::add_sinks`].
    fn start(store_config: &str) -> Self {
        let app = TwilioApp::start(Some(store_config));
        std::fs::write(app.server.dir.path().join("sink"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
        let key = app.server.post("/v1/keys", "-", &json!({"name": "other", "tenant": "other"}));
        let other_key = key["key"].as_str().unwrap().to_owned();
        Self { app, other_key, broken_sink: ApiStub::start([ApiReply::text(503, "")]) }
    }

    fn add_sinks(mut self) -> Self {
        self.restart_with_sinks(&self.broken_sink.url.clone());
        self
    }

    fn restart_with_sinks(&mut self, url: &str) {
        self.app.server.restart(&format!(
            "{}[transports.t]\nurl = '{url}'\ncredentials_file = '{{dir}}/sink'\n\
             [sinks.own]\ntransport = 't'\nevents = ['reply']\n\
             [sinks.others]\ntransport = 't'\nevents = ['reply']\ntenant = 'other'\n",
            self.app.config
        ));
    }

    fn submit(&self, reference: &str, to: &Value) -> String {
        let mut request = sms_request("receipt", ANN_PHONE, "Reply C to confirm");
        (request["to"], request["reference"]) = (to.clone(), json!(reference));
        self.app.server.send(reference, &request)
    }

    fn send(&self, reference: &str, to: &Value) -> String {
        let id = self.submit(reference, to);
        self.app.accept_next(reference);
        expect_final_state(&self.app.server, &id, "accepted");
        id
    }

    fn send_as_other_tenant(&self, class: &str, phone: &str) {
        let (key, request) = (format!("{class}{phone}"), sms_request(class, phone, "Hello"));
        let call = |method, path: &str, body| self.app.server.call_with_api_key(&self.other_key, method, path, body);
        let (status, response) = call("POST", "/v1/notifications", (Some(&key), Some(&request)));
        assert_eq!(status, 202, "{response}");
        self.app.accept_next("SM0");
        let path = format!("/v1/notifications/{}", response["id"].as_str().unwrap());
        wait_until("it is sent", Duration::from_secs(60), || {
            (call("GET", &path, (None, None)).1["state"] == "accepted").then_some(())
        });
    }

    /// Backdates every tenant's recorded sends to the number that the notification went to.
    fn age_sends(&self, id: &str, days: u64) {
        let server = &self.app.server;
        let delivery = expect_final_state(server, id, "accepted")["id"].as_str().unwrap().parse().unwrap();
        let deps = &server.app().admin.deps;
        server.runtime.block_on(async {
            let hash = deps.deliveries.load(vec![delivery]).await.unwrap().remove(0).address_hash;
            for mut send in RecentSends::load(&deps.vault, &hash, UnixMs(0)).await.unwrap().sends {
                send.at = send.at.minus(Duration::from_secs(days * 24 * 3_600));
                RecentSends::record(&deps.vault, &hash, send).await.unwrap();
            }
        });
    }

    fn reply(&self, sid: &str, from: &str, to: &str, text: &str) {
        let url = format!("{PUBLIC_URL}/v1/receipts/texts");
        let form = [("MessageSid", sid), ("To", to), ("From", from), ("Body", text)];
        assert_eq!(self.app.post_callback(&url, &compute_signature(AUTH_TOKEN, &url, &form), &form), 204);
    }

    /// Each spelling of the number has its own page of the export.
    fn stored_texts(&self, phone: &str) -> Vec<Value> {
        let (mut texts, mut request) = (Vec::new(), json!({"addresses": [phone]}));
        loop {
            let (status, page) = self.app.server.call_with_retries("POST", "/v1/exports", None, Some(&request));
            assert_eq!(status, 200, "{page}");
            texts.extend(page["replies"].as_array().into_iter().flatten().map(|reply| reply["text"].clone()));
            let Some(cursor) = page.get("next_cursor") else { return texts };
            request["cursor"] = cursor.clone();
        }
    }

    /// Restarts with working sinks, and returns all that they get, ordered by text.
    fn publish(&mut self) -> Vec<Value> {
        let sink = ApiStub::start([ApiReply::text(200, "")]);
        self.restart_with_sinks(&sink.url);
        wait_until("the sinks are up to date", Duration::from_secs(60), || {
            let readiness = self.app.server.call("GET", "/readyz?verbose", None, None).1.to_string();
            (readiness.contains("\"own: lag 0\"") && readiness.contains("\"others: lag 0\"")).then_some(())
        });
        let mut events: Vec<Value> = sink.requests().iter().map(|request| request.json()).collect();
        events.sort_by_key(|event| event["data"]["text"].to_string());
        events
    }
}

fn summaries(events: &[Value]) -> Value {
    events.iter().map(|event| json!([event["source"], event["data"]["text"], event["data"]["reference"]])).collect()
}

#[test]
fn slow_a_reply_survives_a_restart_and_is_published_once_with_the_last_message_that_arrived() {
    let redis = RedisServer::start_default();
    let stores = [SQLITE.to_owned(), redis.store_config()];
    for_each_concurrently(stores, |store| {
        let mut replies = Replies::start(&store).add_sinks();
        let ann = json!({"recipient": "ann", "phone": ANN_PHONE});
        replies.send("booking-1", &ann);
        let answered = replies.send("booking-2", &ann);
        let refused = replies.submit("booking-3", &ann);
        replies.app.twilio.next_request().respond(400, &json!({"code": 21617}));
        expect_final_state(&replies.app.server, &refused, "failed");
        replies.reply("SM1", ANN_PHONE, MAIN_SENDER, "C, see you on Thursday");
        replies.send("booking-4", &ann);
        replies.reply("SM1", ANN_PHONE, MAIN_SENDER, "C, see you on Thursday");
        assert_eq!(replies.stored_texts(ANN_PHONE), ["C, see you on Thursday"]);
        for file in std::fs::read_dir(replies.app.server.dir.path()).unwrap() {
            let bytes = std::fs::read(file.unwrap().path()).unwrap_or_default();
            assert!(!bytes.windows(8).any(|window| window == b"Thursday"));
        }

        let events = replies.publish();
        assert_eq!(summaries(&events), json!([["/belfry/default/live", "C, see you on Thursday", "booking-2"]]));
        let (event, data) = (&events[0], &events[0]["data"]);
        assert_eq!(json!([event["type"], event["subject"]]), json!(["belfry.reply.received", answered]));
        assert_eq!(
            json!([data["recipient"], data["channel"], data["from"], data["to"], data["keyword"]]),
            json!(["ann", "sms", ANN_PHONE, MAIN_SENDER, null])
        );
        replies.reply("SM1", ANN_PHONE, MAIN_SENDER, "C, see you on Thursday");
        assert_eq!(replies.stored_texts(ANN_PHONE), [""; 0], "a late repeat stores nothing");
        assert_eq!(replies.publish(), [""; 0]);
    });
}

#[test]
fn slow_a_reply_is_published_only_if_one_tenant_sent_to_the_number_from_that_sender() {
    const CY_PHONE: &str = "+46701111111";
    let replies = Replies::start(SQLITE);
    // Its sender is not recorded, as with a message that an earlier release sent.
    replies.send_as_other_tenant("code", CY_PHONE);
    let mut replies = replies.add_sinks();
    replies.reply("SM1", ANN_PHONE, MAIN_SENDER, "before any message");
    for (reference, phone) in [("ann", ANN_PHONE), ("bob", BOB_PHONE), ("cy", CY_PHONE)] {
        replies.send(reference, &json!({"phone": phone}));
    }
    replies.reply("SM1", ANN_PHONE, MAIN_SENDER, "before any message");
    replies.send_as_other_tenant("code", ANN_PHONE);
    replies.send_as_other_tenant("receipt", BOB_PHONE);
    replies.reply("SM2", ANN_PHONE, MAIN_SENDER, "a: to the shop");
    replies.reply("SM3", ANN_PHONE, CODE_SENDER, "b: to the other");
    replies.reply("SM4", BOB_PHONE, MAIN_SENDER, "to either");
    replies.reply("SM5", BOB_PHONE, CODE_SENDER, "to neither");
    replies.reply("SM6", CY_PHONE, MAIN_SENDER, "perhaps to either");
    assert_eq!(
        summaries(&replies.publish()),
        json!([["/belfry/default/live", "a: to the shop", "ann"], ["/belfry/other/live", "b: to the other", null]])
    );
}

#[test]
fn slow_a_keyword_still_acts_and_an_erasure_deletes_unpublished_replies() {
    let mut replies = Replies::start(SQLITE).add_sinks();
    replies.send("ann", &json!({"phone": ANN_PHONE}));
    replies.send("bob", &json!({"recipient": "bob", "phone": BOB_PHONE}));
    let suppression_count = || replies.app.server.get("/v1/suppressions")["data"].as_array().unwrap().len();
    replies.reply("SM1", ANN_PHONE, MAIN_SENDER, "Cancel");
    assert_eq!(suppression_count(), 1);
    replies.reply("SM2", ANN_PHONE, MAIN_SENDER, "Yes");
    assert_eq!(suppression_count(), 0);

    replies.reply("SM5", ANN_PHONE, MAIN_SENDER, "Stop by at five");
    assert_eq!(suppression_count(), 1);

    replies.reply("SM3", BOB_PHONE, MAIN_SENDER, "Forget me");
    assert_eq!(replies.stored_texts(BOB_PHONE), ["Forget me"]);
    let erasure = wait_until("the erasure ends", Duration::from_secs(60), || {
        let (_, erasure) = replies.app.server.call("POST", "/v1/erasures", None, Some(&json!({"recipient": "bob"})));
        (erasure["done"] == true).then_some(erasure)
    });
    assert_eq!(erasure["replies"], 1);
    replies.reply("SM3", BOB_PHONE, MAIN_SENDER, "Forget me");
    replies.reply("SM4", BOB_PHONE, MAIN_SENDER, "Really");
    let events = replies.publish();
    let keywords = Vec::from_iter(events.iter().map(|event| json!([event["data"]["text"], event["data"]["keyword"]])));
    assert_eq!(keywords, [json!(["Cancel", "stop"]), json!(["Stop by at five", "stop"]), json!(["Yes", "start"])]);
}

#[test]
fn a_reply_to_a_workflow_names_the_trigger_with_its_data() {
    let mut replies = Replies::start(SQLITE).add_sinks();
    let server = &replies.app.server;
    let step = json!({"name": "ask", "send": {"template": "order_shipped", "channels": ["sms"]}});
    server.put("/v1/workflows/ask", &json!({"class": "receipt", "steps": [step]}));
    let expected = ["booking-1", "booking-2"].map(|booking| {
        let data = json!({"order": booking});
        let request = json!({"to": {"recipients": [{"id": "ann", "phone": ANN_PHONE}]}, "data": data});
        let trigger = server.post("/v1/workflows/ask/trigger", booking, &request);
        replies.app.accept_next(booking);
        replies.reply(booking, ANN_PHONE, MAIN_SENDER, booking);
        json!([trigger["id"], data])
    });
    let events = replies.publish();
    let triggers = events.iter().map(|event| json!([event["data"]["trigger"], event["data"]["trigger_data"]]));
    assert_eq!(Vec::from_iter(triggers), expected);
    assert_documented("reply_event", &events[0]);
}

#[test]
fn slow_a_late_reply_has_no_subject_and_is_published_only_if_one_tenant_used_the_sender() {
    let mut replies = Replies::start(SQLITE).add_sinks();
    replies.app.server.put("/v1/brands/default", &json!({"name": "School"}));
    replies.send_as_other_tenant("receipt", BOB_PHONE);
    for (name, phone, days) in
        [("late", ANN_PHONE, 4), ("shared", BOB_PHONE, 4), ("timely", "+46701111111", 2), ("old", "+46702222222", 15)]
    {
        let id = replies.send(name, &json!({"recipient": name, "phone": phone}));
        replies.age_sends(&id, days);
        // A newer message from another sender neither takes the reply nor displaces the older send.
        replies.send_as_other_tenant("code", phone);
        replies.reply(name, phone, MAIN_SENDER, name);
    }
    assert_eq!(replies.stored_texts(ANN_PHONE), ["late"]);
    let events = replies.publish();
    assert_eq!(
        summaries(&events),
        json!([["/belfry/default/live", "late", null], ["/belfry/default/live", "timely", "timely"]])
    );
    let identity =
        |event: &Value| json!([event.get("subject").is_some(), event["data"]["recipient"], event["data"]["brand"]]);
    assert_eq!(identity(&events[0]), json!([false, "late", "default"]));
    assert_eq!(identity(&events[1]), json!([true, "timely", "default"]));
    let fields = |event: &Value| BTreeSet::from_iter(event["data"].as_object().unwrap().keys().cloned());
    assert_eq!(fields(&events[0]), fields(&events[1]));
    assert_documented("reply_event", &events[0]);
}

#[test]
fn a_delivery_event_names_the_brand_too() {
    let mut replies = Replies::start(SQLITE);
    let sink = ApiStub::start([ApiReply::text(200, "")]);
    replies.app.config += "[sinks.states]\ntransport = 't'\n";
    replies.restart_with_sinks(&sink.url);
    replies.app.server.put("/v1/brands/default", &json!({"name": "School"}));
    replies.send("ann", &json!({"phone": ANN_PHONE}));
    let event = wait_until("an event arrives", Duration::from_secs(60), || Some(sink.requests().first()?.json()));
    assert_eq!(event["data"]["brand"], "default");
}
