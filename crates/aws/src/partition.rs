//! The domains of AWS's partitions.

/// Returns the domain of a region's service endpoints.
#[must_use]
pub fn region_domain(region: &str) -> &'static str {
    match region.split('-').next() {
        Some("cn") => "amazonaws.com.cn",
        Some("eusc") => "amazonaws.eu",
        _ => "amazonaws.com",
    }
}

/// Whether the lower-case `host` is in a domain of AWS's service endpoints.
#[must_use]
pub fn is_aws_host(host: &str) -> bool {
    [".amazonaws.com", ".amazonaws.com.cn", ".amazonaws.eu", ".api.aws"].iter().any(|domain| host.ends_with(domain))
}
