//! Tests that broken configuration or template files never take down a running server.

use std::io::{Read, Write};
use std::path::Path;
use std::time::Duration;

use belfry_test_support::wait::wait_until;
use rustix::fs::{CWD, FileType, Mode, mknodat};
use rustix::process::Signal;

use super::run;
use super::server_process::ServerProcess;

const TIMEOUT: Duration = Duration::from_secs(60);
const TEMPLATE_META: &str = "description = \"d\"\nlocale = \"en\"\nchannels = [\"email\"]\n";

/// Sends one HTTP request over a raw socket and returns the whole response.
fn raw_request(server: &ServerProcess, head: &str, body: &str) -> String {
    let address = server.startup_info["address"].as_str().unwrap();
    let mut stream = std::net::TcpStream::connect(address).unwrap();
    let length = body.len();
    write!(stream, "{head}\r\nHost: {address}\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}").unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    text
}

fn refused_reload_count(server: &ServerProcess) -> u64 {
    let metrics = raw_request(server, "GET /metrics HTTP/1.1", "");
    let line = metrics.lines().find_map(|line| line.strip_prefix("belfry_reloads_total{result=\"refused\"} "));
    line.map_or(0, |count| count.parse().unwrap())
}

fn write_template(dir: &Path, text: &str) {
    let folder = dir.join("templates/t");
    std::fs::create_dir_all(&folder).unwrap();
    std::fs::write(folder.join("meta.toml"), TEMPLATE_META).unwrap();
    std::fs::write(folder.join("subject.txt"), "s").unwrap();
    std::fs::write(folder.join("text.txt"), text).unwrap();
}

#[test]
fn unreadable_files_leave_the_old_configuration_active() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let config_file = dir.join("belfry.toml");
    std::fs::write(&config_file, "").unwrap();
    let server = ServerProcess::start(dir, &["--port", "0", "--config", "belfry.toml"], &[]);
    let mut expected_rejections = 0;
    let mut assert_reload_refused = |description: &str| {
        server.signal(Signal::HUP);
        expected_rejections += 1;
        wait_until(description, TIMEOUT, || (refused_reload_count(&server) == expected_rejections).then_some(()));
    };
    for nested_template in
        [format!("{{{{ {}1 }}}}", "not ".repeat(40_000)), format!("{{{{ 1{} }}}}", "~1".repeat(50_000))]
    {
        write_template(dir, &nested_template);
        assert_reload_refused("a template nested deeply enough to overflow the stack");
    }
    std::fs::remove_file(dir.join("templates/t/text.txt")).unwrap();
    mknodat(CWD, dir.join("templates/t/text.txt"), FileType::Fifo, Mode::RUSR | Mode::WUSR, 0).unwrap();
    assert_reload_refused("a FIFO in place of a template file");
    std::fs::remove_dir_all(dir.join("templates")).unwrap();
    let endless_password_config = "[channels.email]\nproviders = [\"m\"]\n[providers.m]\nkind = \"smtp\"\nfrom = \"a@b.example\"\n\
                   url = \"smtp://u@127.0.0.1:2525\"\npassword_file = \"/dev/zero\"\n";
    std::fs::write(&config_file, endless_password_config).unwrap();
    assert_reload_refused("an endless password file");
    server.signal(Signal::TERM);
    let (status, log) = server.wait_for_exit();
    assert_eq!(status.code(), Some(0), "{log}");
    assert!(log.contains("more than 2000 tokens") && log.contains("not a regular file"), "{log}");
}

#[test]
fn a_reload_changes_the_api_rate_limit() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let config_file = dir.join("belfry.toml");
    let rate_limit_config = |burst: u32| format!("[http.rate_limit]\nrate = 1\nper = \"1h\"\nburst = {burst}\n");
    std::fs::write(&config_file, rate_limit_config(1)).unwrap();
    let server = ServerProcess::start(dir, &["--port", "0", "--config", "belfry.toml"], &[]);
    let key = std::fs::read_to_string(dir.join(".belfry/api-key")).unwrap();
    let head = format!("GET /v1/notifications HTTP/1.1\r\nAuthorization: Bearer {}", key.trim());
    let send_request = || raw_request(&server, &head, "");
    assert!(send_request().contains("ratelimit-policy: \"default\";q=1;w=3600\r\n"));
    let limited_response = send_request();
    assert!(
        limited_response.starts_with("HTTP/1.1 429") && limited_response.contains("\"code\":\"rate_limited\""),
        "{limited_response}"
    );
    std::fs::write(&config_file, rate_limit_config(3)).unwrap();
    server.signal(Signal::HUP);
    let allowed_response = wait_until("the new limit applies", TIMEOUT, || {
        Some(send_request()).filter(|response| response.starts_with("HTTP/1.1 200"))
    });
    assert!(allowed_response.contains("ratelimit: \"default\";r=2;t=3600\r\n"), "{allowed_response}");
    std::fs::write(&config_file, "").unwrap();
    server.signal(Signal::HUP);
    let unlimited_response =
        wait_until("no limit", TIMEOUT, || Some(send_request()).filter(|response| !response.contains("ratelimit")));
    assert!(unlimited_response.starts_with("HTTP/1.1 200"), "{unlimited_response}");
    server.signal(Signal::TERM);
    assert_eq!(server.wait_for_exit().0.code(), Some(0));
}

#[test]
fn a_reload_changes_the_public_url_of_problem_types_and_cookies() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let config_file = dir.join("belfry.toml");
    std::fs::write(&config_file, "http.public_url = 'http://old.example.com'").unwrap();
    let server = ServerProcess::start(dir, &["--port", "0", "--config", "belfry.toml"], &[]);
    let get_unknown_path = || raw_request(&server, "GET /nowhere HTTP/1.1", "");
    assert!(get_unknown_path().contains("\"type\":\"http://old.example.com/docs/problems"));
    std::fs::write(&config_file, "http.public_url = 'https://new.example.com/'").unwrap();
    server.signal(Signal::HUP);
    wait_until("the new URL applies", TIMEOUT, || {
        get_unknown_path().contains("\"type\":\"https://new.example.com/docs/problems").then_some(())
    });
    let key = std::fs::read_to_string(dir.join(".belfry/api-key")).unwrap();
    let head =
        format!("POST /admin/login HTTP/1.1\r\nContent-Type: application/json\r\nAuthorization: Bearer {}", key.trim());
    let login_response =
        raw_request(&server, &head, r#"{"name":"ada","password":"a long enough password","first":"x"}"#);
    assert!(login_response.contains("; Secure"), "{login_response}");
}

#[test]
fn a_configured_templates_folder_must_exist() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("plain"), "").unwrap();
    for path in ["tmplates", "plain"] {
        let env = [("BELFRY__TEMPLATES__PATH", path)];
        let output = run(dir.path(), &["serve", "--port", "0"], &env);
        assert!(output.code != 0 && output.stderr.contains("templates.path"), "{output:?}");
        let output = run(dir.path(), &["templates", "lint"], &env);
        assert_eq!(output.code, 3, "{output:?}");
    }
    assert_eq!(run(dir.path(), &["templates", "lint"], &[]).code, 0);
}

#[test]
fn slow_a_slow_template_does_not_block_other_requests() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    write_template(dir, "{% for x in range(9000) %}{% if a == b %}{% endif %}{% endfor %}x");
    let server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let key = std::fs::read_to_string(dir.join(".belfry/api-key")).unwrap();
    let key = key.trim();
    let large_array = format!("[[{}1]]", "1,".repeat(100_000));
    let slow_body = format!(
        "{{\"class\":\"receipt\",\"to\":{{\"email\":\"a@b.example\"}},\"template\":\"t\",\
         \"data\":{{\"a\":{large_array},\"b\":{large_array}}}}}"
    );
    let request_head = |index: usize| {
        format!(
            "POST /v1/notifications HTTP/1.1\r\nAuthorization: Bearer {key}\r\nIdempotency-Key: k{index}\r\n\
             Content-Type: application/json"
        )
    };
    std::thread::scope(|scope| {
        let (request_head, slow_body, server) = (&request_head, &slow_body, &server);
        let slow_requests: Vec<_> =
            (0..6).map(|index| scope.spawn(move || raw_request(server, &request_head(index), slow_body))).collect();
        let plain_body =
            "{\"class\":\"receipt\",\"to\":{\"email\":\"a@b.example\"},\"content\":{\"subject\":\"s\",\"text\":\"t\"}}";
        assert!(raw_request(server, &request_head(100), plain_body).starts_with("HTTP/1.1 202"));
        assert!(raw_request(server, "GET /readyz HTTP/1.1", "").starts_with("HTTP/1.1 200"));
        for handle in slow_requests {
            let response = handle.join().unwrap();
            assert!(
                response.starts_with("HTTP/1.1 503") && response.contains("Rendering the template timed out"),
                "{response}"
            );
        }
    });
    server.signal(Signal::TERM);
    let (status, log) = server.wait_for_exit();
    assert_eq!(status.code(), Some(0), "{log}");
}
