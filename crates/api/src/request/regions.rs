//! Responds with 421 to requests about a tenant or recipient that belongs to another region. The region of a new
//! notification is checked by the accept path.

use axum::extract::MatchedPath;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, Uri, header};
use axum::response::Response;
use belfry_core::policy::regions::HomeRegion;
use belfry_core::ports::api_keys::ApiKey;
use belfry_request::caller::Caller;
use percent_encoding::percent_decode_str;

use crate::problem::{Code, Problem};
use crate::state::Api;

/// Route prefixes that are followed by a recipient id.
const RECIPIENT_ROUTES: [&str; 3] = ["/v1/recipients/", "/v1/preferences/", "/v1/inbox/"];
/// Route prefixes for data that belongs to a tenant. Keys, pauses, sources, dead letters and restore holds are per
/// region.
const TENANT_ROUTES: [&str; 15] = [
    "/v1/recipients",
    "/v1/notifications",
    "/v1/deliveries",
    "/v1/cancellations",
    "/v1/codes",
    "/v1/devices",
    "/v1/endpoints",
    "/v1/suppressions",
    "/v1/broadcasts",
    "/v1/schedules",
    "/v1/topics",
    "/v1/workflows/{name}/",
    "/v1/triggers",
    "/v1/runs",
    "/v1/withdrawals",
];
/// Routes whose region check is left to the accept path, which recognises duplicates of requests accepted before the
/// tenant changed region, and checks each item of a batch separately. A withdrawal applies here before its check.
const SEND_ROUTES: [&str; 6] = [
    "/v1/notifications",
    "/v1/notifications/batch",
    "/v1/codes",
    "/v1/workflows/{name}/trigger",
    "/v1/topics/{topic}/notifications",
    "/v1/withdrawals",
];

/// Whether the route can respond with 421.
pub(crate) fn is_region_bound(route: &str) -> bool {
    // Every region has its own definitions.
    let is_authoring =
        matches!(route.strip_prefix("/v1/workflows/{name}/"), Some("draft" | "publish" | "versions" | "play"));
    !is_authoring
        && RECIPIENT_ROUTES
            .iter()
            .chain(&TENANT_ROUTES)
            .chain(&crate::integrations::PATH_PREFIXES)
            .any(|prefix| route.starts_with(prefix))
}

impl Problem {
    #[must_use]
    pub fn misdirected(home: HomeRegion) -> Self {
        let detail = format!(
            "The request belongs to region {}. No action was taken here; send it to {}.",
            home.region, home.url
        );
        Self::misdirected_with_detail(home, detail)
    }

    pub(crate) fn misdirected_with_detail(home: HomeRegion, detail: String) -> Self {
        Self { home_region: Some(Box::new(home)), ..Self::new(Code::Misdirected, detail) }
    }

    /// Sets the `Location` header to the same request in the home region, if the problem names one.
    pub(crate) fn set_location(&self, uri: &Uri, response: &mut Response) {
        let (Some(home), Some(path)) = (&self.home_region, uri.path_and_query()) else { return };
        if let Ok(location) = HeaderValue::try_from(format!("{}{path}", home.url)) {
            response.headers_mut().insert(header::LOCATION, location);
        }
    }
}

impl Api {
    /// Checks that the key's tenant, or the recipient in the path, belongs to this region.
    pub(super) fn check_region(&self, key: &ApiKey, parts: &Parts) -> Result<(), Problem> {
        let regions = &(self.deps.policy)().regions;
        // Skip the check for dashboard sessions (which set the `ApiKey` extension): the dashboard shows all of this
        // region's data, including that of tenants that have moved.
        if !regions.is_enabled() || parts.extensions.get::<ApiKey>().is_some() {
            return Ok(());
        }
        let route = parts.extensions.get::<MatchedPath>().map_or("", MatchedPath::as_str);
        if !is_region_bound(route) || parts.method == Method::POST && SEND_ROUTES.contains(&route) {
            return Ok(());
        }
        let after_prefix = RECIPIENT_ROUTES.iter().find_map(|prefix| parts.uri.path().strip_prefix(prefix));
        let other_region = match after_prefix.and_then(|rest| rest.split('/').next()) {
            Some(id) => regions.intent_home(&key.tenant, Some(&percent_decode_str(id).decode_utf8_lossy())),
            None => regions.tenant_home(&key.tenant),
        };
        other_region.map_or(Ok(()), |other_region| Err(Problem::misdirected(other_region)))
    }

    /// Checks that a recipient named in a request body belongs to this region.
    pub(crate) fn check_recipient_region(&self, caller: &Caller, recipient: &str) -> Result<(), Problem> {
        let other_region = (self.deps.policy)().regions.intent_home(&caller.tenant, Some(recipient));
        other_region.map_or(Ok(()), |other_region| Err(Problem::misdirected(other_region)))
    }
}
