//! The Slack app, through the API of a running server.

mod collapse;
mod connecting;
mod contract;
mod sending;

use belfry_test_support::http_stub::{HttpStub, PendingRequest};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::LiveServer;
use crate::sms::expect_final_state;

const CONNECTION: &str = "/v1/brands/acme/connections/slack";
const SCOPES: &str = "chat:write,channels:history,groups:read,users:read.email,im:history";
const POST: &str = "chat.postMessage";

/// A server whose brand `acme` is connected to a mock Slack.
struct Fixture {
    server: LiveServer,
    slack: HttpStub,
    /// Receives events and incoming webhooks.
    receiver: HttpStub,
}

impl Fixture {
    fn start() -> Self {
        Self::with_settings("channel_per_minute = 0\nworkspace_per_minute = 0")
    }

    fn with_settings(settings: &str) -> Self {
        let runtime = Runtime::new().unwrap();
        let [slack, receiver] = [(); 2].map(|()| HttpStub::start(&runtime));
        let config = config(&slack.url, &receiver.url) + settings;
        let files = [("secret", "s3cret"), ("key", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")];
        let fixture = Self { server: LiveServer::start(runtime, &config, &files), slack, receiver };
        fixture.connect("acme", SCOPES);
        fixture
    }

    /// Makes an API request while `answer` plays Slack.
    fn during<T: Send>(&self, request: impl FnOnce(&LiveServer) -> T + Send, answer: impl FnOnce()) -> T {
        let server = &self.server;
        std::thread::scope(|scope| {
            let response = scope.spawn(move || request(server));
            answer();
            response.join().unwrap()
        })
    }

    fn connect(&self, brand: &str, scopes: &str) {
        self.server.put(&format!("/v1/brands/{brand}"), &json!({"name": brand}));
        let path = CONNECTION.replace("acme", brand);
        self.during(
            |server| server.put(&path, &json!({"token": format!("xoxb-{brand}")})),
            || self.accept_token(brand, scopes),
        );
    }

    fn accept_token(&self, team: &str, scopes: &str) {
        let body = json!({"ok": true, "team": team, "team_id": format!("T{team}")});
        self.expect("auth.test").respond_with(200, &[("x-oauth-scopes", scopes)], &body.to_string());
    }

    #[track_caller]
    fn expect(&self, method: &str) -> PendingRequest {
        let request = self.slack.next_request();
        assert_eq!(request.request_line, format!("POST /api/{method}"), "{}", request.body);
        request
    }

    fn send(&self, key: &str, brand: &str, target: &str) -> String {
        self.server.send(key, &message(brand, target))
    }

    /// Lets the next post succeed, and returns the delivery of notification `id`.
    #[track_caller]
    fn accept_post(&self, id: &str) -> Value {
        self.expect(POST).respond(200, &posted());
        expect_final_state(&self.server, id, "accepted")
    }

    fn wait_until_deferred(&self, id: &str) -> Value {
        self.server.wait_for_deliveries(id, "it is deferred", |delivery| delivery["state"] == "deferred")["deliveries"]
            [0]
        .take()
    }

    fn test_key(&self) -> String {
        let request = json!({"name": "test", "environment": "test", "can": ["send", "read", "templates"]});
        self.server.post("/v1/keys", "key", &request)["key"].as_str().unwrap().to_owned()
    }
}

/// Ends in the section of the Slack app.
fn config(slack: &str, receiver: &str) -> String {
    format!(
        "[classes.receipt]\nretry = {{ base = '10ms', cap = '100ms' }}\n[channels.chat]\nproviders = ['hooks', 'slack']\n\
         [classes.transactional]\nguarantee = 'at_most_once'\nresend_limit = 0\nretry.base = '10ms'\n\
         [providers.hooks]\nkind = 'chat'\norigins.slack = ['{receiver}']\n\
         [transports.t]\nurl = '{receiver}'\ncredentials_file = '{{dir}}/key'\n\
         [sinks.o]\ntransport = 't'\nevents = ['connection']\n\
         [providers.slack]\nkind = 'slack_app'\nurl = '{slack}'\nclient_id = '1.2'\n\
         client_secret_file = '{{dir}}/secret'\n"
    )
}

fn message(brand: &str, target: &str) -> Value {
    json!({"class": "receipt", "brand": brand, "to": {"chat": format!("slack:{target}")}, "channels": ["chat"],
        "content": {"text": "<!channel> & ö"}})
}

fn posted() -> Value {
    json!({"ok": true, "channel": "C1", "ts": "1.1"})
}

fn error(name: &str) -> Value {
    json!({"ok": false, "error": name})
}

/// Returns a history that holds the message of `post`.
fn history_with(post: &PendingRequest) -> Value {
    let metadata: Value = serde_json::from_str(&post.form()["metadata"]).unwrap();
    json!({"ok": true, "messages": [{"ts": "9.9", "text": "Lunch?"}, {"ts": "2.2", "metadata": metadata}]})
}
