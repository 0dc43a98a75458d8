//! Provokes every Redis error on a real server, both directly and inside a script, and checks its classification. The
//! texts are stored next to this file so that they can also be tested without a server.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write as _};
use std::net::TcpStream;
use std::{fs, thread};

use belfry_core::ports::StoreError;
use belfry_store_redis::client::{RecoveryAction, RedisErrorKind, classify, key_slot};
use belfry_test_support::redis::cluster::Cluster;
use belfry_test_support::redis::server::{REDIS_TIMEOUT, RedisOptions, RedisServer};
use belfry_test_support::redis::valkey::valkey_options;
use belfry_test_support::wait::wait_until;
use redis::Connection;

const ERROR_TEXTS_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/error_texts.txt");
const SET_SCRIPT: &str = "return redis.call('SET', KEYS[1], ARGV[1])";
/// A script with a shebang, which the server checks before running it.
const SHEBANG_SCRIPT: &str = "#!lua\nreturn redis.call('SET', KEYS[1], ARGV[1])";

/// Reads the known errors. Each line has the form `CODE<tab>text`.
fn known_errors() -> Vec<(String, String)> {
    let text = fs::read_to_string(ERROR_TEXTS_FILE).unwrap();
    let rows = text.lines().filter(|line| !line.starts_with('#')).map(|line| line.split_once('\t').unwrap());
    rows.map(|(code, text)| (code.to_owned(), text.to_owned())).collect()
}

#[test]
fn every_error_is_classified_directly_and_inside_a_script() {
    for (code, text) in known_errors() {
        assert_eq!(classify(&text).code(), code, "{text}");
        assert_eq!(classify(&format!("-{text}")).code(), code, "{text}");
    }
    let codes: BTreeSet<String> = known_errors().into_iter().map(|(code, _)| code).collect();
    for code in [
        "NOSCRIPT",
        "OOM",
        "READONLY",
        "LOADING",
        "BUSY",
        "MISCONF",
        "CLUSTERDOWN",
        "MOVED",
        "ASK",
        "TRYAGAIN",
        "CROSSSLOT",
        "NOREPLICAS",
        "MASTERDOWN",
        "NOAUTH",
        "WRONGPASS",
        "NOPERM",
        "UNBLOCKED",
        "MAXCLIENTS",
    ] {
        assert!(codes.contains(code), "{code} has no known error text");
    }
}

#[test]
fn each_error_maps_to_its_recovery_action() {
    for (text, action) in [
        ("NOSCRIPT No matching script.", RecoveryAction::LoadScript),
        ("READONLY You can't write against a read only replica.", RecoveryAction::FindPrimary),
        ("UNBLOCKED force unblock", RecoveryAction::FindPrimary),
        ("MOVED 12182 127.0.0.1:7001", RecoveryAction::RefreshSlots),
        ("ASK 12182 127.0.0.1:7001", RecoveryAction::ShardUnavailable),
        ("TRYAGAIN Multiple keys request during rehashing of slot", RecoveryAction::ShardUnavailable),
        ("LOADING Redis is loading the dataset in memory", RecoveryAction::ServerUnavailable),
        ("OOM command not allowed", RecoveryAction::NeedsOperator),
        ("WHATEVER comes", RecoveryAction::NeedsOperator),
    ] {
        assert_eq!(classify(text).recovery_action(), action, "{text}");
    }
    assert_eq!(
        classify("MOVED 12182 10.0.0.1:7001"),
        RedisErrorKind::Moved { slot: 12_182, to: "10.0.0.1:7001".into() }
    );
}

#[test]
fn error_messages_include_only_the_code_and_belfrys_own_text() {
    for text in [
        "WRONGTYPE of ann@example.com",
        "ERR value ann@example.com is not an integer",
        "ann@example.com",
        "READONLY ann@example.com",
        "ERR user_script:1: bad ann@example.com script: 1234, on @user_script:1.",
        "MOVED ann@example.com",
    ] {
        let message = StoreError::from(classify(text)).to_string();
        assert!(!message.contains("ann") && message.contains(classify(text).code()), "{message}");
    }
    let belfry_error = "ERR user_script:1: BELFRYPAST the shard is at 3, seen was 5 script: 12ab, on @user_script:1.";
    assert_eq!(classify(belfry_error), RedisErrorKind::Script("BELFRYPAST the shard is at 3, seen was 5".into()));
    assert_eq!(classify(belfry_error).code(), "BELFRYPAST");
}

/// A server on which errors are provoked.
struct ErrorProvoker {
    server: RedisServer,
    connection: Connection,
    script_hash: String,
}

impl ErrorProvoker {
    fn new(options: RedisOptions) -> Self {
        let options = options
            .with_config_line("enable-debug-command yes")
            .with_config_line("loading-process-events-interval-bytes 1024");
        let server = RedisServer::start(options.with_config_line("busy-reply-threshold 1"));
        let mut connection = server.connection();
        let script_hash = redis::cmd("SCRIPT").arg("LOAD").arg(SET_SCRIPT).query(&mut connection).unwrap();
        Self { server, connection, script_hash }
    }

    /// Asserts that the command fails with `code` and that the error text is a known one.
    fn assert_error(&mut self, code: &str, args: &[&str]) {
        expect_error(code, &mut self.connection, args);
    }

    /// Asserts the error for a direct command, a script run by hash, a script rejected before it starts, and `pcall`.
    fn assert_error_in_all_call_forms(&mut self, code: &str) {
        let hash = self.script_hash.clone();
        self.assert_error(code, &["SET", "key", "1"]);
        self.assert_error(code, &["EVALSHA", &hash, "1", "key", "1"]);
        self.assert_error(code, &["EVAL", SHEBANG_SCRIPT, "1", "key", "1"]);
        self.assert_error(code, &["EVAL", "return redis.pcall('SET', KEYS[1], '1')", "1", "key"]);
        self.assert_error(code, &["EVAL", "error(redis.pcall('SET', KEYS[1], '1'))", "1", "key"]);
    }

    fn set_config(&mut self, name: &str, value: &str) {
        let () = redis::cmd("CONFIG").arg("SET").arg(name).arg(value).query(&mut self.connection).unwrap();
    }
}

#[track_caller]
fn expect_error(code: &str, connection: &mut Connection, args: &[&str]) {
    let mut command = redis::cmd(args[0]);
    command.arg(&args[1..]);
    let error = command.query::<redis::Value>(connection).unwrap_err();
    let text = format!("{} {}", error.code().unwrap_or("ERR"), error.detail().unwrap_or_default());
    assert_known_error(code, &text);
}

#[track_caller]
fn assert_known_error(code: &str, text: &str) {
    assert_eq!(classify(text).code(), code, "{text}");
    let is_known =
        known_errors().iter().any(|(_, known_text)| strip_hashes_and_ports(known_text) == strip_hashes_and_ports(text));
    if !is_known && belfry_test_support::golden::is_updating() {
        let mut file = fs::File::options().append(true).open(ERROR_TEXTS_FILE).unwrap();
        return file.write_all(format!("{code}\t{text}\n").as_bytes()).unwrap();
    }
    assert!(is_known, "not in error_texts.txt:\n{code}\t{text}");
}

/// Removes the parts that differ between runs: hashes and ports.
fn strip_hashes_and_ports(text: &str) -> String {
    let is_script_hash = |word: &&str| word.len() > 40 && word.starts_with(|ch: char| ch.is_ascii_hexdigit());
    let stable_words = text.split_whitespace().filter(|word| !is_script_hash(word) && !word.starts_with("127.0.0.1:"));
    stable_words.collect::<Vec<_>>().join(" ")
}

fn provoke_on_single_server(options: RedisOptions) {
    let mut provoker = ErrorProvoker::new(options);
    provoker.assert_error("NOSCRIPT", &["EVALSHA", "ffffffffffffffffffffffffffffffffffffffff", "0"]);
    provoker.set_config("maxmemory", "1");
    provoker.assert_error_in_all_call_forms("OOM");
    provoker.set_config("maxmemory", "0");
    provoker.set_config("min-replicas-to-write", "1");
    provoker.assert_error_in_all_call_forms("NOREPLICAS");
    provoker.set_config("min-replicas-to-write", "0");
    provoke_as_replica(&mut provoker);
    provoke_auth_errors(&mut provoker);
    provoke_busy(&mut provoker);
    provoke_loading(&mut provoker);
    provoker.assert_error("ERR", &["EVAL", "return nil + 1", "0"]);
    provoker.assert_error("BELFRYPAST", &["EVAL", "return redis.error_reply('BELFRYPAST at 3, seen was 5')", "0"]);
    provoker.assert_error("BELFRYPAST", &["EVAL", "error(redis.error_reply('BELFRYPAST at 3, seen was 5'))", "0"]);
    provoker.assert_error("BELFRYPAST", &["EVAL", "error('BELFRYPAST at 3, seen was 5')", "0"]);
    // Put a directory where the dump file should be, so that saving fails.
    let dump_path = provoker.server.folder().join("dump.rdb");
    fs::remove_file(&dump_path).unwrap();
    fs::create_dir(dump_path).unwrap();
    provoker.set_config("save", "1 0");
    let () = provoker.server.query(&["SET", "key", "1"]);
    // A background save may already have started on its own.
    provoker.server.try_query::<String>(&["BGSAVE"]).ok();
    wait_until("the save fails", REDIS_TIMEOUT, || {
        provoker.server.try_query::<String>(&["SET", "key", "1"]).is_err().then_some(())
    });
    provoker.assert_error_in_all_call_forms("MISCONF");
    provoker.set_config("maxclients", "1");
    let stream = TcpStream::connect(provoker.server.address()).unwrap();
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line).unwrap();
    assert_known_error("MAXCLIENTS", line.trim_end().trim_start_matches('-'));
}

fn provoke_as_replica(provoker: &mut ErrorProvoker) {
    let wait_thread = thread::spawn({
        let mut connection = provoker.server.connection();
        move || expect_error("UNBLOCKED", &mut connection, &["WAIT", "1", "0"])
    });
    wait_until("the WAIT command is blocked", REDIS_TIMEOUT, || {
        provoker.server.query::<String>(&["INFO", "clients"]).contains("blocked_clients:1").then_some(())
    });
    let () = provoker.server.query(&["REPLICAOF", "127.0.0.1", "1"]);
    wait_thread.join().unwrap();
    provoker.assert_error_in_all_call_forms("READONLY");
    provoker.set_config("replica-serve-stale-data", "no");
    provoker.assert_error("MASTERDOWN", &["GET", "key"]);
    let hash = provoker.script_hash.clone();
    provoker.assert_error("MASTERDOWN", &["EVALSHA", &hash, "1", "key", "1"]);
    let () = provoker.server.query(&["REPLICAOF", "NO", "ONE"]);
}

fn provoke_auth_errors(provoker: &mut ErrorProvoker) {
    let () = provoker.server.query(&["ACL", "SETUSER", "u", "on", ">p", "~*", "+evalsha", "+eval", "+auth"]);
    provoker.assert_error("WRONGPASS", &["AUTH", "u", "wrong"]);
    let mut restricted_connection = provoker.server.connection();
    let () = redis::cmd("AUTH").arg("u").arg("p").query(&mut restricted_connection).unwrap();
    expect_error("NOPERM", &mut restricted_connection, &["SET", "key", "1"]);
    expect_error("NOPERM", &mut restricted_connection, &["EVALSHA", &provoker.script_hash, "1", "key", "1"]);
    let mut admin_connection = provoker.server.connection();
    let () = provoker.server.query(&["ACL", "SETUSER", "default", ">word"]);
    expect_error("NOAUTH", &mut provoker.server.connection(), &["EVALSHA", &provoker.script_hash, "1", "key", "1"]);
    let () = redis::cmd("ACL").arg("SETUSER").arg("default").arg("nopass").query(&mut admin_connection).unwrap();
}

fn provoke_busy(provoker: &mut ErrorProvoker) {
    let busy_thread = thread::spawn({
        let mut connection = provoker.server.connection();
        move || expect_error("ERR", &mut connection, &["EVAL", "while true do end", "0"])
    });
    let mut second_connection = provoker.server.connection();
    let is_busy = |connection: &mut Connection| {
        let error = redis::cmd("GET").arg("key").query::<redis::Value>(connection).err()?;
        (error.code() == Some("BUSY")).then_some(())
    };
    wait_until("the server reports BUSY", REDIS_TIMEOUT, || is_busy(&mut second_connection));
    let hash = provoker.script_hash.clone();
    provoker.assert_error("BUSY", &["EVALSHA", &hash, "1", "key", "1"]);
    let () = redis::cmd("SCRIPT").arg("KILL").query(&mut second_connection).unwrap();
    busy_thread.join().unwrap();
}

fn provoke_loading(provoker: &mut ErrorProvoker) {
    for key_index in 0..400 {
        let () = redis::cmd("SET").arg(key_index).arg("x".repeat(100)).query(&mut provoker.connection).unwrap();
    }
    provoker.set_config("key-load-delay", "2000");
    let reload_thread = thread::spawn({
        let mut connection = provoker.server.connection();
        move || {
            let () = redis::cmd("DEBUG").arg("RELOAD").query(&mut connection).unwrap();
        }
    });
    wait_until("the server reports LOADING", REDIS_TIMEOUT, || {
        let error = provoker.server.try_query::<redis::Value>(&["GET", "key"]).err()?;
        (error.code() == Some("LOADING")).then_some(())
    });
    let hash = provoker.script_hash.clone();
    provoker.assert_error("LOADING", &["EVALSHA", &hash, "1", "key", "1"]);
    reload_thread.join().unwrap();
}

#[test]
fn real_server_errors_match_known_texts() {
    provoke_on_single_server(RedisOptions::default());
}

#[test]
fn valkey_errors_match_known_texts() {
    provoke_on_single_server(valkey_options());
}

#[test]
fn cluster_errors_match_known_texts() {
    const UNDECLARED_KEY_SCRIPT: &str = "return redis.call('SET', ARGV[1], '1')";
    let server_without_slots = RedisServer::start(RedisOptions::default().with_config_line("cluster-enabled yes"));
    expect_error("CLUSTERDOWN", &mut server_without_slots.connection(), &["SET", "key", "1"]);
    expect_error("CLUSTERDOWN", &mut server_without_slots.connection(), &["EVAL", SET_SCRIPT, "1", "key", "1"]);
    let cluster = Cluster::start();
    let slot = key_slot(b"{move}a");
    let (source_index, target_index) = (cluster.slot_owner(slot), (cluster.slot_owner(slot) + 1) % 3);
    let mut source_connection = cluster.servers[source_index].connection();
    let mut target_connection = cluster.servers[target_index].connection();
    expect_error("MOVED", &mut target_connection, &["SET", "{move}a", "1"]);
    expect_error("MOVED", &mut target_connection, &["EVAL", SET_SCRIPT, "1", "{move}a", "1"]);
    expect_error("CROSSSLOT", &mut source_connection, &["MSET", "{move}a", "1", "b", "2"]);
    expect_error("CROSSSLOT", &mut source_connection, &["EVAL", SET_SCRIPT, "2", "{move}a", "b", "1"]);
    for key in ["{move}a", "{move}b"] {
        let () = cluster.servers[source_index].query(&["SET", key, "1"]);
    }
    cluster.begin_migration(slot, source_index, target_index);
    assert_eq!(cluster.move_keys(slot, source_index, target_index, 1), 1);
    let remaining_keys: Vec<String> =
        cluster.servers[source_index].query(&["CLUSTER", "GETKEYSINSLOT", &slot.to_string(), "9"]);
    let moved_key =
        ["{move}a", "{move}b"].into_iter().find(|key| !remaining_keys.contains(&(*key).to_owned())).unwrap();
    expect_error("ASK", &mut source_connection, &["GET", moved_key]);
    expect_error("ASK", &mut source_connection, &["EVAL", SET_SCRIPT, "1", moved_key, "1"]);
    expect_error("TRYAGAIN", &mut source_connection, &["MGET", "{move}a", "{move}b"]);
    expect_error("TRYAGAIN", &mut source_connection, &["EVAL", SET_SCRIPT, "2", "{move}a", "{move}b", "1"]);
    // A key that the script uses without declaring it has already been migrated.
    expect_error(
        "TRYAGAIN",
        &mut source_connection,
        &["EVAL", UNDECLARED_KEY_SCRIPT, "1", &remaining_keys[0], moved_key],
    );
}
