//! Renders the unsubscribe and preferences pages for the holder of a link.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::Response;
use belfry_core::brand::{Brand, DEFAULT_BRAND};
use belfry_core::crypto::links::LinkPayload;
use belfry_service::preferences::pages::{
    BlockScope, CategoryChoice, ChannelGroup, PreferenceChoices, SubscriptionStatus,
};

use super::form::{self, FormFields};
use super::html::{PageBranding, escape_html, page_response};
use super::topics::{TopicRequest, load_topics, render_topics};
use super::translations::{Translations, localized_title};
use crate::state::Api;

/// Maximum size of a posted form.
const MAX_FORM_BYTES: usize = 64 * 1024;

/// Which page was requested: the link's own page (`/u/{token}`) or `/u/{token}/preferences`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PageKind {
    Link,
    Preferences,
}

/// Renders the pages for one verified link, in the recipient's language.
pub struct RecipientPage<'a> {
    pub api: &'a Api,
    pub link: LinkPayload,
    translations: Translations,
    brand: Option<Arc<Brand>>,
    /// URLs of the link's own page and of the preferences page. They are relative to the requested page, because a
    /// proxy may have stripped a path prefix.
    link_href: String,
    preferences_href: String,
}

impl<'a> RecipientPage<'a> {
    /// Verifies the link's token and loads its brand. The error is the 404 page to respond with.
    pub async fn open(api: &'a Api, token: &str, headers: &HeaderMap, kind: PageKind) -> Result<Self, Box<Response>> {
        let languages: Vec<&str> =
            headers.get_all(header::ACCEPT_LANGUAGE).iter().filter_map(|value| value.to_str().ok()).collect();
        let accept_language = &languages.join(",");
        let Some(link) = api.deps.intake.link_sealer().open(token) else {
            let translations = Translations::select(None, accept_language);
            let (title, body) = (translations.text("unsubscribe"), paragraph(translations.text("gone")));
            return Err(Box::new(page_response(
                StatusCode::NOT_FOUND,
                translations,
                PageBranding::default(),
                (title, &body),
            )));
        };
        let translations = Translations::select(link.locale.as_deref(), accept_language);
        let (link_href, preferences_href) = match kind {
            PageKind::Link => (token.to_owned(), format!("{token}/preferences")),
            PageKind::Preferences => (format!("../{token}"), "preferences".to_owned()),
        };
        // Unsubscribing must not depend on the brand, so the page is shown without branding if the brand cannot be
        // read.
        let (owner, brand_id) = (link.owner(), link.brand.as_deref().unwrap_or(DEFAULT_BRAND));
        let brand = api.call_store_raw("brand", api.deps.intake.brands().get(&owner, brand_id)).await.ok().flatten();
        Ok(Self { api, link, translations, brand, link_href, preferences_href })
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

    fn render_page(&self, status: StatusCode, title: &str, body: &str) -> Response {
        let link_policy = (self.api.deps.policy)().links.clone();
        let branding = self
            .brand
            .as_deref()
            .map_or_else(|| PageBranding::plain(link_policy.sender.as_deref()), PageBranding::branded);
        page_response(status, self.translations, branding, (title, body))
    }

    pub fn is_expired(&self) -> bool {
        self.api.deps.clock.now() >= self.link.expires_at
    }

    pub fn expired_page(&self) -> Response {
        self.render_page(StatusCode::GONE, self.translations.text("choose"), &paragraph(self.translations.text("gone")))
    }

    pub fn unavailable_page(&self) -> Response {
        let translations = self.translations;
        self.render_page(
            StatusCode::SERVICE_UNAVAILABLE,
            translations.text("unsubscribe"),
            &paragraph(translations.text("failed")),
        )
    }

    /// Returns the 400 page, which says that nothing was changed.
    pub fn bad_request_page(&self) -> Response {
        let translations = self.translations;
        self.render_page(
            StatusCode::BAD_REQUEST,
            translations.text("unsubscribe"),
            &paragraph(translations.text("not_understood")),
        )
    }

    /// Returns a translated text with the link's category and masked address filled in.
    fn interpolated_text(&self, key: &str) -> String {
        let category = self.link.category.as_deref().map(|name| self.class_title(name)).unwrap_or_default();
        let mask = self.link.address.as_ref().map_or("", |address| &address.mask);
        self.translations.text(key).replace("{category}", &category).replace("{address}", mask)
    }

    fn class_title(&self, class: &str) -> String {
        let policy = (self.api.deps.policy)();
        let titles = policy.links.pages.get(class).map(|page| page.titles.clone()).unwrap_or_default();
        localized_title(&titles, class, self.link.locale.as_deref(), self.translations)
    }

    /// Renders the subscription status. With `ask_to_confirm`, asks a subscribed recipient to confirm unsubscribing.
    pub fn status_page(&self, status: SubscriptionStatus, ask_to_confirm: bool) -> Response {
        let button = |action: &str, class_attribute: &str, label_key: &str| {
            format!(
                "<form method=\"post\" action=\"{}\"><button{class_attribute} name=\"action\" value=\"{action}\">{}</button></form>",
                self.link_href,
                escape_html(self.translations.text(label_key))
            )
        };
        let mut body = match status {
            SubscriptionStatus::On if ask_to_confirm => {
                paragraph(&self.interpolated_text("question")) + &button("unsubscribe", "", "unsubscribe")
            }
            SubscriptionStatus::On => {
                status_note(&self.interpolated_text("on")) + &button("unsubscribe", " class=\"second\"", "unsubscribe")
            }
            SubscriptionStatus::Required => status_note(self.translations.text("always")),
            SubscriptionStatus::Off => {
                status_note(&self.interpolated_text("off")) + &button("resubscribe", " class=\"second\"", "resubscribe")
            }
            SubscriptionStatus::Blocked(scope) => status_note(&self.blocked_text(scope)),
        };
        if !self.is_expired() {
            let choose_label = escape_html(self.translations.text("choose"));
            // Writing to a String cannot fail.
            write!(body, "<p class=\"more\"><a href=\"{}\">{choose_label}</a></p>", self.preferences_href)
                .unwrap_or_default();
        }
        self.render_page(StatusCode::OK, self.translations.text("unsubscribe"), &body)
    }

    /// Returns the text that explains what is blocked and whom to contact.
    fn blocked_text(&self, scope: BlockScope) -> String {
        self.interpolated_text(match scope {
            BlockScope::Category => "blocked_category",
            BlockScope::Optional => "blocked_optional",
            BlockScope::Everything => "blocked",
        })
    }

    /// Renders the preferences page. With `submitted_choices`, adds a note that says whether they all took effect.
    pub async fn preferences_page(&self, submitted_choices: Option<&[(String, ChannelGroup, bool)]>) -> Response {
        self.render_preferences(submitted_choices, &TopicRequest::default()).await
    }

    /// Mutes or unmutes a topic, and renders the preferences page.
    pub async fn topics_page(&self, request: &TopicRequest) -> Response {
        match self.api.call_store_raw("preferences", request.apply(self.api, &self.link)).await {
            Ok(true) => self.render_preferences(request.change.as_ref().map(|_| &[][..]), request).await,
            Ok(false) => self.bad_request_page(),
            Err(_) => self.unavailable_page(),
        }
    }

    async fn render_preferences(
        &self,
        submitted_choices: Option<&[(String, ChannelGroup, bool)]>,
        topic_request: &TopicRequest,
    ) -> Response {
        if self.is_expired() {
            return self.expired_page();
        }
        let result = self.api.call_store_raw("preferences", self.api.deps.preference_pages.choices(&self.link)).await;
        let Ok(choices) = result else { return self.unavailable_page() };
        let after = topic_request.after.as_deref();
        let result = self.api.call_store_raw("preferences", load_topics(self.api, &self.link, after)).await;
        let Ok(topics) = result else { return self.unavailable_page() };
        let saved_message_key = |submitted| if choices.matches_submitted(submitted) { "saved" } else { "not_all" };
        let mut body = submitted_choices
            .map(|submitted| status_note(self.translations.text(saved_message_key(submitted))))
            .unwrap_or_default();
        let intro_key = if self.link.address.is_some() { "intro" } else { "intro_nobody" };
        body += &paragraph(&self.interpolated_text(intro_key));
        body += &choices.block_scope.map(|scope| status_note(&self.blocked_text(scope))).unwrap_or_default();
        body += &self.render_form(&choices);
        body += &render_topics(&topics, after, &self.preferences_href, self.translations);
        self.render_page(StatusCode::OK, self.translations.text("choose"), &body)
    }

    fn render_form(&self, choices: &PreferenceChoices) -> String {
        let mut title_counts: BTreeMap<String, usize> = BTreeMap::new();
        for choice in &choices.categories {
            *title_counts.entry(self.class_title(&choice.category)).or_default() += 1;
        }
        let render_category = |choice: &CategoryChoice| {
            let title = self.class_title(&choice.category);
            // Add the class name if two rows would otherwise have the same title.
            let label = if title_counts.get(&title).is_some_and(|count| *count > 1) {
                format!("{title} ({})", choice.category)
            } else {
                title
            };
            self.render_row(&label, choice)
        };
        let rows: String = choices.categories.iter().map(render_category).collect();
        let is_unblocked = |status: &SubscriptionStatus| !matches!(status, SubscriptionStatus::Blocked(_));
        if !choices.categories.iter().any(|choice| !choice.required && choice.by_channel.values().any(is_unblocked)) {
            return rows;
        }
        let (path, save_label) = (&self.preferences_href, escape_html(self.translations.text("save")));
        format!("<form method=\"post\" action=\"{path}\">{rows}<button>{save_label}</button></form>")
    }

    fn render_row(&self, title: &str, choice: &CategoryChoice) -> String {
        let legend = escape_html(title);
        let mut checkboxes_html = String::new();
        if choice.required && choice.by_channel.values().any(|status| !matches!(status, SubscriptionStatus::Blocked(_)))
        {
            checkboxes_html += &dimmed_span(self.translations.text("always"));
        }
        for (channel, status) in &choice.by_channel {
            checkboxes_html += &match status {
                SubscriptionStatus::Blocked(_) => self.render_blocked_option(*channel, choice.required),
                SubscriptionStatus::On | SubscriptionStatus::Off | SubscriptionStatus::Required if choice.required => {
                    String::new()
                }
                SubscriptionStatus::On | SubscriptionStatus::Off | SubscriptionStatus::Required => {
                    self.render_checkbox(&choice.category, *channel, *status == SubscriptionStatus::On)
                }
            };
        }
        format!("<fieldset><legend>{legend}</legend><div class=\"switches\">{checkboxes_html}</div></fieldset>")
    }

    fn render_blocked_option(&self, channel: ChannelGroup, required: bool) -> String {
        let label = format!("{} ({})", self.translations.channel_name(channel), self.translations.text("held"));
        if required {
            return dimmed_span(&label);
        }
        format!("<label class=\"quiet\"><input type=\"checkbox\" disabled>{}</label>", escape_html(&label))
    }

    fn render_checkbox(&self, category: &str, channel: ChannelGroup, is_on: bool) -> String {
        let (value, channel_label) = (
            escape_html(&format!("{category}/{}", channel.name())),
            escape_html(self.translations.channel_name(channel)),
        );
        let checked_attribute = if is_on { " checked" } else { "" };
        format!(
            "<input type=\"hidden\" name=\"shown\" value=\"{value}\">\
             <label><input type=\"checkbox\" name=\"on\" value=\"{value}\"{checked_attribute}>{channel_label}</label>"
        )
    }
}

fn dimmed_span(text: &str) -> String {
    format!("<span class=\"quiet\">{}</span>", escape_html(text))
}

fn paragraph(text: &str) -> String {
    format!("<p>{}</p>", escape_html(text))
}

fn status_note(text: &str) -> String {
    format!("<p class=\"note\" role=\"status\">{}</p>", escape_html(text))
}
