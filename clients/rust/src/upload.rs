//! Uploads, streamed so that memory use does not depend on their size.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::{Body, Frame};
use tokio::io::{AsyncRead, ReadBuf};

use crate::{Answer, Client, Error, Request};

const CHUNK_BYTES: usize = 64 * 1024;

impl Client {
    /// Sends `request` with the contents of `reader` as its body, such as a broadcast's audience. Set its
    /// `Content-Type` with [`Request::header`]. `on_progress` receives the number of bytes read so far.
    ///
    /// A stream cannot be repeated, so there is one attempt. The response may have any status: see [`Answer::problem`].
    ///
    /// # Errors
    /// The request is invalid, `reader` fails, or no complete response arrives.
    pub async fn upload(
        &self,
        request: &Request,
        reader: impl AsyncRead + Unpin + Send + Sync + 'static,
        on_progress: impl FnMut(u64) + Unpin + Send + Sync + 'static,
    ) -> Result<Answer, Error> {
        let body = ReaderBody { reader, on_progress, buffer: vec![0; CHUNK_BYTES], bytes_read: 0 };
        let builder = self.prepare(&self.start_region, request)?.body(reqwest::Body::wrap(body));
        Answer::receive(builder, &self.start_region).await.inspect(|answer| self.warnings.report(answer))
    }
}

struct ReaderBody<R, F> {
    reader: R,
    on_progress: F,
    buffer: Vec<u8>,
    bytes_read: u64,
}

impl<R: AsyncRead + Unpin, F: FnMut(u64) + Unpin> Body for ReaderBody<R, F> {
    type Data = Bytes;
    type Error = std::io::Error;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<std::io::Result<Frame<Bytes>>>> {
        let body = self.get_mut();
        let mut buffer = ReadBuf::new(&mut body.buffer);
        ready!(Pin::new(&mut body.reader).poll_read(context, &mut buffer))?;
        let chunk = Bytes::copy_from_slice(buffer.filled());
        body.bytes_read += chunk.len() as u64;
        (body.on_progress)(body.bytes_read);
        Poll::Ready((!chunk.is_empty()).then(|| Ok(Frame::data(chunk))))
    }
}
