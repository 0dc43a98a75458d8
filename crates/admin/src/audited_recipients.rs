//! Keeps recipients' ids out of the audit log, which outlives an erasure. An entry has a keyed hash instead, by which an
//! admin who knows the id can find it.

use belfry_core::store_deadline;
use belfry_domain::{Key, hex};
use serde_json::{Deserializer, Value};

use crate::logs::{LogKind, LogLine};
use crate::{Admin, Result};

const FIELD: &str = " recipient=";
const HASH_BYTES: usize = 6;
/// Maximum number of the log's pages that one call reads.
const MAX_PAGES: usize = 20;

fn is_hash(text: &str) -> bool {
    let is_hex = |digits: &str| digits.len() == 2 * HASH_BYTES && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    text.strip_prefix('#').is_some_and(is_hex)
}

impl Admin {
    fn concealed_field(&self, id: &str) -> String {
        if is_hash(id) {
            return format!("{FIELD}\"{id}\"");
        }
        format!("{FIELD}\"#{}\"", hex(&self.deps.secret.hash(&[b"audited recipient", id.as_bytes()])[..HASH_BYTES]))
    }

    /// Replaces the JSON value of each `recipient` field in an entry's action.
    pub(super) fn conceal_recipients(&self, mut action: &str) -> String {
        let mut concealed = String::new();
        while let Some((before, rest)) = action.split_once(FIELD) {
            concealed += before;
            let mut values = Deserializer::from_str(rest).into_iter::<Value>();
            match values.next() {
                Some(Ok(Value::String(id))) => concealed += &self.concealed_field(&id),
                Some(Ok(number)) => concealed += &self.concealed_field(&number.to_string()),
                // The entry was cut off within the id.
                _ => return concealed,
            }
            action = &rest[values.byte_offset()..];
        }
        concealed + action
    }

    /// Returns the next entries about a recipient. The page may be empty and still have a cursor.
    pub async fn find_audit_entries(
        &self,
        recipient: &str,
        mut after: Option<Key>,
    ) -> Result<(Vec<LogLine>, Option<Key>)> {
        let field = self.concealed_field(recipient);
        let mut found = Vec::new();
        for _ in 0..MAX_PAGES {
            let (lines, next) = self.read_log(LogKind::Audit, after).await?;
            store_deadline::renew();
            found.extend(lines.into_iter().filter(|line| self.conceal_recipients(&line.action).contains(&field)));
            after = next;
            if after.is_none() {
                break;
            }
        }
        Ok((found, after))
    }

    /// Rewrites the entries in which releases before 0.8 wrote an id.
    pub async fn conceal_older_entries(&self, report_progress: impl Fn()) -> Result<()> {
        let mut after = None;
        loop {
            let (lines, next) =
                self.deps.vault.list_readable_page::<LogLine>(LogKind::Audit.list_key(), after, 100).await?;
            for line in lines.iter().filter(|line| self.conceal_recipients(&line.action) != line.action) {
                self.write_log(LogKind::Audit, line).await?;
            }
            report_progress();
            after = next;
            if after.is_none() {
                return Ok(());
            }
        }
    }
}
