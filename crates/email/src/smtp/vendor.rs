//! Relays that need special handling because they rewrite headers.

use belfry_aws::is_aws_host;
use serde::{Deserialize, Serialize};

use crate::receipts::config::ReceiptsKind;

/// The service that an SMTP provider's email passes through.
#[derive(Clone, Copy, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum SmtpVendor {
    /// A relay that preserves Belfry's headers.
    Generic,
    /// Amazon SES, which always replaces Message-ID and Date.
    Ses,
    /// Postmark, which replaces Message-ID unless `X-PM-KeepID` is set.
    Postmark,
}

impl SmtpVendor {
    /// Infers the vendor from the relay's lower-case host name. If the host is not recognised, as with a local relay or
    /// proxy, the receipts kind identifies the vendor.
    pub(super) fn detect(host: &str, receipts_kind: Option<ReceiptsKind>) -> Self {
        let host = host.trim_end_matches('.');
        // Also matches FIPS endpoints and VPC endpoints.
        let is_ses = host.split('.').any(|label| label.starts_with("email-smtp")) && is_aws_host(host);
        match receipts_kind {
            _ if is_ses => Self::Ses,
            _ if host.ends_with(".postmarkapp.com") => Self::Postmark,
            Some(ReceiptsKind::Ses) => Self::Ses,
            Some(ReceiptsKind::Postmark) => Self::Postmark,
            _ => Self::Generic,
        }
    }

    /// Returns the lower-case names of the headers that the relay replaces. A signature over them would not verify.
    pub(super) const fn replaced_headers(self) -> &'static [&'static str] {
        match self {
            Self::Ses => &["date", "message-id"],
            Self::Generic | Self::Postmark => &[],
        }
    }

    /// Returns the header that makes the relay preserve the Message-ID, if it needs one.
    pub(super) fn keep_message_id_header(self) -> Option<(&'static str, String)> {
        (self == Self::Postmark).then(|| ("X-PM-KeepID", "true".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_takes_precedence_over_the_receipts_kind() {
        for (host, receipts_kind, expected) in [
            ("email-smtp.eu-west-1.amazonaws.com", None, SmtpVendor::Ses),
            ("email-smtp-fips.us-east-1.amazonaws.com.", None, SmtpVendor::Ses),
            ("email-smtp.eu-west-1.api.aws", None, SmtpVendor::Ses),
            ("vpce-0a1b.email-smtp.eu-west-1.vpce.amazonaws.com", None, SmtpVendor::Ses),
            ("smtp.postmarkapp.com", None, SmtpVendor::Postmark),
            ("smtp-broadcasts.postmarkapp.com", Some(ReceiptsKind::Ses), SmtpVendor::Postmark),
            ("ec2-192-0-2-1.compute-1.amazonaws.com", None, SmtpVendor::Generic),
            ("email-smtp.example.com", None, SmtpVendor::Generic),
            ("smtp.postmarkapp.com.example", None, SmtpVendor::Generic),
            ("127.0.0.1", Some(ReceiptsKind::Ses), SmtpVendor::Ses),
            ("127.0.0.1", Some(ReceiptsKind::Postmark), SmtpVendor::Postmark),
            ("127.0.0.1", Some(ReceiptsKind::Mailgun), SmtpVendor::Generic),
        ] {
            assert_eq!(SmtpVendor::detect(host, receipts_kind), expected, "{host}");
        }
    }
}
