//! The Message-ID that a relay receives.

use belfry_domain::NotificationId;
use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::LiveServer;

fn config(relay: &SmtpStub) -> String {
    format!(
        "[classes.receipt.retry]\nbase = '50ms'\ncap = '100ms'\n\
         [channels.email]\nproviders = ['main']\n[providers.main]\nkind = 'smtp'\n\
         url = '{}'\nfrom = 'shop@example.com'\n",
        relay.url()
    )
}

fn email_request() -> Value {
    json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "Hello", "text": "Hello"}})
}

fn received_message_ids(relay: &SmtpStub) -> Vec<String> {
    relay.messages().iter().map(|email| email.header("Message-ID").unwrap()).collect()
}

fn v1_message_id(notification_id: &str, send_number: u32) -> String {
    format!("<{}@example.com>", notification_id.parse::<NotificationId>().unwrap().message_key_v1(send_number))
}

#[test]
fn a_resend_has_the_same_id_and_another_installation_has_its_own() {
    let runtime = Runtime::new().unwrap();
    let relay = runtime.block_on(SmtpStub::start(SmtpScript::default().once(SmtpStage::Dot, SmtpAction::Disconnect)));
    let [first_installation_ids, second_installation_ids] = [(); 2].map(|()| {
        let server = LiveServer::start_persistent(Runtime::new().unwrap(), &config(&relay), &[]);
        let id = server.send("order-1", &email_request());
        server.wait_until_terminal(&id);
        let record = server.get(&format!("/v1/notifications/{id}"));
        let message_id = format!("<{}@example.com>", record["deliveries"][0]["message_key"].as_str().unwrap());
        (id, message_id)
    });
    assert_eq!(first_installation_ids.0, second_installation_ids.0, "the key and the content are the same");
    assert_ne!(first_installation_ids.1, second_installation_ids.1);
    assert_eq!(
        received_message_ids(&relay),
        [first_installation_ids.1.clone(), first_installation_ids.1, second_installation_ids.1]
    );
}

#[test]
fn a_notification_keeps_the_message_id_format_that_it_was_accepted_with() {
    let runtime = Runtime::new().unwrap();
    let relay = runtime.block_on(SmtpStub::start(SmtpScript::default()));
    let mut server = LiveServer::start_persistent(runtime, &config(&relay), &[]);
    let old_id = server.send("old", &email_request());
    let delivery_id = server.wait_until_terminal(&old_id)["deliveries"][0]["id"].as_str().unwrap().to_owned();
    // Release 0.1 stored no version.
    let connection = rusqlite::Connection::open(server.dir.path().join("belfry.db")).unwrap();
    connection.execute("UPDATE notifications SET body = json_remove(body, '$.message_id_version')", []).unwrap();
    drop(connection);
    server.restart(&config(&relay));
    for (key, after_send) in [("second", 1), ("third", 2)] {
        server.post(&format!("/v1/deliveries/{delivery_id}/send-again"), key, &json!({"after_send": after_send}));
        server.wait_until_terminal(&old_id);
    }
    let new_id = server.send("new", &email_request());
    server.wait_until_terminal(&new_id);
    let message_ids = received_message_ids(&relay);
    assert_eq!(message_ids[1..3], [v1_message_id(&old_id, 2), v1_message_id(&old_id, 3)]);
    assert_ne!(message_ids[3], v1_message_id(&new_id, 1));
}

#[test]
fn a_request_retried_after_a_restore_keeps_its_message_id_unless_it_is_a_login_code() {
    let runtime = Runtime::new().unwrap();
    let relay = runtime.block_on(SmtpStub::start(SmtpScript::default()));
    let send_and_get_message_keys = |server: &LiveServer| {
        let code_request = json!({"recipient": "ann", "purpose": "login", "to": {"email": "ann@example.com"}});
        let code = server.post("/v1/codes", "login-1", &code_request);
        [server.send("order-1", &email_request()).as_str(), code["notification"]["id"].as_str().unwrap()].map(|id| {
            server.get(&format!("/v1/notifications/{id}"))["deliveries"][0]["message_key"].as_str().unwrap().to_owned()
        })
    };
    let original_server = LiveServer::start_persistent(Runtime::new().unwrap(), &config(&relay), &[]);
    let backup_path = original_server.dir.path().join("backup.db");
    let connection = rusqlite::Connection::open(original_server.dir.path().join("belfry.db")).unwrap();
    connection.execute("VACUUM INTO ?1", [backup_path.to_str().unwrap()]).unwrap();
    let [order_key, code_key] = send_and_get_message_keys(&original_server);
    let restored_server = LiveServer::start_with(Runtime::new().unwrap(), None, &config(&relay), |dir| {
        std::fs::copy(&backup_path, dir.path().join("belfry.db")).unwrap();
    });
    let [retried_order_key, retried_code_key] = send_and_get_message_keys(&restored_server);
    assert_eq!(order_key, retried_order_key);
    assert_ne!(code_key, retried_code_key);
}
