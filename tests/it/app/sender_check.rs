//! Comparison of a sender's DNS records with the published ones.

use belfry::app::settings::sender_check::compare;
use belfry_api::settings_host::views::{DnsRecord, DnsStatus};

fn status_of(purpose: &str, value: &str, published: &[&str]) -> DnsStatus {
    let record = DnsRecord { purpose: purpose.into(), kind: "TXT".into(), name: String::new(), value: value.into() };
    compare(&record, &Vec::from_iter(published.iter().map(|text| (*text).to_owned()))).status
}

#[test]
fn a_dkim_record_is_found_if_receivers_would_read_the_same_key() {
    let status = |published: &[&str]| status_of("dkim", "v=DKIM1; k=rsa; p=QUJDRA==", published);
    assert_eq!(status(&["v=DKIM1;t=s; p = QUJD RA==;"]), DnsStatus::Found);
    assert_eq!(status(&[]), DnsStatus::Missing);
    assert_eq!(status(&["v=spf1 -all"]), DnsStatus::Missing);
    for text in ["p=QUJD", "p=", "k=ed25519; p=QUJDRA==", "v=DKIM2; p=QUJDRA==", "QUJDRA"] {
        assert_eq!(status(&[text]), DnsStatus::Different, "{text}");
    }
    assert_eq!(status(&["p=QUJDRA==", "p=T0xE"]), DnsStatus::Different);
}

#[test]
fn any_single_dmarc_policy_is_found() {
    let status = |published: &[&str]| status_of("dmarc", "v=DMARC1; p=none", published);
    assert_eq!(status(&["verification=1", "v=DMARC1; p=reject; rua=mailto:a@example.com"]), DnsStatus::Found);
    assert_eq!(status(&["p=none; v=DMARC1"]), DnsStatus::Different);
    assert_eq!(status(&["v=DMARC1; p=none", "v=DMARC1; p=reject"]), DnsStatus::Different);
}
