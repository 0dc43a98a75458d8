//! Login codes. A code is generated and stored first, then sent through the accept path. After a crash between the two
//! steps, the caller's retry finds the stored code and sends it.

mod request;
mod validity;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_accept::brands::find_brand_id;
use belfry_accept::loader::ReferenceLoader;
use belfry_accept::plan::{Arrival, PlanContext, derive_notification_id, plan};
use belfry_accept::refusal::Refusal;
use belfry_accept::response::AcceptOutcome;
use belfry_accept::stored_recipients::RequestContext;
use belfry_accept::submission::{Submission, ValidationContext};
use belfry_accept::templates::find_template_name;
use belfry_accept::{Candidate, Intake};
use belfry_core::observe::TelemetryEvent;
use belfry_core::platform::Platform;
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::timeout::with_timeout;
use belfry_domain::delivery::StopRequest;
use belfry_domain::login_code::{
    CodeCheckResponse, CodeRequestError, CodeRules, CodeVerdict, LoginCode, LoginCodeState, LoginCodeStatus,
};
use belfry_domain::notification::Fingerprint;
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Key, NotificationId, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::canonical::fingerprint;
use belfry_request::fields::FieldProblem;
use belfry_request::json;
use belfry_request::json::Node;
use belfry_request::warnings::WarningCode;

pub use self::request::{CodeAddresses, CodeHolder, CodeScope, NewCode, binding_text, scope_part};
use self::request::{CodeRequest, CodeVariables};
use self::validity::CodeValidity;
use crate::deliveries::DeliveryService;

const CODE_CLASS: &str = "code";
const DEFAULT_TEMPLATE: &str = "login_code";
/// Maximum time a code check spends cancelling notifications whose code is no longer valid.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(1);
const OTHER_DATA_WARNING: &str = "This request has other `data` than the previous one, but sends the same code, which \
    therefore approves both. Pass a `binding` that says what the code approves, in the request and in the check.";

impl CodeScope {
    pub(super) fn document_key(&self, caller: &Caller) -> Key {
        caller.owner().document_key("codes", &[&self.recipient, &self.purpose])
    }
}

/// Why the notification for a code was not accepted.
enum SendCodeError {
    Refused(Refusal),
    Throttled(CodeRequestError),
    Store(StoreError),
}

impl From<StoreError> for SendCodeError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

/// A code is valid no longer than its message may wait.
fn code_rules(policy: &Policy) -> CodeRules {
    let rules = policy.login_code_rules;
    let expiry = policy.classes.get(CODE_CLASS).map_or(rules.validity, |class| class.expiry);
    CodeRules { validity: rules.validity.min(expiry), ..rules }
}

fn validation_error(errors: Vec<FieldProblem>) -> SendCodeError {
    SendCodeError::Refused(Refusal { too_old: false, transient: false, errors })
}

/// Sends and checks login codes.
#[derive(Clone)]
pub struct OtpService {
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) platform: Arc<Platform>,
    pub(crate) intake: Arc<dyn Intake>,
    pub(crate) loader: Arc<ReferenceLoader>,
    pub(crate) delivery_service: DeliveryService,
}

impl OtpService {
    /// Sends the currently valid code, or a new one. A duplicate request sends nothing and does not count towards any
    /// limit.
    ///
    /// # Errors
    /// [`StoreError`]: retrying completes the operation.
    pub async fn send(
        &self,
        caller: &Caller,
        arrival: &Arrival,
        node: &Node<'_>,
    ) -> Result<Result<AcceptOutcome, CodeRequestError>, StoreError> {
        match self.try_send(caller, arrival, node).await {
            Ok(outcome) => Ok(Ok(outcome)),
            Err(SendCodeError::Refused(refusal)) => Ok(Ok(AcceptOutcome::Refused(refusal))),
            Err(SendCodeError::Throttled(reason)) => Ok(Err(reason)),
            Err(SendCodeError::Store(error)) => Err(error),
        }
    }

    async fn try_send(
        &self,
        caller: &Caller,
        arrival: &Arrival,
        node: &Node<'_>,
    ) -> Result<AcceptOutcome, SendCodeError> {
        let request = CodeRequest::parse(node).map_err(validation_error)?;
        let policy = (self.platform.policy)();
        let template_name = find_template_name(node.source()).unwrap_or_else(|| DEFAULT_TEMPLATE.to_owned());
        caller
            .check_message(&policy, CODE_CLASS, Some(&template_name))
            .map_err(|problem| validation_error(vec![problem]))?;
        let (id, request_fingerprint) =
            (derive_notification_id(caller, &arrival.key, None), fingerprint(&self.platform.secret, node, None));
        if let Some(outcome) = self.intake.respond_if_duplicate(caller, id, &request_fingerprint).await? {
            return Ok(outcome);
        }
        let recipients = self.loader.load_stored_recipients(caller, [request.scope.recipient.clone()].into()).await?;
        let brands = &self.loader.load_brands(caller, find_brand_id(node.source()).into_iter().collect()).await?;
        let templates = &self.loader.load_templates(&caller.owner(), [template_name].into()).await?;
        let now = self.platform.clock.now();
        let fallback = request.fallback_escalation(&policy);
        let request_context = RequestContext { caller, recipients: &recipients, brands, templates };
        let context = self.intake.validation_context(&policy, request_context, now);
        let context = ValidationContext { escalation: fallback.as_ref(), ..context };
        // Validate before anything is counted, so that a rejected request uses up no limit. The code is usually new, so
        // assume that. Only a code that is sent again has another expiry, and needs a second validation.
        let rules = code_rules(&policy);
        let time_zone = request.time_zone().or_else(|| recipients.recipient_time_zone(&request.scope.recipient));
        let valid_until = format_time_of_day(now.plus(rules.validity), time_zone);
        let assumed = CodeVariables { digit_count: rules.digits.into(), valid_until };
        let mut submission = validate_notification(&request, &assumed, context).await?;
        let (code, resent_id) = self.issue_code(caller, id, &request, &submission, now).await?;
        let valid_until = format_time_of_day(code.expires_at, submission.inputs.time_zone.as_deref());
        let actual = CodeVariables { digit_count: code.digits.len(), valid_until };
        if actual != assumed {
            submission = validate_notification(&request, &actual, context).await?;
        }
        let digest_class_error =
            || validation_error(vec![FieldProblem::new("", "cannot be sent: classes.code is a digest class")]);
        submission.inputs = submission.inputs.without_code().ok_or_else(digest_class_error)?;
        submission.inputs.code = Some(self.platform.vault.seal_token(id.0, &code.digits));
        submission.expires_at = Some(code.expires_at);
        let mut warnings = std::mem::take(&mut submission.warnings);
        request.check_stored_addresses(&submission.slots, &mut warnings);
        if let Some(resent_id) = resent_id
            && self.has_other_data(caller, resent_id, &request_fingerprint).await
        {
            warnings.add(WarningCode::CodeReusedWithOtherData, OTHER_DATA_WARNING);
        }
        let new_notification = plan(
            submission,
            id,
            arrival,
            request_fingerprint.clone(),
            PlanContext { policy: &policy, secret: &self.platform.secret, caller, now },
        );
        let mut candidate = Candidate::from_derived_intent(id, arrival.via, request_fingerprint, Ok(new_notification));
        candidate.warnings = warnings;
        let outcome = self.intake.accept(caller, vec![candidate]).await?.pop();
        Ok(outcome.ok_or_else(|| StoreError::Corrupt("the accept returned no result".into()))?)
    }

    /// Stores the code to send. If an earlier notification has the same code and no binding, also returns its id.
    async fn issue_code(
        &self,
        caller: &Caller,
        id: NotificationId,
        request: &CodeRequest,
        submission: &Submission<'_>,
        now: UnixMs,
    ) -> Result<(LoginCode, Option<NotificationId>), SendCodeError> {
        let rules = code_rules(&(self.platform.policy)());
        let (document_key, address_hashes) =
            (request.scope.document_key(caller), self.verifiable_address_hashes(submission));
        let validity = CodeValidity::load(self, caller, &request.scope).await?;
        let binding = request.binding.as_deref().map(|text| validity.hash_of_binding(text));
        let new_code = self.generate_code(&validity, binding, &rules, now);
        let issue = |code_state: &mut Option<LoginCodeState>| {
            let state = code_state.get_or_insert_default();
            let may_reuse_code = validity.void_lost_codes(state).is_ok();
            validity.void_misdirected_codes(state, &address_hashes);
            let previous_id = state.last_unbound_notification();
            let code = state.issue(id, &address_hashes, &new_code, &rules, now)?;
            Ok((if may_reuse_code { code } else { state.add_code(&new_code) }, previous_id))
        };
        let (code, previous_id) =
            self.platform.vault.update(document_key.into(), issue).await?.map_err(SendCodeError::Throttled)?;
        let resent_id = previous_id.filter(|_| binding.is_none() && code != new_code);
        Ok((code, resent_id))
    }

    /// Whether the request's `data` differs from that of an earlier one. A failed read costs only the warning.
    async fn has_other_data(&self, caller: &Caller, earlier_id: NotificationId, request: &Fingerprint) -> bool {
        let earlier = self.deliveries.without_history().read(&caller.owner(), earlier_id).await.ok().flatten();
        let pointers = earlier.map(|record| record.notification.fingerprint.differing_fields(request));
        pointers.into_iter().flatten().any(|pointer| pointer.starts_with("/data"))
    }

    /// Returns the hashes of the addresses whose ownership a code can prove: all except push devices.
    fn verifiable_address_hashes(&self, submission: &Submission<'_>) -> BTreeMap<ChannelKind, String> {
        let slots = submission.slots.iter().filter(|slot| !ChannelKind::PUSH.contains(&slot.channel));
        // Phone channels share one entry, or a code sent to one number by SMS would verify another on WhatsApp.
        let entry = |channel: ChannelKind| if channel.uses_phone() { ChannelKind::Sms } else { channel };
        slots.map(|slot| (entry(slot.channel), slot.hash(&self.platform.secret))).collect()
    }

    fn generate_code(
        &self,
        validity: &CodeValidity<'_>,
        binding: Option<Key>,
        rules: &CodeRules,
        now: UnixMs,
    ) -> LoginCode {
        // The modulo bias is below one in a billion.
        let number = self.platform.rng.next_u64() % 10_u64.pow(rules.digits.into());
        let digits = format!("{number:0width$}", width = rules.digits.into());
        LoginCode {
            mac: validity.mac_of_new_code(&digits, binding, now),
            digits,
            expires_at: now.plus(rules.validity),
            used: false,
            binding,
        }
    }

    /// Checks a code that a user typed. The attempt, and the use of a correct code, are stored before the result is
    /// returned.
    ///
    /// # Errors
    /// [`StoreError`]: retrying with the same idempotency `key` does not count as another attempt.
    pub async fn check(
        &self,
        caller: &Caller,
        key: &str,
        scope: &CodeScope,
        binding: Option<&str>,
        entered_code: &str,
    ) -> Result<CodeCheckResponse, StoreError> {
        let (document_key, rules) = (scope.document_key(caller), (self.platform.policy)().login_code_rules);
        // Ignore spaces and hyphens, since users type the code as it is displayed: "482 913".
        let digits = entered_code.replace(|character: char| character.is_whitespace() || character == '-', "");
        let validity = CodeValidity::load(self, caller, scope).await?;
        let is_blocked = self.loader.recipients.is_blocked(&caller.owner(), &scope.recipient).await?;
        let binding = binding.map(|text| validity.hash_of_binding(text));
        let attempt_key = derive_notification_id(caller, key, None).0;
        let check = |stored_state: &mut Option<LoginCodeState>| {
            let (state, now) = (stored_state.get_or_insert_default(), self.platform.clock.now());
            let result = validity.void_lost_codes(state).map(|()| {
                validity.void_misdirected_codes(state, &BTreeMap::new());
                state.void_codes(|_| is_blocked);
                let guess_mac = validity.mac_of_guess(&digits, binding, state);
                (state.check(attempt_key, guess_mac, &rules, now), state.take_obsolete_notifications(now))
            });
            stored_state.take_if(|stored_state| stored_state.retain_until().is_none());
            result
        };
        let (response, obsolete_ids) = self.platform.vault.update(document_key.into(), check).await??;
        if let CodeCheckResponse::First(check_result) = response {
            self.platform.telemetry.record(&TelemetryEvent::CodeChecked { reason: check_result.verdict });
            // Cancelling obsolete codes is best effort: a login must not wait long for it or fail because of it. At
            // worst, a code that is no longer valid is sent.
            let cancel = self.cancel_obsolete_codes(caller, obsolete_ids, check_result.verdict);
            with_timeout(&*self.platform.clock, CANCEL_TIMEOUT, cancel).await;
        }
        Ok(response)
    }

    async fn cancel_obsolete_codes(
        &self,
        caller: &Caller,
        obsolete_ids: Vec<NotificationId>,
        verdict: CodeVerdict,
    ) -> Result<(), StoreError> {
        let reason = match verdict {
            CodeVerdict::Ok => "the code was used",
            CodeVerdict::Locked => "too many wrong codes were tried",
            CodeVerdict::Wrong | CodeVerdict::Expired | CodeVerdict::Used | CodeVerdict::NoCode => return Ok(()),
        };
        let stop_event = |delivery: &Delivery| {
            DeliveryEvent::StopRequested(match delivery.escalation_stage {
                Some(_) if verdict == CodeVerdict::Ok => StopRequest::Unneeded,
                _ => StopRequest::Cancel { cancelled_by: caller.key_id.clone(), reason: reason.into() },
            })
        };
        for id in obsolete_ids {
            let deliveries = self
                .deliveries
                .without_history()
                .read(&caller.owner(), id)
                .await?
                .map(|record| record.deliveries)
                .unwrap_or_default();
            self.delivery_service
                .apply_event_to_all(
                    deliveries
                        .into_iter()
                        .filter(|delivery| !delivery.has_ended() && !delivery.possibly_reached)
                        .collect(),
                    stop_event,
                )
                .await?;
        }
        Ok(())
    }

    /// # Errors
    /// [`StoreError`].
    pub async fn status(&self, caller: &Caller, scope: &CodeScope) -> Result<LoginCodeStatus, StoreError> {
        let document_key = scope.document_key(caller);
        let validity = CodeValidity::load(self, caller, scope).await?;
        let mut code_state: LoginCodeState = self.platform.vault.get(document_key).await?.unwrap_or_default();
        validity.void_lost_codes(&mut code_state)?;
        validity.void_misdirected_codes(&mut code_state, &BTreeMap::new());
        let is_blocked = self.loader.recipients.is_blocked(&caller.owner(), &scope.recipient).await?;
        code_state.void_codes(|_| is_blocked);
        Ok(code_state.status(&(self.platform.policy)().login_code_rules, self.platform.clock.now()))
    }

    /// Ends a lockout by resetting the wrong guesses and the request limit.
    ///
    /// # Errors
    /// [`StoreError`]: safe to retry.
    pub async fn unlock(&self, caller: &Caller, scope: &CodeScope) -> Result<(), StoreError> {
        let unlock = |code_state: &mut Option<LoginCodeState>| {
            code_state.iter_mut().for_each(LoginCodeState::unlock);
            code_state.take_if(|code_state| code_state.retain_until().is_none());
        };
        self.platform.vault.update(scope.document_key(caller).into(), unlock).await?;
        self.platform.telemetry.record(&TelemetryEvent::CodesUnlocked { actor: caller.key_id.clone() });
        Ok(())
    }

    /// Allows one more code request. The count of verification attempts and any lockout are unchanged.
    ///
    /// # Errors
    /// [`StoreError`]: safe to retry.
    pub async fn lift_cap(&self, caller: &Caller, scope: &CodeScope) -> Result<(), StoreError> {
        let rules = (self.platform.policy)().login_code_rules;
        let lift = |code_state: &mut Option<LoginCodeState>| {
            code_state.iter_mut().for_each(|state| state.allow_one_more_request(&rules, self.platform.clock.now()));
            code_state.take_if(|code_state| code_state.retain_until().is_none());
        };
        self.platform.vault.update(scope.document_key(caller).into(), lift).await
    }
}

async fn validate_notification<'a>(
    request: &CodeRequest,
    variables: &CodeVariables,
    context: ValidationContext<'a>,
) -> Result<Submission<'a>, SendCodeError> {
    let invalid_request_error = |detail| validation_error(vec![FieldProblem::new("", detail)]);
    let text = request.notification_json(variables).unwrap_or_default();
    let node =
        json::parse(text.as_bytes()).map_err(|_| invalid_request_error("cannot be converted to a notification"))?;
    let parsed = context.validate(&node).await.map_err(SendCodeError::Refused)?;
    if parsed.slots.iter().any(|slot| slot.channel == ChannelKind::Inbox) {
        return Err(invalid_request_error(
            "must specify channels: classes.code includes the inbox, which API keys can read",
        ));
    }
    Ok(parsed)
}

/// Formats a code's expiry as a time of day, which unlike "for ten minutes" is still correct if the message is delayed
/// or resent.
fn format_time_of_day(at: UnixMs, zone: Option<&str>) -> String {
    let at = jiff::Timestamp::from_millisecond(at.0).unwrap_or_default();
    let zone = zone.and_then(|name| jiff::tz::TimeZone::get(name).ok()).unwrap_or(jiff::tz::TimeZone::UTC);
    at.to_zoned_datetime(zone).strftime("%H:%M %Z").to_string()
}
