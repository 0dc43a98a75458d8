//! The topics on the preferences page, each with a button that mutes or unmutes it.

use belfry_core::ports::StoreError;
use belfry_core::ports::topics::{RecipientTopic, TopicPage};
use belfry_core::text::recipient_id::is_valid_id;
use belfry_directory::preferences::PreferenceScope;
use belfry_directory::topic_details::TopicDetails;
use minijinja::{Value, context};

use super::form::FormFields;
use crate::state::Api;

const TOPICS_PER_PAGE: u16 = 50;

/// A submitted form from the topic list: a request to mute or unmute a topic, or to show another page.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct TopicRequest {
    /// Pagination cursor: the page to show starts after this topic.
    pub after: Option<String>,
    /// A topic on that page, and whether to mute it.
    pub change: Option<(String, bool)>,
}

impl TopicRequest {
    /// Returns `None` if there are no fields, or if a field is unknown, repeated or invalid.
    pub fn parse(fields: &FormFields) -> Option<Self> {
        let mut request = Self::default();
        for (name, topic) in fields {
            match name.as_str() {
                _ if !is_valid_id(topic) => return None,
                "topics_after" if request.after.is_none() => request.after = Some(topic.clone()),
                "mute" | "unmute" if request.change.is_none() => request.change = Some((topic.clone(), name == "mute")),
                _ => return None,
            }
        }
        (!fields.is_empty()).then_some(request)
    }

    /// Stores the change, and returns whether it is in effect. Only a topic on the current page can be muted, so that
    /// the holder of a link cannot store an unlimited number of mutes.
    pub async fn apply(&self, api: &Api, scope: &PreferenceScope) -> Result<bool, StoreError> {
        let Some((topic, is_muted)) = &self.change else { return Ok(true) };
        let Some(recipient) = &scope.recipient else { return Ok(false) };
        if *is_muted
            && !load_topics(api, scope, self.after.as_deref()).await?.items.iter().any(|(item, _)| item.topic == *topic)
        {
            return Ok(false);
        }
        if !api.directory.topic_details.get(&scope.owner, topic).await?.is_visible_to(scope.workspace.as_deref()) {
            return Ok(false);
        }
        if *is_muted {
            api.directory.reset_index.add(&scope.owner, recipient).await?;
        }
        api.deps.topics.set_topic_muted(&scope.owner, recipient, topic, *is_muted).await.map(|()| true)
    }
}

pub async fn load_topics(
    api: &Api,
    scope: &PreferenceScope,
    after: Option<&str>,
) -> Result<TopicPage<(RecipientTopic, TopicDetails)>, StoreError> {
    let Some(recipient) = &scope.recipient_ref() else { return Ok(TopicPage::default()) };
    api.directory
        .topic_details
        .list_for_recipient(&*api.deps.topics, recipient, scope.workspace.as_deref(), after, TOPICS_PER_PAGE)
        .await
}

/// Describes a page of topics, which starts after `after`, for `topics.html`.
pub fn topics_context(page: &TopicPage<(RecipientTopic, TopicDetails)>, after: Option<&str>) -> Value {
    let rows = page.items.iter().map(|(RecipientTopic { topic, is_muted, .. }, details)| {
        context! { name => topic, title => details.title.as_ref().unwrap_or(topic), is_muted }
    });
    context! { after, rows => Value::from_iter(rows), next_cursor => page.next_cursor.as_deref() }
}
