//! Alert targets and their providers in the stored settings.

use std::process::Command;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::smtp_stub::SmtpStub;
use rustix::process::Signal;
use serde_json::json;
use tokio::runtime::Runtime;

use super::{MAIN, PASSWORD, delete, email, outcome, smtp_provider, start, start_mail_server};
use crate::server::LiveServer;

const OPS: &str = "/v1/settings/alerts.to/ops";

fn subjects(server: &LiveServer, stub: &SmtpStub, count: usize) -> Vec<String> {
    let messages = server.runtime.block_on(stub.wait_for_messages(count));
    messages.iter().filter_map(|message| message.header("Subject")).collect()
}

fn run_cli(server: &LiveServer, args: &str) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_belfry"));
    command.current_dir(server.dir.path()).args(args.split(' '));
    command.envs([
        ("BELFRY_CONFIG", "belfry.toml"),
        ("BELFRY_SERVER", &server.url()),
        ("BELFRY_API_KEY", crate::server::KEY),
    ]);
    belfry_test_support::programs::stdout_of(&mut command)
}

#[test]
fn slow_a_stored_target_is_told_of_expired_messages_and_of_a_store_outage() {
    let redis = RedisServer::start_default();
    let store_config = redis.store_config();
    let config = "[alerts]\ninterval = '100ms'\nafter = '2s'\n";
    let mut server = LiveServer::start_with_store(Runtime::new().unwrap(), &store_config, config);
    let stub = start_mail_server(&server, PASSWORD);
    server.put(MAIN, &smtp_provider(&stub, PASSWORD));
    run_cli(&server, "settings set alerts.to.ops provider=main address=ops@example.com");
    server.restart(config);
    assert!(run_cli(&server, "alerts test").contains("sent"));

    server.post("/v1/pauses", "-", &json!({"what": "group", "name": "held"}));
    let mut request = email("ann@example.com");
    request["group"] = json!("held");
    request["expires_at"] = json!((jiff::Timestamp::now() + jiff::SignedDuration::from_secs(3)).to_string());
    assert_eq!(outcome(&server, &server.send("late", &request)), "expired by main");
    assert_eq!(subjects(&server, &stub, 2), ["[Belfry] warning: test", "[Belfry] warning: expired main"]);

    redis.signal(Signal::STOP);
    let subject = subjects(&server, &stub, 3).pop();
    redis.signal(Signal::CONT);
    assert_eq!(subject.unwrap(), "[Belfry] critical: store_away");
    assert!(stub.messages().iter().all(|message| message.to == ["ops@example.com"]));
}

#[test]
fn a_target_and_the_status_command_are_told_of_a_key_that_expires() {
    let server = start("[alerts]\ninterval = '100ms'\nafter = '100ms'\n");
    let stub = start_mail_server(&server, PASSWORD);
    let expires_at = (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(47)).to_string();
    let key = server.post("/v1/keys", "-", &json!({"expires_at": expires_at}));
    server.put(MAIN, &smtp_provider(&stub, PASSWORD));
    server.put(OPS, &json!({"provider": "main", "address": "ops@example.com"}));
    let subject = format!("[Belfry] warning: api_key_expiring {}", key["id"].as_str().unwrap());
    assert_eq!(subjects(&server, &stub, 1), [subject]);
    assert!(run_cli(&server, "status").contains("1 API key expires within 2 days"));
    assert!(server.metrics().contains("\nbelfry_api_keys_expiring 1\n"));
}

#[test]
fn slow_a_target_is_validated_hides_its_url_and_keeps_its_provider() {
    const CHAT_URL: &str = "https://hooks.slack.com/services/T1/B1/s3cret";
    let server = start("");
    server.put("/v1/settings/providers/chats", &json!({"kind": "chat"}));
    server.put("/v1/settings/providers/bell", &json!({"kind": "inbox"}));
    for (body, pointer) in [
        (json!({"provider": "nobody", "address": CHAT_URL}), "/provider"),
        (json!({"provider": "bell", "address": CHAT_URL}), "/provider"),
        (json!({"provider": "chats"}), "/address"),
        (json!({"provider": "chats", "address": "general"}), "/address"),
        (json!({"provider": "chats", "address_file": "chat"}), "/address_file"),
    ] {
        let (status, problem) = server.call_with_retries("PUT", OPS, None, Some(&body));
        assert_eq!((status, &problem["errors"][0]["pointer"]), (422, &json!(pointer)), "{body}: {problem}");
    }
    server.put(OPS, &json!({"provider": "chats", "address": CHAT_URL}));
    server.put(OPS, &json!({"provider": "chats", "only_critical": true}));
    assert_eq!(server.get(OPS)["secrets"], json!(["address"]));
    assert!(!server.get("/v1/settings").to_string().contains("s3cret"));
    assert!(run_cli(&server, "settings export").contains("[alerts.to.ops]"));

    let (status, detail) = delete(&server, "/v1/settings/providers/chats");
    assert!(status == 409 && detail.contains("alerts.to.ops"), "{detail}");
    assert_eq!([delete(&server, OPS).0, delete(&server, "/v1/settings/providers/chats").0], [204, 204]);
}

#[test]
fn a_target_in_the_file_can_use_a_stored_provider() {
    let target = |address: &str| format!("[alerts.to.ops]\nprovider = 'main'\naddress = '{address}'\n");
    let mut server = start(&target("ops@example.com"));
    let warns = |server: &LiveServer| server.get("/v1/settings")["warnings"].to_string().contains("gets no alerts");
    assert!(warns(&server));
    let stub = start_mail_server(&server, PASSWORD);
    server.put(MAIN, &smtp_provider(&stub, PASSWORD));
    assert!(!warns(&server));
    assert_eq!(server.post(&format!("{OPS}/test"), "-", &json!({}))["ok"], true);
    assert_eq!(subjects(&server, &stub, 1), ["[Belfry] warning: test"]);
    assert_eq!(delete(&server, MAIN), (409, "providers.main is in use by alerts.to.ops.".into()));

    // A mistake in the target stops no mail.
    assert!(server.try_reload(&target("nobody")).is_err());
    server.restart(&target("nobody"));
    assert_eq!(server.post(&format!("{OPS}/test"), "-", &json!({}))["ok"], false);
    assert_eq!(outcome(&server, &server.send("k", &email("ann@example.com"))), "accepted by main");
}
