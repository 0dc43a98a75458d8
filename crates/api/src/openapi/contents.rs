//! The document's table of contents: tags in groups, and the order of their operations. Sending comes first, and
//! operators' routes last. It uses the extensions `x-tagGroups`, `x-displayName` and `x-order`.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use utoipa::openapi::OpenApi;
use utoipa::openapi::extensions::Extensions;
use utoipa::openapi::path::Operation;
use utoipa::openapi::tag::TagBuilder;

struct Section {
    /// The operations' `tag`. The generated clients use it as a module name, so it cannot change.
    tag: &'static str,
    title: &'static str,
    description: &'static str,
}

/// The table of contents, as (group title, sections) pairs.
const GROUPS: &[(&str, &[Section])] = &[
    (
        "Send",
        &[
            Section {
                tag: "notifications",
                title: "Notifications",
                description: "Send notifications and track their status",
            },
            Section {
                tag: "workflows",
                title: "Workflows",
                description: "Send a sequence of messages with delays, batches and conditions",
            },
            Section {
                tag: "codes",
                title: "Login codes",
                description: "Generate, send and verify login codes (one-time passwords)",
            },
            Section { tag: "broadcasts", title: "Broadcasts", description: "Send one message to a large audience" },
            Section {
                tag: "schedules",
                title: "Schedules",
                description: "Send recurring notifications at set times in a time zone",
            },
        ],
    ),
    (
        "People",
        &[
            Section {
                tag: "recipients",
                title: "Recipients",
                description: "Manage stored recipients, their devices and destinations, and list dead tokens",
            },
            Section {
                tag: "topics",
                title: "Topics",
                description: "Subscribe recipients to topics, and mute topics for them",
            },
            Section {
                tag: "preferences",
                title: "Preferences",
                description: "Let each recipient choose which categories they receive on which channel",
            },
            Section { tag: "categories", title: "Categories", description: "Define what recipients can opt out of" },
            Section {
                tag: "inbox",
                title: "In-app inbox",
                description: "In-app messages, accessed with an API key or a recipient token",
            },
            Section {
                tag: "suppressions",
                title: "Suppressions",
                description: "Block all messages, or one category, to an address",
            },
            Section {
                tag: "privacy",
                title: "Export and erasure",
                description: "Export or erase all data stored about one person",
            },
            Section {
                tag: "pages",
                title: "Hosted pages",
                description: "HTML pages that recipients open from email links; no API key required",
            },
        ],
    ),
    (
        "Content",
        &[
            Section {
                tag: "templates",
                title: "Templates",
                description: "Edit, preview and publish templates without a deploy",
            },
            Section {
                tag: "brands",
                title: "Brands",
                description: "Send under each customer's name, logo and sender address",
            },
            Section { tag: "slack", title: "Slack", description: "Connect each customer's Slack workspace" },
            Section {
                tag: "outbox",
                title: "Test outbox",
                description: "Inspect messages captured instead of sent, for development and testing",
            },
        ],
    ),
    (
        "Connect",
        &[
            Section {
                tag: "endpoints",
                title: "Webhook endpoints",
                description: "Register and manage webhook endpoints",
            },
            Section {
                tag: "integrations",
                title: "Integrations",
                description: "Accept Apprise, Alertmanager and Grafana requests",
            },
            Section {
                tag: "sources",
                title: "Event sources",
                description: "Manage the queues that Belfry reads events from",
            },
            Section {
                tag: "events",
                title: "Status events",
                description: "The CloudEvents that Belfry publishes to a sink, at least once and in any order",
            },
        ],
    ),
    (
        "Operate",
        &[
            Section {
                tag: "keys",
                title: "API keys",
                description: "Manage API keys, which grant access to a tenant and environment",
            },
            Section {
                tag: "deliveries",
                title: "Deliveries",
                description: "Act on individual deliveries and report their outcomes",
            },
            Section {
                tag: "pauses",
                title: "Pauses",
                description: "Pause and resume sending, and see how many deliveries are held",
            },
            Section {
                tag: "dead-letters",
                title: "Dead letters",
                description: "Inspect and redrive rejected events and failed deliveries",
            },
            Section {
                tag: "settings",
                title: "Settings",
                description: "Change providers, environments and classes at run time; requires an operator key",
            },
            Section {
                tag: "restore",
                title: "Restore from backup",
                description: "Manage deliveries held after a restore from backup; requires an operator key",
            },
            Section {
                tag: "store",
                title: "Store",
                description: "Rotate the encryption key; requires an operator key",
            },
            Section {
                tag: "operations",
                title: "Health and metrics",
                description: "Health checks and Prometheus metrics",
            },
        ],
    ),
];

fn sections() -> impl Iterator<Item = &'static Section> {
    GROUPS.iter().flat_map(|(_, sections)| sections.iter())
}

/// Builds a set with a single extension. utoipa writes an object's extensions in random order, so a second extension
/// would make the document differ between runs.
fn single_extension(name: &str, value: Value) -> Extensions {
    Extensions::from_iter([(name, value)])
}

/// Declares the tags and their groups.
pub(super) fn add_tags(document: &mut OpenApi) {
    let tags = sections().map(|section| {
        let mut tag = TagBuilder::new().name(section.tag).description(Some(section.description)).build();
        tag.extensions = Some(single_extension("x-displayName", json!(section.title)));
        tag
    });
    document.tags = Some(tags.collect());
    let groups = GROUPS.iter().map(|(name, sections)| {
        let tags: Vec<&str> = sections.iter().map(|section| section.tag).collect();
        json!({"name": name, "tags": tags})
    });
    document.extensions = Some(single_extension("x-tagGroups", groups.collect()));
}

/// The number of operations that each tag has so far.
#[derive(Default)]
pub(super) struct Positions(BTreeMap<Option<Vec<String>>, usize>);

impl Positions {
    /// Sets `x-order`, to show the operation after the earlier ones with its tag.
    pub(super) fn append(&mut self, operation: &mut Operation) {
        let count = self.0.entry(operation.tags.clone()).or_default();
        *count += 1;
        operation.extensions.get_or_insert_default().insert("x-order".into(), json!(count));
    }
}
