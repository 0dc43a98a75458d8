//! The allowlist of keys that can be stored. Admins who store settings have no access to the machine, so no key here
//! names a file, uses the machine's cloud credentials or relaxes an address check.

use belfry_admin::settings::Values;
use belfry_api::settings_host::Section;
use serde_json::Value;

use crate::config::reader::unknown_key_message;

/// The keys of all kinds of provider together; a kind rejects those that it does not have. A key covers what is below it.
const PROVIDER_KEYS: &str = "kind url from auth vendor helo ca connections streams rate_limit timeouts reuse idempotency \
    keepalive keepalive_timeout idle region domain message_stream access_key_id configuration_set mailbox topic \
    environment team_id key_id certificate project app receipt_delay subject account_sid senders countries max_segments \
    phone_number_id business_account_id content_url format body headers accepted id_pointer errors idempotency_window \
    telegram_url client_id scopes channel_per_minute workspace_per_minute lookups_per_minute schedule disable_after \
    hosts per_endpoint retention max_messages origins oauth2.token_url oauth2.client_id oauth2.scope oauth2.ca \
    receipts.kind receipts.topics receipts.configuration_set receipts.public_key receipts.return_path receipts.wait \
    receipts.imap.url receipts.imap.ca receipts.imap.folder receipts.imap.poll_interval receipts.imap.delete \
    receipts.imap.oauth2.token_url receipts.imap.oauth2.client_id receipts.imap.oauth2.scope receipts.imap.oauth2.ca \
    receipts.auth receipts.header receipts.timestamp_header receipts.signed receipts.items_pointer \
    receipts.reference_pointer receipts.id_pointer receipts.status_pointer receipts.accepted receipts.delivered \
    receipts.failed receipts.errors replies.items_pointer replies.from_pointer replies.to_pointer replies.text_pointer \
    replies.id_pointer replies.time_pointer api_key_sid stop_keywords start_keywords validity receipts.to_pointer \
    receipts.from_pointer client_certificate";
/// The secrets that are sent to a server, or that make what is sent to it.
const CREDENTIALS: &str = "password api_key secret_access_key key service_account access_token auth_token app_secret \
    verify_token secret telegram_token client_secret oauth2.client_secret oauth2.refresh_token receipts.secret \
    receipts.imap.password receipts.imap.oauth2.client_secret receipts.imap.oauth2.refresh_token replies.token \
    api_key_secret";
/// The secrets that only sign, and so are of no use to another server.
const SIGNING_KEYS: &str = "vapid_key keys client_key";
const CLASS_KEYS: &str = "guarantee priority expiry retry resend_limit lease dedup_window receipt_window \
    content_retention channels required budget_exempt pause_exempt failover_after_unknown escalation caps defaults \
    unsubscribe titles track quiet_hours digest_window digest_max_items on_address_change sensitive";
/// Keys that exist in a provider's section of the file, but are left out above on purpose.
const FILE_ONLY_KEYS: [&str; 7] =
    ["profile", "allow_internal", "allow_networks", "allow_http", "plaintext", "dkim", "receipts.sns_url"];
/// Keys that other mail software has for the parts of an SMTP provider's `url`.
const SMTP_URL_PARTS: [&str; 6] = ["host", "hostname", "server", "port", "user", "username"];

/// The keys that one entry may have.
#[derive(Clone, Copy)]
pub(super) struct Allowlist<'a> {
    section: Section,
    kind: &'a str,
    /// Whether an alert target's address may be shown. A URL may not, because anyone who has it can post there.
    has_plain_address: bool,
}

impl<'a> Allowlist<'a> {
    pub const fn new(section: Section, kind: &'a str) -> Self {
        Self { section, kind, has_plain_address: false }
    }

    pub fn of_entry(section: Section, values: &'a Values) -> Self {
        let text = |key| values.get(key).and_then(Value::as_str);
        let has_plain_address = text("address").is_some_and(|address| !address.contains("://"));
        Self { section, kind: text("kind").unwrap_or_default(), has_plain_address }
    }

    /// The keys whose values may be shown.
    pub fn plain_keys(self) -> impl Iterator<Item = &'static str> + use<> {
        let keys = match self.section {
            Section::Providers => PROVIDER_KEYS,
            Section::Channels => "providers weights slow_after routes",
            Section::Senders => "tenants domain shared dkim_selector sms",
            Section::Environments => "allow outbox inbox",
            Section::Classes => CLASS_KEYS,
            Section::Caps => "per digits count limit window on_limit channels templates",
            Section::AlertTargets if self.has_plain_address => "provider only_critical address",
            Section::AlertTargets => "provider only_critical",
            Section::Http | Section::Outbox => "value",
        };
        // A chat provider's `origins` may be internal addresses. An inbox's are only browsers' origins.
        let is_chat = self.kind == "chat";
        keys.split_whitespace().filter(move |key| !(is_chat && *key == "origins"))
    }

    pub fn secret_keys(self) -> impl Iterator<Item = &'static str> + use<> {
        let keys = match self.section {
            Section::Providers => [CREDENTIALS, SIGNING_KEYS],
            Section::Senders => ["dkim_key", ""],
            Section::AlertTargets if !self.has_plain_address => ["address", ""],
            _ => ["", ""],
        };
        keys.into_iter().flat_map(str::split_whitespace)
    }

    pub fn all_keys(self) -> impl Iterator<Item = &'static str> + use<> {
        self.plain_keys().chain(self.secret_keys())
    }

    /// Returns (dotted key, message) for each key of `values` that cannot be stored.
    pub fn check(self, values: &Values) -> Vec<(String, String)> {
        let mut problems = Vec::new();
        self.check_table("", values, &Vec::from_iter(self.all_keys()), &mut problems);
        problems
    }

    fn check_table(self, prefix: &str, table: &Values, allowed: &[&'static str], problems: &mut Vec<(String, String)>) {
        for (name, value) in table {
            let key = format!("{prefix}{name}");
            let is_plain_name = !name.contains('.');
            if is_plain_name && allowed.contains(&key.as_str()) {
                continue;
            }
            let nested_prefix = format!("{key}.");
            let is_table = is_plain_name && allowed.iter().any(|allowed_key| allowed_key.starts_with(&nested_prefix));
            let message = match (value, key.strip_suffix("_file")) {
                (Value::Object(nested), _) if is_table => {
                    self.check_table(&nested_prefix, nested, allowed, problems);
                    continue;
                }
                _ if is_table => "expected a table".to_owned(),
                _ if !is_plain_name => "has a dot in its name; nest it in a table instead".to_owned(),
                (_, Some(inline_key)) if allowed.contains(&inline_key) => {
                    format!("names a file, which a stored setting cannot; give the file's contents as {inline_key}")
                }
                _ if self.section == Section::Providers
                    && (FILE_ONLY_KEYS.contains(&key.as_str()) || key == "origins") =>
                {
                    "can be set only in the configuration file".to_owned()
                }
                _ if self.kind == "smtp" && SMTP_URL_PARTS.contains(&key.as_str()) => {
                    "unknown key; it is part of url, as in smtp://user@host:587".to_owned()
                }
                // A list of every kind's keys would mislead.
                _ if self.section == Section::Providers => belfry_core::text::suggestions::closest_match(
                    &key,
                    allowed.iter().copied(),
                )
                .map_or_else(|| "unknown key".to_owned(), |known| format!("unknown key; did you mean \"{known}\"?")),
                _ => unknown_key_message(&key, allowed),
            };
            problems.push((key, message));
        }
    }

    /// Returns `values` without secrets, and without unknown keys, which may be another version's secrets.
    pub fn redact(self, values: &Values) -> Values {
        let mut redacted = Values::new();
        for key in self.plain_keys() {
            if let Some(value) = get(values, key) {
                insert(&mut redacted, key, value.clone());
            }
        }
        // A table that has only a secret stays, or sending the result back would remove that secret.
        for (table, _) in
            self.secret_keys().filter(|key| get(values, key).is_some()).filter_map(|key| key.rsplit_once('.'))
        {
            if get(&redacted, table).is_none() {
                insert(&mut redacted, table, Values::new().into());
            }
        }
        redacted
    }
}

pub(super) fn is_credential(key: &str) -> bool {
    CREDENTIALS.split_whitespace().any(|credential| credential == key)
}

pub(super) fn is_url(key: &str) -> bool {
    key.ends_with("url")
}

/// Whether the key decides where a credential is sent, how that connection is secured, or where in a request it appears.
pub(super) fn affects_credentials(key: &str) -> bool {
    is_url(key) || key.ends_with(".ca") || ["kind", "ca", "region", "body", "headers"].contains(&key)
}

/// Returns the value at a dotted key.
pub(super) fn get<'v>(values: &'v Values, key: &str) -> Option<&'v Value> {
    match key.split_once('.') {
        Some((name, rest)) => get(values.get(name)?.as_object()?, rest),
        None => values.get(key),
    }
}

/// Sets a dotted key, and creates the tables above it.
pub fn insert(values: &mut Values, key: &str, value: Value) {
    match key.split_once('.') {
        Some((name, rest)) => {
            if let Value::Object(table) = values.entry(name).or_insert_with(|| Values::new().into()) {
                insert(table, rest, value);
            }
        }
        None => drop(values.insert(key.to_owned(), value)),
    }
}
