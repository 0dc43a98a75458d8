//! The interface of a provider adapter. An adapter knows nothing about stores, metrics or Belfry's HTTP API: it makes
//! one call and classifies the result as one of a closed set of outcomes.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::Notification;
use belfry_domain::delivery::StopRequest;
use belfry_domain::endpoint::EndpointRules;
use belfry_domain::outcome::{DuplicateProtection, ProviderLookup};
use belfry_domain::report::DeliveryReport;
use belfry_domain::timeline::ReceiptKind;
use belfry_domain::workflow::{FetchError, FetchFailure};
use belfry_domain::{DeliveryId, Outcome, Reason, ReasonCode, UnixMs};
use http::HeaderMap;

use super::StoreError;
use super::callback::{Callback, CallbackEvent, UnverifiedCallbackError};
use super::mail_receipts::MailReceiptSource;
use crate::crypto::webhook_signing::SigningKey;
use crate::message::{Address, OutgoingMessage, RenderedContent};
use crate::observe::certificate::CertificateExpiry;
use crate::slack::SlackApp;

/// Checks whether a call may still be made: its lease is valid, the message has not expired, no quiet hours have begun
/// and the pauses are unchanged. Uses only the worker's clock and local state, never the network.
pub trait LeaseGate: Send + Sync {
    fn allows_call(&self) -> bool;
}

/// The call is no longer allowed; nothing irreversible may be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseLostError;

/// The context of one provider call made under a claim.
pub struct CallContext {
    gate: Arc<dyn LeaseGate>,
    committed: AtomicBool,
    /// The body of a webhook receiver's error response, for the endpoint's owner. It may quote the message, so it never
    /// goes into a timeline.
    pub response_body: OnceLock<String>,
    /// Set by a webhook provider if the call failed at the proxy, which says nothing about the endpoint's health.
    pub failed_at_proxy: AtomicBool,
    /// Set by a provider that uses Belfry's own store, if that failed. The delivery then waits, and the call
    /// counts as an attempt only if it is the first with an unknown outcome.
    pub store_error: OnceLock<StoreError>,
    /// Set by a provider that finds the message withdrawn. The delivery then ends, whatever the call's outcome.
    pub stop_request: OnceLock<StopRequest>,
    /// Set by a provider that knows the recipient by ids other than the phone number.
    pub recipient_ids: OnceLock<Vec<String>>,
    /// The notification of an inbox message, or of one that is sent from a brand's account.
    pub notification: Option<Box<Notification>>,
    pub is_high_priority: bool,
    pub is_login_code: bool,
    /// Sent to a webhook's receiver: this call's trace context if it is traced, otherwise the caller's.
    pub traceparent: Option<String>,
    /// The authentication and custom headers of the registered endpoint that a webhook is sent to.
    pub endpoint_headers: HeaderMap,
}

impl CallContext {
    #[must_use]
    pub fn new(gate: Arc<dyn LeaseGate>) -> Self {
        Self {
            gate,
            committed: AtomicBool::new(false),
            response_body: OnceLock::new(),
            failed_at_proxy: AtomicBool::new(false),
            store_error: OnceLock::new(),
            stop_request: OnceLock::new(),
            recipient_ids: OnceLock::new(),
            notification: None,
            is_high_priority: false,
            is_login_code: false,
            traceparent: None,
            endpoint_headers: HeaderMap::new(),
        }
    }

    /// Must be called right before the first byte that could take effect (the request, or SMTP's final dot). On `Err`
    /// the adapter stops and returns `NotAccepted` with [`LeaseLost`](belfry_domain::ReasonCode::LeaseLost). This
    /// check stops a send if the worker stalled past its lease, or if the message expired during the wait for a
    /// connection.
    ///
    /// # Errors
    /// [`LeaseLostError`] once the call is no longer allowed.
    pub fn commit(&self) -> Result<(), LeaseLostError> {
        if !self.gate.allows_call() {
            return Err(LeaseLostError);
        }
        self.committed.store(true, Ordering::SeqCst);
        Ok(())
    }

    /// Whether the call may have taken effect if it is aborted now.
    #[must_use]
    pub fn is_committed(&self) -> bool {
        self.committed.load(Ordering::SeqCst)
    }
}

/// A part of a provider's traffic that has its own circuit: one of the upstream services that its addresses point to,
/// such as a browser's push service, or one of its senders.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UpstreamService {
    /// Identifies the service. Chosen by whoever registered the address and possibly specific to one person, so it is
    /// never displayed.
    pub key: String,
    /// A label from a closed set; several services may share one.
    pub name: &'static str,
    /// Whether this is a widely used service, rather than a host that anyone could make up.
    pub is_well_known: bool,
}

impl UpstreamService {
    const CONFIGURED_SENDER: &str = "configured sender";
    /// The `name` label of a sender that a request chose.
    pub const REQUEST_SENDER: &str = "request sender";
    /// The `name` label of the operator's account at a provider or a well-known service.
    pub const ACCOUNT: &str = "account";

    /// Returns a sender from the provider's configuration.
    #[must_use]
    pub const fn configured_sender(key: String) -> Self {
        Self { key, name: Self::CONFIGURED_SENDER, is_well_known: true }
    }

    /// Returns the circuit of a message's sender. `configured_from` is the provider's own From address, if any. Each
    /// tenant has its own circuit even for that address, because one tenant's headers or recipients can cause the
    /// provider to refuse the sender.
    #[must_use]
    pub fn from_message_sender(outgoing: &OutgoingMessage, configured_from: Option<&str>) -> Self {
        let from = if let RenderedContent::Email(mail) = &outgoing.message { mail.from.as_ref() } else { None };
        let is_configured =
            |address: &str| configured_from.is_some_and(|configured| configured.eq_ignore_ascii_case(address));
        match from.map(|mailbox| mailbox.email.0.as_str()).filter(|address| !is_configured(address)) {
            None => Self::configured_sender(outgoing.tenant.clone()),
            Some(address) => Self {
                key: format!("{} {}", outgoing.tenant, address.to_lowercase()),
                name: Self::REQUEST_SENDER,
                is_well_known: false,
            },
        }
    }

    /// Returns the circuit of the operator's account at a service, or at the provider itself. Anyone can run a service
    /// that is not well known and make it refuse everything, so for such a service the circuit covers only its host and
    /// is reported under the service's name.
    #[must_use]
    pub fn account(service: Option<Self>) -> Self {
        match service {
            Some(service) if !service.is_well_known => {
                Self { key: format!("{} {}", Self::ACCOUNT, service.key), ..service }
            }
            _ => {
                let key = service.map_or("", |service| service.name).to_owned();
                Self { key, name: Self::ACCOUNT, is_well_known: true }
            }
        }
    }

    /// Whether this is the operator's own account or sender, whose open circuit is reported as the provider's.
    #[must_use]
    pub fn belongs_to_operator(&self) -> bool {
        [Self::CONFIGURED_SENDER, Self::ACCOUNT].contains(&self.name)
    }
}

/// Limits which of a provider's messages a lookup may match, for providers that store no Belfry id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LookupFilter {
    /// The call did not start before this time.
    pub since: UnixMs,
    /// Provider message ids known to belong to other calls.
    pub excluded_refs: Vec<String>,
}

/// The request of a workflow's `fetch` step. Not `Debug`, because it has content and credentials.
pub struct FetchRequest {
    pub url: Address,
    /// The idempotency key, which also starts the id that is signed.
    pub id: String,
    /// JSON text for a POST, or `None` for a GET.
    pub body: Option<String>,
    /// `None` selects the provider's own keys.
    pub signing_keys: Option<Vec<SigningKey>>,
    pub headers: HeaderMap,
}

#[async_trait]
pub trait Provider: Send + Sync + 'static {
    /// Returns how the provider protects against duplicates when a call is repeated.
    fn duplicate_protection(&self) -> DuplicateProtection;

    /// Whether a call checks for its message and adds it in one transaction of Belfry's own store. Repeating the call
    /// then resolves an unknown outcome without a second copy, so at-most-once classes do that too.
    fn deduplicates_atomically(&self) -> bool {
        false
    }

    /// Whether the provider ever sends receipts.
    fn sends_receipts(&self) -> bool;

    /// Returns the upstream service behind an address, if each address names its own; one service's health says nothing
    /// about the others. `None` if all messages go to one service.
    fn service(&self, _address: &Address) -> Option<UpstreamService> {
        None
    }

    /// Whether one address can be slow or down while others at the same [service](Self::service) work, as a customer's
    /// chat URL can. Each address then gets one call at a time, and its failures hold only its own resends.
    fn addresses_fail_separately(&self) -> bool {
        false
    }

    /// Returns the endpoint rules of a webhook provider.
    fn endpoint_rules(&self) -> Option<&EndpointRules> {
        None
    }

    /// Whether the provider can call only registered endpoints, because it has no signing keys of its own.
    fn needs_registered_endpoint(&self) -> bool {
        false
    }

    /// Returns why the provider would never call this address, based on the address alone.
    fn block_reason(&self, _address: &Address) -> Option<&'static str> {
        None
    }

    /// Returns why the provider can never send this message to `address`, as a sentence that quotes neither the
    /// message nor the address. A request for such a message is refused.
    fn unsupported_content(&self, _message: &RenderedContent, _address: &Address) -> Option<String> {
        None
    }

    /// Returns the `countries` setting of a provider that sends to phone numbers.
    fn countries(&self) -> &[String] {
        &[]
    }

    /// Whether [`Self::countries`] allows this address.
    fn allows_country(&self, _address: &Address) -> bool {
        true
    }

    /// Returns the `max_segments` setting of an SMS provider.
    fn max_sms_segments(&self) -> Option<u16> {
        None
    }

    /// Whether a brand with this `sms_from` would replace one of the provider's `senders`.
    fn loses_sender_to_brand(&self, _sms_from: &str) -> bool {
        false
    }

    /// Returns why the message does not fit its template at the provider, if that is cached. Unlike
    /// [`Self::unsupported_content`], the result can differ between nodes and over time.
    fn template_mismatch(&self, _message: &RenderedContent) -> Option<String> {
        None
    }

    /// Reloads the cached templates if that is due. Every node calls this about once a second.
    ///
    /// # Errors
    /// Why the request to the provider failed.
    async fn refresh_templates(&self) -> Result<(), ReasonCode> {
        Ok(())
    }

    /// Whether each brand sends from an account of its own. The provider then tracks throttles and timeouts itself,
    /// because tenants share the engine's circuits and delays.
    fn uses_brand_accounts(&self) -> bool {
        false
    }

    /// Returns the values that the provider's settings add to messages that omit them, such as an email's From. If
    /// these change, a resend is a different message.
    fn settings_fingerprint(&self) -> Option<String> {
        None
    }

    /// Makes one call and classifies the result. Must apply its own deadline to every wait. May be dropped at any await
    /// point and must leave no partial state for the next call.
    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome;

    /// Validates a request without making it.
    ///
    /// # Errors
    /// Why the provider's settings rule it out.
    fn check_fetch(&self, _request: &FetchRequest) -> Result<(), FetchFailure> {
        Ok(())
    }

    /// Makes a request through a webhook provider, and returns the body of a successful response.
    async fn fetch(&self, _request: FetchRequest) -> Result<Vec<u8>, FetchError> {
        Err(FetchFailure::NoProvider.into())
    }

    /// Looks up an earlier call at the provider. Used only if the duplicate protection is `Lookup`.
    async fn look_up(&self, _outgoing: &OutgoingMessage, _filter: &LookupFilter) -> ProviderLookup {
        ProviderLookup::Inconclusive
    }

    /// Returns the lookup to use instead of [`Self::look_up`].
    fn best_effort_lookup(&self) -> Option<&dyn BestEffortLookup> {
        None
    }

    /// Returns the message's sender, if a recipient can opt out of one sender and still receive from others.
    fn sender<'a>(&'a self, _outgoing: &'a OutgoingMessage) -> Option<&'a str> {
        None
    }

    /// Whether `sender` is one of this SMS provider's, and the provider may keep sending from it after a STOP.
    fn may_ignore_stop(&self, _sender: &str) -> bool {
        false
    }

    /// Returns the circuit that opens if the provider refuses this message's sender. Messages with a different circuit
    /// are not affected.
    fn sender_circuit(&self, outgoing: &OutgoingMessage) -> UpstreamService {
        UpstreamService::from_message_sender(outgoing, None)
    }

    /// Whether a refusal is ambiguous: the recipient, the message or the account could be at fault. Many identical
    /// refusals in a row count as an account error ([`belfry_domain::refusals::RefusalStreak`]).
    fn is_unrecognised_refusal(&self, reason: &Reason) -> bool {
        reason.code == ReasonCode::Unrecognised
    }

    /// Verifies and parses a callback from the provider.
    ///
    /// # Errors
    /// [`UnverifiedCallbackError`] if the callback cannot be authenticated.
    fn parse_callback(&self, _callback: &Callback<'_>) -> Result<CallbackEvent, UnverifiedCallbackError> {
        Err(UnverifiedCallbackError)
    }

    /// Returns the maximum size of a callback, in bytes, if the provider sends batches.
    fn max_batch_bytes(&self) -> Option<usize> {
        None
    }

    /// Whether its events can arrive in a batch that is posted to another provider's URL.
    fn shares_callback_url(&self) -> bool {
        false
    }

    /// Returns the response to the `GET` with which the provider verifies the callback URL, if `query` is authentic.
    fn answer_challenge(&self, _query: &str) -> Option<String> {
        None
    }

    /// Returns how long a resend after an unknown outcome waits for a receipt that would make it unnecessary.
    fn receipt_wait(&self) -> Option<Duration> {
        self.mail_receipts().map(MailReceiptSource::receipt_wait)
    }

    /// Returns the receipt parser of an email provider that is configured for receipts. [`Self::parse_callback`] is
    /// then not used.
    fn mail_receipts(&self) -> Option<&dyn MailReceiptSource> {
        None
    }

    /// Returns the source of receipts of a provider that must be polled for them.
    fn receipt_poller(&self) -> Option<&dyn ReceiptPoller> {
        None
    }

    fn slack_app(&self) -> Option<&dyn SlackApp> {
        None
    }

    /// Returns the expiry of the client certificate, if the provider authenticates with one.
    fn certificate_expiry(&self) -> Option<CertificateExpiry> {
        None
    }
}

/// A lookup that identifies a message exactly, but is not always possible. The message is then resent, and flagged as a
/// possible duplicate.
#[async_trait]
pub trait BestEffortLookup: Send + Sync {
    /// Looks for the message of a call made after `since`. `None` if that is impossible, or has taken too long.
    async fn find_message(
        &self,
        outgoing: &OutgoingMessage,
        notification: &Notification,
        since: UnixMs,
        earlier_lookups: usize,
    ) -> Option<ProviderLookup>;
}

/// Polls for the receipts of a provider that sends no callbacks.
#[async_trait]
pub trait ReceiptPoller: Send + Sync {
    /// How long after a call its receipt is first requested.
    fn delay(&self) -> Duration;

    /// How long after a call the provider keeps its receipt.
    fn retention(&self) -> Duration;

    /// Returns the receipts that are ready for these message ids. Each is final: `Accepted` means that the provider
    /// passed the message on and will report nothing more. Must apply its own deadline.
    ///
    /// # Errors
    /// Why the request to the provider failed.
    async fn fetch_receipts(&self, provider_refs: &[&str]) -> Result<Vec<DeliveryReport>, ReasonCode>;
}

/// Why a provider check failed. Contains no credentials.
#[derive(Clone, Debug, thiserror::Error)]
pub struct ProviderCheckError {
    pub reason: Reason,
    /// The underlying network, DNS or TLS error.
    pub detail: Option<String>,
}

impl fmt::Display for ProviderCheckError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason.describe())?;
        for detail in [&self.reason.detail, &self.detail].into_iter().flatten() {
            write!(f, ": {detail}")?;
        }
        Ok(())
    }
}

/// A provider's later report about a delivery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    pub delivery: DeliveryId,
    pub kind: ReceiptKind,
}
