//! Reads and prints the API's paged lists.

use belfry_client::{Method, Pager, Request};
use serde_json::{Value, json};

use super::CommandContext;
use super::client::{ApiResponse, Client};
use super::exit::{CommandError, Exit};
use super::terminal::{Format, format_wrapping_table, print, print_json};

impl Client {
    /// Fetches the next page of `request` with retries, or returns `None` after the last. An empty page does not mean
    /// that the list has ended.
    ///
    /// # Errors
    /// The server is unavailable or refuses the request.
    pub async fn next_page(
        &self,
        pager: &mut Pager,
        request: &Request,
        flag_for_pointer: fn(&str) -> Option<String>,
    ) -> Result<Option<ApiResponse>, CommandError> {
        let Some(request) = pager.next_request(request) else { return Ok(None) };
        let response = self.retrying().call(&request).await?.error_for_status_with_flags(&flag_for_pointer)?;
        pager.advance(response.body["next_cursor"].as_str().map(str::to_owned));
        Ok(Some(response))
    }
}

impl ApiResponse {
    /// Returns the items of a list.
    pub fn items(&self) -> &[Value] {
        self.body["data"].as_array().map(Vec::as_slice).unwrap_or_default()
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
        Self::fetch_with_flags(client, &Request::from_path(Method::GET, path), limit, |_| None).await
    }

    /// Like [`Self::fetch`], but reports invalid filters by their flags.
    pub async fn fetch_with_flags(
        client: &Client,
        request: &Request,
        limit: usize,
        flag_for_pointer: fn(&str) -> Option<String>,
    ) -> Result<Self, CommandError> {
        let mut pager = Pager::default();
        let mut items = Vec::new();
        while items.len() <= limit
            && let Some(page) = client.next_page(&mut pager, request, flag_for_pointer).await?
        {
            items.extend_from_slice(page.items());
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
