//! Extracts the settings that the commands of [`belfry_cli`] use.

use belfry_cli::CliConfig;
use belfry_cli::local::LocalDir;
use belfry_core::policy::routing::SLACK_APP;

use crate::config::Config;

impl Config {
    pub(super) fn to_cli_config(&self) -> CliConfig {
        let channels_by_class = self.classes.iter().map(|(name, class)| {
            let escalation = class.admission_rules(name).escalation;
            let channels =
                escalation.map_or_else(|| class.channels.clone(), |escalation| escalation.channels().collect());
            (name.clone(), channels)
        });
        let required_classes = self.classes.iter().filter(|(_, class)| class.required);
        CliConfig {
            listen: self.http.listen,
            local_dir: LocalDir::of_store(&self.store.sqlite.path),
            bootstrap_key: self.bootstrap_key.clone(),
            templates_path: self.templates.path.clone(),
            workflows_path: self.workflows.path.clone(),
            channels_by_class: channels_by_class.collect(),
            required_classes: required_classes.map(|(name, _)| name.clone()).collect(),
            class_pages: self.class_pages(),
            has_slack_app: self.has_slack_app(),
        }
    }

    pub(super) fn has_slack_app(&self) -> bool {
        self.providers.values().any(|provider| provider.kind == SLACK_APP)
    }
}
