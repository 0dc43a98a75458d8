//! Describes the events that a sink publishes, as the document's `webhooks`. Brokers get the same bodies.

use belfry_core::ports::events::STRUCTURED_CONTENT_TYPE;
use belfry_service::events::envelope::Envelope;
use belfry_service::events::payloads::{
    CONNECTION_EVENT_TYPE, ConnectionEventData, DELIVERY_EVENT_PREFIX, DeliveryEventData, REPLY_EVENT_TYPE,
    RUN_EVENT_TYPE, ReplyEventData, RunEventData,
};
use utoipa::openapi::path::{HttpMethod, Operation, OperationBuilder, ParameterBuilder, ParameterIn, PathItem, Paths};
use utoipa::openapi::request_body::RequestBodyBuilder;
use utoipa::openapi::schema::{ObjectBuilder, Schema, Type};
use utoipa::openapi::{Content, OpenApi, Ref, RefOr, Required, Response};
use utoipa::{OpenApi as _, PartialSchema as _};

#[derive(utoipa::OpenApi)]
#[openapi(components(schemas(DeliveryEventData, RunEventData, ReplyEventData, ConnectionEventData)))]
struct Payloads;

struct EventKind {
    name: &'static str,
    /// The name of the event's schema. That of its `data` has the suffix `Data`.
    schema: &'static str,
    example_type: String,
    summary: &'static str,
    description: &'static str,
}

fn event_kinds() -> [EventKind; 4] {
    [
        EventKind {
            name: "delivery_event",
            schema: "DeliveryEvent",
            example_type: format!("{DELIVERY_EVENT_PREFIX}accepted"),
            summary: "A delivery changed",
            description: "A delivery was created, reached an outcome or was requeued. The `type` ends in the new \
                          state. If the sink's `events` lists `seen`, `opened` or `clicked`, it can end in those too.",
        },
        EventKind {
            name: "run_event",
            schema: "RunEvent",
            example_type: RUN_EVENT_TYPE.into(),
            summary: "A workflow run ended",
            description: "A workflow run ended. Published if the sink's `events` lists `run`.",
        },
        EventKind {
            name: "reply_event",
            schema: "ReplyEvent",
            example_type: REPLY_EVENT_TYPE.into(),
            summary: "A person replied",
            description: "Someone answered an SMS or a WhatsApp message. Published if the sink's `events` lists `reply`.",
        },
        EventKind {
            name: "connection_event",
            schema: "ConnectionEvent",
            example_type: CONNECTION_EVENT_TYPE.into(),
            summary: "A connection was revoked",
            description: "Slack rejected a brand's token. Published if the sink's `events` lists `connection`.",
        },
    ]
}

const SIGNATURE_HEADERS: [(&str, &str); 3] = [
    ("webhook-id", "The same in every attempt to publish the event."),
    ("webhook-timestamp", "When this attempt was signed, in seconds since 1970."),
    (
        "webhook-signature",
        "Signatures of the id, the timestamp and the body. Verify them with a Standard Webhooks library.",
    ),
];

pub(super) fn add_webhooks(document: &mut OpenApi) {
    document.merge(Payloads::openapi());
    let schemas = &mut document.components.get_or_insert_default().schemas;
    let mut webhooks = Paths::new();
    for kind in event_kinds() {
        schemas.insert(kind.schema.into(), kind.event_schema());
        webhooks.paths.insert(kind.name.into(), PathItem::new(HttpMethod::Post, kind.operation()));
    }
    document.webhooks = Some(webhooks);
}

impl EventKind {
    /// Returns the envelope's schema with this kind's `type` and `data`.
    fn event_schema(&self) -> RefOr<Schema> {
        let mut schema = Envelope::schema();
        if let RefOr::T(Schema::Object(object)) = &mut schema {
            let event_type = ObjectBuilder::new().schema_type(Type::String).examples([self.example_type.as_str()]);
            object.description = Some(self.description.into());
            object.properties.insert("type".into(), event_type.into());
            object.properties.insert("data".into(), Ref::from_schema_name(format!("{}Data", self.schema)).into());
            object.required.push("data".into());
        }
        schema
    }

    fn operation(&self) -> Operation {
        let headers = SIGNATURE_HEADERS.map(|(name, description)| {
            ParameterBuilder::new()
                .name(name)
                .parameter_in(ParameterIn::Header)
                .required(Required::True)
                .description(Some(description))
                .schema(Some(String::schema()))
                .build()
        });
        let content = Content::new(Some(Ref::from_schema_name(self.schema)));
        let body = RequestBodyBuilder::new().required(Some(Required::True)).content(STRUCTURED_CONTENT_TYPE, content);
        let confirmation = "The event was received. After any other answer, or none in 10 seconds, it is sent again.";
        OperationBuilder::new()
            .tag("events")
            .operation_id(Some(self.name))
            .summary(Some(self.summary))
            .description(Some(self.description))
            .parameters(Some(headers))
            .request_body(Some(body.build()))
            .response("2XX", Response::new(confirmation))
            .build()
    }
}
