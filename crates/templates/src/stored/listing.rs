//! Lists every template that an owner can send or edit: first the folder and built-in templates by name, then those
//! that exist only in the store.

use std::fmt;
use std::str::FromStr;

use belfry_core::ports::deliveries::Owner;
use belfry_domain::Key;

use super::record::TemplateRecord;
use super::{Result, StoredTemplates};
use crate::folder::is_valid_template_name;

pub struct ListEntry {
    pub name: String,
    /// `None` for a folder or built-in template that the owner has not edited.
    pub record: Option<TemplateRecord>,
}

/// A pagination cursor that identifies the last entry of the previous page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListCursor {
    /// The name of a folder or built-in template.
    Folder(String),
    /// The document key of a stored template.
    Stored(Key),
}

impl fmt::Display for ListCursor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(name) => write!(out, "f.{name}"),
            Self::Stored(key) => write!(out, "s.{key}"),
        }
    }
}

impl FromStr for ListCursor {
    type Err = ();

    fn from_str(text: &str) -> std::result::Result<Self, ()> {
        match text.split_once('.') {
            Some(("f", name)) if is_valid_template_name(name) => Ok(Self::Folder(name.to_owned())),
            Some(("s", key)) => key.parse().map(Self::Stored).map_err(drop),
            _ => Err(()),
        }
    }
}

impl StoredTemplates {
    /// Returns up to `limit` templates and the cursor for the next page. A page that is not the last may be shorter.
    ///
    /// # Errors
    /// [`StoreError`](belfry_core::ports::StoreError).
    pub async fn list(
        &self,
        owner: &Owner,
        cursor: Option<&ListCursor>,
        limit: u16,
    ) -> Result<(Vec<ListEntry>, Option<ListCursor>)> {
        let folder = self.folder();
        let (after_name, after_key) = match cursor {
            None => (Some(""), None),
            Some(ListCursor::Folder(name)) => (Some(name.as_str()), None),
            Some(ListCursor::Stored(key)) => (None, Some(*key)),
        };
        let names = folder.names().filter(|name| after_name.is_some_and(|last_name| *name > last_name));
        let names: Vec<String> = names.take(limit.into()).map(str::to_owned).collect();
        let keys: Vec<Key> = names.iter().map(|name| self.pointers.document_key(owner, name).key).collect();
        let records = if keys.is_empty() { Vec::new() } else { self.vault.get_all(keys).await? };
        let mut entries: Vec<ListEntry> =
            names.into_iter().zip(records).map(|(name, record)| ListEntry { name, record }).collect();
        let remaining = limit - entries.len() as u16;
        if remaining == 0 {
            let next_cursor = entries.last().map(|entry| ListCursor::Folder(entry.name.clone()));
            return Ok((entries, next_cursor));
        }
        let (mut records, next_key): (Vec<TemplateRecord>, _) =
            self.vault.list_page(self.pointers.list_key(owner), after_key, remaining).await?;
        records.retain(|record| folder.meta(&record.name).is_none());
        records.sort_by(|left, right| left.name.cmp(&right.name));
        entries.extend(records.into_iter().map(|record| ListEntry { name: record.name.clone(), record: Some(record) }));
        Ok((entries, next_key.map(ListCursor::Stored)))
    }
}
