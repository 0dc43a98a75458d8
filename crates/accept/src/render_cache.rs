//! Caches renders across requests that differ only in their recipient's addresses. Rendering is pure, so a cached
//! result equals a new one. Email contains its addresses, so it is never cached.

use std::collections::BTreeMap;

use belfry_core::message::RenderedContent;
use belfry_domain::ChannelKind;
use belfry_request::fields::FieldProblem;
use belfry_sandbox::Requester;
use belfry_templates::inputs::{ContentSource, RenderInputs};
use parking_lot::Mutex;

use super::address_slot::AddressSlot;
use super::content_check::{ContentCheck, InspectMessage};

/// Maximum number of cached results. Recipients with another locale, time zone or set of devices need their own.
const MAX_ENTRIES: usize = 32;

struct CachedRender {
    /// The rendered messages, each with the index of its slot.
    messages: Vec<(usize, RenderedContent)>,
    hashes: Vec<String>,
}

/// The successful renders of one batch of requests.
#[derive(Default)]
pub(super) struct RenderCache(Mutex<BTreeMap<String, CachedRender>>);

impl RenderCache {
    /// Like [`ContentCheck::render_and_hash`], but reuses an earlier result for the same content.
    pub(super) async fn render_and_hash(
        &self,
        renderer: &dyn ContentCheck,
        requester: Requester<'_>,
        inputs: &RenderInputs,
        slots: &[AddressSlot],
        inspect: InspectMessage<'_>,
    ) -> Result<Vec<String>, Vec<FieldProblem>> {
        let reads_recipient =
            inputs.source.template_ref().is_some_and(|template| renderer.people_used(template).recipient);
        let Some(key) = cache_key(inputs, slots).filter(|_| !reads_recipient) else {
            return renderer.render_and_hash(requester, inputs, slots, inspect).await;
        };
        if let Some(cached) = self.0.lock().get(&key) {
            for (index, message) in &cached.messages {
                inspect(*index, message.clone());
            }
            return Ok(cached.hashes.clone());
        }
        let mut messages = Vec::with_capacity(slots.len());
        let hashes = renderer
            .render_and_hash(requester, inputs, slots, &mut |index, message| {
                inspect(index, message.clone());
                messages.push((index, message));
            })
            .await?;
        let mut entries = self.0.lock();
        if entries.len() < MAX_ENTRIES {
            entries.insert(key, CachedRender { messages, hashes: hashes.clone() });
        }
        Ok(hashes)
    }
}

/// Builds the cache key from everything that the messages depend on. Returns `None` if they differ per recipient or use
/// no template.
fn cache_key(inputs: &RenderInputs, slots: &[AddressSlot]) -> Option<String> {
    // Destructure every field, so that the compiler flags a new one that is missing from the key.
    let RenderInputs { people, to: _, source, locale, time_zone, links, code, push_format, brand, tracking: _ } =
        inputs;
    let channels: Vec<&str> = slots.iter().map(|slot| slot.channel.name()).collect();
    let names_recipient = slots.iter().any(|slot| matches!(slot.channel, ChannelKind::Email | ChannelKind::Webhook));
    let is_recipient_specific = links.is_some() || code.is_some() || names_recipient;
    if is_recipient_specific || !matches!(source, ContentSource::Template { envelope: None, .. }) {
        return None;
    }
    serde_json::to_string(&(people, channels, source, locale, time_zone, push_format, brand)).ok()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use belfry_domain::notification::TemplateRef;
    use belfry_request::address::parse_stored_mailbox;
    use belfry_templates::TemplateCatalog;
    use serde_json::{Value, json};

    use super::*;

    /// The built-in templates, with a count of the renders.
    struct CountingRenderer(TemplateCatalog, AtomicUsize);

    #[async_trait::async_trait]
    impl ContentCheck for CountingRenderer {
        fn pin_template(&self, template: &str, locale: Option<&str>) -> Result<TemplateRef, FieldProblem> {
            self.0.pin_template(template, locale)
        }

        fn template_uses_links(&self, template: &TemplateRef) -> bool {
            self.0.template_uses_links(template)
        }

        async fn render_and_hash(
            &self,
            requester: Requester<'_>,
            inputs: &RenderInputs,
            slots: &[AddressSlot],
            inspect: InspectMessage<'_>,
        ) -> Result<Vec<String>, Vec<FieldProblem>> {
            self.1.fetch_add(1, Ordering::SeqCst);
            self.0.render_and_hash(requester, inputs, slots, inspect).await
        }
    }

    fn comment_inputs(template: &TemplateRef, recipient: &str, title: &str, time_zone: &str) -> Value {
        let data = json!({"author": "Bob", "title": title, "text": "Looks good", "url": "https://app.example/7"});
        json!({
            "to": {"recipient": recipient, "phone": "+46701234567"},
            "source": {"template": {"template": template, "data": data}},
            "time_zone": time_zone,
        })
    }

    #[tokio::test]
    async fn only_requests_with_the_same_content_share_a_render() {
        let requester = Requester::new("acme", belfry_sandbox::Purpose::Accept);
        let renderer = CountingRenderer(TemplateCatalog::built_in().unwrap(), AtomicUsize::new(0));
        let (cache, template) = (RenderCache::default(), renderer.pin_template("comment", None).unwrap());
        for (recipient, title, time_zone, channel, render_count) in [
            ("ann", "Plan", "UTC", ChannelKind::Inbox, 1),
            ("bob", "Plan", "UTC", ChannelKind::Inbox, 1),
            ("bob", "Budget", "UTC", ChannelKind::Inbox, 2),
            ("bob", "Plan", "Asia/Tokyo", ChannelKind::Inbox, 3),
            ("bob", "Plan", "UTC", ChannelKind::Sms, 4),
            ("cat", "Plan", "UTC", ChannelKind::Sms, 4),
            ("ann", "Plan", "UTC", ChannelKind::Email, 5),
            ("bob", "Plan", "UTC", ChannelKind::Email, 6),
        ] {
            let json = comment_inputs(&template, recipient, title, time_zone).to_string();
            let mut inputs: RenderInputs = serde_json::from_str(&json).unwrap();
            inputs.to.email = Some(parse_stored_mailbox(&format!("{recipient}@example.com")).unwrap());
            let (name, address) = inputs.to.slots(channel).remove(0);
            let slots = [AddressSlot { channel, name, address }];
            let mut inspected = Vec::new();
            let hashes = cache
                .render_and_hash(&renderer, requester, &inputs, &slots, &mut |_, message| {
                    inspected.push(belfry_templates::hash(&message));
                })
                .await;
            let expected = renderer.0.render_and_hash(requester, &inputs, &slots, &mut |_, _| {}).await.unwrap();
            assert_eq!((&hashes.unwrap(), &inspected), (&expected, &expected), "{json}");
            assert_eq!(renderer.1.load(Ordering::SeqCst), render_count, "{json}");
        }
    }
}
