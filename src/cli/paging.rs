//! Reads and prints the API's paged lists.

use serde_json::{Value, json};

use super::CommandContext;
use super::client::Client;
use super::exit::{CommandError, Exit};
use super::terminal::{Format, format_wrapping_table, print, print_json};

/// Reads a list page by page. An empty page does not mean that the list has ended.
pub struct Pager<'a> {
    client: &'a Client,
    path: &'a str,
    cursor: Option<String>,
    is_done: bool,
}

impl<'a> Pager<'a> {
    /// `path` may have a query string.
    pub const fn new(client: &'a Client, path: &'a str) -> Self {
        Self { client, path, cursor: None, is_done: false }
    }

    /// Returns the next page's items, or `None` after the last page.
    ///
    /// # Errors
    /// The server is unavailable or refuses the request.
    pub async fn next_page(&mut self) -> Result<Option<Vec<Value>>, CommandError> {
        if self.is_done {
            return Ok(None);
        }
        let (client, separator) = (self.client, if self.path.contains('?') { '&' } else { '?' });
        let path = match &self.cursor {
            Some(cursor) => format!("{}{separator}cursor={cursor}", self.path),
            None => self.path.to_owned(),
        };
        let page = client.with_retries(|| client.get(&path)).await?.error_for_status()?.body;
        self.cursor = page["next_cursor"].as_str().map(str::to_owned);
        self.is_done = self.cursor.is_none();
        Ok(Some(page["data"].as_array().cloned().unwrap_or_default()))
    }
}

/// The items of a paged list, up to a limit.
pub struct Listing {
    pub items: Vec<Value>,
    pub has_more: bool,
}

impl Listing {
    /// # Errors
    /// The server is unavailable or refuses the request.
    pub async fn fetch(client: &Client, path: &str, limit: usize) -> Result<Self, CommandError> {
        let (mut pager, mut items) = (Pager::new(client, path), Vec::new());
        while items.len() <= limit
            && let Some(page) = pager.next_page().await?
        {
            items.extend(page);
        }
        let has_more = items.len() > limit;
        items.truncate(limit);
        Ok(Self { items, has_more })
    }

    /// Prints the items as JSON or as a table. `noun` names them in the plural.
    ///
    /// # Errors
    /// Standard output is closed.
    pub fn print(
        &self,
        context: &CommandContext,
        noun: &str,
        headers: &[&str],
        to_row: impl Fn(&Value) -> Vec<String>,
    ) -> anyhow::Result<Exit> {
        let rows: Vec<Vec<String>> = self.items.iter().map(to_row).collect();
        let more_hint = if self.has_more { "There are more results; increase --limit to see them.\n" } else { "" };
        match context.output.format {
            Format::Json => print_json(&json!({"data": self.items, "has_more": self.has_more}))?,
            Format::Table if rows.is_empty() && !self.has_more => print(&format!("No {noun}.\n"))?,
            Format::Table => print(&(format_wrapping_table(&context.output, headers, &rows) + more_hint))?,
        }
        Ok(Exit::Ok)
    }
}
