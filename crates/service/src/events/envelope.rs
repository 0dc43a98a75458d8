//! The CloudEvents envelope of an outgoing event.

use belfry_core::ports::events::{OutboundEvent, STRUCTURED_CONTENT_TYPE};
use belfry_domain::UnixMs;
use belfry_request::instant::rfc3339;
use serde::Serialize;
use utoipa::ToSchema;

/// Every member of an event except `data`.
#[derive(Serialize, ToSchema)]
pub struct Envelope {
    #[schema(examples("1.0"))]
    specversion: &'static str,
    /// The same in every copy of the event. Use it to drop duplicates.
    id: String,
    #[serde(rename = "type")]
    event_type: String,
    /// `/belfry/TENANT/ENVIRONMENT`
    #[schema(examples("/belfry/default/live"))]
    source: String,
    /// The id of the notification, run or brand that the event is about. A late reply has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    subject: Option<String>,
    /// When it happened.
    #[schema(format = DateTime)]
    time: String,
    #[schema(examples("application/json"))]
    datacontenttype: &'static str,
    /// The W3C trace context of the original request, if it had one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    traceparent: Option<String>,
}

#[derive(Serialize)]
struct CloudEvent<'a, Data> {
    #[serde(flatten)]
    envelope: &'a Envelope,
    data: &'a Data,
}

impl Envelope {
    #[must_use]
    pub fn new(id: String, event_type: impl Into<String>, source: String, at: UnixMs) -> Self {
        Self {
            specversion: "1.0",
            id,
            event_type: event_type.into(),
            source,
            subject: None,
            time: rfc3339(at),
            datacontenttype: "application/json",
            traceparent: None,
        }
    }

    /// Sets the subject, and the trace context of the request that the subject came from.
    #[must_use]
    pub fn about(self, subject: String, traceparent: Option<String>) -> Self {
        Self { subject: Some(subject), traceparent, ..self }
    }

    /// Returns the event as JSON.
    pub(super) fn body(&self, data: &impl Serialize) -> String {
        // Serialising cannot fail, because no payload has a map with keys that are not strings.
        serde_json::to_string(&CloudEvent { envelope: self, data }).unwrap_or_default()
    }

    #[must_use]
    pub fn to_event(&self, data: &impl Serialize) -> OutboundEvent {
        let mut headers = vec![("content-type".into(), STRUCTURED_CONTENT_TYPE.into())];
        headers.extend(self.traceparent.clone().map(|traceparent| ("traceparent".into(), traceparent)));
        OutboundEvent {
            id: self.id.clone(),
            event_type: self.event_type.clone(),
            subject: self.subject.clone().unwrap_or_default(),
            headers,
            body: self.body(data),
            fallback_body: None,
        }
    }
}
