//! A test server connected to simulators of all three push platforms.

use std::time::{SystemTime, UNIX_EPOCH};

use belfry_test_support::apns_sim::provider_token::SimKey;
use belfry_test_support::apns_sim::{ApnsSim, ApnsSimOptions, START_TIME_SECS};
use belfry_test_support::fcm_sim::FcmSim;
use belfry_test_support::web_push_sim::{AlpnProtocol, PushService};
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use crate::server::LiveServer;

const TOPIC: &str = "com.example.shop";
pub const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(60);

pub struct PushFixture {
    pub server: LiveServer,
    pub apns: ApnsSim,
    pub fcm: FcmSim,
    pub web_push: PushService,
}

pub fn now_ms() -> i64 {
    i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap()
}

fn new_runtime() -> Runtime {
    Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap()
}

/// Returns the configuration of the three push channels and the APNs provider, which uses the key file `apns_key_file`
/// and the response timeout `apns_timeout`.
fn base_config(apns: &ApnsSim, apns_key_file: &str, apns_timeout: &str) -> String {
    let url = apns.url();
    format!(
        "[channels.apns]\nproviders = [\"ios\"]\n[channels.fcm]\nproviders = [\"android\"]\n\
         [channels.web_push]\nproviders = [\"web\"]\n\
         [providers.ios]\nkind = \"apns\"\ntopic = \"{TOPIC}\"\nteam_id = \"TEAM000001\"\nkey_id = \"KEY0000001\"\n\
         key_file = \"{{dir}}/{apns_key_file}\"\nca_file = \"{{dir}}/apns.pem\"\nurl = \"{url}\"\ntimeouts = {{ response = \"{apns_timeout}\" }}\n\
         [classes.transactional.retry]\nbase = \"50ms\"\ncap = \"100ms\"\n"
    )
}

impl PushFixture {
    pub fn new() -> Self {
        Self::with_apns_timeout("60s")
    }

    pub fn with_apns_timeout(apns_timeout: &str) -> Self {
        Self::start_with(apns_timeout, LiveServer::start)
    }

    /// Starts with further sections of configuration.
    pub fn with_sections(sections: &str) -> Self {
        Self::start_with("60s", |runtime, config, files| {
            LiveServer::start(runtime, &format!("{config}{sections}"), files)
        })
    }

    /// Starts with a store file that survives a restart.
    pub fn persistent() -> Self {
        Self::start_with("60s", LiveServer::start_persistent)
    }

    pub fn restart(&mut self) {
        // The new process generates its own provider token, and APNs rejects a new token within 20 minutes of the
        // previous one.
        self.apns.advance_clock(std::time::Duration::from_secs(20 * 60));
        self.server.restart(&format!(
            "{}{}",
            base_config(&self.apns, "right.p8", "60s"),
            Self::fcm_and_web_push_config(&self.fcm)
        ));
    }

    fn start_with(apns_timeout: &str, start_server: impl FnOnce(Runtime, &str, &[(&str, &str)]) -> LiveServer) -> Self {
        let runtime = new_runtime();
        let key = SimKey::new("TEAM000001", "KEY0000001");
        let wrong_key = SimKey::new("TEAM000001", "KEY0000001");
        let options = ApnsSimOptions::new(std::slice::from_ref(&key), &[TOPIC]);
        let (apns, fcm, web_push) = runtime.block_on(async {
            let web_push = PushService::start(AlpnProtocol::Http2, now_ms()).await;
            (ApnsSim::start(options).await, FcmSim::start().await, web_push)
        });
        let clock_offset = std::time::Duration::from_secs(u64::try_from(now_ms() / 1000 - START_TIME_SECS).unwrap());
        apns.advance_clock(clock_offset);
        fcm.advance_clock(clock_offset);
        let vapid = belfry_providers::web_push::vapid::generate();
        let vapid_pem = secrecy::ExposeSecret::expose_secret(&vapid.pem).to_owned();
        let files = [
            ("right.p8", key.pem.as_str()),
            ("wrong.p8", wrong_key.pem.as_str()),
            ("apns.pem", apns.tls().ca_pem.as_str()),
            ("firebase.json", &fcm.key_file()),
            ("fcm.pem", &fcm.ca_pem),
            ("vapid.pem", &vapid_pem),
            ("web.pem", &web_push.ca_pem),
        ];
        let other_providers = Self::fcm_and_web_push_config(&fcm);
        let server = start_server(
            runtime,
            &format!("{}{other_providers}", base_config(&apns, "right.p8", apns_timeout)),
            &files,
        );
        Self { server, apns, fcm, web_push }
    }

    fn fcm_and_web_push_config(fcm: &FcmSim) -> String {
        format!(
            "[providers.android]\nkind = \"fcm\"\nservice_account_file = \"{{dir}}/firebase.json\"\nurl = \"{}\"\n\
             ca_file = \"{{dir}}/fcm.pem\"\n\
             [providers.web]\nkind = \"web_push\"\nvapid_key_file = \"{{dir}}/vapid.pem\"\nsubject = \"mailto:a@b.example\"\n\
             ca_file = \"{{dir}}/web.pem\"\nallow_internal = true\n",
            fcm.url()
        )
    }

    pub fn vapid_public_key(&self) -> String {
        let pem = std::fs::read_to_string(self.server.dir.path().join("vapid.pem")).unwrap();
        belfry_providers::web_push::vapid::public_key_from_pem(&pem).unwrap()
    }

    pub fn reload_with_apns_key(&self, apns_key_file: &str) {
        self.server.reload(&format!(
            "{}{}",
            base_config(&self.apns, apns_key_file, "60s"),
            Self::fcm_and_web_push_config(&self.fcm)
        ));
    }

    pub fn register_apns_device(&self, recipient: &str, device: &str, token: &str) {
        let path = format!("/v1/recipients/{recipient}/devices/{device}");
        self.server.put(&path, &json!({"kind": "apns", "token": token, "app": TOPIC}));
    }

    pub fn device(&self, recipient: &str, device: &str) -> Value {
        self.server.get(&format!("/v1/recipients/{recipient}/devices/{device}"))
    }

    /// Sends a push to a stored recipient and returns the notification id.
    pub fn push(&self, key: &str, recipient: &str) -> String {
        self.server.send(key, &push_request(&json!({ "recipient": recipient })))
    }

    /// Sends a push to devices given inline in the request and returns the notification id.
    pub fn push_to(&self, key: &str, devices: &Value) -> String {
        self.server.send(key, &push_request(&json!({ "devices": devices })))
    }

    pub fn apns_request_tokens(&self) -> Vec<String> {
        self.apns.requests().into_iter().map(|request| request.token).collect()
    }
}

pub fn push_request(to: &Value) -> Value {
    json!({"class": "transactional", "to": to, "channels": ["push"],
        "content": {"push": {"title": "Shipped", "body": "Order 42", "data": {"order": "42"}}}})
}

pub fn hex_token(byte: u8) -> String {
    format!("{byte:02x}").repeat(32)
}

pub fn delivery_states(notification: &Value) -> Vec<&str> {
    notification["deliveries"].as_array().unwrap().iter().map(|delivery| delivery["state"].as_str().unwrap()).collect()
}
