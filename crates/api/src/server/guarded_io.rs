//! A connection wrapper that times out if a request head arrives too slowly or the client stops reading.

use std::future::Future as _;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep, sleep_until};

/// Request progress on one connection. Updated by the service and read by [`GuardedIo`].
#[derive(Debug, Default)]
pub struct RequestTracker {
    /// Number of request heads that have been fully read.
    started_count: AtomicU64,
    /// Whether a request is being handled. Incoming bytes are then its body, which has its own deadline.
    in_flight: AtomicBool,
}

/// Marks a request as in flight until dropped.
pub struct InFlightGuard(Arc<RequestTracker>);

impl InFlightGuard {
    #[must_use]
    pub fn begin(tracker: &Arc<RequestTracker>) -> Self {
        tracker.started_count.fetch_add(1, Ordering::Relaxed);
        tracker.in_flight.store(true, Ordering::Relaxed);
        Self(Arc::clone(tracker))
    }
}

impl RequestTracker {
    /// Whether a request is being handled.
    #[must_use]
    pub fn is_in_flight(&self) -> bool {
        self.in_flight.load(Ordering::Relaxed)
    }
}

impl Drop for InFlightGuard {
    fn drop(&mut self) {
        self.0.in_flight.store(false, Ordering::Relaxed);
    }
}

/// A stream with timeouts for reading a request head and for writing a response.
pub struct GuardedIo<S> {
    stream: S,
    tracker: Arc<RequestTracker>,
    /// The tracker's `started_count` at the previous read. A change means that a request head is complete.
    last_started_count: u64,
    /// Set while a request head is being received.
    head_deadline: Option<Instant>,
    /// Created only if the head has to be waited for. Most arrive in one read.
    head_timer: Option<Pin<Box<Sleep>>>,
    head_timeout: Duration,
    /// Runs while the client is not reading.
    write_timer: Option<Pin<Box<Sleep>>>,
    write_timeout: Duration,
}

impl<S> GuardedIo<S> {
    /// Wraps `stream`. The timeout for the first request head starts immediately.
    #[must_use]
    pub fn new(stream: S, tracker: Arc<RequestTracker>, head_timeout: Duration, write_timeout: Duration) -> Self {
        let head_deadline = Some(Instant::now() + head_timeout);
        Self {
            stream,
            tracker,
            last_started_count: 0,
            head_deadline,
            head_timer: None,
            head_timeout,
            write_timer: None,
            write_timeout,
        }
    }

    fn apply_write_timeout<T>(&mut self, cx: &mut Context<'_>, poll: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if poll.is_ready() {
            self.write_timer = None;
            return poll;
        }
        let timer = self.write_timer.get_or_insert_with(|| Box::pin(sleep(self.write_timeout)));
        ready!(timer.as_mut().poll(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for GuardedIo<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let started_count = this.tracker.started_count.load(Ordering::Relaxed);
        if started_count != this.last_started_count {
            this.last_started_count = started_count;
            this.head_deadline = None;
            this.head_timer = None;
        }
        let filled_before = buf.filled().len();
        let poll = Pin::new(&mut this.stream).poll_read(cx, buf);
        if buf.filled().len() > filled_before {
            if this.head_deadline.is_none() && !this.tracker.in_flight.load(Ordering::Relaxed) {
                this.head_deadline = Some(Instant::now() + this.head_timeout);
            }
            return poll;
        }
        if let (Poll::Pending, Some(deadline)) = (&poll, this.head_deadline) {
            let timer = this.head_timer.get_or_insert_with(|| Box::pin(sleep_until(deadline)));
            ready!(timer.as_mut().poll(cx));
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        poll
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for GuardedIo<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let poll = Pin::new(&mut this.stream).poll_write(cx, bytes);
        this.apply_write_timeout(cx, poll)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let poll = Pin::new(&mut this.stream).poll_flush(cx);
        this.apply_write_timeout(cx, poll)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let poll = Pin::new(&mut this.stream).poll_write_vectored(cx, slices);
        this.apply_write_timeout(cx, poll)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
