//! The fields that a trigger passes on unchanged to its notifications.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::copies::Copies;
use super::record::{Program, TriggerContent};
use crate::runs::sends::json_object;

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Labels {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// Canonical JSON text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<String>,
}

impl Labels {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the labels on which all of `items` agree.
    pub fn shared_by<'a>(items: impl IntoIterator<Item = &'a Self>) -> Self {
        let mut items = items.into_iter();
        let mut shared = items.next().cloned().unwrap_or_default();
        for item in items {
            shared.reference.take_if(|value| item.reference.as_ref() != Some(&*value));
            shared.group.take_if(|value| item.group.as_ref() != Some(&*value));
            shared.scope.take_if(|value| item.scope.as_ref() != Some(&*value));
            shared.metadata.take_if(|value| item.metadata.as_ref() != Some(&*value));
        }
        shared
    }

    /// Returns the name and the JSON text of each label that is set.
    pub fn members(&self) -> impl Iterator<Item = (&'static str, String)> {
        let texts = [("reference", &self.reference), ("group", &self.group), ("scope", &self.scope)];
        let texts = texts.into_iter().filter_map(|(name, text)| Some((name, json!(text.as_ref()?).to_string())));
        texts.chain(self.metadata.clone().map(|json| ("metadata", json)))
    }

    /// Returns the labels as the text of a JSON object, or `None` if there are none.
    pub fn to_json(&self) -> Option<String> {
        (!self.is_empty()).then(|| json_object(self.members()))
    }
}

impl TriggerContent {
    /// Returns the labels of the request. A topic notification keeps them with its other fields.
    pub fn requested_labels(&self) -> Labels {
        let Program::Notification(notification) = &self.program else { return self.labels.clone() };
        let text =
            |name: &str| notification.members.get(name).and_then(|json| serde_json::from_str::<String>(json).ok());
        Labels {
            reference: text("reference"),
            group: text("group"),
            scope: text("scope"),
            metadata: notification.members.get("metadata").cloned(),
        }
    }

    /// Identifies what triggers must have in common to share a batch: their attachments, scope and copies. A trigger
    /// with only attachments has the value that earlier releases gave it, so it still joins their open batches.
    pub fn batch_identity(&self) -> Option<String> {
        let attachments = self.attachments.as_ref().map(|attachments| attachments.digest.clone());
        if self.labels.scope.is_none() && self.copies.is_none() {
            return attachments;
        }
        let copies = self.copies.as_ref().map(Copies::identity);
        Some(json!([attachments, self.labels.scope, copies]).to_string())
    }
}
