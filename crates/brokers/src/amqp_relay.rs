//! A sanitising relay between lapin and the broker. AMQP lets a publisher put any bytes into names and properties (such
//! as a binary UUID as `correlation_id`). lapin closes the connection on invalid UTF-8 or deep nesting, and the same
//! message is redelivered first after each reconnect. lapin accepts only a socket, not an arbitrary stream, so it
//! connects to this relay on loopback, which sanitises such parts. Lengths and bodies are unchanged.
//!
//! The relay works around lapin 4.13. Delete it once lapin tolerates such properties.

use std::io;
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader, BufWriter};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;

const MAX_FRAME_BYTES: usize = 16 << 20;

/// Returns a loopback port that accepts one connection, and a task that relays the connection until it is dropped.
pub(super) async fn start_relay(
    host: &str,
    port: u16,
    tls_config: Option<rustls::ClientConfig>,
) -> io::Result<(u16, JoinSet<io::Result<()>>)> {
    let host = host.trim_matches(['[', ']']);
    let (broker, listener, mut relay_task) =
        (TcpStream::connect((host, port)).await?, TcpListener::bind("127.0.0.1:0").await?, JoinSet::new());
    broker.set_nodelay(true)?;
    let port = listener.local_addr()?.port();
    match tls_config {
        Some(tls_config) => relay_task.spawn(run_relay(
            listener,
            TlsConnector::from(Arc::new(tls_config))
                .connect(host.to_owned().try_into().map_err(io::Error::other)?, broker)
                .await?,
        )),
        None => relay_task.spawn(run_relay(listener, broker)),
    };
    Ok((port, relay_task))
}

async fn run_relay(listener: TcpListener, broker: impl AsyncRead + AsyncWrite) -> io::Result<()> {
    let (mut client, _) = listener.accept().await?;
    drop(listener);
    client.set_nodelay(true)?;
    let ((mut from_client, to_client), (from_broker, mut to_broker)) = (client.split(), tokio::io::split(broker));
    let (mut from_broker, mut to_client) =
        (BufReader::with_capacity(1 << 16, from_broker), BufWriter::with_capacity(1 << 16, to_client));
    let forward_to_client = async {
        loop {
            let mut header = [0; 7];
            from_broker.read_exact(&mut header).await?;
            let [frame_type, _, _, size @ ..] = header;
            let size @ ..MAX_FRAME_BYTES = u32::from_be_bytes(size) as usize else {
                return Err(io::ErrorKind::InvalidData.into());
            };
            let mut payload = vec![0; size + 1];
            from_broker.read_exact(&mut payload).await?;
            sanitize_frame(frame_type, FrameCursor(&mut payload));
            to_client.write_all(&header).await?;
            to_client.write_all(&payload).await?;
            if from_broker.buffer().is_empty() {
                to_client.flush().await?;
            }
        }
    };
    tokio::select! {
        biased;
        result = tokio::io::copy(&mut from_client, &mut to_broker) => result.map(drop),
        result = forward_to_client => result,
    }
}

/// The unread remainder of a frame.
struct FrameCursor<'a>(&'a mut [u8]);

impl<'a> FrameCursor<'a> {
    fn take(&mut self, byte_count: usize) -> Option<&'a mut [u8]> {
        self.0.split_off_mut(..byte_count)
    }

    fn read_uint(&mut self, byte_count: usize) -> Option<usize> {
        Some(self.take(byte_count)?.iter().fold(0, |value, byte| value << 8 | usize::from(*byte)))
    }

    fn sanitize_short_string(&mut self) -> Option<()> {
        let text = self.read_uint(1).and_then(|text_len| self.take(text_len))?;
        if str::from_utf8(text).is_err() {
            text.fill(b'?');
        }
        Some(())
    }

    /// Sanitises a field table, using RabbitMQ's type tags. Nested values are retagged as plain bytes, since no
    /// CloudEvents attribute is nested.
    fn sanitize_table(&mut self) -> Option<()> {
        let mut fields = FrameCursor(self.read_uint(4).and_then(|table_len| self.take(table_len))?);
        while !fields.0.is_empty() {
            fields.sanitize_short_string()?;
            let type_tag = fields.take(1)?.first_mut()?;
            if b"AF".contains(type_tag) {
                *type_tag = b'x';
            }
            let value_len = match *type_tag {
                b'V' => 0,
                b't' | b'b' | b'B' => 1,
                b's' | b'u' | b'U' => 2,
                b'I' | b'i' | b'f' => 4,
                b'D' => 5,
                b'S' | b'x' => fields.read_uint(4)?,
                _ => 8,
            };
            fields.take(value_len)?;
        }
        Some(())
    }
}

/// Sanitises a `basic.deliver` or content header frame in place (AMQP 0-9-1, 4.2.4 and 4.2.6.1).
fn sanitize_frame(frame_type: u8, mut frame: FrameCursor<'_>) -> Option<()> {
    const BASIC_DELIVER: usize = 60 << 16 | 60;
    // In the layout string, `s` is a short string, `t` is a table, and a digit is a field of that many bytes. The
    // highest flag bit marks the first field as present.
    let (field_layout, presence_flags) = match (frame_type, frame.read_uint(4)?) {
        (1, BASIC_DELIVER) => ("s9ss", usize::MAX),
        (2, _) => ("sst11ssss8ssss", frame.take(8).and_then(|_| frame.read_uint(2))?),
        _ => return None,
    };
    field_layout.bytes().enumerate().filter(|(index, _)| presence_flags & 0x8000 >> index != 0).try_for_each(
        |(_, field)| match field {
            b's' => frame.sanitize_short_string(),
            b't' => frame.sanitize_table(),
            digit => frame.take((digit - b'0').into()).map(drop),
        },
    )
}
