//! An HTTP response, read into memory.

use reqwest::RequestBuilder;
use reqwest::header::HeaderMap;
use serde::de::DeserializeOwned;

use crate::regions::Region;
use crate::{Error, Problem, retry};

/// Maximum response size. The largest expected response is an outbox page of large emails.
const MAX_RESPONSE_BYTES: usize = 256 << 20;

/// An HTTP response. [`Client::call`](crate::Client::call) returns only successful (2xx) ones.
#[derive(Debug)]
#[non_exhaustive]
pub struct Answer {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
    /// URL of the region that responded.
    pub home: String,
}

impl Answer {
    pub(crate) async fn receive(builder: RequestBuilder, region: &Region) -> Result<Self, Error> {
        let mut response = builder.send().await?;
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await? {
            if body.len() + chunk.len() > MAX_RESPONSE_BYTES {
                return Err(Error::Unreadable("the body is larger than 256 MiB".to_owned()));
            }
            body.extend_from_slice(&chunk);
        }
        let headers = std::mem::take(response.headers_mut());
        Ok(Self { status: response.status().as_u16(), headers, body, home: region.base_url().to_owned() })
    }

    /// Returns the problem details, unless the status is 2xx.
    #[must_use]
    pub fn problem(&self) -> Option<Problem> {
        (!(200..300).contains(&self.status)).then(|| Problem {
            status: self.status,
            retry_after: retry::parse_retry_after(&self.headers),
            ..self.json().unwrap_or_default()
        })
    }

    /// Whether the server recognised the request as a duplicate and repeated its original response.
    #[must_use]
    pub fn replayed(&self) -> bool {
        self.headers.get("idempotency-replayed").is_some_and(|value| value == "true")
    }

    /// # Errors
    /// The body cannot be deserialized as `T`.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        // Omit serde's error message, because it quotes values from the body, which may be personal data.
        serde_json::from_slice(&self.body)
            .map_err(|error| Error::Unreadable(format!("unexpected JSON at column {}", error.column())))
    }
}
