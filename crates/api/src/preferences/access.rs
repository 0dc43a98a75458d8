//! Reads and changes one level of a recipient's preferences for an API key, a token or a dashboard user.

use std::sync::Arc;

use axum::http::{HeaderMap, Uri, header};
use belfry_core::brand::{self, Brand, DEFAULT_BRAND};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::SET_WITH_RECIPIENT_TOKEN;
use belfry_core::ports::suppressions::SuppressionEntry;
use belfry_directory::brands::UNKNOWN_BRAND;
use belfry_directory::categories::Catalog;
use belfry_directory::preferences::request::{NewConsent, PreferencesPatch, PreferencesRequest};
use belfry_directory::preferences::{ChangeOutcome, MAX_WORKSPACE_BYTES, PreferenceScope};
use belfry_domain::preferences::Preferences;
use belfry_domain::suppression::SuppressionKind;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::Node;
use belfry_request::object::RequestObject as _;

use super::view::PreferencesView;
use crate::problem::{Code, Problem};
use crate::repeats::RequestAttempt;
use crate::request::auth::Permission;
use crate::request::query::QueryParams;
use crate::request::recipient_auth::{KeyOrToken, OwnPreferences};
use crate::state::Api;

pub struct PreferenceAccess {
    pub(super) scope: PreferenceScope,
    /// `None` for a recipient's token.
    pub(super) key_id: Option<String>,
    /// Whether the caller is a token for one workspace.
    pub(super) is_confined: bool,
    pub(super) accept_language: String,
}

/// The members of a `GET` response that a `PUT` ignores.
const READ_ONLY_FIELDS: &[&str] =
    &["recipient", "brand", "effective", "effective_quiet_hours", "workspaces", "consents", "changed_at", "changed_by"];

pub(super) fn brand_parameter(uri: &Uri) -> Result<Option<String>, Problem> {
    let mut params = QueryParams::from_uri(uri, super::PARAMETERS);
    let brand = params.parsed("brand", "must be the id of a brand", |text| brand::parse_id(text).ok());
    params.finish().map(|()| brand)
}

fn invalid(pointer: &str, detail: impl Into<String>) -> Problem {
    Problem::invalid(vec![FieldProblem::new(pointer, detail)])
}

fn require_stored(outcome: ChangeOutcome) -> Result<ChangeOutcome, Problem> {
    if outcome == ChangeOutcome::NotStored {
        let detail = format!("would take the recipient's workspace settings past {MAX_WORKSPACE_BYTES} bytes");
        return Err(invalid("/query/brand", detail));
    }
    Ok(outcome)
}

impl PreferenceAccess {
    #[must_use]
    pub fn new(owner: Owner, key_id: Option<String>, recipient: String, brand: Option<String>) -> Self {
        let workspace = brand.filter(|id| id != DEFAULT_BRAND);
        let scope = PreferenceScope {
            owner,
            recipient: Some(recipient),
            workspace,
            reused_id: None,
            plain_brand: None,
            address: None,
        };
        Self { scope, key_id, is_confined: false, accept_language: String::new() }
    }

    pub(super) fn from_request<P: Permission>(
        auth: KeyOrToken<P, OwnPreferences>,
        recipient: String,
        uri: &Uri,
        headers: &HeaderMap,
    ) -> Result<Self, Problem> {
        let brand = auth.resolve_brand(brand_parameter(uri)?)?;
        let language = headers.get(header::ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok());
        Ok(Self {
            is_confined: auth.brand.is_some(),
            accept_language: language.unwrap_or_default().to_owned(),
            ..Self::new(auth.owner, auth.key_id, recipient, brand)
        })
    }

    #[must_use]
    pub const fn scope(&self) -> &PreferenceScope {
        &self.scope
    }

    fn actor(&self) -> &str {
        self.key_id.as_deref().unwrap_or(SET_WITH_RECIPIENT_TOKEN)
    }

    pub(super) fn can_lift(&self, entry: &SuppressionEntry) -> bool {
        entry.kind == SuppressionKind::Unsubscribe && (!self.is_confined || entry.brand.is_some())
    }

    /// Checks that the scope's brand exists, and returns it. It need not be a workspace, because the opt-outs in a
    /// former one still apply.
    async fn require_brand(&self, api: &Api) -> Result<Option<Arc<Brand>>, Problem> {
        let Some(id) = &self.scope.workspace else { return Ok(None) };
        let brand = api.call_store("brand", api.directory.brands.get(&self.scope.owner, id)).await?;
        brand.map(Some).ok_or_else(|| invalid("/query/brand", UNKNOWN_BRAND))
    }

    pub async fn view(&self, api: &Api) -> Result<PreferencesView, Problem> {
        self.require_brand(api).await?;
        let snapshot = api.call_store("preferences", api.deps.preferences.snapshot(&self.scope)).await?;
        let effective = api.call_store("preferences", api.deps.preferences.effective(&snapshot)).await?;
        Ok(PreferencesView::new(effective, &snapshot, self))
    }

    /// Returns the catalog, if the scope is one in which settings can be stored.
    async fn catalog_for_writing(&self, api: &Api) -> Result<Catalog, Problem> {
        if self.require_brand(api).await?.is_some_and(|brand| !brand.workspace) {
            return Err(invalid("/query/brand", "is not a brand with `workspace: true`"));
        }
        api.call_store("category", api.directory.catalog(&self.scope.owner)).await
    }

    async fn store(&self, api: &Api, edit: impl Fn(&mut Preferences) + Send + Sync) -> Result<ChangeOutcome, Problem> {
        let change = api.deps.preferences.change(&self.scope, self.actor(), edit);
        require_stored(api.call_store("preferences", change).await?)
    }

    /// Replaces the settings with those of a request, or of a whole `GET` response.
    pub(super) async fn replace(&self, api: &Api, body: &Node<'_>) -> Result<ChangeOutcome, Problem> {
        let catalog = self.catalog_for_writing(api).await?;
        let workspace = self.scope.workspace.as_deref();
        let is_response = body.member("effective").is_some();
        let ignored_fields: &[&str] = if is_response { READ_ONLY_FIELDS } else { &[] };
        let fields = [PreferencesRequest::field_names(), ignored_fields].concat();
        let change = Problems::collect(|problems| {
            if is_response && body.member("brand").and_then(|brand| brand.text()) != workspace {
                problems.add("/brand", "must equal the `brand` parameter; change it to copy into another workspace");
            }
            Some(PreferencesRequest::read_known(body, &fields, problems)?.validate_put(&catalog, problems))
        })
        .map_err(Problem::invalid)?;
        self.store(api, |preferences| preferences.edit(workspace, |settings| change.replace(settings))).await
    }

    /// Stores a request's settings, and keeps all others. `extra_fields` are allowed in the body, and ignored.
    pub async fn update(&self, api: &Api, body: &Node<'_>, extra_fields: &[&str]) -> Result<(), Problem> {
        let catalog = self.catalog_for_writing(api).await?;
        let fields = [PreferencesRequest::field_names(), extra_fields].concat();
        let PreferencesPatch { settings, screen } = Problems::collect(|problems| {
            Some(PreferencesRequest::read_known(body, &fields, problems)?.validate_patch(&catalog, problems))
        })
        .map_err(Problem::invalid)?;
        let workspace = self.scope.workspace.as_deref();
        if screen.classes.is_empty() && screen.switches.is_empty() {
            let edit = |preferences: &mut Preferences| preferences.edit(workspace, |level| settings.merge_into(level));
            return self.store(api, edit).await.map(drop);
        }
        let snapshot = api.call_store("preferences", api.deps.preferences.snapshot(&self.scope)).await?;
        let rows = api.call_store("preferences", api.deps.preferences.effective(&snapshot)).await?;
        let edit = |preferences: &mut Preferences| {
            preferences.edit(workspace, |level| settings.merge_into(level));
            snapshot.apply(preferences, &rows, &screen);
        };
        self.store(api, edit).await.map(drop)
    }

    /// Undoes an unsubscribe. `extra_fields` are as in [`Self::update`].
    pub async fn resubscribe(
        &self,
        api: &Api,
        attempt: &RequestAttempt,
        body: &Node<'_>,
        extra_fields: &[&str],
    ) -> Result<(), Problem> {
        self.require_brand(api).await?;
        let service = &api.deps.preferences;
        let snapshot = api.call_store("preferences", service.snapshot(&self.scope)).await?;
        let (category, channel) = Problems::collect(|problems| {
            let request = NewConsent::read_known(body, &[NewConsent::field_names(), extra_fields].concat(), problems)?;
            problems.check("/category", snapshot.catalog.class_of(request.category.as_deref()?))?;
            request.category.zip(request.channel)
        })
        .map_err(Problem::invalid)?;
        let kind = snapshot.kind(&category);
        if snapshot.unsubscribes(kind, channel).any(|entry| !self.can_lift(entry)) {
            return Err(Problem::new(
                Code::Forbidden,
                "A token with a brand cannot lift an unsubscribe from all workspaces.",
            ));
        }
        let mut opt_outs = Vec::from_iter(snapshot.unsubscribes(kind, channel).map(|entry| entry.since));
        if !snapshot.precedence(kind).decide(channel).is_on {
            opt_outs.extend(snapshot.last_change.as_ref().map(|(at, _)| *at));
        }
        attempt.undo_only(api, &opt_outs).await?;
        let outcome =
            api.call_store("preferences", service.resubscribe(&snapshot, kind, channel, self.actor())).await?;
        require_stored(outcome).map(drop)
    }
}
