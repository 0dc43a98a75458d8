use super::Consent::{Bounced, Complained, Neutral, Subscribed, Unknown, Unsubscribed};
use super::*;

fn column(name: &str, answers: &[&str]) -> Option<ConsentColumn> {
    let mut options = Options::default();
    answers.iter().for_each(|answer| options.set("consent", answer).unwrap());
    ConsentColumn::new(0, name, &options)
}

fn survey<'a>(column: &ConsentColumn, cells: impl IntoIterator<Item = &'a str>) -> ConsentSurvey {
    let mut survey = ConsentSurvey::default();
    for (line, cell) in (2..).zip(cells) {
        survey.observe(column, &Row::new(line, [cell]));
    }
    survey
}

fn listed(survey: &ConsentSurvey) -> Vec<String> {
    let values = survey.values(|_, _| Effect::Send).into_iter();
    values.map(|value| format!("{} {} {}", value.value, value.rows, value.meaning.name())).collect()
}

#[test]
fn consent_is_read_in_each_format() {
    for (name, cell, expected) in [
        ("Unsubscribed from all email", "true", Unsubscribed),
        ("Unsubscribed from all email", "", Subscribed),
        ("HasOptedOutOfEmail", "0", Subscribed),
        ("Abgemeldet", "Ja", Unsubscribed),
        ("email_disabled", "true", Unsubscribed),
        ("Accepts Email Marketing", "no", Unsubscribed),
        ("subscribed_to_emails", "false", Unsubscribed),
        ("Subscribed", "TRUE", Subscribed),
        ("Subscribed", "'false", Unsubscribed),
        ("Subscribed", "2027-01-05", Subscribed),
        ("Email Marketing Consent", "NEVER_SUBSCRIBED", Unsubscribed),
        ("UNSUB_TIME", "2027-01-05 09:00:00", Unsubscribed),
        ("UNSUB_TIME", "", Neutral),
        ("CLEAN_TIME", "2027-01-05 09:00:00", Bounced),
        ("Status", "Unsubscribed", Unsubscribed),
        ("Status", "subscribed", Subscribed),
        ("Status", "active", Neutral),
        ("Status", "0", Unknown),
        ("Status", "ｕｎｓｕｂｓｃｒｉｂｅｄ", Unsubscribed),
        ("DNC", "yes", Unknown),
        ("Contactable", "no", Unsubscribed),
        ("GDPR", "withdrawn", Unknown),
        ("Email hard bounce reason", "UNKNOWN_USER", Bounced),
        ("Email hard bounce reason", "", Neutral),
        ("unsubscribe", "https://example.com/u/7", Neutral),
        ("subscriber_type", "complained", Complained),
        ("active_subscription", "false", Unknown),
        ("subscribed_to_podcast", "false", Unknown),
        ("Can unsubscribe", "false", Unknown),
    ] {
        assert_eq!(column(name, &[]).unwrap().read(cell), expected, "{name} {cell}");
    }
    for name in [
        "Unsubscribe link",
        "OPTIN_TIME",
        "subscriber",
        "Cookie consent",
        "subscription_id",
        "Opt out of photos",
        "State",
    ] {
        assert!(column(name, &[]).is_none_or(|column| column.needs_evidence()), "{name}");
    }
}

#[test]
fn an_answer_decides_a_value_or_all_unknown_ones() {
    let status = column("Status", &["status:On Hold=unsubscribed,*:*=subscribed", "STATUS:-1=unsubscribed"]).unwrap();
    let meanings = ["on-hold", "-1", "1", "ann@example.com", "unsubscribed"].map(|cell| status.read(cell));
    assert_eq!(meanings, [Unsubscribed, Unsubscribed, Subscribed, Subscribed, Unsubscribed]);
    assert_eq!(column("Subscribed", &["subscribed:=unsubscribed"]).unwrap().read("NULL"), Unsubscribed);
    assert_eq!(column("Utskick", &["utskick:nej=unsubscribed"]).unwrap().read("Nej"), Unsubscribed);
    assert!(!column("Order", &["*:*=unsubscribed"]).unwrap().read("pending").is_opt_out());
    let unclear = |answer| column("Wants fewer emails", &[answer]).unwrap().read("yes");
    assert_eq!(["*:*=subscribed", "wants fewer emails:*=subscribed"].map(unclear), [Unknown, Subscribed]);
    for invalid in ["status=unsubscribed", "status:gone=perhaps", ":gone=subscribed", ""] {
        assert!(Options::default().set("consent", invalid).is_err(), "{invalid}");
    }
}

#[test]
fn an_answer_that_decides_no_row_is_reported() {
    let mut options = Options::default();
    options.set("consent", "status:canceled=unsubscribed,status:gone=unsubscribed,status:*=subscribed").unwrap();
    let status = ConsentColumn::new(0, "Status", &options).unwrap();
    let warnings = survey(&status, ["cancelled", "Gone"]).unused_answer_warnings(&options);
    assert_eq!(warnings, ["the consent option names the value `canceled` of `status`, which decides no row"]);
}

#[test]
fn each_listed_key_answers_its_value() {
    let cells = ["", "2027-01-05", "a, b: c=d", "✗", "ann@example.com", "*"];
    let name = "Newsletter: status";
    let values = survey(&column(name, &[]).unwrap(), cells).values(|_, _| Effect::Send);
    assert!(!values.is_empty());
    for value in values {
        let answered = column(name, &[&format!("{}=unsubscribed", value.key)]).unwrap();
        let opted_out = cells.iter().filter(|cell| answered.read(cell) == Unsubscribed).count() as u64;
        let expected = if value.value == "(other)" { 5 } else { 1 };
        assert_eq!(opted_out, expected, "{}", value.key);
    }
}

#[test]
fn a_survey_is_bounded_and_shows_no_address() {
    let status = column("status", &[]).unwrap();
    let cells = ["Active", "active", "ann@example.com", "+46 70 123 45 67", "ftp://x.example/a", "gone"];
    assert_eq!(listed(&survey(&status, cells)), ["Active 2 neutral", "(other) 3 unknown", "gone 1 unknown"]);
    let names = Vec::from_iter((0..1_000).map(|number| format!("person {number}")));
    let cells = ["gone", "gone"].into_iter().chain(names.iter().map(String::as_str)).chain(["bounced"]);
    assert_eq!(listed(&survey(&status, cells)), ["gone 2 unknown", "(other) 1000 unknown", "bounced 1 bounced"]);
}

#[test]
fn a_name_that_can_only_mean_consent_needs_no_known_value() {
    let is_about_consent = |name: &str| {
        let column = column(name, &[]).unwrap();
        survey(&column, ["withdrawn"]).facts(&column).is_about_consent
    };
    for name in ["GDPR", "gdpr_status", "Consent", "DoubleOptIn state", "Can unsubscribe", "subscribed_to_podcast"] {
        assert!(is_about_consent(name), "{name}");
    }
    for name in ["status", "active_subscription", "Newsletter", "Marketing segment", "unsubmitted", "adopt_info"] {
        assert!(!is_about_consent(name), "{name}");
    }
    assert_eq!(["yes", "no"].map(|cell| column("Consent", &[]).unwrap().read(cell)), [Subscribed, Unsubscribed]);
}

#[test]
fn a_status_is_about_consent_once_a_value_shows_it() {
    let status = column("status", &[]).unwrap();
    for (cells, expected) in
        [(["shipped", "paid", ""], false), (["cancelled", "active", ""], true), (["gone", "", "cleaned"], true)]
    {
        assert_eq!(survey(&status, cells).facts(&status).is_about_consent, expected, "{cells:?}");
    }
}

/// Says for each cell whether an audience sends (`+`) or skips (`-`) its row, with `?` if the user is asked.
fn outcomes(column: &ConsentColumn, cells: &str) -> String {
    let survey = survey(column, cells.split('/'));
    let outcomes = cells.split('/').map(|cell| {
        let consent = survey.read(column, cell).unwrap_or(Neutral);
        let is_skipped = consent.is_opt_out() || survey.facts(column).may_be_opt_out(consent);
        format!("{}{}", if is_skipped { "-" } else { "+" }, if consent.is_undecided() { "?" } else { "" })
    });
    Vec::from_iter(outcomes).join(" ")
}

#[test]
fn consent_is_found_by_the_words_of_a_name_and_by_values() {
    let mut wrong = Vec::new();
    for (names, cells, expected) in [
        ("Accepts SMS Marketing/Allow Marketing/Receive Newsletter/OK to email/OK to text?/canEmail", "yes/no", "+ -"),
        ("Would you like to receive our offers?/May we contact you/WhatsApp opt-in", "Y/N/", "+ - +?"),
        ("No marketing/Don't email/Do not text/Exclude from mailings/Does not want email", "yes/no/", "- + +"),
        ("Mailing list/SMS/Emails paused/No bulk email/Email consent withdrawn/Do not mail", "yes/no", "-? -?"),
        ("Would you like to be removed from our mailing list?/Wants fewer emails", "yes/no/maybe", "-? -? -?"),
        ("Keep me from marketing/Opt out of email campaign/No calls or marketing/Not contacted", "1/0", "-? -?"),
        ("Wants the monthly newsletter/cf_unsub/Happy to hear by email or text", "x/", "-? -?"),
        ("Remove me/Keep me off your list/Remove from list/Stop/Suppress", "yes/no", "-? -?"),
        ("Deceased/DNE/is_deceased/Donor Deceased?/Gone away/DNM flag/Verstorben/D.N.E.", "yes/no/", "-? + +"),
        ("Date of death/Deceased date/Died on", "2024-03-12/March 2020/2020/0000-00-00/", "-? -? -? + +"),
        ("Deceased status", "D/†/Living/-", "-? -? + +"),
        ("Spouse deceased/Deadline/DNA/DNS", "yes/no", "+ +"),
        ("About me", "Likes chess/no", "+ +"),
        ("Waiting list/No", "1/0", "+ +"),
        ("Consent", "/x", "-? +"),
        ("Consent", "x/✓", "-? +"),
        ("Consent", "/no", "+? -"),
        ("List Status/state/Stage", "Active/Opted out/pending", "+ - -?"),
        ("Stage", "lead/customer/unsubscribed", "+ + -"),
        ("Subscriber type", "/subscribed/unsubscribed", "+ + -"),
        ("Tags", "vip/vip, do-not-contact", "+ -"),
        ("Paid/Email verified/Has email/Newsletter sent/Contact No/Mailing Country/Can edit", "yes/no/", "+ + +"),
        ("Emails/No. of emails", "0/1/7", "+ + +"),
        ("Status", "active/active", "+ +"),
        ("Status/Payment", "cancelled/paid/pending", "+ + +"),
        ("Account", "active/inactive", "+ +"),
        ("Cheque", "cleared/bounced", "+ +"),
        ("state", "cancelled/bounced/active", "-? -? +"),
        ("Can we keep you posted?/ok to txt?/Promo Texts", "Yes please!/No thanks/ok", "+ - +"),
        ("Werbewiderspruch/Werbesperre", "ja/nein", "- +"),
        ("Date de désinscription/Date Unsubscribed", "2024-03-12/", "- +"),
        ("Acepta publicidad por SMS", "Sí/No/Baja", "+ - -"),
        ("Ne pas recevoir les offres/No acepta publicidad/Widerruf der Werbeeinwilligung", "yes/no", "-? -?"),
        ("Subscription Paid/Promo Used", "yes/no", "+ +"),
        ("Codes", "Do Not Email/No Contact", "- -?"),
        ("Werbeeinwilligung", "erteilt/widerrufen", "+ -"),
        ("Codes", "Do Not Phone/Do Not Phone; Do Not Email", "+ -"),
    ] {
        let found = names.split('/').map(|name| (name, cells, outcomes(&column(name, &[]).unwrap(), cells)));
        wrong.extend(found.filter(|(_, _, outcome)| outcome != expected));
    }
    assert_eq!(wrong, []);
    assert_eq!(outcomes(&column("Utskick", &["Utskick", "utskick:ja=subscribed"]).unwrap(), "ja/nej"), "+ -?");
    for (answer, expected) in [("dne:yes=unsubscribed", "- + +"), ("dne:yes=subscribed", "+ + +")] {
        assert_eq!(outcomes(&column("DNE", &[answer]).unwrap(), "yes/no/"), expected);
    }
}

#[test]
fn an_opt_out_in_free_text_is_a_question_and_the_text_is_not_listed() {
    let notes = Vec::from_iter((0..30).map(|number| format!("note {number}")));
    let survey = survey(&column("Notes", &[]).unwrap(), notes.iter().map(String::as_str).chain(["unsubscribed"]));
    assert_eq!(listed(&survey), ["(other) 30 neutral", "unsubscribed 1 unsubscribed"]);
    assert!(survey.values(|_, _| Effect::Skip)[1].undecided);
}
