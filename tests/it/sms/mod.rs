//! End-to-end SMS tests through the HTTP API of a running server.

mod account_errors;
mod failover;
mod http_sms;
mod phone_numbers;
mod recipes;
mod replies;
mod required;
mod routes;
mod twilio;
pub(crate) mod twilio_app;

use serde_json::{Value, json};

use crate::server::LiveServer;

const ANN_PHONE: &str = "+46701234567";

fn sms_request(class: &str, to: &str, text: &str) -> Value {
    json!({"class": class, "to": {"phone": to}, "channels": ["sms"], "content": {"sms": text}})
}

/// Waits for the notification to end, asserts that its first delivery is in `state`, and returns that delivery.
pub(crate) fn expect_final_state(server: &LiveServer, id: &str, state: &str) -> Value {
    let delivery = server.wait_until_terminal(id)["deliveries"][0].take();
    assert_eq!(delivery["state"], state, "{delivery}");
    delivery
}
