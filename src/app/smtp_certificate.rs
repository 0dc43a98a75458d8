//! Gives the SMTP port a renewed certificate without a reload, because tools such as cert-manager replace the files and
//! signal nobody. The rest of the configuration file is not read, as it may be half edited.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::{TelemetryEvent, TelemetrySink as _};
use belfry_core::worker::WorkerContext;

use super::reload::{LiveConfig, LoadedConfig};
use super::run_detached;
use crate::config::ConfigWarning;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

impl LiveConfig {
    pub(super) async fn watch_smtp_certificate(&self, context: &WorkerContext) {
        let mut reported_problem = None;
        loop {
            context.sleep(POLL_INTERVAL).await;
            let problem = context.idle(self.renew_smtp_certificate()).await.err();
            if let Some(ConfigWarning { key, message, .. }) = problem.clone().filter(|_| problem != reported_problem) {
                self.recorder.record(&TelemetryEvent::ConfigWarning { key, message });
            }
            reported_problem = problem;
        }
    }

    async fn renew_smtp_certificate(&self) -> Result<(), ConfigWarning> {
        let to_warning = |error: anyhow::Error| ConfigWarning {
            key: "integrations.smtp.certificate_file".into(),
            message: format!("cannot be renewed: {error:#}"),
            is_serious: true,
        };
        let current = self.current();
        if !current.file_config.integrations.smtp.has_certificate_file() {
            return Ok(());
        }
        let smtp = current.file_config.integrations.smtp.clone();
        let renewed = run_detached(move || Ok(smtp.with_renewed_certificate())).await.map_err(to_warning)??;
        let Some(renewed) = renewed else { return Ok(()) };
        let _guard = self.update_lock.lock().await;
        if !Arc::ptr_eq(&current, &self.current()) {
            // A reload came in between. The next poll starts from its settings.
            return Ok(());
        }
        let mut file_config = current.file_config.clone();
        file_config.integrations.smtp = renewed;
        let build = LoadedConfig::build(file_config, current.snapshot.clone(), &self.provider_factory, self.address);
        let (loaded, policy) = build.await.map_err(to_warning)?;
        self.activate(loaded, policy, |_| false);
        self.recorder.record(&TelemetryEvent::Reloaded);
        Ok(())
    }
}
