//! Tests the keys and validation errors of SMS and chat providers.

use belfry_providers::chat::config::ChatConfig;
use belfry_providers::slack::config::SlackConfig;
use belfry_providers::sms::http::config::HttpSmsConfig;
use belfry_providers::sms::twilio::config::TwilioConfig;
use belfry_providers::webhook::config::WebhookConfig;

use super::{ConfigDir, keys_at, serde_keys, uncommented_defaults};

const TWILIO_CONFIG: &str = "kind = 'twilio'\naccount_sid = 'AC00000000000000000000000000000001'\nauth_token_file = FILE\n\
                      from = 'Shop'\ncountries = ['SE']\nsenders = [{ from = '12345', classes = ['code'] }]\n\
                      [channels.sms]\nproviders = ['p']";
const API_KEY_CONFIG: &str = "kind = 'twilio'\naccount_sid = 'AC00000000000000000000000000000001'\nfrom = 'Shop'\n\
     countries = ['SE']\napi_key_sid = 'SK00000000000000000000000000000001'\napi_key_secret_file = FILE";
const HTTP_SMS_CONFIG: &str = "kind = 'http_sms'\nurl = 'https://example.com/send'\nfrom = 'Shop'\ncountries = ['*']\n\
                         idempotency_window = '1h'\nheaders = { Key = '{id}' }\nbody = { to = '{to}', text = '{text}' }";
const RECEIPTS_CONFIG: &str = "kind = 'http_sms'\nurl = 'https://example.com/send'\nfrom = 'Shop'\ncountries = ['*']\n\
     body = { to = '{to}', text = '{text}', url = '{callback_url}' }\nid_pointer = '/message'\n\
     errors = { pointer = '/code', account = ['1'], sender = ['2'] }\n[providers.p.receipts]\nauth = 'reference'\n\
     id_pointer = '/id'\nstatus_pointer = '/status'\ndelivered = ['ok']\nfailed = ['bad']\n\
     [http]\npublic_url = 'https://example.com'";
const SLACK_CONFIG: &str = "kind = 'slack_app'\nclient_id = '1'\nclient_secret_file = FILE\nscopes = ['chat:write']";
const CHAT_CONFIG: &str = "kind = 'chat'\norigins.slack = ['https://chat.example.com']";

#[test]
fn defaults_file_lists_every_key() {
    for (path, secret_key, mut known_keys) in [
        ("providers.texts", "auth_token", serde_keys::<TwilioConfig>()),
        ("providers.gateway", "secret", serde_keys::<HttpSmsConfig>()),
        ("providers.hooks", "keys", serde_keys::<WebhookConfig>()),
        ("providers.chats", "telegram_token", serde_keys::<ChatConfig>()),
        ("providers.slack", "client_secret", serde_keys::<SlackConfig>()),
    ] {
        assert!(known_keys.remove(secret_key) && known_keys.remove("ca") && known_keys.insert("kind".into()));
        // Only WhatsApp takes this key of the shared Twilio settings.
        known_keys.remove("content_url");
        known_keys.remove("api_key_secret");
        // The file has only their `_file` forms.
        known_keys.retain(|key| key != "client_certificate" && key != "client_key");
        assert_eq!(keys_at(&uncommented_defaults(), path), known_keys);
    }
}

#[test]
fn slow_invalid_settings_are_reported_under_their_key() {
    let dir = ConfigDir::new();
    let quoted_token_path = format!("'{}'", dir.write_file("token", "t0ken").display());
    let problem_keys = |lines: &str| {
        let load_error = dir.load(&format!("[providers.p]\n{}", lines.replace("FILE", &quoted_token_path))).err();
        load_error.into_iter().flat_map(|errors| errors.problems).map(|problem| problem.key).collect::<Vec<_>>()
    };
    for (valid_config, original, replacement, key) in [
        (SLACK_CONFIG, "client_id = '1'", "", "client_id"),
        (SLACK_CONFIG, "client_secret_file = FILE", "", "client_secret_file"),
        (SLACK_CONFIG, "chat:", "im:", "scopes"),
        (TWILIO_CONFIG, "'AC", "'SK", "account_sid"),
        (TWILIO_CONFIG, "auth_token_file = FILE", "", "auth_token_file"),
        (TWILIO_CONFIG, "auth_token_file = FILE", "auth_token = 'x'", "auth_token"),
        (TWILIO_CONFIG, "'Shop'", "'The corner shop'", "from"),
        (TWILIO_CONFIG, "'SE'", "'UK'", "countries"),
        (TWILIO_CONFIG, "'code'", "'cod'", "senders"),
        (API_KEY_CONFIG, "'SK", "'AC", "api_key_sid"),
        (API_KEY_CONFIG, "api_key_sid", "# api_key_sid", "api_key_sid"),
        (API_KEY_CONFIG, "api_key_secret_file = FILE", "", "api_key_secret_file"),
        (API_KEY_CONFIG, "from =", "stop_keywords = ['Start']\nfrom =", "stop_keywords"),
        (HTTP_SMS_CONFIG, "from =", "stop_keywords = ['stopp']\nfrom =", "replies"),
        (HTTP_SMS_CONFIG, "from =", "validity = { min = '5s', max = '1h' }\nfrom =", "validity"),
        (HTTP_SMS_CONFIG, "to =", "ttl = '{validity_seconds}', to =", "idempotency_window"),
        (HTTP_SMS_CONFIG, "https:", "http:", "url"),
        (HTTP_SMS_CONFIG, "/send", "/{to}", "url"),
        (HTTP_SMS_CONFIG, "{text}", "{txt}", "body"),
        (HTTP_SMS_CONFIG, "{to}", "", "body"),
        (HTTP_SMS_CONFIG, "{id}", "{text}", "headers"),
        (HTTP_SMS_CONFIG, "{id}", "x", "idempotency_window"),
        (RECEIPTS_CONFIG, "{callback_url}", "{reference}", "body"),
        (RECEIPTS_CONFIG, "id_pointer = '/message'", "", "id_pointer"),
        (RECEIPTS_CONFIG, "'2'", "'1'", "errors"),
        (RECEIPTS_CONFIG, "'/status'", "'status'", "receipts.status_pointer"),
        (RECEIPTS_CONFIG, "'bad'", "'ok'", "receipts"),
        (RECEIPTS_CONFIG, "'reference'", "'hmac_sha256'", "receipts.secret_file"),
        (RECEIPTS_CONFIG, "[http]", "items_pointer = '/all'\n[http]", "receipts.reference_pointer"),
        (
            RECEIPTS_CONFIG,
            "[http]",
            "[providers.p.replies]\nfrom_pointer = '/f'\ntext_pointer = '/t'\n[http]",
            "replies.token_file",
        ),
        (CHAT_CONFIG, ".com", ".com/hooks", "origins.slack"),
        (CHAT_CONFIG, "'chat'", "'chat'\ntelegram_token_file = FILE", "telegram_token_file"),
    ] {
        assert_eq!(problem_keys(valid_config), [""; 0]);
        assert_eq!(
            problem_keys(&valid_config.replace(original, replacement)),
            [format!("providers.p.{key}")],
            "{replacement}"
        );
    }
    assert_eq!(problem_keys(&RECEIPTS_CONFIG.replace("public_url", "# public_url")), ["http.public_url"]);
}
