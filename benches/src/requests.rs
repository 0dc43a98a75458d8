//! The notifications that the benchmarks send.

use std::sync::LazyLock;

use serde_json::{Value, json};

use crate::report::utc_midnight;

/// Size of a webhook's body, as compact JSON.
const BODY_BYTES: usize = 500;

fn filler_text(repeat_count: usize) -> String {
    "Your order has left our warehouse and will be with you in two to three working days. ".repeat(repeat_count)
}

/// Builds the request for a webhook of [`BODY_BYTES`] to `address`, which is a URL or names an endpoint.
pub(crate) fn webhook_request(class: &str, address: &str, number: usize) -> Value {
    let order = format!("order-{number}");
    let mut body = json!({"event": class, "order": order, "text": ""});
    let filler_length = BODY_BYTES - body.to_string().len();
    body["text"] = filler_text(6)[..filler_length].into();
    json!({"class": class, "to": {"webhook": address}, "channels": ["webhook"], "content": {"webhook": body},
        "reference": order})
}

/// Builds the request for a plain text email.
pub(crate) fn email_request(number: usize) -> Value {
    json!({"class": "receipt", "to": {"email": format!("customer{number}@example.com")}, "channels": ["email"],
        "content": {"subject": format!("Your order {number} is on its way"), "text": filler_text(3)},
        "reference": format!("order-{number}")})
}

/// Builds the request for an email from `template`, which takes the data of the built-in receipt.
pub(crate) fn receipt_request(template: &str, number: usize) -> Value {
    let mut data: Value =
        serde_json::from_str(include_str!("../../templates/receipt/sample.json")).expect("the sample is valid JSON");
    data["order"] = format!("A-{number}").into();
    json!({"class": "receipt", "to": {"email": format!("customer{number}@example.com")}, "template": template, "data": data})
}

/// Schedules a request so late that it is never sent during the benchmark.
pub(crate) fn scheduled(mut request: Value) -> Value {
    request["send_at"] = due_in_a_month().into();
    request
}

/// Returns a due time 30 days from now, at day precision.
pub(crate) fn due_in_a_month() -> &'static str {
    static DUE_AT: LazyLock<String> = LazyLock::new(|| utc_midnight(30));
    &DUE_AT
}
