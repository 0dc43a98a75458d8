//! Pauses set by operators and tenants: validation, storage, and listing with the number of deliveries each one holds.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::{PauseEvent, TelemetryEvent, TelemetrySink};
use belfry_core::pause_cache::{PauseCache, PauseSnapshot};
use belfry_core::policy::{OUTBOX_PROVIDER, Policy, PolicySource};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::ports::pauses::{MAX_PAUSES, PauseId, PauseRecord, PutPauseResult};
use belfry_directory::recipients::Upserted;
use belfry_domain::pause::{PAUSE_KINDS, Pause, PauseTarget};
use belfry_domain::subject::CallSubject;
use belfry_domain::workflow::check_workflow_name;
use belfry_domain::{ChannelKind, Delivery, Notification, UnixMs};
use belfry_request::closed_sets;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::Node;
use belfry_request::object::{Field, RequestObject as _, request};
use tokio::sync::Mutex;

use crate::workflows::TOPIC_NOTIFICATION_WORKFLOW;

/// Maximum length of the reason, in characters.
pub const MAX_REASON_CHARS: usize = 200;
/// Maximum number of pauses that a tenant's own keys may set.
const MAX_TENANT_PAUSES: usize = 16;
/// How many of [`MAX_PAUSES`] are reserved for operator keys.
const RESERVED_FOR_OPERATORS: usize = 64;
const MAX_NAME_CHARS: usize = 255;
const MAX_TENANT_CHARS: usize = 64;
/// Maximum duration of a pause with an end time. A longer one must be open-ended.
const MAX_PAUSE_DURATION: Duration = Duration::from_secs(365 * 24 * 3600);

/// Limits on the number of waiting deliveries scanned for one list, and on the time spent. Beyond them, counts are
/// lower bounds.
pub const MAX_COUNTED_DELIVERIES: usize = 10_000;
const COUNT_TIMEOUT: Duration = Duration::from_millis(800);

request! {
    /// What to pause.
    pub struct NewPause {
        pub what: Field<String> = text(16).doc_required().doc_as::<closed_sets::PausedWhat>(),
        /// The name of the channel, configured provider or class, template, group or workflow, or an API key's public name.
        /// Omit it if `what` is `all`.
        pub name: Field<String> = text(MAX_NAME_CHARS).example("marketing"),
        /// Limits the pause to this tenant. A key that is not an operator key only ever pauses its own tenant, whether or
        /// not this is set.
        pub tenant: Option<String> = text(MAX_TENANT_CHARS).doc_pattern("^[a-z0-9_-]+$"),
        /// When the pause ends automatically, at most a year ahead. If omitted, it lasts until it is lifted.
        pub until: Option<UnixMs> = timestamp(),
        /// Also holds the classes that pauses normally let through (`pause_exempt`: login codes, security alerts).
        pub forced: Option<bool> = boolean(),
        /// A human-readable reason.
        pub why: Option<String> = text(MAX_REASON_CHARS),
    }
}

/// Service for setting and lifting pauses manually.
pub struct PauseService {
    cache: Arc<PauseCache>,
    clock: Arc<dyn Clock>,
    telemetry: Arc<dyn TelemetrySink>,
    policy: PolicySource,
    /// Ensures that tenant keys set only one pause at a time.
    tenant_put_lock: Mutex<()>,
}

/// A pause and the number of deliveries it currently holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PauseWithCount {
    pub record: PauseRecord,
    /// Number of due deliveries that the pause holds.
    pub held_count: u64,
    /// Whether the scan was incomplete, so that there may be more.
    pub is_lower_bound: bool,
}

/// This node's view of the pauses, and the classes that only a forced pause holds.
#[derive(Clone, Debug, Default)]
pub struct ActivePauses {
    snapshot: Arc<PauseSnapshot>,
    exempt_classes: BTreeSet<String>,
}

impl ActivePauses {
    /// Returns the pauses that have not ended by `now`.
    pub fn active_at(&self, now: UnixMs) -> impl Iterator<Item = &PauseRecord> {
        self.snapshot.records().iter().filter(move |record| !record.pause.is_expired(now))
    }

    /// Returns the oldest pause that blocks the delivery. Without the notification, pauses by template, group, API key
    /// or workflow cannot be matched.
    #[must_use]
    pub fn oldest_pause_holding(
        &self,
        delivery: &Delivery,
        notification: Option<&Notification>,
        now: UnixMs,
    ) -> Option<&PauseRecord> {
        if self.snapshot.records().is_empty() || !delivery.waits_for_pause(now) {
            return None;
        }
        self.matching_pauses(delivery, notification, now).into_iter().min_by_key(|record| record.pause.since)
    }

    /// Returns all pauses that would hold the delivery if it were due now.
    #[must_use]
    pub fn matching_pauses(
        &self,
        delivery: &Delivery,
        notification: Option<&Notification>,
        now: UnixMs,
    ) -> Vec<&PauseRecord> {
        let (subject, is_exempt) =
            (pause_subject(delivery, notification), self.exempt_classes.contains(&delivery.class));
        self.snapshot.records().iter().filter(|record| record.pause.applies_to(&subject, is_exempt, now)).collect()
    }
}

/// Returns the delivery's attributes that pauses are matched against.
fn pause_subject<'a>(delivery: &'a Delivery, notification: Option<&'a Notification>) -> CallSubject<'a> {
    CallSubject {
        tenant: &delivery.tenant,
        template: notification
            .and_then(|notification| notification.template.as_ref())
            .map(|template| template.name.as_str()),
        group: notification.and_then(|notification| notification.group.as_deref()),
        workflow: notification
            .and_then(|notification| notification.workflow.as_ref())
            .map(|origin| origin.name.as_str()),
        requested_by: notification.and_then(|notification| notification.requested_by.as_deref()),
        ..CallSubject::generic(&delivery.class, delivery.channel, &delivery.lane.provider)
    }
}

fn exempt_class_names(policy: &Policy) -> BTreeSet<String> {
    let exempt_rules = policy.rules.iter().filter(|(_, rules)| rules.pause_exempt);
    exempt_rules.map(|(name, _)| name.clone()).collect()
}

impl PauseService {
    #[must_use]
    pub fn new(
        cache: Arc<PauseCache>,
        clock: Arc<dyn Clock>,
        telemetry: Arc<dyn TelemetrySink>,
        policy: PolicySource,
    ) -> Self {
        Self { cache, clock, telemetry, policy, tenant_put_lock: Mutex::default() }
    }

    /// Parses a pause request. `tenant_scope` is the only tenant whose messages the caller may pause; `actor_id`
    /// identifies the caller.
    ///
    /// # Errors
    /// Every invalid field.
    pub fn parse(
        &self,
        node: &Node<'_>,
        tenant_scope: Option<&str>,
        actor_id: &str,
    ) -> Result<PauseRecord, Vec<FieldProblem>> {
        NewPause::parse_with(node, |mut request, problems| {
            let since = self.clock.now();
            let forced = request.forced.unwrap_or(false);
            let target = read_pause_target(&mut request, (&(self.policy)(), forced), problems);
            let tenant = validate_tenant(request.tenant, tenant_scope, problems);
            let until = request.until;
            if until.is_some_and(|until| until <= since || until > since.plus(MAX_PAUSE_DURATION)) {
                problems.add(
                    "/until",
                    "must be in the future, at most one year from now; omit it to pause until the pause is lifted",
                );
            }
            let pause = Pause { target: target?, tenant, since, until, forced };
            Some(PauseRecord { pause, set_by: actor_id.to_owned(), reason: request.why })
        })
    }

    /// Stores a pause, which is in effect on this node when this returns. Returns `None` if the limit on pauses is
    /// reached.
    ///
    /// # Errors
    /// [`StoreError`]: this and every other method here is safe to retry.
    pub async fn set_pause(
        &self,
        new_pause: PauseRecord,
        tenant_scope: Option<&str>,
    ) -> Result<Option<Upserted<PauseRecord>>, StoreError> {
        // Serialize tenants' requests, so that two cannot both pass the capacity check when only one pause fits.
        let _guard = match tenant_scope {
            Some(_) => Some(self.tenant_put_lock.lock().await),
            None => None,
        };
        if tenant_scope.is_some()
            && !tenant_has_capacity(&self.cache.store().list_pauses().await?, &new_pause, tenant_scope)
        {
            return Ok(None);
        }
        let save_result = self.cache.store().save_pause(&new_pause).await?;
        let PutPauseResult::Stored { pause, is_new } = save_result else { return Ok(None) };
        self.telemetry.record(&TelemetryEvent::Pause {
            pause: (*pause).clone().into(),
            event: PauseEvent::Set { actor: new_pause.set_by },
        });
        self.cache.refresh().await?;
        Ok(Some(Upserted { value: *pause, is_new }))
    }

    /// Lifts a pause, if it exists within `tenant_scope`.
    ///
    /// # Errors
    /// As [`Self::set_pause`].
    pub async fn lift(&self, id: PauseId, tenant_scope: Option<&str>, actor_id: &str) -> Result<(), StoreError> {
        if self.find(id, tenant_scope).await?.is_some()
            && let Some(lifted_pause) = self.cache.store().remove_pause(id).await?
        {
            self.telemetry.record(&TelemetryEvent::Pause {
                pause: lifted_pause.into(),
                event: PauseEvent::Lifted { actor: actor_id.to_owned() },
            });
        }
        self.cache.refresh().await
    }

    /// Reads a pause from the store, if it is within `tenant_scope`.
    ///
    /// # Errors
    /// As [`Self::set_pause`].
    pub async fn find(&self, id: PauseId, tenant_scope: Option<&str>) -> Result<Option<PauseRecord>, StoreError> {
        let pauses = self.cache.store().list_pauses().await?;
        Ok(pauses.into_iter().find(|stored| stored.id() == id && is_in_scope(tenant_scope, stored)))
    }

    /// Lists the pauses within `tenant_scope`, oldest first, each with the number of deliveries it holds.
    ///
    /// # Errors
    /// As [`Self::set_pause`]. If the store becomes unavailable during counting, the counts are lower bounds.
    pub async fn list(&self, tenant_scope: Option<&str>) -> Result<Vec<PauseWithCount>, StoreError> {
        self.cache.refresh().await?;
        let (active_pauses, now) = (self.active_pauses(), self.clock.now());
        let records = active_pauses.active_at(now).filter(|entry| is_in_scope(tenant_scope, entry)).cloned();
        let mut pauses: Vec<PauseWithCount> =
            records.map(|record| PauseWithCount { record, held_count: 0, is_lower_bound: false }).collect();
        pauses.sort_by_key(|entry| (entry.record.pause.since, entry.record.id()));
        if !pauses.is_empty()
            && !self.count_held_deliveries(&mut pauses, &active_pauses.exempt_classes, Delivery::waits_for_pause).await
        {
            pauses.iter_mut().for_each(|entry| entry.is_lower_bound = true);
        }
        Ok(pauses)
    }

    /// Dry run: counts the waiting deliveries, due or not, that a pause would hold if it were set.
    pub async fn preview_pause(&self, pause: PauseRecord) -> PauseWithCount {
        let mut pauses = [PauseWithCount { record: pause, held_count: 0, is_lower_bound: false }];
        let is_complete =
            self.count_held_deliveries(&mut pauses, &exempt_class_names(&(self.policy)()), |_, _| true).await;
        let [counted_pause] = pauses;
        PauseWithCount { is_lower_bound: !is_complete, ..counted_pause }
    }

    /// Counts the deliveries that each pause holds. Returns whether the scan was complete.
    async fn count_held_deliveries(
        &self,
        pauses: &mut [PauseWithCount],
        exempt_classes: &BTreeSet<String>,
        should_count: fn(&Delivery, UnixMs) -> bool,
    ) -> bool {
        let deadline = self.clock.monotonic() + COUNT_TIMEOUT;
        let needs_notifications = pauses.iter().any(|entry| {
            matches!(
                entry.record.pause.target,
                PauseTarget::Template(_) | PauseTarget::Group(_) | PauseTarget::Key(_) | PauseTarget::Workflow(_)
            )
        });
        let (mut cursor, mut scanned_count) = (None, 0);
        while scanned_count < MAX_COUNTED_DELIVERIES {
            let Some(page) = self.read_waiting_page(cursor.as_deref(), needs_notifications, deadline).await else {
                return false;
            };
            scanned_count += page.deliveries.len();
            let now = self.clock.now();
            for (delivery, notification) in page.deliveries.iter().filter(|(delivery, _)| should_count(delivery, now)) {
                let (subject, is_exempt) =
                    (pause_subject(delivery, notification.as_ref()), exempt_classes.contains(&delivery.class));
                let holding_pauses =
                    pauses.iter_mut().filter(|entry| entry.record.pause.applies_to(&subject, is_exempt, now));
                holding_pauses.for_each(|entry| entry.held_count += 1);
            }
            cursor = page.next_cursor;
            if cursor.is_none() {
                return true;
            }
        }
        false
    }

    /// Reads a page of waiting deliveries. Returns `None` if the store fails or the deadline passes.
    async fn read_waiting_page(
        &self,
        after: Option<&str>,
        needs_notifications: bool,
        deadline: MonotonicTime,
    ) -> Option<belfry_core::ports::pauses::WaitingPage> {
        let limit = u16::try_from(MAX_BATCH_ITEMS).unwrap_or(u16::MAX);
        tokio::select! {
            biased;
            () = self.clock.sleep_until(deadline) => None,
            result = self.cache.store().list_waiting(after, limit, needs_notifications) => result.ok(),
        }
    }

    /// Returns this node's cached view of the pauses.
    #[must_use]
    pub fn active_pauses(&self) -> ActivePauses {
        let snapshot = self.cache.snapshot().unwrap_or_default();
        let exempt_classes =
            if snapshot.records().is_empty() { BTreeSet::new() } else { exempt_class_names(&(self.policy)()) };
        ActivePauses { snapshot, exempt_classes }
    }

    /// Returns the classes that are exempt from a pause that otherwise covers all classes.
    #[must_use]
    pub fn exempt_classes_for(&self, pause: &Pause) -> Vec<String> {
        let is_class_pause = matches!(pause.target, PauseTarget::Class(_));
        if pause.forced || is_class_pause {
            Vec::new()
        } else {
            exempt_class_names(&(self.policy)()).into_iter().collect()
        }
    }
}

fn is_in_scope(tenant_scope: Option<&str>, pause: &PauseRecord) -> bool {
    tenant_scope.is_none_or(|tenant_scope| pause.pause.tenant.as_deref() == Some(tenant_scope))
}

/// Whether a tenant may add the pause. Tenants must not use up capacity that the operator may need urgently.
fn tenant_has_capacity(pauses: &[PauseRecord], new_pause: &PauseRecord, tenant_scope: Option<&str>) -> bool {
    let tenant_pause_count = pauses.iter().filter(|stored| is_in_scope(tenant_scope, stored)).count();
    pauses.iter().any(|stored| stored.id() == new_pause.id())
        || tenant_pause_count < MAX_TENANT_PAUSES && pauses.len() + RESERVED_FOR_OPERATORS < MAX_PAUSES
}

/// Error message for when the limit on pauses is reached.
#[must_use]
pub fn limit_reached_message() -> String {
    format!(
        "The limit on pauses is reached: {MAX_PAUSES} in total, and {MAX_TENANT_PAUSES} set by a tenant's own \
         keys. Lift some, or use one broader pause."
    )
}

/// Describes what is paused. A group name is caller-supplied text, so it is omitted from publicly readable
/// descriptions.
#[must_use]
pub fn describe_pause_target(target: &PauseTarget, show_group_name: bool) -> String {
    match target {
        PauseTarget::All => "everything".into(),
        PauseTarget::Group(_) if !show_group_name => "a group".into(),
        PauseTarget::Channel(_)
        | PauseTarget::Provider(_)
        | PauseTarget::Class(_)
        | PauseTarget::Template(_)
        | PauseTarget::Group(_)
        | PauseTarget::Workflow(_)
        | PauseTarget::Key(_) => {
            format!("the {} {}", target.kind(), target.name().unwrap_or_default())
        }
    }
}

/// Reads what is to be paused. An unknown name is rejected, so that nobody wrongly believes they have stopped
/// something.
fn read_pause_target(
    request: &mut NewPause,
    (policy, forced): (&Policy, bool),
    problems: &mut Problems,
) -> Option<PauseTarget> {
    if !request.what.is_present() {
        problems.add("/what", format!("is required; must be one of {}", PAUSE_KINDS.join(", ")));
    }
    let kind_name = request.what.take(problems);
    let name = request.name.take(problems);
    let kind = kind_name.as_deref().and_then(|kind_name| PAUSE_KINDS.iter().copied().find(|kind| *kind == kind_name));
    if kind_name.is_some() && kind.is_none() {
        problems.add("/what", format!("must be one of {}", PAUSE_KINDS.join(", ")));
    }
    let kind = kind?;
    if kind == "all" {
        if request.name.is_present() {
            problems.add("/name", "must be omitted when pausing all");
        }
        return Some(PauseTarget::All);
    }
    if !request.name.is_present() {
        problems.add("/name", format!("is required: the name of the {kind} to pause"));
    }
    let name = name?;
    let detail = target_name_error(kind, &name, (policy, forced));
    detail.into_iter().for_each(|detail| problems.add("/name", detail));
    match kind {
        "channel" => name.parse().ok().map(PauseTarget::Channel),
        "provider" => Some(PauseTarget::Provider(name)),
        "class" => Some(PauseTarget::Class(name)),
        "template" => Some(PauseTarget::Template(name)),
        "key" => Some(PauseTarget::Key(name)),
        "workflow" => Some(PauseTarget::Workflow(name)),
        _ => Some(PauseTarget::Group(name)),
    }
}

fn target_name_error(kind: &str, name: &str, (policy, forced): (&Policy, bool)) -> Option<String> {
    let unknown_name_error = |description: &str, known_names: Vec<&str>| {
        Some(format!("is not a {description}; must be one of {}", known_names.join(", ")))
    };
    match kind {
        "channel" if name.parse::<ChannelKind>().is_err() => {
            unknown_name_error("channel", ChannelKind::ALL.iter().map(|channel| channel.name()).collect())
        }
        "provider" if name != OUTBOX_PROVIDER && !policy.providers.contains_key(name) => {
            unknown_name_error("configured provider", policy.providers.keys().map(String::as_str).collect())
        }
        // A template that does not exist yet may be paused. Text that can never be a template name is rejected, since
        // the name appears in publicly readable output.
        "template"
            if !name
                .bytes()
                .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"_-".contains(&byte)) =>
        {
            Some("is not a valid template name: use lowercase letters, digits, `_` and `-`".into())
        }
        "workflow" if name != TOPIC_NOTIFICATION_WORKFLOW => check_workflow_name(name).err(),
        // Only the public id is accepted, never the secret key, because pauses appear in logs.
        "key" if !is_api_key_id(name) => {
            Some("is not the public name of an API key: expected `key_` and 12 hex digits".into())
        }
        "class" if !policy.classes.contains_key(name) => {
            unknown_name_error("configured class", policy.classes.keys().map(String::as_str).collect())
        }
        "class" if !forced && policy.admission_rules(name).pause_exempt => {
            Some("is a class that is exempt from pauses; only a forced pause holds it".into())
        }
        _ => None,
    }
}

fn is_api_key_id(name: &str) -> bool {
    name.strip_prefix("key_")
        .is_some_and(|digits| digits.len() == 12 && digits.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// Returns the tenant to pause. A tenant's key can only pause its own tenant's messages.
fn validate_tenant(
    requested_tenant: Option<String>,
    tenant_scope: Option<&str>,
    problems: &mut Problems,
) -> Option<String> {
    let is_valid = |name: &str| name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-'));
    match (tenant_scope, requested_tenant) {
        (Some(tenant_scope), Some(requested_tenant)) if requested_tenant != tenant_scope => {
            problems.add(
                "/tenant",
                "must be the tenant of the requesting API key; pausing another tenant requires an operator key",
            );
            None
        }
        (Some(tenant_scope), _) => Some(tenant_scope.to_owned()),
        (None, Some(requested_tenant)) if !is_valid(&requested_tenant) => {
            problems.add("/tenant", "must be a tenant name: lower-case letters, digits, \"-\" and \"_\"");
            None
        }
        (None, requested_tenant) => requested_tenant,
    }
}
