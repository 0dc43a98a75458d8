//! Request attachments whose contents are stored separately from the inputs that reference them. Each content is stored
//! once, however many messages carry it.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::Attachment;
use belfry_core::message::attachments::{AttachmentBlob, AttachmentId};
use belfry_core::ports::deliveries::Owner;
use serde::{Deserialize, Serialize};

use crate::error::{RenderError, RenderErrorKind};
use crate::inputs::RenderInputs;

/// Minimum size, in bytes of base64, of a separately stored attachment. A shorter one stays in the inputs, where it
/// takes less space.
pub(super) const MIN_DETACHED_BYTES: usize = 1024;

/// An attachment with its content (`Whole`), or with the id its content is stored under (`Kept`).
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(untagged)]
pub enum InputAttachment {
    Whole(Attachment),
    Kept(DetachedAttachment),
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct DetachedAttachment {
    pub filename: String,
    pub content_type: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cid: Option<String>,
    /// The id under which the content is stored.
    pub kept: AttachmentId,
}

impl InputAttachment {
    /// # Errors
    /// If the content has not been loaded.
    pub fn to_attachment(&self) -> Result<Attachment, RenderError> {
        match self {
            Self::Whole(attachment) => Ok(attachment.clone()),
            Self::Kept(_) => Err(RenderError::new(RenderErrorKind::Failed, "an attachment is no longer stored")),
        }
    }

    /// Replaces the content with its id and returns the content, or `None` if it is small enough to stay inline.
    fn detach(&mut self, owner: &Owner) -> Option<AttachmentBlob> {
        let Self::Whole(Attachment { filename, content_type, base64, cid }) = self else { return None };
        if base64.len() < MIN_DETACHED_BYTES {
            return None;
        }
        // The base64 encoding is canonical, so re-encoding reproduces the original.
        let blob = AttachmentBlob::new(owner, STANDARD.decode(base64).ok()?);
        let (filename, content_type) = (std::mem::take(filename), std::mem::take(content_type));
        *self = Self::Kept(DetachedAttachment { filename, content_type, cid: cid.take(), kept: blob.id });
        Some(blob)
    }

    fn reattach(&mut self, contents: &BTreeMap<AttachmentId, Vec<u8>>) {
        let Self::Kept(DetachedAttachment { filename, content_type, cid, kept }) = self else { return };
        let Some(content) = contents.get(kept) else { return };
        let (filename, content_type) = (std::mem::take(filename), std::mem::take(content_type));
        *self = Self::Whole(Attachment { filename, content_type, base64: STANDARD.encode(content), cid: cid.take() });
    }
}

impl RenderInputs {
    fn attachments_mut(&mut self) -> &mut [InputAttachment] {
        self.source.inline_content_mut().map_or(&mut [], |inline| &mut inline.attachments)
    }

    /// Replaces large attachment contents with their ids, and returns the deduplicated contents.
    #[must_use]
    pub fn detach_contents(&mut self, owner: &Owner) -> Vec<AttachmentBlob> {
        let mut blobs: Vec<AttachmentBlob> = Vec::new();
        for blob in self.attachments_mut().iter_mut().filter_map(|attachment| attachment.detach(owner)) {
            if blobs.iter().all(|existing| existing.id != blob.id) {
                blobs.push(blob);
            }
        }
        blobs
    }

    /// Returns the distinct ids of the separately stored contents.
    #[must_use]
    pub fn detached_content_ids(&self) -> Vec<AttachmentId> {
        let mut ids: Vec<AttachmentId> = Vec::new();
        for attachment in self.source.inline_content().map_or(&[][..], |inline| &inline.attachments) {
            if let InputAttachment::Kept(DetachedAttachment { kept, .. }) = attachment
                && !ids.contains(kept)
            {
                ids.push(*kept);
            }
        }
        ids
    }

    /// Puts separately stored contents back into their attachments.
    pub fn reattach_contents(&mut self, contents: &BTreeMap<AttachmentId, Vec<u8>>) {
        self.attachments_mut().iter_mut().for_each(|attachment| attachment.reattach(contents));
    }
}

#[cfg(test)]
mod tests {
    use belfry_domain::ChannelKind;

    use super::super::{TemplateCatalog, hash};
    use super::*;
    use belfry_core::message::RenderedContent;

    fn owner(tenant: &str) -> Owner {
        Owner { tenant: tenant.into(), environment: "live".into() }
    }

    /// Returns serialized inputs with all attachment contents inline, as stored before contents were detached.
    fn inputs_json(attachments: &[(&str, &[u8])]) -> String {
        let attachment = |(name, content): &(&str, &[u8])| {
            let base64 = STANDARD.encode(content);
            format!(r#"{{"filename":"{name}","content_type":"image/png","base64":"{base64}","cid":"{name}"}}"#)
        };
        let attachments: Vec<String> = attachments.iter().map(attachment).collect();
        format!(
            r#"{{"to":{{"email":{{"email":"ann@example.com"}}}},"source":{{"inline":{{"subject":"s","text":"t","attachments":[{}],"webhook":{{"n":1.50}}}}}}}}"#,
            attachments.join(",")
        )
    }

    fn parse_inputs(text: &str) -> RenderInputs {
        serde_json::from_str(text).unwrap()
    }

    fn render_email(inputs: &RenderInputs) -> Result<RenderedContent, RenderError> {
        TemplateCatalog::built_in().unwrap().render(inputs, ChannelKind::Email, "to")
    }

    const LONG_CONTENT: &[u8] = &[7; 1_000];

    #[test]
    fn inline_and_detached_attachments_render_the_same() {
        let short_content = &LONG_CONTENT[..MIN_DETACHED_BYTES / 4 * 3 - 3];
        let original_json =
            inputs_json(&[("a", LONG_CONTENT), ("b", short_content), ("c", LONG_CONTENT), ("d", &[1; 768])]);
        let mut inputs = parse_inputs(&original_json);
        let original_hash = hash(&render_email(&inputs).unwrap());
        let blobs = inputs.detach_contents(&owner("acme"));
        // Identical contents are deduplicated; short ones stay inline.
        assert_eq!(blobs.iter().map(|blob| blob.content.to_vec()).collect::<Vec<_>>(), [LONG_CONTENT, &[1; 768]]);
        let serialized = serde_json::to_string(&inputs).unwrap();
        assert!(serialized.len() < 2_000 && serialized.contains(&STANDARD.encode(short_content)), "{serialized}");
        let mut restored = parse_inputs(&serialized);
        let ids: Vec<AttachmentId> = blobs.iter().map(|blob| blob.id).collect();
        assert_eq!(restored.detached_content_ids(), ids);
        restored.reattach_contents(&blobs.iter().map(|blob| (blob.id, blob.content.to_vec())).collect());
        assert_eq!(serde_json::to_string(&restored).unwrap(), original_json);
        assert_eq!(hash(&render_email(&restored).unwrap()), original_hash);
        // Inputs with inline contents reference nothing stored separately.
        assert!(parse_inputs(&original_json).detached_content_ids().is_empty());
    }

    #[test]
    fn an_email_is_not_rendered_without_its_attachment() {
        let mut inputs = parse_inputs(&inputs_json(&[("a", LONG_CONTENT), ("b", &[1; 768])]));
        let blobs = inputs.detach_contents(&owner("acme"));
        inputs.reattach_contents(&BTreeMap::from([(blobs[0].id, blobs[0].content.to_vec())]));
        assert_eq!(render_email(&inputs).unwrap_err().message, "an attachment is no longer stored");
        // Other channels do not use attachments.
        let webhook_result = TemplateCatalog::built_in().unwrap().render(&inputs, ChannelKind::Webhook, "webhook");
        assert_eq!(webhook_result.unwrap_err().kind, RenderErrorKind::NoSuchAddress);
    }

    #[test]
    fn content_ids_differ_between_tenants() {
        let content_id =
            |tenant| parse_inputs(&inputs_json(&[("a", LONG_CONTENT)])).detach_contents(&owner(tenant)).remove(0).id;
        assert_ne!(content_id("acme"), content_id("other"));
    }
}
