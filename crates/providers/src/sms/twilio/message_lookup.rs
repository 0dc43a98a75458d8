//! Searches the account's message list for the message that an earlier call created. The list contains no Belfry ids,
//! so messages are matched by sender, text and time. No I/O.

use std::time::Duration;

use belfry_core::ports::provider::LookupFilter;
use belfry_domain::outcome::ProviderLookup;
use serde::Deserialize;

use super::classify::has_failed;
use crate::sms::rules::PreparedSms;

/// Tolerance for timestamps in the list, which have whole seconds and come from Twilio's clock.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(2);

/// A page of the messages to one number, newest first.
#[derive(Deserialize)]
struct TwilioMessagePage {
    messages: Vec<TwilioMessage>,
    next_page_uri: Option<String>,
}

#[derive(Deserialize)]
struct TwilioMessage {
    sid: String,
    status: String,
    /// An RFC 2822 date.
    date_created: String,
    body: Option<String>,
    from: Option<String>,
    messaging_service_sid: Option<String>,
}

/// Searches a page for the message. Returns `None` if the page cannot be parsed or does not reach back to the time of
/// the call.
pub(super) fn find_message(page: &[u8], sms: &PreparedSms<'_>, filter: &LookupFilter) -> Option<ProviderLookup> {
    let page: TwilioMessagePage = serde_json::from_slice(page).ok()?;
    let mut covers_call_time = page.next_page_uri.is_none();
    for message in page.messages.into_iter().rev() {
        let created_at_ms = jiff::fmt::rfc2822::parse(&message.date_created).ok()?.timestamp().as_millisecond();
        let predates_call = created_at_ms < filter.since.minus(CLOCK_TOLERANCE).0;
        covers_call_time |= predates_call;
        let is_same_sender =
            [&message.from, &message.messaging_service_sid].iter().any(|from| from.as_deref() == Some(sms.from));
        let is_same_message = is_same_sender && message.body.as_deref() == Some(sms.text);
        if is_same_message
            && !predates_call
            && !has_failed(&message.status)
            && !filter.excluded_refs.contains(&message.sid)
        {
            return Some(ProviderLookup::Found { provider_ref: Some(message.sid) });
        }
    }
    covers_call_time.then_some(ProviderLookup::Unlisted)
}

#[cfg(test)]
mod tests {
    use belfry_domain::UnixMs;
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_message_this_call_could_have_created_is_found() {
        let sms = PreparedSms { from: "Shop", to: "+46701234567", text: "Hello" };
        let filter = LookupFilter { since: UnixMs(1_700_000_000_900), excluded_refs: vec!["SM0".into()] };
        let find_with = |field: &str, value: &str, next_page_uri: Option<&str>| {
            let mut message = json!({"sid": "SM1", "status": "sent", "date_created": "Tue, 14 Nov 2023 22:13:20 +0000",
                "body": "Hello", "from": "Shop"});
            message[field] = value.into();
            find_message(
                json!({"messages": [message], "next_page_uri": next_page_uri}).to_string().as_bytes(),
                &sms,
                &filter,
            )
        };
        assert_eq!(find_with("sid", "SM1", None), Some(ProviderLookup::Found { provider_ref: Some("SM1".into()) }));
        for (field, mismatched_value) in [("sid", "SM0"), ("status", "failed"), ("body", "Hi"), ("from", "Bank")] {
            assert_eq!(
                (find_with(field, mismatched_value, None), find_with(field, mismatched_value, Some("/2"))),
                (Some(ProviderLookup::Unlisted), None),
                "{field}"
            );
        }
        assert_eq!(
            find_with("date_created", "Tue, 14 Nov 2023 22:13:10 +0000", Some("/2")),
            Some(ProviderLookup::Unlisted)
        );
        assert_eq!(find_with("date_created", "yesterday", None), None);
    }
}
