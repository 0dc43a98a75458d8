//! The unsubscribe link at the end of an email whose author cannot place it.

use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::LiveServer;

#[test]
fn inline_content_and_built_in_templates_show_the_link_once() {
    // The default folder is this repository's, in which the built-in templates would count as the operator's own.
    let empty = tempfile::tempdir().unwrap();
    let config = format!("[templates]\npath = '{}'\n", empty.path().display());
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    let html = json!({"subject": "Sale", "html": "<html><BODY><p>Buy</p></BODY></html>"});
    let own_header =
        json!({"subject": "Sale", "text": "Buy", "headers": {"List-Unsubscribe": "<https://shop.example/x>"}});
    let comment = json!({"author": "Bob", "title": "Plan", "text": "Yes", "url": "https://shop.example/7"});
    for (name, class, mut request, expected) in [
        ("text", "marketing", json!({"content": {"subject": "Sale", "text": "Buy"}}), [1, 0]),
        ("html", "marketing", json!({"content": html}), [1, 1]),
        ("welcome", "marketing", json!({"template": "welcome"}), [1, 1]),
        ("comment", "marketing", json!({"template": "comment", "data": comment}), [1, 1]),
        ("own", "marketing", json!({"content": own_header}), [0, 0]),
        ("receipt", "receipt", json!({"content": html}), [0, 0]),
    ] {
        request["class"] = class.into();
        request["to"] = json!({"email": format!("{name}@example.com")});
        server.send(name, &request);
        let email = server.get(&format!("/v1/outbox?to={name}%40example.com&wait=30"))["messages"][0]["message"].take();
        assert_eq!(email["kind"], "email", "{name}: {email}");
        let count = |part: &Value| part.as_str().unwrap_or_default().matches("Unsubscribe").count();
        assert_eq!([count(&email["text"]), count(&email["html"])], expected, "{name}: {email}");
        assert!(
            name != "html" || email["html"].as_str().unwrap().ends_with("Unsubscribe</a></p></BODY></html>"),
            "{email}"
        );
    }
}
