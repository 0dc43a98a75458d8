//! Registers a made-up email provider kind, `pigeon`, and checks that it is treated as email everywhere, like SMTP.

use std::path::PathBuf;

use async_trait::async_trait;
use belfry::app::{self, StartOptions};
use belfry_admin::alerts::AlertChannel;
use belfry_core::message::OutgoingMessage;
use belfry_core::ports::provider::{CallContext, Provider};
use belfry_domain::Outcome;
use belfry_domain::outcome::DuplicateProtection;
use belfry_provider_kit::kind::{BuildContext, BuiltProvider, ProviderKind, SecretLoader};
use belfry_provider_kit::setting::{ConfigError, config_error, zero_value_errors};
use belfry_providers::inbox::InboxConfig;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};

use super::*;

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct FakeEmailConfig {
    from: String,
    birds: u16,
    api_key_file: Option<PathBuf>,
    #[serde(skip_serializing)]
    api_key: Option<SecretString>,
}

impl ProviderKind for FakeEmailConfig {
    fn channel() -> Option<ChannelKind> {
        Some(ChannelKind::Email)
    }

    fn load_secrets(&mut self, loader: &mut dyn SecretLoader) {
        loader.load_secret("api_key", &mut self.api_key, self.api_key_file.as_deref());
    }

    fn validate(&self) -> Vec<ConfigError> {
        zero_value_errors(&[("birds", self.birds)], &[])
    }

    fn warnings(&self) -> Vec<ConfigError> {
        (self.birds == 1).then(|| config_error("birds", "one is slow")).into_iter().collect()
    }

    fn build(&self, _context: &BuildContext<'_>) -> Result<BuiltProvider, ConfigError> {
        Ok(BuiltProvider::new(FakeEmailProvider, self.birds))
    }

    fn default_sender(&self) -> Option<&str> {
        Some(&self.from)
    }
}

struct FakeEmailProvider;

#[async_trait]
impl Provider for FakeEmailProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::None
    }

    fn sends_receipts(&self) -> bool {
        false
    }

    async fn send(&self, _outgoing: &OutgoingMessage, _call: &CallContext) -> Outcome {
        unreachable!("these tests send nothing")
    }
}

const TEST_PROVIDER_KINDS: &[RegisteredKind] = &[
    RegisteredKind::new::<SmtpConfig>("smtp"),
    RegisteredKind::new::<InboxConfig>("inbox"),
    RegisteredKind::new::<FakeEmailConfig>("pigeon"),
];
const PIGEON_CONFIG: &str = "[providers.loft]\nkind = 'pigeon'\nfrom = 'shop@example.com'\nbirds = 1\n";
const EMAIL_ROUTE: &str = "[channels.email]\nproviders = ['loft']\n";

fn load(text: &str) -> Result<Config, ConfigErrors> {
    let dir = ConfigDir::new();
    let sources = ConfigSources { file: Some(dir.write_file("belfry.toml", text)), env: BTreeMap::new() };
    Config::load_with_kinds(&sources, TEST_PROVIDER_KINDS)
}

fn alert_target(provider: &str, address: &str) -> String {
    format!("[alerts.to.ops]\nprovider = '{provider}'\naddress = '{address}'\n")
}

#[test]
fn a_registered_kind_is_read_and_shown_without_its_secret() {
    let dir = ConfigDir::new();
    let key_file = dir.write_file("key", "hunter2\n");
    let config = load(&format!("{PIGEON_CONFIG}api_key_file = {key_file:?}\n")).unwrap();
    let pigeon: &FakeEmailConfig = provider_settings(&config, "loft");
    assert_eq!(pigeon.api_key.as_ref().unwrap().expose_secret(), "hunter2");
    let settings = config.effective_settings();
    let find_setting =
        |key: &str| settings.iter().find(|setting| setting.key == format!("providers.loft.{key}")).unwrap();
    assert_eq!(find_setting("kind").value.to_json(), "pigeon");
    assert_eq!(find_setting("birds").value.to_json(), 1);
    assert_eq!(
        (&find_setting("api_key").value, &find_setting("api_key").origin),
        (&SettingValue::Hidden, &Origin::File(key_file))
    );
    assert!(!format!("{settings:?}{config:?}").contains("hunter2"));
}

#[test]
fn errors_of_a_registered_kind_have_their_key_and_origin() {
    let errors = load(&format!("{}api_key = 'hunter2'\nform = 1\n", PIGEON_CONFIG.replace("= 1", "= 0"))).unwrap_err();
    let keys: Vec<&str> = errors.problems.iter().map(|problem| problem.key.as_str()).collect();
    assert_eq!(keys, ["providers.loft.api_key", "providers.loft.birds", "providers.loft.form"]);
    assert!(errors.problems.iter().all(|problem| matches!(problem.origin, Origin::File(_))), "{errors}");
    let errors = load("[providers.loft]\nkind = 'pigeons'\n").unwrap_err().to_string();
    assert!(errors.contains("expected one of smtp, inbox, pigeon; did you mean \"pigeon\"?"), "{errors}");
}

#[tokio::test]
async fn a_registered_kind_is_routed_on_its_channel_only() {
    let config = load(&format!("{PIGEON_CONFIG}{EMAIL_ROUTE}")).unwrap();
    assert_eq!(config.policy_parts().routes[&ChannelKind::Email], [Route::unrestricted("loft")]);
    let options = StartOptions { ephemeral: true, port: Some(0), ..StartOptions::default() };
    app::start(config, options).await.unwrap().stop().await;
    let errors = load(&format!("{PIGEON_CONFIG}[channels.sms]\nproviders = ['loft']\n")).unwrap_err().to_string();
    assert!(errors.contains("\"loft\" cannot send sms"), "{errors}");
}

#[test]
fn any_email_kind_sends_alerts() {
    let config = load(&format!("{PIGEON_CONFIG}{}", alert_target("loft", "ops@example.com"))).unwrap();
    let plan = app::monitoring::build_alert_plan(&config).unwrap();
    assert!(matches!(plan.targets["ops"].channel, AlertChannel::Email));
    let config = load(&format!("{PIGEON_CONFIG}{}", alert_target("loft", "nobody"))).unwrap();
    assert_eq!(app::check_config(&config).unwrap_err().problems[0].key, "alerts.to.ops.address");
    let errors = load(&format!("[providers.bell]\nkind = 'inbox'\n{}", alert_target("bell", "ann"))).unwrap_err();
    assert!(errors.to_string().contains("cannot send alerts; use a provider of kind smtp or pigeon"), "{errors}");
}

#[test]
fn email_warnings_apply_to_every_email_provider_kind() {
    let config = load(&format!("{PIGEON_CONFIG}{EMAIL_ROUTE}{}", alert_target("loft", "ops@example.com"))).unwrap();
    let keys: Vec<String> = config.warnings().into_iter().map(|warning| warning.key).collect();
    assert_eq!(keys, ["http.public_url", "providers.loft.birds", "alerts.to"]);
}

#[test]
fn email_providers_of_different_kinds_need_the_same_sender_to_fail_over() {
    let load_with_smtp = |from: &str| {
        load(&format!(
            "{PIGEON_CONFIG}[providers.mail]\nkind = 'smtp'\nurl = 'smtp://127.0.0.1:2525'\nfrom = '{from}'\n\
             [channels.email]\nproviders = ['loft', 'mail']\n"
        ))
    };
    load_with_smtp("shop@example.com").unwrap();
    let errors = load_with_smtp("other@example.com").unwrap_err().to_string();
    assert!(errors.contains("\"loft\" and \"mail\" must have the same from"), "{errors}");
}

#[test]
fn every_registered_kind_is_unique_and_documented_in_the_defaults() {
    let names: BTreeSet<&str> = PROVIDER_KINDS.iter().map(|kind| kind.name).collect();
    assert_eq!(names.len(), PROVIDER_KINDS.len());
    for name in names {
        assert!(DEFAULTS.contains(&format!("kind = \"{name}\"")), "config/default.toml has no example of {name}");
    }
}
