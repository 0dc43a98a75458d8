//! Validates the `[region]` section. [`Regions`] documents each key.

use std::collections::BTreeSet;

use belfry_core::policy::regions::Regions;
use hyper::Uri;

/// Returns a (key, error message) pair for each invalid setting.
pub(super) fn validate(regions: &Regions) -> Vec<(String, String)> {
    let mut problems: Vec<(String, String)> = Vec::new();
    let mut report = |key: String, message: &str| problems.push((format!("region.{key}"), message.to_owned()));
    let has_other_keys = regions.default.is_some()
        || !(regions.urls.is_empty() && regions.tenants.is_empty() && regions.recipients.is_empty());
    if !regions.is_enabled() && has_other_keys {
        report("name".into(), "is required when other [region] keys are set: the region that this node runs in");
    }
    let node_regions = [("name", &regions.name), ("default", &regions.default)];
    let node_regions = node_regions.into_iter().filter_map(|(key, region)| Some((key.to_owned(), region.as_ref()?)));
    let tenant_regions = regions.tenants.iter().map(|(tenant, region)| (format!("tenants.{tenant}"), region));
    let recipient_regions = regions.recipients.keys().map(|region| (format!("recipients.{region}"), region));
    for (key, region) in node_regions.chain(tenant_regions).chain(recipient_regions) {
        if !regions.urls.contains_key(region) {
            report(key, &format!("the region \"{region}\" has no address in [region.urls]"));
        }
    }
    for (section, names) in [("urls", &regions.urls), ("tenants", &regions.tenants)] {
        for name in names.keys().filter(|name| !is_valid_name(name)) {
            report(
                format!("{section}.{name}"),
                "is not a valid name: use 1 to 64 lower-case letters, digits, \"-\" and \"_\"",
            );
        }
    }
    let mut seen_urls = BTreeSet::new();
    for (region, url) in &regions.urls {
        if !is_base_url(url) {
            let message = "expected a base URL such as https://us.notify.example.com, without user, query or fragment";
            report(format!("urls.{region}"), message);
        } else if !seen_urls.insert(url.trim_end_matches('/')) {
            report(
                format!("urls.{region}"),
                "is also the address of another region: callers would be redirected in a loop",
            );
        }
    }
    let mut seen_prefixes = BTreeSet::new();
    for (region, prefixes) in &regions.recipients {
        if prefixes.iter().any(String::is_empty) {
            report(
                format!("recipients.{region}"),
                "contains an empty prefix; use region.default for all other recipients",
            );
        } else if !prefixes.iter().all(|prefix| seen_prefixes.insert(prefix)) {
            report(format!("recipients.{region}"), "contains a duplicate prefix");
        }
    }
    problems
}

pub(super) fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte);
    (1..=64).contains(&name.len()) && name.bytes().all(is_allowed)
}

fn is_base_url(url: &str) -> bool {
    let is_http = |uri: Uri| {
        matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some_and(|host| !host.is_empty())
    };
    url.is_ascii() && !url.contains(['@', '?', '#']) && url.parse().is_ok_and(is_http)
}
