//! Responds with 421 to requests about a tenant or recipient that belongs to another region. The region of a new
//! notification is checked by the accept path.

use axum::http::request::Parts;
use axum::http::{HeaderValue, Uri, header};
use axum::response::Response;
use belfry_core::policy::regions::HomeRegion;
use belfry_core::ports::api_keys::ApiKey;
use belfry_request::caller::Caller;
use percent_encoding::percent_decode_str;

use crate::problem::{Code, Problem};
use crate::state::Api;

/// Which region answers a route. The others respond with 421.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Region {
    /// Every region, with its own data, such as keys, pauses and definitions.
    Local,
    /// The tenant's home.
    Tenant,
    /// The home of the recipient in the first path parameter. That id may be an address, so errors hide it.
    Recipient,
    /// The handler checks. The accept path recognises duplicates of requests accepted before the tenant changed region,
    /// and checks each item of a batch separately. A withdrawal applies locally before its check.
    Deferred,
}

/// A request extension that says where its route finds the region.
#[derive(Clone, Copy)]
pub(crate) struct RegionRule {
    pub region: Region,
    /// What precedes a recipient's id in the path.
    pub path_prefix: &'static str,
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
        let Some(rule) = parts.extensions.get::<RegionRule>() else { return Ok(()) };
        let other_region = match rule.region {
            Region::Local | Region::Deferred => None,
            Region::Tenant => regions.tenant_home(&key.tenant),
            Region::Recipient => {
                let after_prefix = parts.uri.path().strip_prefix(rule.path_prefix).unwrap_or_default();
                let id = after_prefix.split('/').next().unwrap_or_default();
                regions.intent_home(&key.tenant, Some(&percent_decode_str(id).decode_utf8_lossy()))
            }
        };
        other_region.map_or(Ok(()), |other_region| Err(Problem::misdirected(other_region)))
    }

    /// Checks that a recipient named in a request body belongs to this region.
    ///
    /// # Errors
    /// 421.
    pub fn check_recipient_region(&self, caller: &Caller, recipient: &str) -> Result<(), Problem> {
        let other_region = (self.deps.policy)().regions.intent_home(&caller.tenant, Some(recipient));
        other_region.map_or(Ok(()), |other_region| Err(Problem::misdirected(other_region)))
    }
}
