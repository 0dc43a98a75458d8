//! What the program gives every command.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;

use belfry_domain::ChannelKind;
use secrecy::SecretString;

use crate::client::shell_quote;
use crate::local::LocalDir;
use crate::terminal::OutputStyle;

/// The settings of the server on this machine that commands use.
pub struct CliConfig {
    pub listen: SocketAddr,
    pub local_dir: LocalDir,
    pub bootstrap_key: Option<SecretString>,
    pub templates_path: PathBuf,
    pub workflows_path: PathBuf,
    /// Each class's default channels, or those of its escalation.
    pub channels_by_class: BTreeMap<String, Vec<ChannelKind>>,
    pub required_classes: BTreeSet<String>,
    pub class_pages: belfry_templates::lint::ClassPages,
    pub has_slack_app: bool,
}

/// Called only when a command needs the configuration, so that the others work while it is invalid.
type ConfigLoader = Box<dyn Fn() -> anyhow::Result<CliConfig> + Send + Sync>;

pub struct CommandContext {
    pub(crate) output: OutputStyle,
    config_file: Option<PathBuf>,
    config_loader: ConfigLoader,
}

impl CommandContext {
    #[must_use]
    pub fn new(output: OutputStyle, config_file: Option<PathBuf>, config_loader: ConfigLoader) -> Self {
        Self { output, config_file, config_loader }
    }

    pub(crate) fn load_config(&self) -> anyhow::Result<CliConfig> {
        (self.config_loader)()
    }

    /// Returns the `--config` flag to append to a suggested follow-up command, or an empty string.
    #[must_use]
    pub fn config_flag(&self) -> String {
        let file = self.config_file.as_ref();
        file.map(|path| format!(" --config {}", shell_quote(&path.to_string_lossy()))).unwrap_or_default()
    }
}

/// Builds the runtime for an asynchronous command.
pub fn build_runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_multi_thread().enable_all().build()
}
