//! Coalesces the calls of many tasks into one socket write. The runtime runs a newly woken task first, so the
//! connection would otherwise write each call separately, costing a system call here and a read, a log write and a
//! reply on the server.

use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::runtime::Handle;

/// A stream that yields once before each flushed group of writes, so that ready tasks can add their calls. There is no
/// timer, so a lone call is not delayed.
pub struct CoalescingStream<S> {
    stream: S,
    has_yielded: bool,
}

impl<S> CoalescingStream<S> {
    pub const fn new(stream: S) -> Self {
        Self { stream, has_yielded: false }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for CoalescingStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CoalescingStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if !std::mem::replace(&mut self.has_yielded, true) {
            poll_again_later(context);
            return Poll::Pending;
        }
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flush_result = std::task::ready!(Pin::new(&mut self.stream).poll_flush(context));
        self.has_yielded = false;
        Poll::Ready(flush_result)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

/// Has the task polled again after the tasks that are ready now.
///
/// A task that wakes itself also wakes a parked thread, which costs more than the write. `yield_now` wakes none, but on
/// a busy runtime it would also let tasks go first that become ready later.
fn poll_again_later(context: &mut Context<'_>) {
    let is_deferred = has_parked_thread() && pin!(tokio::task::yield_now()).poll(context).is_pending();
    if !is_deferred {
        context.waker().wake_by_ref();
    }
}

fn has_parked_thread() -> bool {
    Handle::try_current().is_ok_and(|runtime| {
        let metrics = runtime.metrics();
        // The count is odd while the thread is parked.
        (0..metrics.num_workers()).any(|worker| metrics.worker_park_unpark_count(worker) % 2 == 1)
    })
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    #[tokio::test]
    async fn stream_yields_once_per_flush() {
        let mut stream = CoalescingStream::new(Vec::new());
        for _ in 0..2 {
            assert!(futures::poll!(Box::pin(stream.write(b"a"))).is_pending());
            assert!(futures::poll!(Box::pin(stream.write(b"a"))).is_ready());
            assert!(futures::poll!(Box::pin(stream.write(b"b"))).is_ready());
            stream.flush().await.unwrap();
        }
        assert_eq!(stream.stream, b"abab");
    }
}
