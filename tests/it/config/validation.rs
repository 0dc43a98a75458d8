//! Table-driven tests of invalid configurations and their error messages.

use super::{Config, ConfigDir, ConfigSources};

/// Pairs of file contents and the fragments that the error message must contain.
const INVALID_CONFIGS: &[(&str, &[&str])] = &[
    ("[http.rate_limit]\nrate = 5\n", &["http.rate_limit: missing key \"per\""]),
    ("[http]\nrate_limit = 5\n", &["http.rate_limit: expected a table, found a number"]),
    ("[http.rate_limit]\nrate = 0\nper = \"1s\"\n", &["http.rate_limit.rate: must be from 1 to 1000000"]),
    ("[http.rate_limit]\nrate = 5\nper = \"2d\"\n", &["http.rate_limit.per: must be from 1ms to 1d"]),
    ("[http.rate_limit]\nrate = 5\nper = \"1s\"\nburst = 0\n", &["http.rate_limit.burst: must be at least 1"]),
    (
        "[http.rate_limit]\nrate = 5\nper = \"1s\"\nbust = 9\n",
        &["http.rate_limit.bust: unknown key; did you mean \"burst\"?"],
    ),
    (
        "[http.rate_limit]\nrate = \"ten\"\nper = \"1s\"\nburst = -1\n",
        &[
            "http.rate_limit.rate: expected a whole number from 1 to 1000000, found text",
            "http.rate_limit.burst: expected a whole number from 1 to 4294967295, found -1",
        ],
    ),
    (
        "[classes.digest]\ndefaults = { al = false, emial = true, letter = false, sms = \"no\" }\n",
        &[
            "classes.digest.defaults.al: unknown key; did you mean \"all\"?",
            "classes.digest.defaults.emial: unknown key; did you mean \"email\"?",
            "classes.digest.defaults.letter: unknown key; expected one of all, email, apns, fcm, web_push, expo, sms, \
             webhook, chat, inbox, whatsapp",
            "classes.digest.defaults.sms: expected true or false, found text",
            "4 problems",
        ],
    ),
    ("[http]\nlistne = \"x\"\n", &["http.listne: unknown key; did you mean \"listen\"?"]),
    ("[htpp]\nlisten = \"x\"\n", &["htpp: unknown key; did you mean \"http\"?"]),
    ("[zebra]\n", &["zebra: unknown key; expected one of http, network, store"]),
    ("[http]\nlisten = \"nonsense\"\n", &["http.listen: expected an IP address and a port such as \"127.0.0.1:8090\""]),
    ("[http]\nlisten = \"8090\"\n", &["such as \"127.0.0.1:8090\""]),
    ("[http]\nlisten = \"localhost:8090\"\n", &["such as \"127.0.0.1:8090\", not a host name or a port alone"]),
    ("[http]\nbody_memory_mib = 1\n", &["http.body_memory_mib: must be from 16 to 1048576"]),
    ("[http]\nbody_timeout = 30\n", &["http.body_timeout: expected a quoted duration with a unit, such as \"30s\""]),
    ("[classes.recipt]\nexpiry = \"1d\"\n", &["missing key \"guarantee\"; did you mean [classes.receipt]?"]),
    (
        "[providers.p]\nkind = \"smtp\"\nurl = \"http://h\"\n",
        &["providers.p: missing key \"from\"", "providers.p.url: expected smtp://"],
    ),
    (
        "[providers.p]\nkind = \"smtp\"\n",
        &["providers.p: missing key \"from\"", "providers.p: missing key \"url\"", "2 problems"],
    ),
    (
        "[providers.p]\nkind = \"smtp\"\nurl = \"smtp://localhost\"\nfrom = \"a@b.c\"\nhelo = \"a b\"\ntimeouts = { data = \"0s\" }\n",
        &["providers.p.helo:", "providers.p.timeouts.data: must be greater than zero", "2 problems"],
    ),
    ("http = 5\n", &["http: expected a table, found a number"]),
    ("classes = 5\n", &["classes: expected tables: [classes.<name>]"]),
    (
        "[engine]\npoll_interval = 5\n",
        &["engine.poll_interval: expected a quoted duration with a unit, such as \"5s\""],
    ),
    ("[engine]\npoll_interval = \"5 parsecs\"\n", &["engine.poll_interval: expected a duration such as"]),
    (
        "[engine]\npoll_interval = \"0s\"\n[outbox]\nconcurrency = 0\n",
        &["outbox.concurrency: must be at least 1", "engine.poll_interval: must be greater"],
    ),
    ("[outbox]\nconcurrency = 99999\n", &["outbox.concurrency: expected a whole number from 1 to 65535, found 99999"]),
    ("[outbox]\nconcurrency = \"many\"\n", &["outbox.concurrency: expected a whole number", "found text"]),
    ("[http]\nlisten = \"0.0.0.0:8090\"\n", &["http.listen: is not a loopback address"]),
    ("[http]\npublic_url = \"notify.example.com\"\n", &["http.public_url: expected a URL such as"]),
    ("[log]\nformat = \"jsn\"\n", &["log.format: expected one of \"pretty\", \"json\"; did you mean \"json\"?"]),
    ("[log]\nlevel = \"loud\"\n", &["log.level: expected error, warn"]),
    ("[store.redis]\nurl = \"http://x\"\n", &["store.redis.url: expected redis://host:6379"]),
    ("[store.redis]\nurl = \"redis://:pw@x\"\n", &["store.redis.url: must not contain a password; use password_file"]),
    ("[store.redis]\nurl = \"redis+sentinel://x\"\n", &["store.redis.url: is missing the primary's name"]),
    (
        "[store.redis]\nurl = \"redis+sentinel://h/mymaster/1\"\n",
        &["store.redis.url: must not specify a database with Sentinel"],
    ),
    ("[store.redis]\nshards = 70000\n", &["store.redis.shards: expected a whole number from 1 to 256"]),
    ("[store.redis]\nuser = \"u\"\n", &["store.redis.user: requires a password; set password_file"]),
    ("[store.redis]\npassword = \"p\"\n", &["store.redis.password: secrets must not be stored"]),
    ("[store.redis]\nuser = \"u\"\npassword_file = \"/nowhere\"\n", &["store.redis.password_file: /nowhere cannot be"]),
    ("[store.redis]\nca_file = \"/dev/null\"\n", &["store.redis.ca_file: /dev/null"]),
    ("[store.redis]\ndurability = \"disk\"\n", &["store.redis.durability: expected \"auto\", \"ack\", \"fsync\" or"]),
    (
        "[store.redis]\nshards = 0\nprefix = \"Our Shop\"\n",
        &["store.redis.shards: expected a whole number from 1 to 256", "store.redis.prefix: expected 1 to 32"],
    ),
    ("[store.redis]\nprefx = \"x\"\n", &["store.redis.prefx: unknown key; did you mean \"prefix\"?"]),
    ("[store]\nkind = \"sqllite\"\n", &["store.kind: expected one of \"sqlite\""]),
    (
        "[classes.digest]\nquiet_hours = { from = \"22\", to = \"07:00\", zone = \"UTC\" }\n",
        &["classes.digest.quiet_hours.from: must be a time as HH:MM, from 00:00 to 23:59"],
    ),
    (
        "[classes.digest]\nquiet_hours = { from = \"22\", to = \"7\", zone = \"UTC\" }\n",
        &[
            "classes.digest.quiet_hours.from: must be a time as HH:MM, from 00:00 to 23:59",
            "classes.digest.quiet_hours.to: must be a time as HH:MM, from 00:00 to 23:59",
        ],
    ),
    (
        "[classes.digest]\nexpiry = \"10h\"\nquiet_hours = { from = \"22:00\", to = \"07:00\", zone = \"UTC\" }\n",
        &["classes.digest.quiet_hours.to: quiet hours must be more than an hour shorter than the class's expiry \
             (10h)"],
    ),
    (
        "[classes.code]\ncaps = [\"x\"]\n[caps.x]\nper = \"address\"\nlimit = -1\nwindow = \"1h\"\non_limit = \"defer\"\n",
        &["caps.x.limit: expected a whole number from 1 to 10000"],
    ),
    (
        "[classes.digest]\nquiet_hours = { from = \"22:00\", to = \"07:00\", zone = \"Mars\" }\n",
        &["classes.digest.quiet_hours.zone: must be an IANA time zone such as Europe/Stockholm"],
    ),
    (
        "[classes.code]\nquiet_hours = { from = \"22:00\", to = \"22:10\", zone = \"UTC\" }\n",
        &["classes.code.quiet_hours.to: quiet hours must be more than an hour shorter than the class's expiry (10m)"],
    ),
    (
        "[classes.digest.quiet_hours]\nfrom = \"22:00\"\nto = \"07:00\"\n",
        &["classes.digest.quiet_hours: missing key \"zone\""],
    ),
    (
        "[classes.code.escalation]\nfirst = 'push'\nthen = [{ after = '1m', unless = 'delivered', channel = 'sms' }]",
        &["classes.code.escalation: no channel before sms can report"],
    ),
    (
        "[classes.code.escalation]\nfirst = 'push'\nthen = [{ after = '1m', unless = 'seen', channel = 'fcm' }]",
        &["classes.code.escalation: lists fcm twice"],
    ),
    (
        "[classes.code.escalation]\nfirst = 'push'\nthen = [{ after = '10m', unless = 'seen', channel = 'sms' }]",
        &["classes.code.escalation: needs at least one `then`"],
    ),
    (
        "[classes.code.escalation]\nfirst = 'fax'\nthen = [{ after = '1m', unless = 'seen', channel = 'sms' }]",
        &["classes.code.escalation: unknown channel"],
    ),
    ("[classes.digest]\nfailover_after_unknown = true", &["classes.digest.failover_after_unknown: must be false"]),
    ("[channels.sms]\nproviders = ['outbox']\nweights.b = 1", &["channels.sms.weights: lists \"b\""]),
    ("[channels.sms]\nproviders = ['a', 'outbox']\n[providers.a]\nkind = 'outbox'", &["the outbox sends nothing"]),
    ("[http]\ntrusted_proxies = ['proxy']", &["http.trusted_proxies: each must be an IP address"]),
    ("[providers.p]\nkind = 'webhook'\nallow_networks = ['inside']", &["providers.p.allow_networks: each must be"]),
    ("[providers.p]\nkind = 'webhook'\nhosts = ['*example.com']", &["providers.p.hosts: each must be"]),
    ("[environments.live]\ninbox = true", &["environments.live: has only inbox = true"]),
    ("[http]\ncors_origins = ['app.example.com']", &["http.cors_origins: each must be"]),
    ("[providers.p]\nkind = 'inbox'\norigins = ['https://example.com/']", &["providers.p.origins: each must be"]),
    ("[transports.t]\nurl = 'amqp://me:secret@localhost'", &["transports.t.url: must not contain a password"]),
    ("[transports.t]\nurl = 'sqs://queue.example.com/1'", &["transports.t.url: must name the region"]),
    ("[transports.t]\nurl = 'https://localhost'", &["transports.t.url: requires a credentials_file"]),
    ("[transports.t]\nurl = 'https://sqs.eu-west-1.amazonaws.com/1/q'", &["transports.t.url: for SQS, must be sqs://"]),
    (
        "[sources.s]\nfrom = 'e'",
        &["sources.s: has no route", "sources.s.transport: must name an entry of [transports]"],
    ),
    (
        "[routes.r]\ntype = '*'\nclass = 'none'\ntemplate = 't'\nto.email = '/data/email'\nunique = 'x'",
        &["routes.r.class: must name an entry of [classes]", "routes.r.unique: must be"],
    ),
    (
        "[routes.r]\ntype = '*'\nworkflow = 'w'\ntemplate = 't'\nto.email = '/data/email'",
        &["routes.r.template: is not allowed together with workflow", "routes.r.to: must have topics, recipients"],
    ),
    (
        "[routes.r]\ntype = '*'\nworkflow = 'w'\nto.topics = 't'\nsequence = '/time'\ncc = '/data/cc'\nmetadata = 'x'",
        &[
            "routes.r.sequence: needs replace or cancel",
            "routes.r.to: cannot have topics",
            "routes.r.metadata: must be",
        ],
    ),
    (
        "[routes.r]\ntype = '*'\nworkflow = 'w'\ncancel = true\nto.recipients = 'a'\nsequence = '/time'\nactor = 'b'",
        &[
            "routes.r.cancel: needs cancel_key",
            "routes.r.sequence: cannot be combined",
            "routes.r.actor: is not allowed",
        ],
    ),
    ("[codes]\ndigits = 4", &["codes.digits: must be from 6 to 10"]),
    ("[codes]\nvalidity = '11m'", &["codes.validity: must be from 1s to 10m"]),
    (
        "[providers.p]\nkind = \"smpt\"\n",
        &[
            "providers.p.kind: expected one of smtp, sendgrid, postmark, mailgun, resend, ses, graph, apns, fcm, web_push, expo, twilio, http_sms, whatsapp, twilio_whatsapp, chat, slack_app, webhook, inbox, outbox; did you mean \"smtp\"?",
        ],
    ),
    ("[providers.p]\nurl = \"smtp://x\"\n", &["providers.p: missing key \"kind\""]),
    ("[providers.p]\nkind = \"smtp\"\nfrom = \"a@b.c\"\n", &["providers.p: missing key \"url\""]),
    ("[providers.Main]\nkind = \"outbox\"\n", &["providers.Main: is not a valid name"]),
    (
        "[providers.outbox]\nkind = \"smtp\"\nurl = \"smtp://localhost\"\nfrom = \"a@b.c\"\n",
        &["providers.outbox: the name"],
    ),
    ("[channels.emial]\nproviders = []\n", &["channels.emial: unknown channel; did you mean \"email\"?"]),
    (
        "[channels.email]\nproviders = [\"main\"]\n",
        &["channels.email.providers: unknown provider \"main\"; define [providers.main]"],
    ),
    ("[channels.email]\nproviders = [\"outbx\"]\n", &["did you mean \"outbox\"?"]),
    (
        "[channels.email]\nproviders = [\"outbox\", \"outbox\"]\n",
        &["are the same provider; list each provider only once"],
    ),
    (
        "[channels.email]\nproviders = [5]\n",
        &["channels.email.providers: in a list entry, expected text, found a number"],
    ),
    (
        "[channels.sms]\nproviders = [\"m\"]\n[providers.m]\nkind = \"smtp\"\nurl = \"smtp://localhost\"\nfrom = \"a@b.c\"\n",
        &[
            "channels.sms.providers: \"m\" cannot send sms; use a provider of kind \"twilio\", \"http_sms\" or \"outbox\"",
        ],
    ),
    (
        "[channels.apns]\nproviders = [\"m\"]\n[providers.m]\nkind = \"smtp\"\nurl = \"smtp://localhost\"\nfrom = \"a@b.c\"\n",
        &["channels.apns.providers: \"m\" cannot send apns; use a provider of kind \"apns\" or \"outbox\""],
    ),
    ("[environments.staging]\n", &["environments.staging: is empty"]),
    ("[environments.staging]\noutbox = true\nallow = [\"*\"]\n", &["environments.staging: has both"]),
    ("[environments.test]\nallow = [\"*\"]\n", &["environments.test.allow: \"test\" always goes to the outbox"]),
    ("[classes.x]\npriority = \"high\"\n", &["classes.x: missing key \"guarantee\""]),
    (
        "[classes.x]\nguarantee = \"at_least_onec\"\n",
        &["classes.x.guarantee: expected one of", "did you mean \"at_least_once\"?"],
    ),
    (
        "[classes.receipt]\nchannels = [\"emial\"]\n",
        &["classes.receipt.channels: in a list entry, expected one of", "\"email\"?"],
    ),
    ("[classes.digest]\nresend_limit = 2\n", &["classes.digest.resend_limit: must be 0: an at_most_once class never"]),
    (
        "[classes.code]\ndedup_window = \"5m\"\nlease = \"1ms\"\n",
        &["classes.code.lease: must be at least 500ms", "classes.code.dedup_window:"],
    ),
    ("[classes.code]\nretry = { max_attempts = 0 }\n", &["classes.code.retry.max_attempts: must be at least 1"]),
    ("[http]\n\"a.b\" = 1\n", &["http: contains the invalid name \"a.b\""]),
    ("[http\n", &["line 1 is not valid TOML"]),
    ("[http]\nlisten = \"127.0.0.1:1\"\nlisten = \"127.0.0.1:2\"\n", &["line 3 is not valid TOML: duplicate key"]),
];

#[test]
fn invalid_configurations_are_reported_by_key() {
    for (text, expected_fragments) in INVALID_CONFIGS {
        let errors = ConfigDir::new().load(text).map(|_| ()).expect_err(text).to_string();
        for fragment in *expected_fragments {
            assert!(errors.contains(fragment), "{text}\ngave\n{errors}\nwithout\n{fragment}");
        }
        assert!(
            errors.contains("belfry.toml)") || errors.contains("belfry.toml:") || errors.contains("missing key"),
            "{errors}"
        );
    }
}

/// Pairs of `[providers.m]` settings (with `kind = "smtp"`) and the expected error.
const INVALID_SMTP_CONFIGS: &[(&str, &str)] = &[
    ("url = \"http://mail\"", "providers.m.url: expected smtp://user@host:587"),
    ("url = \"smtp://\"", "providers.m.url: expected smtp://user@host:587"),
    ("url = \"smtp://mail:0\"", "providers.m.url: expected smtp://user@host:587"),
    ("url = \"smtp://u:hunter2@mail\"", "providers.m.url: must not contain a password"),
    ("url = \"smtp://u@mail\"", "providers.m.url: includes a user name"),
    ("url = \"smtp://mail\"\npassword = \"hunter2\"", "providers.m.password: secrets must not be stored"),
    ("url = \"smtp://mail\"\npassword = 1234567", "providers.m.password: expected"),
    ("url = \"smtp://mail\"\npassword_file = \"/nowhere\"", "providers.m.password_file: /nowhere cannot be read"),
    ("url = \"smtp://mail\"\nca_file = \"/nowhere\"", "providers.m.ca_file: /nowhere cannot be read"),
    ("url = \"smtp://mail\"\nauth = \"plian\"", "did you mean \"plain\"?"),
    ("url = \"smtp://mail\"\nconnections = 0", "providers.m.connections: must be at least 1"),
    (
        "url = \"smtp://mail\"\ntimeouts = { end_of_data = \"60s\" }",
        "providers.m.timeouts.end_of_data: must be at least 600s",
    ),
    (
        "url = \"smtp://mail\"\ntimeouts = { conect = \"60s\" }",
        "providers.m.timeouts.conect: unknown key; did you mean \"connect\"?",
    ),
    ("url = \"smtp://mail\"\nrate_limit = { rate = 5 }", "providers.m.rate_limit: missing key \"per\""),
    ("url = \"smtp://mail\"\nrate_limit = 5", "providers.m.rate_limit: expected a table, found a number"),
    (
        "url = \"smtp://mail\"\nrate_limit = { rate = 5, per = 1 }",
        "providers.m.rate_limit.per: expected a quoted duration",
    ),
    (
        "url = \"smtp://mail\"\nrate_limit = { rate = 0, per = \"1s\" }",
        "providers.m.rate_limit.rate: must be from 1 to 1000000",
    ),
    (
        "url = \"smtp://mail\"\nrate_limit = { rate = 5, per = \"2d\" }",
        "providers.m.rate_limit.per: must be from 1ms to 1d",
    ),
    (
        "url = \"smtp://mail\"\nrate_limit = { rate = 5, per = \"1s\", burst = 0 }",
        "providers.m.rate_limit.burst: must be at least 1",
    ),
    (
        "url = \"smtp://mail\"\nrate_limit = { rate = 5, per = \"1s\", warm_up = { starts = \"soon\", days = [5] } }",
        "providers.m.rate_limit.warm_up.starts: expected a date such as \"2026-12-01\"",
    ),
    (
        "url = \"smtp://mail\"\nrate_limit = { rate = 5, per = \"1s\", warm_up = { starts = 2026-12-01, days = [5] } }",
        "providers.m.rate_limit.warm_up.starts: expected a date such as \"2026-12-01\"",
    ),
    (
        "url = \"smtp://mail\"\nrate_limit = { rate = 5, per = \"1s\", warm_up = { starts = \"2026-12-01\", days = [] } }",
        "providers.m.rate_limit.warm_up.days: must have 1 to 90 entries",
    ),
    (
        "url = \"smtp://mail\"\nrate_limit = { rate = 5, per = \"1s\", warm_up = { starts = \"2026-12-01\", days = [5, 50, 6] } }",
        "providers.m.rate_limit.warm_up.days: must not decrease from one day to the next",
    ),
    (
        "url = \"smtp://mail\"\nrate_limit = { rate = 5, per = \"1s\", warm_up = { start = \"2026-12-01\", days = [5] } }",
        "providers.m.rate_limit.warm_up.start: unknown key; did you mean \"starts\"?",
    ),
    (
        "url = \"smtp://mail\"\nrate_limit = { rate = 5, per = \"1s\", bust = 10 }",
        "providers.m.rate_limit.bust: unknown key; did you mean \"burst\"?",
    ),
    (
        "url = \"smtp://mail\"\ndkim = { domain = \"a b\", selector = \"x\", key_file = \"/nowhere\" }",
        "providers.m.dkim.domain: expected a DNS name",
    ),
];

#[test]
fn invalid_smtp_settings_are_rejected_without_echoing_secrets() {
    for (lines, expected) in INVALID_SMTP_CONFIGS {
        let text = format!("[providers.m]\nkind = \"smtp\"\nfrom = \"a@b.c\"\n{lines}\n");
        let errors = ConfigDir::new().load(&text).map(|_| ()).expect_err(lines).to_string();
        assert!(errors.contains(expected), "{lines}\ngave\n{errors}");
        assert!(!errors.contains("hunter2") && !errors.contains("1234567"), "{errors}");
    }
    let short_timeout_config = "[providers.m]\nkind = \"smtp\"\nfrom = \"a@b.c\"\nurl = \"smtp://127.0.0.1:2525\"\ntimeouts = { end_of_data = \"1s\" }\n";
    assert!(
        ConfigDir::new().load(short_timeout_config).is_ok(),
        "short timeouts are allowed for a test server on loopback"
    );
}

#[test]
fn slow_configuration_error_wording() {
    let to_smtp_config =
        |(lines, _): &(&str, &str)| format!("[providers.m]\nkind = \"smtp\"\nfrom = \"a@b.c\"\n{lines}\n");
    let configs = INVALID_CONFIGS
        .iter()
        .map(|(text, _)| (*text).to_owned())
        .chain(INVALID_SMTP_CONFIGS.iter().map(to_smtp_config));
    let dir = ConfigDir::new();
    let mut snapshot = String::new();
    for text in configs {
        let errors = dir.load(&text).map(drop).expect_err(&text).to_string();
        let errors = errors.replace(&format!("{}/", dir.0.path().display()), "");
        snapshot.push_str(&format!("{}\n=> {errors}\n\n", text.trim_end()));
    }
    insta::assert_snapshot!("configuration_error_wording", snapshot);
}

/// One mistake yields one problem; follow-on errors are not reported.
#[test]
fn one_mistake_reports_one_problem() {
    for (text, expected) in [
        ("[environments.staging]\nalow = [\"*\"]\n", "environments.staging.alow: unknown key; did you mean \"allow\"?"),
        (
            "[providers.m]\nkind = \"smtp\"\nfrom = \"a@b.c\"\nurl = \"smtp://u@mail\"\npassword_file = \"/nowhere\"\n",
            "providers.m.password_file: /nowhere cannot be read",
        ),
        (
            "[providers.m]\nkind = \"smtp\"\nfrom = \"a@b.c\"\nurl = \"smtp://u@mail\"\n",
            "providers.m.url: includes a user name but no password is set; set password_file",
        ),
        (
            "[providers.m]\nkind = \"smtp\"\nfrom = \"a@b.c\"\nurl = \"smtp://mail\"\ndkim = { domain = \"b.c\", selector = \"x\" }\n",
            "providers.m.dkim.key_file: is required",
        ),
    ] {
        let errors = ConfigDir::new().load(text).map(|_| ()).expect_err(text);
        assert_eq!(errors.problems.len(), 1, "{errors}");
        assert!(errors.to_string().contains(expected), "{errors}");
    }
}

#[test]
fn secret_files_may_have_a_bom_utf16_or_crlf() {
    use secrecy::ExposeSecret as _;

    let encode_utf16 =
        |text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let encode_utf8_with_bom = |text: &str| format!("\u{feff}{text}").into_bytes();
    let (new_key, old_key) = ("n".repeat(32), "o".repeat(32));
    for encode in [encode_utf16, encode_utf8_with_bom] {
        let dir = ConfigDir::new();
        let (password_file, keys_file) = (dir.write_file("password", ""), dir.write_file("keys", ""));
        std::fs::write(&password_file, encode("h\u{fc}nter 2\r\n")).unwrap();
        std::fs::write(&keys_file, encode(&format!(" {new_key} \r\n{old_key}\t\r\n"))).unwrap();
        let text = format!(
            "[store.redis]\nuser = \"u\"\npassword_file = {password_file:?}\n[encryption]\nkeys_file = {keys_file:?}\n"
        );
        let config = dir.load(&text).unwrap();
        assert_eq!(config.store.redis.password.as_ref().unwrap().expose_secret(), "h\u{fc}nter 2");
        assert_eq!(config.encryption.keys.as_ref().unwrap().expose_secret(), format!("{new_key}\n{old_key}"));
    }
}

#[test]
fn password_file_must_be_one_line_without_trailing_whitespace() {
    let load_error = |text: &str| {
        let dir = ConfigDir::new();
        let password_file = dir.write_file("password", text);
        let text = format!("[store.redis]\nuser = \"u\"\npassword_file = {password_file:?}\n");
        dir.load(&text).map(|_| ()).err().map(|errors| errors.to_string())
    };
    for valid_content in ["hunter2", "hunter2\n", "hunter2\r\n", " hunter 2\n"] {
        assert_eq!(load_error(valid_content), None, "{valid_content:?}");
    }
    for (text, expected) in [
        ("hunter2\nhunter3\n", "store.redis.password_file"),
        ("hunter2\nhunter3\n", "contains more than one line"),
        ("hunter2 \n", "has trailing whitespace"),
        ("hunter2\t", "has trailing whitespace"),
    ] {
        let problem = load_error(text).unwrap_or_else(|| panic!("{text:?} was accepted"));
        assert!(problem.contains(expected) && !problem.contains("hunter"), "{problem}");
    }
}

#[test]
fn ca_file_without_certificates_is_rejected_at_load() {
    let dir = ConfigDir::new();
    for (content, expected) in [
        ("# no certificate\n", "contains no certificate"),
        ("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", "contains an invalid certificate"),
    ] {
        let file = dir.write_file("ca.pem", content);
        let text = format!("store.kind = 'redis'\n[store.redis]\nurl = \"rediss://h\"\nca_file = {file:?}\n");
        let errors = dir.load(&text).map(|_| ()).expect_err(content);
        assert_eq!(errors.problems.len(), 1, "{errors}");
        assert!(
            errors.to_string().contains("store.redis.ca_file") && errors.to_string().contains(expected),
            "{errors}"
        );
    }
}

#[test]
fn secret_set_twice_reports_both_sources() {
    let dir = ConfigDir::new();
    let password_file = dir.write_file("password", "from-the-file");
    let text = format!(
        "[providers.m]\nkind = \"smtp\"\nfrom = \"a@b.c\"\nurl = \"smtp://u@mail\"\npassword_file = {password_file:?}\n"
    );
    let file = Some(dir.write_file("belfry.toml", &text));
    let env = [("BELFRY__PROVIDERS__M__PASSWORD".to_owned(), "from-the-variable".to_owned())].into();
    let errors = Config::load(&ConfigSources { file, env }).map(|_| ()).unwrap_err().to_string();
    let expected = "is set twice, by BELFRY__PROVIDERS__M__PASSWORD and by password_file; set only one";
    assert!(errors.contains(expected) && !errors.contains("from-the"), "{errors}");
}
