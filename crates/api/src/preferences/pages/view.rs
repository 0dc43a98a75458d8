//! Renders the unsubscribe and preferences pages for the holder of a link.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::Response;
use belfry_core::brand::{Brand, DEFAULT_BRAND};
use belfry_core::crypto::links::LinkPayload;
use belfry_directory::preferences::PreferenceScope;
use belfry_directory::preferences::pages::{Extent, SubmittedChoices};

use super::controls::Controls;
use super::form::{self, FormFields, SubscriptionAction};
use super::layout::{PageBranding, PageContent, page_response};
use super::topics::{TopicRequest, load_topics, topics_context};
use super::translations::Translations;
use crate::state::Api;

/// Maximum size of a posted form.
const MAX_FORM_BYTES: usize = 256 * 1024;

/// Which page was requested: the link's own page (`/u/{token}`) or `/u/{token}/preferences`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PageKind {
    Link,
    Preferences,
}

/// Renders the pages for one verified link, in the recipient's language.
pub struct RecipientPage<'a> {
    api: &'a Api,
    link: LinkPayload,
    scope: PreferenceScope,
    /// False if it could not be read whether the link's id has passed on. The link can then only unsubscribe.
    is_owner_known: bool,
    translations: Translations,
    brand: Option<Arc<Brand>>,
    /// URLs of the link's own page and of the preferences page. They are relative to the requested page, because a
    /// proxy may have stripped a path prefix.
    link_href: String,
    preferences_href: String,
}

fn select_translations(locale: Option<&str>, headers: &HeaderMap) -> Translations {
    let languages: Vec<&str> =
        headers.get_all(header::ACCEPT_LANGUAGE).iter().filter_map(|value| value.to_str().ok()).collect();
    Translations::select(locale, &languages.join(","))
}

/// Returns the 404 page for a token that no key opens. It may be any kind of link, cut short.
pub fn invalid_link_page(headers: &HeaderMap) -> Response {
    let translations = select_translations(None, headers);
    let content = PageContent::message("404", translations.text("gone"));
    page_response(StatusCode::NOT_FOUND, translations, PageBranding::default(), content)
}

impl<'a> RecipientPage<'a> {
    /// Verifies the link's token and loads its brand. The error is the 404 page to respond with.
    pub async fn open(api: &'a Api, token: &str, headers: &HeaderMap, kind: PageKind) -> Result<Self, Box<Response>> {
        let Some(mut link) = api.deps.services.link_sealer.open(token) else {
            return Err(Box::new(invalid_link_page(headers)));
        };
        let is_previous =
            api.call_store_raw("preferences", api.deps.preferences.is_link_of_previous_owner(&link)).await;
        if is_previous != Ok(false) {
            link.reused_id = link.recipient.take();
        }
        let is_owner_known = is_previous.is_ok();
        let translations = select_translations(link.locale.as_deref(), headers);
        let (link_href, preferences_href) = match kind {
            PageKind::Link => (token.to_owned(), format!("{token}/preferences")),
            PageKind::Preferences => (format!("../{token}"), "preferences".to_owned()),
        };
        // Unsubscribing must not depend on the brand, so the page is shown without branding if the brand cannot be
        // read.
        let (owner, brand_id) = (link.owner(), link.brand.as_deref().unwrap_or(DEFAULT_BRAND));
        let brand = api.call_store_raw("brand", api.directory.brands.get(&owner, brand_id)).await.ok().flatten();
        Ok(Self {
            api,
            scope: PreferenceScope::of_link(&link),
            link,
            is_owner_known,
            translations,
            brand,
            link_href,
            preferences_href,
        })
    }

    /// Reads the posted form fields. The error is the page to respond with.
    pub async fn read_form(&self, headers: &HeaderMap, request: Request) -> Result<FormFields, Response> {
        let result = self.api.any_body(request, MAX_FORM_BYTES).await;
        let body = result.map_err(|problem| match problem.code.status() {
            StatusCode::PAYLOAD_TOO_LARGE | StatusCode::BAD_REQUEST => self.bad_request_page(),
            _ => self.unavailable_page(),
        })?;
        form::parse_fields(headers, &body.bytes).ok_or_else(|| self.bad_request_page())
    }

    fn render_page(&self, status: StatusCode, content: PageContent) -> Response {
        let link_policy = (self.api.deps.policy)().links.clone();
        let branding = self
            .brand
            .as_deref()
            .map_or_else(|| PageBranding::plain(link_policy.sender.as_deref()), PageBranding::branded);
        page_response(status, self.translations, branding, content)
    }

    pub fn is_expired(&self) -> bool {
        self.api.deps.clock.now() >= self.link.expires_at
    }

    pub fn expired_page(&self) -> Response {
        self.message_page(StatusCode::GONE, "choose", "gone")
    }

    pub fn unavailable_page(&self) -> Response {
        self.message_page(StatusCode::SERVICE_UNAVAILABLE, "unsubscribe", "failed")
    }

    /// Returns the 400 page, which says that nothing was changed.
    pub fn bad_request_page(&self) -> Response {
        self.message_page(StatusCode::BAD_REQUEST, "unsubscribe", "not_understood")
    }

    fn message_page(&self, status: StatusCode, title_key: &str, message_key: &str) -> Response {
        let content = PageContent::message(self.translations.text(title_key), self.translations.text(message_key));
        self.render_page(status, content)
    }

    async fn load_controls(&self) -> Option<Controls<'_>> {
        if !self.is_owner_known {
            return None;
        }
        let read = self.api.deps.preferences.link_snapshot(&self.link, &self.scope);
        let snapshot = self.api.call_store_raw("preferences", read).await;
        let sender = self.brand.as_ref().map(|brand| &brand.name).or(self.link.brand.as_ref());
        Some(Controls {
            link: &self.link,
            snapshot: snapshot.ok()?,
            translations: self.translations,
            is_expired: self.is_expired(),
            sender: sender.map_or("", String::as_str),
            link_href: &self.link_href,
            preferences_href: &self.preferences_href,
        })
    }

    /// Renders the status of the link's category or, if it has none, the preferences page.
    pub async fn link_page(&self, ask_to_confirm: bool) -> Response {
        if self.link.category.is_none() {
            return self.preferences_page().await;
        }
        let Some(controls) = self.load_controls().await else { return self.unavailable_page() };
        self.render_page(StatusCode::OK, controls.status_page(ask_to_confirm))
    }

    /// Unsubscribes or resubscribes, and renders the result. An expired link from an email can still unsubscribe, and
    /// resubscribe to its own category.
    pub async fn perform(&self, action: SubscriptionAction) -> Response {
        let is_wide_undo = matches!(action, SubscriptionAction::Resubscribe(Extent::Workspace | Extent::Everything));
        if self.is_expired() && (is_wide_undo || self.link.category.is_none()) {
            return self.expired_page();
        }
        if !self.is_owner_known && matches!(action, SubscriptionAction::Resubscribe(_)) {
            return self.unavailable_page();
        }
        let service = &self.api.deps.preferences;
        let update = async {
            match action {
                SubscriptionAction::Unsubscribe(extent) => service.unsubscribe(&self.link, extent).await,
                SubscriptionAction::Resubscribe(extent) => service.undo_unsubscribe(&self.link, extent).await,
            }
        };
        match self.api.call_store_raw("suppress", update).await {
            Ok(()) => self.link_page(false).await,
            Err(_) => self.unavailable_page(),
        }
    }

    pub async fn preferences_page(&self) -> Response {
        self.render_preferences(None, None, "").await
    }

    /// Saves the form, and renders the preferences page. Invalid quiet hours do not keep the rest from being saved.
    pub async fn save(&self, mut choices: SubmittedChoices) -> Response {
        if !self.is_owner_known {
            return self.unavailable_page();
        }
        let invalid_hours =
            choices.quiet_hours.take_if(|hours| hours.as_ref().is_some_and(|hours| hours.parse().is_err()));
        let note_key = if invalid_hours.is_some() { "quiet_invalid" } else { "saved" };
        match self.api.call_store_raw("preferences", self.api.deps.preferences.save_choices(&self.link, &choices)).await
        {
            Ok(()) => self.render_preferences(Some(&choices), None, note_key).await,
            Err(_) => self.unavailable_page(),
        }
    }

    /// Mutes or unmutes a topic, and renders the preferences page.
    pub async fn topics_page(&self, request: &TopicRequest) -> Response {
        if !self.is_owner_known {
            return self.unavailable_page();
        }
        let submitted = request.change.as_ref().map(|_| SubmittedChoices::default());
        match self.api.call_store_raw("preferences", request.apply(self.api, &self.scope)).await {
            Ok(true) => self.render_preferences(submitted.as_ref(), request.after.as_deref(), "saved").await,
            Ok(false) => self.bad_request_page(),
            Err(_) => self.unavailable_page(),
        }
    }

    /// Shows the text `note_key` if choices were submitted and all took effect.
    async fn render_preferences(
        &self,
        submitted: Option<&SubmittedChoices>,
        topics_after: Option<&str>,
        note_key: &str,
    ) -> Response {
        if self.is_expired() {
            return self.expired_page();
        }
        let Some(controls) = self.load_controls().await else { return self.unavailable_page() };
        let reads = futures::future::try_join(
            self.api.deps.preferences.choices(&controls.snapshot),
            load_topics(self.api, &self.scope, topics_after),
        );
        let Ok((mut choices, topics)) = self.api.call_store_raw("preferences", reads).await else {
            return self.unavailable_page();
        };
        let note_key =
            submitted.map(|submitted| if choices.matches_submitted(submitted) { note_key } else { "not_all" });
        choices.categories.retain(|choice| choice.is_in_use || self.link.category.as_ref() == Some(&choice.category));
        let content = controls.preferences_page(&choices, topics_context(&topics, topics_after), note_key);
        self.render_page(StatusCode::OK, content)
    }
}
