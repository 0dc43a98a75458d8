//! Tells STOP and START from other replies.

use belfry_core::ports::callback::{CallbackEvent, InboundMessage};
use belfry_core::text::without_accents;
use belfry_provider_kit::setting::{ConfigError, config_error};

/// The opt-out keywords that Twilio itself acts on when a message consists of nothing else.
pub(crate) const SMS_STOP_KEYWORDS: &[&str] =
    &["STOP", "STOPALL", "UNSUBSCRIBE", "CANCEL", "END", "QUIT", "OPTOUT", "REVOKE"];
const START_KEYWORDS: &[&str] = &["START", "UNSTOP"];
/// A longer text that begins with one of these opts out too. "Cancel my appointment" does not.
const STOP_OPENINGS: &[&[&str]] = &[&["STOP"], &["STOPALL"], &["UNSUBSCRIBE"], &["OPTOUT"], &["OPT", "OUT"]];
const POLITE_OPENINGS: &[&str] = &["PLEASE", "PLS", "PLZ"];

/// A provider's keywords, each as the letters and digits that [`words`] leaves of it.
pub(crate) struct Keywords {
    stop: Vec<String>,
    start: Vec<String>,
}

impl Keywords {
    /// Adds the provider's `stop_keywords` and `start_keywords` to the built-in ones.
    ///
    /// # Errors
    /// A keyword has no letter or digit, or would mean both.
    pub fn new(built_in_stop: &[&str], added_stop: &[String], added_start: &[String]) -> Result<Self, ConfigError> {
        let combine = |key: &'static str, built_in: &[&str], added: &[String]| {
            let all = built_in.iter().copied().chain(added.iter().map(String::as_str));
            let keywords = Vec::from_iter(all.map(|keyword| words(keyword).concat()));
            if keywords.iter().any(String::is_empty) {
                return Err(config_error(key, "each must contain a letter or a digit"));
            }
            Ok(keywords)
        };
        let stop = combine("stop_keywords", built_in_stop, added_stop)?;
        let start = combine("start_keywords", START_KEYWORDS, added_start)?;
        if let Some(keyword) = stop.iter().find(|keyword| start.contains(keyword)) {
            let key = if START_KEYWORDS.contains(&keyword.as_str()) { "stop_keywords" } else { "start_keywords" };
            return Err(config_error(key, format!("\"{keyword}\" cannot both opt out and opt in")));
        }
        Ok(Self { stop, start })
    }

    /// Returns the opt-out or opt-in, if one of the reply's texts, such as a button's payload, is one. Otherwise returns
    /// its text.
    pub fn parse(&self, texts: &[Option<&str>], reply: InboundMessage) -> Option<CallbackEvent> {
        let texts = Vec::from_iter(texts.iter().flatten().map(|text| words(text)));
        let has_any = |keywords: &[String]| texts.iter().any(|words| keywords.contains(&words.concat()));
        // A button such as "Stop promotions" must not block login codes.
        let is_typed = reply.text.as_ref().is_none_or(|text| text.button.is_none());
        if has_any(&self.stop) {
            Some(CallbackEvent::Stop(reply))
        } else if has_any(&self.start) {
            Some(CallbackEvent::Start(reply))
        } else if is_typed && texts.iter().any(|words| begins_with_stop(words)) {
            Some(CallbackEvent::Stop(reply))
        } else {
            (reply.text.is_some() && !reply.senders.is_empty()).then_some(CallbackEvent::Reply(reply))
        }
    }
}

/// Returns the words of a text in upper case, without accents, punctuation and emoji.
fn words(text: &str) -> Vec<String> {
    let plain = without_accents(text).to_uppercase();
    let words = plain.split(|character: char| !character.is_alphanumeric());
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

fn begins_with_stop(words: &[String]) -> bool {
    let words = Vec::from_iter(words.iter().map(String::as_str).skip_while(|word| POLITE_OPENINGS.contains(word)));
    STOP_OPENINGS.iter().any(|opening| words.starts_with(opening))
}

/// Reads an international number with or without its `+`.
pub(crate) fn to_e164(text: &str) -> Option<String> {
    let digits = text.trim().trim_start_matches('+');
    let is_number = !digits.is_empty() && !digits.starts_with('0') && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| format!("+{digits}"))
}

#[cfg(test)]
mod tests {
    use belfry_core::ports::callback::InboundText;

    use super::*;

    fn meaning(body: &str, button: Option<&str>) -> &'static str {
        let added_stop = ["arrêt".to_owned(), "Стоп".to_owned(), "no más".to_owned()];
        let keywords = Keywords::new(SMS_STOP_KEYWORDS, &added_stop, &["oui".to_owned()]).unwrap();
        let reply = InboundMessage {
            phone_number: None,
            user_id: None,
            senders: vec!["Shop".to_owned()],
            sent_at: None,
            text: InboundText::new(Some("1"), Some(body), button),
        };
        match keywords.parse(&[Some(body), button], reply) {
            Some(CallbackEvent::Stop(_)) => "stop",
            Some(CallbackEvent::Start(_)) => "start",
            Some(CallbackEvent::Reply(_)) => "reply",
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn spelling_does_not_hide_a_keyword() {
        for (texts, expected) in [
            (&["Opt out", "OPT-OUT", "Stop all", "\"STOP\"", "STOP 🛑", "Stop, thanks", "STOP\nAnn Lee"][..], "stop"),
            (&["“quit”", "S.T.O.P", "ＳＴＯＰ", "Please stop", "opt out now", "unsubscribe me"], "stop"),
            (&["ARRET", "Arrêt !", "стоп", "NO MAS"], "stop"),
            (&["Start!", "un-stop", "Oui 👍"], "start"),
            (&["Which bus stop?", "Don’t stop", "Stopped by today", "Cancel my appointment", "End of May"], "reply"),
            (&["Start at nine", "Oui, demain", "Please", "🛑"], "reply"),
        ] {
            for text in texts {
                assert_eq!(meaning(text, None), expected, "{text}");
            }
        }
    }

    #[test]
    fn a_button_opts_out_only_if_it_is_a_keyword() {
        assert_eq!(meaning("Stop promotions", Some("stop_promotions")), "reply");
        assert_eq!(meaning("No more", Some("opt_out")), "stop");
    }

    #[test]
    fn an_added_keyword_must_have_one_meaning() {
        for (stop, start, key) in
            [("🛑", "oui", "stop_keywords"), ("start", "oui", "stop_keywords"), ("non", "Quit!", "start_keywords")]
        {
            let error = Keywords::new(SMS_STOP_KEYWORDS, &[stop.to_owned()], &[start.to_owned()]).err();
            assert_eq!(error.map(|error| error.key), Some(key));
        }
    }
}
