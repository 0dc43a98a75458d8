//! Decides whether a message may be sent now. Evaluated again before every call, using data read after the claim.

use belfry_core::policy::consent::Consent;
use belfry_domain::Delivery;
use belfry_domain::admission::{AdmissionContext, AdmissionVerdict, check_admission, max_expiry};
use belfry_domain::subject::CallSubject;

use crate::attempt::Attempt;

impl Attempt<'_> {
    pub(crate) fn admission_verdict(&self, delivery: &Delivery, consent: &Consent) -> AdmissionVerdict {
        let policy = self.engine.policy();
        let rules = policy.admission_rules(&delivery.class);
        let subject = CallSubject::from_delivery(delivery, &self.claim.notification, self.class);
        // Most messages have no quiet hours, so avoid parsing the inputs unless needed.
        let has_own_hours =
            |workspace| consent.preferences.level(workspace).is_some_and(|own| own.quiet_hours.is_some());
        let has_quiet_hours = rules.quiet_hours.is_some() || has_own_hours(None) || has_own_hours(subject.brand);
        let time_zone = if has_quiet_hours { self.time_zone() } else { None };
        let pauses = self.engine.current_pauses();
        let context = AdmissionContext {
            subject,
            rules,
            suppressions: &consent.suppressions,
            preferences: &consent.preferences,
            holders: &consent.holders,
            tenant_defaults: consent.defaults.for_kind(subject.kind()),
            max_expiry: max_expiry(&self.claim.notification, self.class),
            time_zone: time_zone.as_deref(),
            pauses: pauses.rules(),
        };
        check_admission(delivery, self.claim.collapse_versions(), &context, self.engine.deps.clock.now())
    }

    /// Returns the name of the recipient's time zone.
    pub(super) fn time_zone(&self) -> Option<String> {
        let inputs = self.claim.inputs.as_deref()?;
        self.engine.deps.renderer.time_zone(inputs)
    }
}
