//! Measures bounce classification against a collection of real bounces that is kept outside the repository.
//! docs/decisions/email.md#accuracy has the commands and defines the figures.

use std::collections::BTreeMap;
use std::path::Path;

use belfry_core::ports::mail_receipts::MailStatus;
use belfry_domain::ReasonCode;
use belfry_email::receipts::returned_mail::parse_returned_mail;

/// In order of precedence: an email with several recipients gets the first of these verdicts that any recipient has.
const VERDICTS: [&str; 4] = ["hard", "soft", "complaint", "delivered"];

#[derive(Default)]
struct Score {
    email_count: u32,
    /// Emails whose verdict matches the collection's label, except that a delay warning is correct if it has no
    /// verdict.
    correct_count: u32,
    /// Emails whose verdict matches the collection's unadjusted label. The collection labels delay warnings as bounces.
    exact_match_count: u32,
    hard_count: u32,
    rightly_suppressed_count: u32,
    wrongly_suppressed_count: u32,
}

impl Score {
    fn percent(&self, count: u32) -> f64 {
        100.0 * f64::from(count) / f64::from(self.email_count)
    }
}

fn classify_email(email: &[u8]) -> &'static str {
    let verdict_of = |status: &MailStatus| match status {
        MailStatus::Bounced(reason) if reason.code == ReasonCode::NoSuchRecipient => "hard",
        MailStatus::AddressUnresolved(_) => "hard",
        MailStatus::Bounced(_) => "soft",
        MailStatus::Complained => "complaint",
        MailStatus::Delivered => "delivered",
        MailStatus::Accepted | MailStatus::Unsubscribed | MailStatus::Opened | MailStatus::Clicked => "none",
    };
    let statuses = parse_returned_mail(email).statuses;
    let is_reported = |name: &&str| statuses.iter().any(|entry| verdict_of(&entry.status) == *name);
    VERDICTS.into_iter().find(is_reported).unwrap_or("none")
}

#[test]
#[ignore = "needs a collection of bounces: see docs/bounces.md"]
fn real_bounces_get_the_expected_verdict_and_suppress_no_good_address() {
    let required_env_var = |name: &str| std::env::var(name).unwrap_or_else(|_| panic!("{name} must be set"));
    let folder = required_env_var("BELFRY_BOUNCE_EMAILS");
    let answers_tsv =
        std::fs::read_to_string(required_env_var("BELFRY_BOUNCE_ANSWERS")).expect("the answers file is readable");
    let mut scores: BTreeMap<&str, Score> = BTreeMap::new();
    for line in answers_tsv.lines() {
        let [name, dataset, listed_verdict, reasons, stage] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("an answer must have five tab-separated fields: {line}")
        };
        let email = std::fs::read(Path::new(&folder).join(name)).unwrap_or_else(|error| panic!("{name}: {error}"));
        let actual = classify_email(&email);
        let expected = if stage == "delay" { "none" } else { listed_verdict };
        if actual != expected && dataset == "development" {
            println!("miss: {name} is {expected} ({reasons}), judged {actual}");
        }
        for key in ["all", dataset] {
            let score = scores.entry(key).or_default();
            score.email_count += 1;
            score.correct_count += u32::from(actual == expected);
            score.exact_match_count += u32::from(actual == listed_verdict);
            score.hard_count += u32::from(expected == "hard");
            score.rightly_suppressed_count += u32::from(actual == "hard" && expected == "hard");
            score.wrongly_suppressed_count += u32::from(actual == "hard" && expected != "hard");
        }
    }
    for (dataset, score) in &scores {
        println!(
            "{dataset}: {} emails, {} correct ({:.1} %), {} ({:.1} %) if delay warnings are misses, \
             {} of {} hard bounces suppressed, {} wrongly suppressed",
            score.email_count,
            score.correct_count,
            score.percent(score.correct_count),
            score.exact_match_count,
            score.percent(score.exact_match_count),
            score.rightly_suppressed_count,
            score.hard_count,
            score.wrongly_suppressed_count
        );
    }
    let overall_score = scores.get("all").expect("the answers file is not empty");
    assert_eq!(overall_score.wrongly_suppressed_count, 0);
    assert!(overall_score.percent(overall_score.correct_count) >= 90.0);
}
