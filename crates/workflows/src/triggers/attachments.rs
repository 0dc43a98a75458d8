//! A trigger's attachments. Their JSON is stored beside the trigger in records of bounded size, and is read only for a
//! step that may send email. The notifications then share each file's content, as all notifications do.

use std::collections::BTreeSet;
use std::sync::Arc;

use belfry_core::crypto::secret::Secret;
use belfry_core::policy::PolicySource;
use belfry_core::ports::StoreError;
use belfry_core::records::{Change, Index, Record, Records, Result, Tracked};
use belfry_domain::workflow::{SendStep, TriggerId, Workflow};
use belfry_domain::{Key, KeyKind, derive_key, hex};
use belfry_request::fields::FieldProblem;
use serde::{Deserialize, Serialize};
use tokio::sync::{OnceCell, Semaphore, SemaphorePermit};

use super::MAX_SMALL_AUDIENCE;
use super::audience::Audience;
use super::email_steps::{email_classes, may_send_email};
use super::record::{Trigger, TriggerContent};
use crate::runs::record::ActiveRun;

const CHUNK_BYTES: usize = 256 * 1024;
/// Each run builds its own request, so this limits the attachments of all the runs that a node is advancing.
pub(crate) const MAX_BYTES_IN_PROGRESS: usize = 32 * 1024 * 1024;
/// Limits the attachments of runs that take a step together, and of a fan-out that is not paced.
const MAX_GROUP_BYTES: usize = 4 * 1024 * 1024;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Attachments {
    /// A keyed hash of the JSON.
    pub digest: String,
    byte_count: usize,
    /// The workflow's classes whose own channels include email.
    email_classes: BTreeSet<String>,
    #[serde(skip)]
    json: Arc<OnceCell<String>>,
}

#[derive(Clone)]
struct Chunk(Vec<u8>);

impl Record for Chunk {
    fn encode(&self) -> Vec<u8> {
        self.0.clone()
    }

    fn decode(bytes: &[u8]) -> Result<Self> {
        Ok(Self(bytes.to_vec()))
    }
}

impl Attachments {
    fn apply_to(&self, send: &SendStep, channels: &[impl AsRef<str>]) -> bool {
        may_send_email(&self.email_classes, send, channels)
    }

    /// Returns the JSON for a step's request on `channels`, after [`TriggerAttachments::load_attachments`].
    pub fn json_for(&self, send: &SendStep, channels: &[&String]) -> Option<&String> {
        self.json.get().filter(|_| self.apply_to(send, channels))
    }

    /// Whether sending them to `audience` could take long enough to delay small triggers.
    pub fn need_pacing(&self, audience: &Audience) -> bool {
        let size = if audience.topics.is_empty() { audience.recipients.len() } else { MAX_SMALL_AUDIENCE.into() };
        self.byte_count.saturating_mul(size) > MAX_GROUP_BYTES
    }

    fn chunk_keys(&self, id: TriggerId) -> Vec<Key> {
        let key = |index: u64| derive_key(KeyKind::Trigger, &[id.0.as_bytes(), &index.to_be_bytes()]);
        (0..).take(self.byte_count.div_ceil(CHUNK_BYTES)).map(|index| key(index).in_partition_of(id.0)).collect()
    }
}

/// The runs that may advance together. Dropping it frees their share of [`MAX_BYTES_IN_PROGRESS`].
pub(crate) struct RunGroup<'a> {
    pub run_count: usize,
    /// `None` if they have no attachments.
    pub permit: Option<SemaphorePermit<'a>>,
}

/// Stores and loads attachments, and limits the memory that they take.
pub(crate) struct TriggerAttachments {
    pub secret: Secret,
    pub records: Arc<Records>,
    pub policy: PolicySource,
    /// One permit per byte.
    pub memory: Semaphore,
}

impl TriggerAttachments {
    /// Refuses attachments that no step would send.
    pub(super) fn new_attachments(
        &self,
        json: String,
        workflow: &Workflow,
    ) -> std::result::Result<Attachments, FieldProblem> {
        let attachments = Attachments {
            digest: hex(&self.secret.hash(&[b"attachments", json.as_bytes()])[..16]),
            byte_count: json.len(),
            email_classes: email_classes(&(self.policy)(), workflow),
            json: Arc::new(json.into()),
        };
        if !workflow.sends().any(|(_, send)| attachments.apply_to(send, &send.channels)) {
            return Err(FieldProblem::new(
                "/attachments",
                "are sent only by email, which no step of the workflow uses",
            ));
        }
        Ok(attachments)
    }

    pub(super) fn put_attachments(&self, change: &mut Change, id: TriggerId, content: &TriggerContent) {
        let Some(attachments) = &content.attachments else { return };
        let chunks = attachments.json.get().into_iter().flat_map(|json| json.as_bytes().chunks(CHUNK_BYTES));
        for (key, chunk) in attachments.chunk_keys(id).into_iter().zip(chunks) {
            self.records.put(change, &mut Tracked::new(key, Chunk(chunk.to_vec())), None, |_| Index::default());
        }
    }

    pub(super) async fn delete_attachments(
        &self,
        change: &mut Change,
        id: TriggerId,
        content: &mut TriggerContent,
    ) -> Result<()> {
        for key in content.attachments.take().map(|attachments| attachments.chunk_keys(id)).unwrap_or_default() {
            if let Some(chunk) = self.records.get::<Chunk>(key).await? {
                change.delete(&chunk, |_| Index::default());
            }
        }
        Ok(())
    }

    /// Reads the trigger's attachments, once, if `send` needs them.
    pub(crate) async fn load_attachments(&self, trigger: &Trigger, send: &SendStep) -> Result<()> {
        let attachments = trigger.content.attachments.as_ref();
        let Some(attachments) = attachments.filter(|files| files.apply_to(send, &send.channels)) else { return Ok(()) };
        let read = || async {
            let mut bytes = Vec::with_capacity(attachments.byte_count);
            for chunk in self.records.get_all::<Chunk>(attachments.chunk_keys(trigger.id)).await? {
                bytes.extend(chunk.value.0);
            }
            let json = String::from_utf8(bytes).ok().filter(|json| json.len() == attachments.byte_count);
            json.ok_or_else(|| StoreError::Corrupt(format!("the attachments of {} are missing", trigger.id).into()))
        };
        attachments.json.get_or_try_init(read).await.map(drop)
    }

    /// Waits until there is memory for the first of `runs`, and for as many more as fit in a group.
    pub(crate) async fn reserve_attachment_memory(&self, runs: &[ActiveRun]) -> RunGroup<'_> {
        let mut run_count = 0;
        let mut byte_count = 0;
        for run in runs {
            let size = run.trigger.content.attachments.as_ref().map_or(0, |attachments| attachments.byte_count);
            if run_count > 0 && byte_count + size > MAX_GROUP_BYTES {
                break;
            }
            run_count += 1;
            byte_count += size;
        }
        if byte_count == 0 {
            return RunGroup { run_count, permit: None };
        }
        let permit = self.memory.acquire_many(byte_count.min(MAX_BYTES_IN_PROGRESS) as u32).await.ok();
        RunGroup { run_count, permit }
    }
}
