//! Compares the DNS records that a sender's domain needs with those that are published.

use std::net::SocketAddr;

use belfry_api::settings_host::views::{DnsRecord, DnsRecordCheck, DnsStatus, SenderCheck};
use futures::future::join_all;

use super::dns;

/// The domain's owner decides how many records there are and how long they are, so the response shows only so much.
const MAX_SHOWN_RECORDS: usize = 4;
const MAX_SHOWN_CHARS: usize = 1024;

/// Asks `configured_servers`, or else the machine's.
pub(super) async fn check_records(configured_servers: Option<&[SocketAddr]>, records: Vec<DnsRecord>) -> SenderCheck {
    let servers = match configured_servers {
        Some(servers) => servers.to_vec(),
        None => dns::system_servers().await,
    };
    let records = join_all(records.into_iter().map(|record| check_record(&servers, record))).await;
    SenderCheck { ok: records.iter().all(|record| record.status == DnsStatus::Found), records }
}

async fn check_record(servers: &[SocketAddr], record: DnsRecord) -> DnsRecordCheck {
    let result = dns::lookup_txt(servers, &record.name).await;
    let published = result.as_deref().unwrap_or_default();
    let verdict = match &result {
        Ok(_) => compare(&record, published),
        Err(problem) => Verdict { status: DnsStatus::Unknown, detail: problem },
    };
    let shown = published.iter().take(MAX_SHOWN_RECORDS);
    DnsRecordCheck {
        purpose: record.purpose,
        name: record.name,
        status: verdict.status,
        detail: verdict.detail.to_owned(),
        published: shown.map(|text| text.chars().take(MAX_SHOWN_CHARS).collect()).collect(),
    }
}

pub struct Verdict<'a> {
    pub status: DnsStatus,
    detail: &'a str,
}

pub fn compare(expected: &DnsRecord, published: &[String]) -> Verdict<'static> {
    let different = |detail: &'static str| Verdict { status: DnsStatus::Different, detail };
    let is_dkim = expected.purpose == "dkim";
    // A wildcard, such as an SPF record for every subdomain, answers for this name too.
    let published = Vec::from_iter(published.iter().filter(|text| !text.starts_with("v=spf1")));
    let is_relevant = |text: &&String| if is_dkim { tag(text, "p").is_some() } else { is_dmarc_policy(text) };
    match Vec::from_iter(published.iter().copied().filter(is_relevant)).as_slice() {
        [] if published.is_empty() => Verdict {
            status: DnsStatus::Missing,
            detail: "The record is not published. A new record can take some time to appear.",
        },
        [] => different("The name has a TXT record, but not a valid one. Replace its value."),
        [text] if is_dkim && !has_same_key(text, &expected.value) => {
            different("The published key is not the one that Belfry signs with. Replace the record's value.")
        }
        [_] => Verdict { status: DnsStatus::Found, detail: "The record is published." },
        _ => different("The name has several such records, so receivers may ignore them. Keep only one."),
    }
}

/// Any policy counts, because the suggested one is only a starting point.
fn is_dmarc_policy(text: &str) -> bool {
    let first_tag = text.split(';').next().unwrap_or_default();
    tag(first_tag, "v").as_deref() == Some("DMARC1")
}

fn has_same_key(published: &str, expected: &str) -> bool {
    let algorithm = |text: &str| tag(text, "k").unwrap_or_else(|| "rsa".to_owned());
    let has_valid_version = tag(published, "v").is_none_or(|version| version == "DKIM1");
    has_valid_version && algorithm(published) == algorithm(expected) && tag(published, "p") == tag(expected, "p")
}

/// Returns a value from a list such as `v=DKIM1; k=rsa`, without white space (RFC 6376 3.2).
fn tag(text: &str, name: &str) -> Option<String> {
    let (_, value) = text.split(';').filter_map(|tag| tag.split_once('=')).find(|(key, _)| key.trim() == name)?;
    Some(value.split_whitespace().collect())
}
