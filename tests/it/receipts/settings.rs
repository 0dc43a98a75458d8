//! Invalid receipt settings are rejected with the name of their configuration key.

use belfry::config::{Config, ConfigSources};

#[test]
fn invalid_settings_are_reported_by_key() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("short"), "user:hunter2").unwrap();
    let with_imap = |extra_keys: &str| {
        format!("kind = 'mail'\n[providers.main.receipts.imap]\npassword_file = '{{dir}}/short'\n{extra_keys}")
    };
    let with_idempotency = |extra_keys: &str| format!("kind = 'mail'\n[providers.main.idempotency]\n{extra_keys}");
    for (receipts_config, key) in [
        ("kind = 'pigeon'", "receipts.kind"),
        ("kind = 'ses'", "receipts.topics"),
        ("kind = 'ses'\ntopics = ['arn:aws:sns:evil.example/:1:a']", "receipts.topics"),
        ("kind = 'ses'\ntopics = ['arn:aws:sns:eu-west-1:1:a']\nsns_url = 'http://example.com'", "receipts.sns_url"),
        ("kind = 'sendgrid'\npublic_key = 'AAAA'", "receipts.public_key"),
        ("kind = 'postmark'\nsecret_file = '{dir}/short'", "receipts.secret_file"),
        ("kind = 'signed'\nsecret_file = '{dir}/short'", "receipts.secret_file"),
        ("kind = 'mailgun'", "receipts.secret_file"),
        ("kind = 'mailgun'\nsecret = 'hunter2'", "receipts.secret"),
        ("kind = 'mail'\nsecret_file = '{dir}/short'", "receipts.secret_file"),
        ("kind = 'mail'\nreturn_path = 'a-local-part-that-is-too-long@example.com'", "receipts.return_path"),
        (&with_imap("url = 'imaps://mail.example.com'"), "receipts.imap.url"),
        (&with_imap("url = 'imaps://u:hunter2@mail.example.com'"), "receipts.imap.url"),
        (&with_imap("url = 'imaps://u@mail.example.com'\npoll_interval = '0s'"), "receipts.imap.poll_interval"),
        (&with_idempotency("header = 'Message-ID'\nwindow = '1h'"), "idempotency.header"),
        (&with_idempotency("header = 'X-Key'\nwindow = '0s'"), "idempotency.window"),
    ] {
        let (config_path, receipts_section) =
            (dir.path().join("belfry.toml"), format!("[providers.main.receipts]\n{receipts_config}"));
        std::fs::write(
            &config_path,
            super::base_config("smtp://127.0.0.1", &receipts_section).replace("{dir}", dir.path().to_str().unwrap()),
        )
        .unwrap();
        let error = Config::load(&ConfigSources { file: Some(config_path), env: [].into() }).unwrap_err();
        let keys: Vec<&str> = error
            .problems
            .iter()
            .map(|problem| problem.key.as_str())
            .filter(|key| !key.starts_with("channels"))
            .collect();
        assert_eq!(keys, [format!("providers.main.{key}")], "{receipts_config}: {error}");
        assert!(!error.to_string().contains("hunter2"));
    }
}
