//! Reads lists item by item. The server examines a bounded number of records per request, so a page may be empty
//! even though later pages have items.

use std::collections::VecDeque;

use reqwest::Method;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Client, Error, Notification, Request};

/// The items of a list, fetched page by page as they are read.
#[must_use]
pub struct Items<T> {
    client: Client,
    request: Request,
    buffered: VecDeque<T>,
    pager: Pager,
}

/// One page of a list, or the whole of a list that is not paged.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[non_exhaustive]
pub struct Page<T> {
    pub data: Vec<T>,
    #[serde(default)]
    pub has_more: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
}

/// The position in a paged operation. Use it instead of [`Items`] to resume from a saved cursor, or when the pages are
/// not lists, as in a bulk cancellation or an export.
#[derive(Clone, Debug, Default)]
pub struct Pager {
    cursor: Option<String>,
    is_done: bool,
}

impl Pager {
    /// Starts at `cursor`, or at the first page.
    #[must_use]
    pub const fn new(cursor: Option<String>) -> Self {
        Self { cursor, is_done: false }
    }

    /// Returns `request` for the next page, or `None` after the last page.
    #[must_use]
    pub fn next_request(&self, request: &Request) -> Option<Request> {
        match &self.cursor {
            Some(cursor) => Some(request.clone().with_cursor(cursor)),
            None => (!self.is_done).then(|| request.clone()),
        }
    }

    /// Moves past a page, given that page's `next_cursor`.
    pub fn advance(&mut self, cursor: Option<String>) {
        *self = Self { is_done: cursor.is_none(), cursor };
    }

    /// The cursor of the next page. `None` at the start and at the end.
    #[must_use]
    pub fn cursor(&self) -> Option<&str> {
        self.cursor.as_deref()
    }
}

impl Client {
    /// Lists the notifications that match `filter`, newest first. `filter` is the JSON body of `POST
    /// /v1/notifications/search`.
    pub fn search(&self, filter: &Value) -> Items<Notification> {
        self.list(Request::new(Method::POST, &["notifications", "search"]).repeatable().json(filter))
    }

    /// Lists the items of any endpoint that responds with `data` and `next_cursor`.
    pub fn list<T: DeserializeOwned>(&self, request: Request) -> Items<T> {
        Items { client: self.clone(), request, buffered: VecDeque::new(), pager: Pager::default() }
    }
}

impl<T: DeserializeOwned> Items<T> {
    /// Returns the next item, or `None` once the whole list has been read.
    ///
    /// # Errors
    /// Same as [`Client::call`]. Calling again continues at the same place.
    pub async fn next(&mut self) -> Result<Option<T>, Error> {
        while self.buffered.is_empty()
            && let Some(request) = self.pager.next_request(&self.request)
        {
            let page: Page<T> = self.client.call(&request).await?.json()?;
            self.pager.advance(page.next_cursor);
            self.buffered = page.data.into();
        }
        Ok(self.buffered.pop_front())
    }
}
