//! Caches what a provider's approved templates require, so that accept can check a request without a network call. A
//! template that is not cached is not checked.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::message::whatsapp::ApprovedTemplate;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_domain::ReasonCode;
use belfry_provider_kit::https::{HttpsClient, HttpsSettings, HttpsTimeouts, common};
use belfry_provider_kit::setting::{ConfigError, SettingValue};
use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{HeaderValue, Request, Uri};
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;

use super::requirements::Requirements;

const REFRESH_INTERVAL: Duration = Duration::from_secs(300);
/// The interval after a request whose template was not cached or did not fit.
const EARLY_REFRESH_INTERVAL: Duration = Duration::from_secs(30);
/// Limits how long a refresh that hangs keeps old templates in use.
const MAX_AGE: Duration = Duration::from_secs(360);
const MAX_PAGES: usize = 200;
const MAX_PAGE_BYTES: usize = 4 * 1024 * 1024;

/// By the provider's name for each template.
type Templates = HashMap<String, Requirements>;

pub(super) struct Page {
    pub templates: Templates,
    /// The query of the next page. The rest of its URL is ignored, so that credentials go only to the configured host.
    pub next_query: Option<String>,
}

/// A provider's list of templates.
pub(super) struct Listing {
    pub client: HttpsClient,
    pub uri: Uri,
    pub first_query: &'static str,
    pub authorization: HeaderValue,
    pub parse_page: fn(&Value) -> Option<Page>,
}

impl Listing {
    /// Builds a client of its own, so that it takes no connection from messages.
    pub fn build_client(timeouts: &HttpsTimeouts, ca: Option<SettingValue>) -> Result<HttpsClient, ConfigError> {
        common::build_client((1, timeouts), ca, |defaults| HttpsSettings { max_body_bytes: MAX_PAGE_BYTES, ..defaults })
    }

    async fn fetch(&self) -> Result<Templates, ReasonCode> {
        let mut templates = Templates::new();
        let mut query = self.first_query.to_owned();
        for _ in 0..MAX_PAGES {
            let request = Request::get(format!("{}?{query}", self.uri)).header(AUTHORIZATION, &self.authorization);
            let request = request.body(Bytes::new()).or(Err(ReasonCode::Unrecognised))?;
            let response =
                self.client.send(request, &|| Ok(())).await.map_err(|error| error.to_outcome().reason().code)?;
            let page = match response.status.as_u16() {
                200 => (self.parse_page)(&response.json()).ok_or(ReasonCode::Unrecognised),
                401 | 403 => Err(ReasonCode::CredentialRefused),
                429 => Err(ReasonCode::RateLimited),
                500.. => Err(ReasonCode::ProviderFailed),
                _ => Err(ReasonCode::SetupRefused),
            }?;
            templates.extend(page.templates);
            let Some(next_query) = page.next_query else { return Ok(templates) };
            query = next_query;
        }
        Err(ReasonCode::TooLarge)
    }
}

#[derive(Default)]
struct Cache {
    templates: Templates,
    refreshed_at: Option<MonotonicTime>,
    may_be_stale: bool,
}

impl Cache {
    fn is_older_than(&self, age: Duration, now: MonotonicTime) -> bool {
        self.refreshed_at.is_none_or(|at| now >= at + age)
    }
}

pub(super) struct Catalog {
    listing: Option<Listing>,
    cache: Mutex<Cache>,
    clock: Arc<dyn Clock>,
}

impl Catalog {
    pub fn new(listing: Option<Listing>, clock: Arc<dyn Clock>) -> Self {
        Self { listing, cache: Mutex::default(), clock }
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock()
    }

    /// Returns why the values do not fit the template `name`.
    pub fn mismatch(&self, name: &str, values: &ApprovedTemplate) -> Option<String> {
        let mut cache = self.cache();
        let known = cache.templates.get(name).filter(|_| !cache.is_older_than(MAX_AGE, self.clock.monotonic()));
        let result = known.map(|requirements| requirements.check(values));
        cache.may_be_stale |= result != Some(Ok(()));
        result?.err()
    }

    fn is_refresh_due(&self) -> bool {
        let cache = self.cache();
        let interval = if cache.may_be_stale { EARLY_REFRESH_INTERVAL } else { REFRESH_INTERVAL };
        cache.is_older_than(interval, self.clock.monotonic())
    }

    /// Reloads the templates if that is due. A failure empties the cache, whose refusals could not be corrected.
    pub async fn refresh(&self) -> Result<(), ReasonCode> {
        let Some(listing) = self.listing.as_ref().filter(|_| self.is_refresh_due()) else { return Ok(()) };
        let fetched = listing.fetch().await;
        let mut cache = self.cache();
        *cache = Cache { refreshed_at: Some(self.clock.monotonic()), ..Cache::default() };
        cache.templates = fetched?;
        Ok(())
    }

    /// Reads the templates for `doctor`. `setting` is the key that turns the checks on.
    pub async fn probe(&self, setting: &str) -> Result<String, String> {
        let Some(listing) = &self.listing else {
            return Ok(format!("set {setting} to check requests against your templates"));
        };
        let fetched = listing.fetch().await;
        let templates =
            fetched.map_err(|code| format!("cannot list the templates at {}: {}", listing.uri, code.name()))?;
        Ok(format!("templates read: {}", templates.len()))
    }
}
