//! Filters for `find` and `cancel`. They are sent in the request body, because addresses must not appear in URLs.

use clap::Args;
use serde_json::{Map, Value};

/// All given filters must match.
#[derive(Args, Clone, Debug, Default)]
pub struct NotificationFilters {
    /// Full address: an email address, phone number or token
    #[arg(long, value_name = "ADDRESS")]
    to: Option<String>,
    /// Your id for the recipient, as given in the request
    #[arg(long, value_name = "ID")]
    recipient: Option<String>,
    /// Your reference for the notification
    #[arg(long)]
    reference: Option<String>,
    /// Group that the notification belongs to
    #[arg(long)]
    group: Option<String>,
    /// Public name of the API key that made the request (key_…), or the name of an event source
    #[arg(long = "requester", value_name = "NAME")]
    asked_by: Option<String>,
    /// Id of the event that the notification was created from
    #[arg(long, value_name = "ID")]
    event_id: Option<String>,
    /// The 32 hex digits of the trace id in the request's traceparent
    #[arg(long, value_name = "ID")]
    trace_id: Option<String>,
    /// The provider's id for the message: a queue id, MessageSid or apns-id
    #[arg(long, value_name = "ID")]
    provider_ref: Option<String>,
    /// code, security, receipt, transactional, digest, marketing, or your own
    #[arg(long)]
    class: Option<String>,
    /// Category of the notification
    #[arg(long)]
    category: Option<String>,
    /// Brand or workspace; default also matches notifications without one
    #[arg(long, value_name = "ID")]
    brand: Option<String>,
    /// Workflow that sent the notification
    #[arg(long, value_name = "NAME")]
    workflow: Option<String>,
    /// Template name
    #[arg(long)]
    template: Option<String>,
    /// Template version, as shown by `status --output json`
    #[arg(long, value_name = "VERSION")]
    template_version: Option<String>,
    /// Accepted at or after this time, such as 2026-12-24T18:00:00Z
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Accepted before this time
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// An Idempotency-Key or the key of a batch item; may be repeated up to 1,000 times
    #[arg(long = "key", value_name = "KEY", conflicts_with = "unique")]
    keys: Vec<String>,
    /// A business key; requires --class and may be repeated
    #[arg(long, value_name = "KEY", requires = "class")]
    unique: Vec<String>,
    /// State of the notification: queued, accepted, failed, parked, unknown, …
    #[arg(long)]
    pub state: Option<String>,
    /// Only notifications with a delivery on this channel
    #[arg(long)]
    channel: Option<String>,
}

impl NotificationFilters {
    /// Returns the filters as fields of a request body.
    #[must_use]
    pub fn to_json(&self) -> Map<String, Value> {
        let optional_filters = [
            ("address", &self.to),
            ("recipient", &self.recipient),
            ("reference", &self.reference),
            ("group", &self.group),
            ("asked_by", &self.asked_by),
            ("event_id", &self.event_id),
            ("trace_id", &self.trace_id),
            ("provider_ref", &self.provider_ref),
            ("class", &self.class),
            ("category", &self.category),
            ("brand", &self.brand),
            ("workflow", &self.workflow),
            ("template", &self.template),
            ("template_version", &self.template_version),
            ("accepted_from", &self.from),
            ("accepted_until", &self.until),
            ("state", &self.state),
            ("channel", &self.channel),
        ];
        let mut fields: Map<String, Value> = optional_filters
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value.clone()?.into())))
            .collect();
        for (name, keys) in [("keys", &self.keys), ("unique", &self.unique)] {
            if !keys.is_empty() {
                fields.insert(name.to_owned(), keys.clone().into());
            }
        }
        fields
    }
}

/// Maps a JSON pointer into the request to the flag that set that field.
#[must_use]
pub fn flag_for_pointer(pointer: &str) -> Option<String> {
    let name = pointer.strip_prefix("/filter").unwrap_or(pointer).strip_prefix('/')?;
    // For a list, the item's index follows the name.
    Some(match name.split('/').next()? {
        "address" => "--to".into(),
        "accepted_from" => "--from".into(),
        "accepted_until" => "--until".into(),
        "asked_by" => "--requester".into(),
        "why" => "--reason".into(),
        field @ ("event_id" | "trace_id" | "provider_ref" | "template_version") => {
            format!("--{}", field.replace('_', "-"))
        }
        "keys" => "--key".into(),
        field @ ("recipient" | "reference" | "group" | "class" | "template" | "unique" | "state" | "channel"
        | "workflow" | "category" | "brand" | "cursor" | "limit" | "runs") => format!("--{field}"),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use clap::{Command, FromArgMatches as _};

    use super::*;

    #[test]
    fn every_filter_field_maps_back_to_its_flag() {
        let command = NotificationFilters::augment_args(Command::new("find"));
        for name in command.get_arguments().filter_map(clap::Arg::get_long) {
            let flag = format!("--{name}");
            let mut args = vec!["find", flag.as_str(), "x"];
            if name == "unique" {
                args.extend(["--class", "x"]);
            }
            let matches = command.clone().try_get_matches_from(args).unwrap();
            let fields = NotificationFilters::from_arg_matches(&matches).unwrap().to_json();
            let mut flags = fields.keys().filter_map(|field| flag_for_pointer(&format!("/filter/{field}")));
            assert!(flags.any(|mapped_flag| mapped_flag == flag), "{flag}");
        }
    }
}
