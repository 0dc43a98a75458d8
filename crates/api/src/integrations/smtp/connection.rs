//! Line-based SMTP input and output with size limits.

use std::io;
use std::sync::Arc;

use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use crate::request::body::MAX_BODY_WITH_ATTACHMENTS_BYTES;
use crate::state::body_budget::ReceiveReservation;

/// Maximum length of a command line, in bytes. Longer lines within an email are read in pieces.
const MAX_LINE_BYTES: u64 = 4096;

trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Stream for T {}

pub(super) struct SmtpConnection(BufReader<Box<dyn Stream>>);

/// The result of reading an email after DATA. A rejected email is still read to its end, because the client reads no
/// reply until it has sent everything.
pub(super) enum DataResult {
    /// The email and its reservation in the memory budget for request bodies.
    Email(Vec<u8>, ReceiveReservation),
    TooLarge,
    /// The memory budget for request bodies is exhausted.
    NoCapacity,
}

impl SmtpConnection {
    pub fn new(stream: TcpStream) -> Self {
        // Ignore a failure to set `TCP_NODELAY`: it only makes replies slower.
        stream.set_nodelay(true).ok();
        Self(BufReader::new(Box::new(stream)))
    }

    /// Performs the TLS handshake. Any plaintext buffered after STARTTLS is discarded, because a man in the middle
    /// could have injected it.
    pub async fn upgrade_to_tls(self, config: Arc<rustls::ServerConfig>) -> io::Result<Self> {
        let stream = tokio_rustls::TlsAcceptor::from(config).accept(self.0.into_inner()).await?;
        Ok(Self(BufReader::new(Box::new(stream))))
    }

    pub async fn write_reply(&mut self, reply: &str) -> io::Result<()> {
        self.0.write_all(format!("{reply}\r\n").as_bytes()).await?;
        self.0.flush().await
    }

    pub async fn close(&mut self) -> io::Result<()> {
        self.0.shutdown().await
    }

    /// Reads one line including its line ending. A line that is too long is truncated and has no line ending.
    pub async fn read_line(&mut self) -> io::Result<Vec<u8>> {
        let mut line = Vec::new();
        match (&mut self.0).take(MAX_LINE_BYTES).read_until(b'\n', &mut line).await? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(line),
        }
    }

    /// Reads an email up to CR LF . CR LF, the only accepted terminator. Treating a bare line feed as a line ending
    /// here would let an email's text become a second email ("SMTP smuggling").
    pub async fn read_email(&mut self, reservation: ReceiveReservation) -> io::Result<DataResult> {
        let (mut result, mut last_two_bytes) = (DataResult::Email(Vec::new(), reservation), *b"\r\n");
        loop {
            let line = self.read_line().await?;
            let at_line_start = last_two_bytes == *b"\r\n";
            if at_line_start && line == b".\r\n" {
                return Ok(result);
            }
            last_two_bytes = line.last_chunk().copied().unwrap_or([last_two_bytes[1], line[0]]);
            let DataResult::Email(bytes, reservation) = &mut result else { continue };
            bytes.extend_from_slice(line.strip_prefix(b".").filter(|_| at_line_start).unwrap_or(&line));
            if bytes.len() > MAX_BODY_WITH_ATTACHMENTS_BYTES {
                result = DataResult::TooLarge;
            } else if reservation.grow_to(bytes.len()).is_err() {
                result = DataResult::NoCapacity;
            }
        }
    }
}
