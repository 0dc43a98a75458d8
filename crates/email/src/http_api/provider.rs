//! The provider that sends through an [`EmailApi`].

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::crypto::mail_mark::MarkKey;
use belfry_core::message::{Address, EmailMessage, OutgoingMessage, RenderedContent};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::mail_receipts::MailReceiptSource;
use belfry_core::ports::provider::{CallContext, LookupFilter, Provider, UpstreamService};
use belfry_domain::outcome::{DuplicateProtection, ProviderLookup};
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_provider_kit::https::HttpsClient;
use belfry_provider_kit::https::retry_after::parse_retry_after;

use super::email::build_failure_outcome;
use super::{ApiEmail, EmailApi};
use crate::mime::{MailBuildError, MailSender};
use crate::receipts::MailReceipts;
use crate::receipts::tracking::Tracking;
use crate::smtp::redact::Redactions;

pub(super) struct EmailApiProvider<A> {
    pub api: A,
    pub client: HttpsClient,
    pub sender: MailSender,
    pub receipts: Option<MailReceipts>,
    pub mark_key: Option<MarkKey>,
    pub clock: Arc<dyn Clock>,
}

impl<A: EmailApi> EmailApiProvider<A> {
    fn tracking<'a>(&self, outgoing: &'a OutgoingMessage) -> Option<Tracking<'a>> {
        self.mark_key.as_ref().map(|key| Tracking::new(key, outgoing))
    }

    /// Calls the API. Both variants hold the attempt's outcome: `Ok` if the API responded, and `Err` otherwise.
    async fn call_api(
        &self,
        outgoing: &OutgoingMessage,
        mail: &EmailMessage,
        call: &CallContext,
    ) -> Result<Outcome, Outcome> {
        if let Some(problem) = self.unsupported_content(&outgoing.message, &outgoing.address) {
            return Err(Outcome::Refused { reason: Reason::with_detail(ReasonCode::ContentRefused, problem) });
        }
        let email = ApiEmail::new(outgoing, mail, &self.sender, self.tracking(outgoing))
            .map_err(|error| build_failure_outcome(&error.into()))?;
        let mut request = self.api.send_request(&email)?;
        self.api.authorize(&mut request).await?;
        let response = self.client.send(request, &|| call.commit()).await.map_err(|error| error.to_outcome())?;
        let recipient = email.recipient.address.as_str();
        let redactions = Redactions { recipient, user: "", secrets: self.api.secrets(), mail: Some(mail) };
        let retry_after = parse_retry_after(&response.headers, self.clock.now());
        let outcome = self.api.classify(&response).into_outcome(response.status.as_u16(), retry_after, &redactions);
        if outcome.reason().code == ReasonCode::CredentialRefused {
            self.api.on_credentials_refused();
        }
        Ok(outcome)
    }
}

#[async_trait]
impl<A: EmailApi> Provider for EmailApiProvider<A> {
    fn duplicate_protection(&self) -> DuplicateProtection {
        self.api.duplicate_protection()
    }

    fn sends_receipts(&self) -> bool {
        self.receipts.is_some()
    }

    fn mail_receipts(&self) -> Option<&dyn MailReceiptSource> {
        self.receipts.as_ref().map(|receipts| receipts as &dyn MailReceiptSource)
    }

    fn settings_fingerprint(&self) -> Option<String> {
        Some(self.sender.fingerprint())
    }

    fn sender_circuit(&self, outgoing: &OutgoingMessage) -> UpstreamService {
        UpstreamService::from_message_sender(outgoing, Some(self.sender.address.as_str()))
    }

    fn unsupported_content(&self, message: &RenderedContent, address: &Address) -> Option<String> {
        let RenderedContent::Email(mail) = message else { return None };
        self.api.unsupported_content(mail, address).map(|content| format!("{} cannot send {content}", A::NAME))
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        let RenderedContent::Email(mail) = &outgoing.message else {
            return build_failure_outcome(&MailBuildError::NotAMail);
        };
        let (Ok(outcome) | Err(outcome)) = self.call_api(outgoing, mail, call).await;
        outcome
    }

    /// Ignores the lookup filter, because the tracking mark already identifies the message.
    async fn look_up(&self, outgoing: &OutgoingMessage, _filter: &LookupFilter) -> ProviderLookup {
        match self.tracking(outgoing) {
            Some(tracking) => self.api.look_up(&self.client, &tracking.mark).await,
            None => ProviderLookup::Inconclusive,
        }
    }
}
