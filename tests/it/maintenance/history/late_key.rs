//! An installation without an encryption key needs one for history.

use serde_json::json;

use super::Installation;

const PROVIDER: &str = "/v1/settings/providers/main";

#[test]
fn a_key_that_is_added_later_recovers_what_was_stored_without_it() {
    let mut app = Installation::start();
    app.server.put(PROVIDER, &json!({"kind": "chat", "telegram_token": "123456:token"}));
    app.server.put("/v1/preferences/ann", &json!({"every": {"sms": false}}));
    app.server.post("/v1/suppressions", "-", &json!({"channel": "email", "address": "bob@example.com"}));
    let read =
        |app: &Installation| [PROVIDER, "/v1/preferences/ann", "/v1/suppressions"].map(|path| app.server.get(path));
    let expected = read(&app);

    app.server.restart(&app.encrypted_config());
    app.wait_until_mirrored();
    app.lose_redis_and_restore();
    assert_eq!(read(&app), expected);
}
