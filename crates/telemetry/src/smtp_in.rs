//! Log lines and metrics for the inbound SMTP integration. The reason for rejecting an email is returned to its sender
//! but never logged, because it may quote the email's headers.

use belfry_core::observe::SmtpEvent;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use tracing::{debug, info};

const LOG_TARGET: &str = "belfry::smtp_in";

#[derive(Default)]
pub(super) struct SmtpMetrics(Family<[(&'static str, &'static str); 1], Counter>);

impl SmtpMetrics {
    pub fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register(
            "smtp_in",
            "Emails, logins and connections handled by the SMTP integration, by outcome",
            metrics.0.clone(),
        );
        metrics
    }

    pub fn count_event(&self, event: SmtpEvent) {
        if let Some(outcome) = outcome_label(event) {
            self.0.get_or_create(&[("outcome", outcome)]).inc();
        }
    }
}

const fn outcome_label(event: SmtpEvent) -> Option<&'static str> {
    match event {
        SmtpEvent::Listening(_) => None,
        SmtpEvent::Accepted => Some("accepted"),
        SmtpEvent::Deferred => Some("deferred"),
        SmtpEvent::Refused => Some("refused"),
        SmtpEvent::LoginRefused => Some("login_refused"),
        SmtpEvent::ConnectionRejected => Some("turned_away"),
    }
}

pub(super) fn log_event(event: SmtpEvent) {
    match event {
        SmtpEvent::Listening(listen) => {
            info!(target: LOG_TARGET, fact = "smtp_listening", %listen, "the SMTP integration is listening")
        }
        SmtpEvent::Accepted
        | SmtpEvent::Deferred
        | SmtpEvent::Refused
        | SmtpEvent::LoginRefused
        | SmtpEvent::ConnectionRejected => {
            debug!(target: LOG_TARGET, fact = "smtp_in", outcome = outcome_label(event), "the SMTP integration sent a reply");
        }
    }
}
