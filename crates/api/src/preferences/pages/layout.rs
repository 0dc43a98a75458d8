//! HTML layout of the recipient pages: one plain document each, without scripts, that works on any phone.

use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{Html, IntoResponse, Response};
use belfry_core::brand::color::Color;
use belfry_core::brand::{Brand, url_origin};
use minijinja::{Value, context};

use super::translations::Translations;
use crate::html;

/// Forbids loading other resources, because the page's URL is the recipient's credential. An exception is added for a
/// brand's logo.
const CONTENT_SECURITY_POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The branding of a page: sender name, logo, colour and footer. All values are plain text, not HTML.
#[derive(Clone, Copy, Default)]
pub struct PageBranding<'a> {
    sender: Option<&'a str>,
    logo_url: Option<&'a str>,
    color: Option<Color>,
    footer: Option<&'a str>,
}

impl<'a> PageBranding<'a> {
    pub fn plain(sender: Option<&'a str>) -> Self {
        Self { sender, ..Self::default() }
    }

    pub fn branded(brand: &'a Brand) -> Self {
        let (logo_url, footer) = (brand.logo_url.as_deref(), brand.footer.as_deref());
        Self { sender: Some(&brand.name), logo_url, color: brand.color, footer }
    }

    fn context(self) -> Value {
        let Self { sender, logo_url, color, footer } = self;
        let accent =
            color.map(|color| context! { light => color.on_light().to_string(), dark => color.on_dark().to_string() });
        context! { sender, logo_url, footer, accent }
    }

    fn content_security_policy(self) -> HeaderValue {
        let with_logo = |origin| HeaderValue::try_from(format!("{CONTENT_SECURITY_POLICY}; img-src {origin}")).ok();
        self.logo_url
            .and_then(url_origin)
            .and_then(with_logo)
            .unwrap_or_else(|| HeaderValue::from_static(CONTENT_SECURITY_POLICY))
    }
}

/// What a page shows inside the layout.
pub struct PageContent {
    pub title: &'static str,
    pub template: &'static str,
    pub context: Value,
}

impl PageContent {
    pub fn message(title: &'static str, message: &str) -> Self {
        Self { title, template: "message.html", context: context! { message } }
    }
}

pub fn page_response(
    status: StatusCode,
    translations: Translations,
    branding: PageBranding<'_>,
    content: PageContent,
) -> Response {
    let PageContent { title, template, context } = content;
    let context = context! { title, language => translations.language, brand => branding.context(), ..context };
    let mut response = (status, Html(html::render(template, context))).into_response();
    response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, branding.content_security_policy());
    // The page's URL is the recipient's credential, so send no referrer and forbid caching.
    let headers = [
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CACHE_CONTROL, "no-store"),
        (HeaderName::from_static("x-robots-tag"), "noindex, nofollow"),
        (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    ];
    response.headers_mut().extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
    response
}
