//! A Postgres that stops answering or is the wrong database, and a live store that is restored from a backup.

use std::fs;
use std::pin::pin;

use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use super::{Installation, TIMEOUT, email_to, id_of, path_of, record_exists};
use crate::escalation::final_states;
use crate::maintenance::run_cli_json;

/// Starts a proxy to a local port, and returns the proxy's port and a pause switch. While the switch is `true`,
/// connections stay open and nothing is forwarded.
pub(super) fn start_pausable_proxy(runtime: &Runtime, target_port: u16) -> (u16, watch::Sender<bool>) {
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let (port, (pause_sender, is_paused)) = (listener.local_addr().unwrap().port(), watch::channel(false));
    runtime.spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(forward(client, target_port, is_paused.clone()));
        }
    });
    (port, pause_sender)
}

async fn forward(mut client: TcpStream, target_port: u16, mut is_paused: watch::Receiver<bool>) {
    let Ok(mut server) = TcpStream::connect(("127.0.0.1", target_port)).await else { return };
    let mut copy = pin!(tokio::io::copy_bidirectional(&mut client, &mut server));
    loop {
        let may_forward = !*is_paused.borrow_and_update();
        tokio::select! {
            biased;
            change = is_paused.changed() => if change.is_err() { return },
            _ = &mut copy, if may_forward => return,
        }
    }
}

#[test]
fn sending_and_escalation_continue_while_postgres_hangs() {
    let mut app = Installation::start();
    let (port, is_hung) = start_pausable_proxy(&app.server.runtime, app.postgres.port());
    app.server.restart(&format!(
        "[classes.security.escalation]\nfirst = 'push'\nthen = [{{ after = '1h', unless = 'seen', channel = 'sms' }}]\n\
         [history]\nurl = 'postgres://postgres@127.0.0.1:{port}/postgres'\nmove_after = '0s'\n"
    ));
    let (server, request) = (&app.server, email_to("ann", ""));
    let moved_record = app.send("moved", &request);
    app.wait_until_all_moved();

    is_hung.send_replace(true);
    // On a busy machine, the wait for Postgres can use up the request's own deadline.
    let partial_response = wait_until("the duplicate is answered", TIMEOUT, || {
        let (status, response) = server.call("POST", "/v1/notifications", Some("moved"), Some(&request));
        (status != 503).then_some(response)
    });
    assert_eq!((&partial_response["id"], partial_response.get("deliveries")), (&moved_record["id"], None));
    let to = json!({"devices": [{"kind": "fcm", "token": "sim-permanent"}], "phone": "+46701234567"});
    let alert = json!({"class": "security", "to": to, "content": {"push": {"title": "T"}, "sms": "T"}});
    let alert_response = server.post("/v1/notifications", "alert", &alert);
    assert_eq!(final_states(server, id_of(&alert_response)), ["fcm failed", "sms accepted"]);
    assert_eq!((app.status("GET", &path_of(&moved_record), None), app.status("GET", "/readyz", None)), (503, 200));
    wait_until("the outage is reported", TIMEOUT, || {
        server.metrics().contains("belfry_history_down 1\n").then_some(())
    });

    is_hung.send_replace(false);
    wait_until("the outage has ended", TIMEOUT, || record_exists(server, id_of(&moved_record)).then_some(()));
    app.wait_until_all_moved();
    assert_eq!(final_states(server, id_of(&alert_response)), ["fcm failed", "sms accepted"]);
    assert_eq!(app.full_response("alert", &alert), alert_response);
}

#[test]
fn smoke_a_wrong_database_is_refused_until_it_is_adopted() {
    let mut app = Installation::start();
    app.enable_history("");
    let moved_record = app.send("moved", &email_to("ann", ""));
    app.wait_until_all_moved();

    let empty_database = app.postgres.create_database();
    let config = format!("[history]\nurl = '{}'\nmove_after = '0s'\n", app.postgres.url_of(&empty_database));
    app.server.restart(&config);
    let later_record = app.send("later", &email_to("bob", ""));
    let detail = wait_until("`status` reports the wrong database", TIMEOUT, || {
        let (_, readiness) = run_cli_json(&app.server, &["status"]);
        let check = readiness["checks"].as_array()?.iter().find(|check| check["name"] == "history")?;
        let detail = check["detail"].as_str()?;
        (readiness["ready"] == true && detail.contains("wrong database")).then(|| detail.to_owned())
    });
    wait_until("the metric is set", TIMEOUT, || {
        app.server.metrics().contains("belfry_history_wrong_database 1\n").then_some(())
    });
    let (status, problem) = app.server.call_with_retries("GET", &path_of(&moved_record), None, None);
    assert!(status == 503 && problem["detail"].as_str().unwrap().contains("history.url"), "{problem}");
    assert_eq!((app.status("POST", "/v1/exports", Some(&json!({"recipient": "ann"}))), app.erase("ann").0), (503, 503));
    assert_eq!(app.redis_record_count(), 1, "nothing moves");

    let adoption_code = detail.split('"').nth(1).unwrap();
    app.server.restart(&format!("{config}adopt = '{adoption_code}'\n"));
    app.wait_until_all_moved();
    assert_eq!(app.server.get(&path_of(&later_record)), later_record);
    assert_eq!(app.server.post("/v1/notifications", "moved", &email_to("ann", ""))["id"], moved_record["id"]);
    assert_eq!(app.postgres.sql_in(&empty_database, "SELECT count(*) FROM belfry_records"), "1");
}

/// Backs up all Redis keys, and returns a function that restores them.
pub(super) fn back_up(redis: &RedisServer) -> impl Fn(&RedisServer) + use<> {
    let keys: Vec<Vec<u8>> = redis.query(&["KEYS", "*"]);
    let values: Vec<Option<Vec<u8>>> = keys.iter().map(|key| redis.query_bytes(&[b"DUMP", key])).collect();
    move |redis| {
        redis.query::<()>(&["FLUSHALL"]);
        for (key, value) in keys.iter().zip(&values).filter_map(|(key, value)| Some((key, value.as_ref()?))) {
            redis.query_bytes::<()>(&[b"RESTORE", key, b"0", value]);
        }
    }
}

/// Also tests the TLS and password settings: Postgres accepts Belfry's connection only with both.
#[test]
fn smoke_after_a_restore_moved_requests_are_still_duplicates_and_erased_records_stay_erased() {
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let (certificate, key) = (identity.cert.pem(), identity.signing_key.serialize_pem());
    let pg_hba_config = "host all postgres 127.0.0.1/32 trust\nhostssl all belfry 127.0.0.1/32 password\n";
    let files = [("server.crt", certificate.as_str()), ("server.key", key.as_str()), ("pg_hba.conf", pg_hba_config)];
    let mut app = Installation::start_with(PostgresServer::start_with("ssl = on", &files));
    app.postgres.sql("CREATE USER belfry PASSWORD 'hunter2'; ALTER DATABASE postgres OWNER TO belfry");
    fs::write(app.server.dir.path().join("ca.pem"), &certificate).unwrap();
    fs::write(app.server.dir.path().join("password"), "hunter2\n").unwrap();
    let config = format!(
        "[history]\nurl = 'postgres://belfry@127.0.0.1:{}/postgres'\nmove_after = '0s'\n\
         ca_file = '{{dir}}/ca.pem'\npassword_file = '{{dir}}/password'\n",
        app.postgres.port()
    );
    let erased_record = app.send("erased", &email_to("ann", ""));
    app.server.stop();
    let restore = back_up(&app.redis);

    app.server.restart(&config);
    let later_record = app.send("later", &email_to("bob", ""));
    app.wait_until_all_moved();
    assert_eq!(app.erase("ann").1["notifications"], 1);
    app.server.stop();
    restore(&app.redis);

    app.server.restart_after_restore(&format!("{config}move_records = false\n"));
    assert_eq!(app.status("GET", &path_of(&erased_record), None), 404);
    assert_eq!(app.server.post("/v1/notifications", "erased", &email_to("ann", "")).get("deliveries"), None);
    assert_eq!(app.server.get(&path_of(&later_record)), later_record);
    assert_eq!(app.full_response("later", &email_to("bob", ""))["id"], later_record["id"]);
    assert_eq!(app.redis_record_count(), 0, "neither request may be accepted again");
}

#[test]
fn smoke_what_waits_in_a_backup_stays_sent_or_cancelled_once_it_has_moved() {
    let mut app = Installation::start();
    app.enable_history("");
    let pause = app.server.post("/v1/pauses", "pause", &json!({"what": "group", "name": "held"}));
    let request = super::with_field(email_to("ann", ""), "group", json!("held"));
    let ids = ["sent", "cancelled"].map(|key| app.server.send(key, &request));
    app.server.stop();
    let restore = back_up(&app.redis);

    app.enable_history("");
    app.server.post(&format!("/v1/notifications/{}/cancel", ids[1]), "cancel", &json!({}));
    app.delete(&format!("/v1/pauses/{}", id_of(&pause)));
    let finished = ids.each_ref().map(|id| app.server.wait_until_terminal(id));
    app.wait_until_all_moved();
    app.server.stop();
    restore(&app.redis);

    app.server.restart_after_restore(&app.history_config());
    assert_eq!(finished.each_ref().map(|record| app.server.get(&path_of(record))), finished);
    assert_eq!(app.server.get("/v1/restore")["held"], 0);
}
