//! Validates a push. The same rules apply to a push in a request and to a template's output.

use belfry_core::message::PushType;

use super::{PushFormat, VISIBLE_FIELDS, has_any_member};
use crate::json::{Json, child_pointer};

/// All allowed top-level fields.
pub const FIELDS: &[&str] = &[
    "title",
    "subtitle",
    "body",
    "title_key",
    "title_args",
    "body_key",
    "body_args",
    "badge",
    "badge_from",
    "sound",
    "link",
    "image",
    "category",
    "thread",
    "actions",
    "data",
    "silent",
    "urgency",
    "apns",
    "fcm",
    "web_push",
    "expo",
];

/// String fields and their maximum length in characters.
const TEXT_FIELD_LIMITS: [(&str, usize); 10] = [
    ("title", 1000),
    ("subtitle", 1000),
    ("body", 4000),
    ("title_key", 255),
    ("body_key", 255),
    ("sound", 255),
    ("link", 2048),
    ("image", 2048),
    ("category", 255),
    ("thread", 255),
];
/// A push must have at least one of these fields.
const CONTENT_FIELDS: [&str; 12] = [
    "title",
    "body",
    "title_key",
    "body_key",
    "badge",
    "badge_from",
    "data",
    "silent",
    "apns",
    "fcm",
    "web_push",
    "expo",
];
/// Maximum number of action buttons. Browsers show two, iOS four.
const MAX_ACTIONS: usize = 4;
/// Maximum number of strings in `title_args` or `body_args`.
const MAX_ARGS: usize = 20;
/// Maximum badge value. A badge is an absolute count, not an increment, so a duplicate push does not change it.
pub(super) const MAX_BADGE: u64 = 1_000_000;

/// A validation error and its JSON pointer within the push (`/data/from`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PushFieldError {
    pub pointer: String,
    pub detail: String,
}

/// Validates a push given inline in a request: as [`check`], plus string lengths and control characters.
#[must_use]
pub fn check_inline(push: &Json, format: PushFormat) -> Vec<PushFieldError> {
    collect_errors(push, format, true)
}

/// Returns every validation error in `push`.
#[must_use]
pub fn check(push: &Json, format: PushFormat) -> Vec<PushFieldError> {
    collect_errors(push, format, false)
}

fn collect_errors(push: &Json, format: PushFormat, is_inline: bool) -> Vec<PushFieldError> {
    let mut validator = PushValidator { is_inline, errors: Vec::new() };
    let Json::Object(members) = push else {
        validator.add_error("", "must be an object");
        return validator.errors;
    };
    for (name, value) in members {
        validator.check_field(name, value);
    }
    if !CONTENT_FIELDS.iter().any(|name| push.get(name).is_some()) {
        validator.add_error("", "must have a title, a body or data");
    }
    if push.get("badge").is_some() && push.get("badge_from").is_some() {
        validator.add_error("/badge_from", "must not be combined with badge");
    }
    validator.check_silent(push);
    validator.check_background(push, format);
    for (key, args) in [("title_key", "title_args"), ("body_key", "body_args")] {
        if push.get(args).is_some() && push.get(key).is_none() {
            validator.add_error(&format!("/{args}"), &format!("requires {key}"));
        }
    }
    validator.errors
}

struct PushValidator {
    /// Whether the push was given inline in a request, not rendered from a template.
    is_inline: bool,
    errors: Vec<PushFieldError>,
}

impl PushValidator {
    fn add_error(&mut self, pointer: &str, detail: &str) {
        self.errors.push(PushFieldError { pointer: pointer.to_owned(), detail: detail.to_owned() });
    }

    fn check_field(&mut self, name: &str, value: &Json) {
        let pointer = child_pointer("", name);
        if let Some((_, max_chars)) = TEXT_FIELD_LIMITS.iter().find(|(field_name, _)| *field_name == name) {
            return self.check_text(&pointer, value, *max_chars, name == "body");
        }
        match name {
            "title_args" | "body_args" => self.check_args(&pointer, value),
            "badge" => self.check_badge(&pointer, value),
            "badge_from" => self.check_one_of(&pointer, value, &["unread"]),
            "actions" => self.check_actions(&pointer, value),
            "data" => self.check_data(&pointer, value, false),
            "silent" if !matches!(value, Json::Bool(_)) => self.add_error(&pointer, "must be true or false"),
            "silent" => {}
            "urgency" => self.check_one_of(&pointer, value, &["high", "normal", "low"]),
            "apns" => self.check_apns(&pointer, value),
            "fcm" => self.check_fcm(&pointer, value),
            "web_push" => self.check_web_push(&pointer, value),
            "expo" => self.check_expo(&pointer, value),
            _ => self.add_error(&pointer, &format!("is not a known field; expected one of {}", FIELDS.join(", "))),
        }
    }

    fn check_text(&mut self, pointer: &str, value: &Json, max_chars: usize, allow_line_breaks: bool) {
        let Json::Text(text) = value else { return self.add_error(pointer, "must be a string") };
        // Skip the checks below for template output, which may include a person's name. Only the payload size limit
        // applies to it.
        if !self.is_inline {
            return;
        }
        let char_count = text.chars().count();
        if char_count > max_chars || char_count == 0 {
            return self.add_error(pointer, &format!("must have 1 to {max_chars} characters, has {char_count}"));
        }
        let is_forbidden = |c: char| c.is_control() && !(allow_line_breaks && matches!(c, '\n' | '\r' | '\t'));
        if text.contains(is_forbidden) {
            self.add_error(pointer, "must not contain control characters");
        }
    }

    fn check_one_of(&mut self, pointer: &str, value: &Json, allowed_values: &[&str]) {
        if !matches!(value, Json::Text(text) if allowed_values.contains(&text.as_str())) {
            self.add_error(pointer, &format!("must be one of {}", allowed_values.join(", ")));
        }
    }

    fn check_args(&mut self, pointer: &str, value: &Json) {
        match value {
            Json::List(items) if items.len() <= MAX_ARGS && items.iter().all(|item| matches!(item, Json::Text(_))) => {}
            _ => self.add_error(pointer, &format!("must be a list of at most {MAX_ARGS} strings")),
        }
    }

    fn check_badge(&mut self, pointer: &str, value: &Json) {
        match value {
            Json::Number(text) if text.parse::<u64>().is_ok_and(|badge| badge <= MAX_BADGE) => {}
            Json::Number(text) if text.starts_with('-') => self.add_error(pointer, "must not be negative"),
            _ => self.add_error(pointer, "must be the absolute count to show, as an integer, not an increment"),
        }
    }

    fn check_actions(&mut self, pointer: &str, value: &Json) {
        let Json::List(actions) = value else { return self.add_error(pointer, "must be a list") };
        if actions.len() > MAX_ACTIONS {
            self.add_error(pointer, &format!("must have at most {MAX_ACTIONS} items, has {}", actions.len()));
        }
        for (index, action) in actions.iter().enumerate() {
            let pointer = format!("{pointer}/{index}");
            let Json::Object(members) = action else {
                self.add_error(&pointer, "must be an object");
                continue;
            };
            for name in ["id", "title"] {
                if action.get(name).is_none() {
                    self.add_error(&child_pointer(&pointer, name), "is required");
                }
            }
            for (name, value) in members {
                let pointer = child_pointer(&pointer, name);
                match name.as_str() {
                    "id" => self.check_text(&pointer, value, 64, false),
                    "title" => self.check_text(&pointer, value, 100, false),
                    "link" | "icon" => self.check_text(&pointer, value, 2048, false),
                    _ => self.add_error(&pointer, "is not a known field; expected one of id, title, link, icon"),
                }
            }
        }
    }

    /// Checks a data map. FCM accepts only strings, and every platform reserves some keys. In an override, `null`
    /// removes an entry.
    fn check_data(&mut self, pointer: &str, value: &Json, is_override: bool) {
        let is_removal = |value: &Json| is_override && *value == Json::Null;
        if is_removal(value) {
            return;
        }
        let Json::Object(members) = value else { return self.add_error(pointer, "must be an object") };
        for (name, value) in members.iter().filter(|(_, value)| !is_removal(value)) {
            let pointer = child_pointer(pointer, name);
            if !matches!(value, Json::Text(_)) {
                self.add_error(&pointer, "must be a string: push data supports only strings");
            } else if is_reserved_by_provider(name) {
                self.add_error(&pointer, "is a key reserved by push providers");
            } else if is_reserved_by_belfry(name) {
                self.add_error(
                    &pointer,
                    "is a key reserved for another part of the push: aps, link, image, actions, category, thread, \
                     belfry…",
                );
            }
        }
    }

    fn check_apns(&mut self, pointer: &str, value: &Json) {
        let Json::Object(members) = value else { return self.add_error(pointer, "must be an object") };
        for (name, value) in members {
            let pointer = child_pointer(pointer, name);
            match name.as_str() {
                "push_type" | "aps" if *value == Json::Null => {}
                "push_type" => self.check_one_of(&pointer, value, &PushType::ALL.map(PushType::name)),
                "aps" if !matches!(value, Json::Object(_)) => self.add_error(&pointer, "must be an object"),
                "belfry" => self.add_error(&pointer, "is a key reserved for another part of the push"),
                _ => {}
            }
        }
    }

    fn check_web_push(&mut self, pointer: &str, value: &Json) {
        let Json::Object(members) = value else { return self.add_error(pointer, "must be an object") };
        if members.iter().any(|(name, _)| name == "belfry") {
            self.add_error(&child_pointer(pointer, "belfry"), "is a key reserved for another part of the push");
        }
    }

    fn check_expo(&mut self, pointer: &str, value: &Json) {
        let Json::Object(members) = value else { return self.add_error(pointer, "must be an object") };
        for (name, value) in members {
            let pointer = child_pointer(pointer, name);
            match name.as_str() {
                "to" => self.add_error(&pointer, "is not allowed: the recipient is the device's token"),
                "data" if !matches!(value, Json::Object(_) | Json::Null) => {
                    self.add_error(&pointer, "must be an object")
                }
                "data" if value.get("belfry").is_some() => {
                    self.add_error(
                        &child_pointer(&pointer, "belfry"),
                        "is a key reserved for another part of the push",
                    );
                }
                _ => {}
            }
        }
    }

    fn check_fcm(&mut self, pointer: &str, value: &Json) {
        let Json::Object(members) = value else { return self.add_error(pointer, "must be an object") };
        for (name, value) in members {
            let pointer = child_pointer(pointer, name);
            match name.as_str() {
                "data" => self.check_data(&pointer, value, true),
                "notification" | "android" | "apns" | "webpush" | "fcm_options" => {
                    if !matches!(value, Json::Object(_) | Json::Null) {
                        self.add_error(&pointer, "must be an object");
                    }
                    // `android.data` and `webpush.data` replace the common data, so the same rules apply to them.
                    if let Some(data) = value.get("data").filter(|_| matches!(name.as_str(), "android" | "webpush")) {
                        self.check_data(&child_pointer(&pointer, "data"), data, true);
                    }
                }
                _ => {
                    let known_fields = "notification, data, android, apns, webpush, fcm_options";
                    self.add_error(&pointer, &format!("is not a known field; expected one of {known_fields}"));
                }
            }
        }
    }

    /// Rejects visible fields in a push whose `apns.push_type` is `background`, as for a silent push.
    fn check_background(&mut self, push: &Json, format: PushFormat) {
        let visible_fields: &[&str] = match format {
            PushFormat::V1 => &["title", "body", "badge", "sound"],
            PushFormat::V2 | PushFormat::V3 => &VISIBLE_FIELDS,
        };
        if push.get_path(&["apns", "push_type"]) == Some(&Json::Text("background".into()))
            && (has_any_member(push, visible_fields) || push.get("badge_from").is_some())
        {
            self.add_error("/apns/push_type", "must not be background when the push has visible content");
        }
    }

    /// Rejects visible fields in a silent push: Apple would refuse it, or show it unpredictably.
    fn check_silent(&mut self, push: &Json) {
        if push.get("silent") != Some(&Json::Bool(true)) {
            return;
        }
        for name in VISIBLE_FIELDS.into_iter().chain(["badge_from"]) {
            if push.get(name).is_some() {
                self.add_error(&format!("/{name}"), "must not be combined with silent");
            }
        }
    }
}

fn is_reserved_by_provider(name: &str) -> bool {
    matches!(name, "from" | "message_type" | "notification") || name.starts_with("google") || name.starts_with("gcm")
}

fn is_reserved_by_belfry(name: &str) -> bool {
    matches!(name, "aps" | "link" | "image" | "actions" | "category" | "thread") || name.starts_with("belfry")
}
