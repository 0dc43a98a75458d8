//! A file on its way to the server: read while it is sent, so that its size costs no memory.

use std::fs::File;
use std::io::Read as _;
use std::time::Duration;

use futures::stream;
use http_body_util::StreamBody;
use hyper::body::{Bytes, Frame};
use secrecy::ExposeSecret;

use super::{Answer, Client};
use crate::cli::exit::Failure;

/// Read at once.
const PIECE: usize = 64 * 1024;
/// A file of millions of rows on a slow line.
const LONGEST: Duration = Duration::from_secs(6 * 3600);

impl Client {
    /// Puts JSON, and waits long for the answer.
    ///
    /// # Errors
    /// The server is away.
    pub async fn put_slowly(&self, path: &str, body: String) -> Result<Answer, Failure> {
        let mut request = self.http.put(format!("{}{path}", self.base())).timeout(LONGEST);
        if let Some(key) = &self.key {
            request = request.bearer_auth(key.expose_secret());
        }
        let answer = request.header("Content-Type", "application/json").body(body).send().await;
        self.read(answer.map_err(|error| self.away(&error))?).await
    }

    /// Puts `file` as it is; `sent` hears how many bytes of it are on their way.
    ///
    /// # Errors
    /// The server is away, or the file cannot be read to its end.
    pub async fn upload(
        &self,
        path: &str,
        (kind, encoding): (&str, &str),
        file: File,
        sent: impl Fn(u64) + Send + Sync + 'static,
    ) -> Result<Answer, Failure> {
        let pieces = stream::unfold((file, 0), move |(mut file, so_far)| {
            let mut piece = vec![0; PIECE];
            let read = file.read(&mut piece).map(|many| {
                piece.truncate(many);
                Bytes::from(std::mem::take(&mut piece))
            });
            let so_far = so_far + read.as_ref().map_or(0, |piece| piece.len() as u64);
            let ends = read.as_ref().is_ok_and(Bytes::is_empty);
            sent(so_far);
            async move { (!ends).then(|| (read.map(Frame::data), (file, so_far))) }
        });
        let mut request = self.http.put(format!("{}{path}", self.base())).timeout(LONGEST);
        if let Some(key) = &self.key {
            request = request.bearer_auth(key.expose_secret());
        }
        let body = reqwest::Body::wrap(StreamBody::new(pieces));
        let answer = request.header("Content-Type", kind).header("Content-Encoding", encoding).body(body).send().await;
        self.read(answer.map_err(|error| self.away(&error))?).await
    }
}
