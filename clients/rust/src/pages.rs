//! Reads lists item by item. The server examines a bounded number of records per request, so a page may be empty
//! even though later pages have items.

use std::collections::VecDeque;

use reqwest::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::{Client, Error, Notification, Request};

/// The items of a list, fetched page by page as they are read.
#[must_use]
pub struct Items<T> {
    client: Client,
    request: Request,
    buffered: VecDeque<T>,
    cursor: Option<String>,
    is_last_page: bool,
}

#[derive(Deserialize)]
struct Page<T> {
    data: VecDeque<T>,
    next_cursor: Option<String>,
}

impl Client {
    /// Lists the notifications that match `filter`, newest first. `filter` is the JSON body of `POST
    /// /v1/notifications/search`.
    pub fn search(&self, filter: &Value) -> Items<Notification> {
        self.list(Request::new(Method::POST, &["notifications", "search"]).repeatable().json(filter))
    }

    /// Lists the items of any endpoint that responds with `data` and `next_cursor`.
    pub fn list<T: DeserializeOwned>(&self, request: Request) -> Items<T> {
        Items { client: self.clone(), request, buffered: VecDeque::new(), cursor: None, is_last_page: false }
    }
}

impl<T: DeserializeOwned> Items<T> {
    /// Returns the next item, or `None` once the whole list has been read.
    ///
    /// # Errors
    /// Same as [`Client::call`]. Calling again continues at the same place.
    pub async fn next(&mut self) -> Result<Option<T>, Error> {
        while self.buffered.is_empty() && !self.is_last_page {
            let request = match &self.cursor {
                Some(cursor) => self.request.clone().with_cursor(cursor),
                None => self.request.clone(),
            };
            let page: Page<T> = self.client.call(&request).await?.json()?;
            self.is_last_page = page.next_cursor.is_none();
            (self.buffered, self.cursor) = (page.data, page.next_cursor);
        }
        Ok(self.buffered.pop_front())
    }
}
