//! Expiry of the client certificate that Belfry uses to authenticate to a provider.

use std::time::Duration;

use belfry_domain::UnixMs;

/// How long before expiry a certificate is reported as expiring; enough time for an operator to get a new one.
const EXPIRY_WARNING_PERIOD: Duration = Duration::from_secs(30 * 24 * 60 * 60);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CertificateExpiry {
    pub expires_at: UnixMs,
    pub status: CertificateStatus,
}

/// How close a certificate is to expiry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateStatus {
    Expired,
    /// Less than 30 days remain.
    ExpiringSoon,
    Valid,
}

impl CertificateExpiry {
    /// Returns the status at `now`. `expires_at` is the last instant at which the certificate is valid (RFC 5280 4.1.2.5).
    #[must_use]
    pub fn new(expires_at: UnixMs, now: UnixMs) -> Self {
        let status = match expires_at.since(now) {
            _ if now > expires_at => CertificateStatus::Expired,
            remaining if remaining < EXPIRY_WARNING_PERIOD => CertificateStatus::ExpiringSoon,
            _ => CertificateStatus::Valid,
        };
        Self { expires_at, status }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_follows_the_remaining_validity() {
        const DAY_MS: i64 = 24 * 60 * 60 * 1000;
        let expires_at = UnixMs(2_000_000_000_000);
        for (remaining_ms, status) in [
            (365 * DAY_MS, CertificateStatus::Valid),
            (30 * DAY_MS, CertificateStatus::Valid),
            (30 * DAY_MS - 1, CertificateStatus::ExpiringSoon),
            (0, CertificateStatus::ExpiringSoon),
            (-1, CertificateStatus::Expired),
            (-365 * DAY_MS, CertificateStatus::Expired),
        ] {
            assert_eq!(
                CertificateExpiry::new(expires_at, UnixMs(expires_at.0 - remaining_ms)),
                CertificateExpiry { expires_at, status }
            );
        }
    }
}
