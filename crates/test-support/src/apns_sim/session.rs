//! Handles one connection to the APNs simulator.

use std::io;
use std::pin::Pin;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use bytes::{Bytes, BytesMut};
use h2::server::SendResponse;
use h2::{Reason, RecvStream};
use http::{HeaderMap, Request, Response};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio_rustls::server::TlsStream;

use super::{ApnsAction, ApnsRequest, ApnsSimState, EarlyGoaway, TIMEOUT, validation};

/// An HTTP status and Apple's reason code.
type Rejection = (u16, &'static str);

/// A cloneable handle to the TLS stream, so that raw frames can be written, bypassing the HTTP/2 library.
#[derive(Clone)]
struct SharedStream(Arc<Mutex<TlsStream<TcpStream>>>);

impl AsyncRead for SharedStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0.lock().unwrap()).poll_read(cx, buf)
    }
}

impl AsyncWrite for SharedStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.0.lock().unwrap()).poll_write(cx, buf)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0.lock().unwrap()).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0.lock().unwrap()).poll_shutdown(cx)
    }
}

/// Shuts down the stream and waits for the peer to close it. Dropping a connection with unread data would reset it and
/// lose the last bytes written.
pub async fn close_gracefully(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let close = async {
        stream.shutdown().await.ok()?;
        let mut discard_buffer = [0; 4096];
        while stream.read(&mut discard_buffer).await.ok()? > 0 {}
        Some(())
    };
    // Ignore errors and timeouts: it does not matter which side closed first.
    drop(tokio::time::timeout(TIMEOUT, close).await);
}

/// State shared by the requests on one connection.
struct Connection {
    index: usize,
    has_client_cert: bool,
    /// Apple allows only one team per connection.
    team_id: Mutex<Option<String>>,
    disconnect_signal: tokio::sync::Notify,
}

pub async fn run(stream: TlsStream<TcpStream>, state: &Arc<ApnsSimState>, connection_index: usize) {
    let has_client_cert = stream.get_ref().1.peer_certificates().is_some();
    let shared_stream = SharedStream(Arc::new(Mutex::new(stream)));
    let mut builder = h2::server::Builder::new();
    builder.max_concurrent_streams(state.options.max_streams);
    let Ok(mut http2) = builder.handshake::<_, Bytes>(shared_stream.clone()).await else { return };
    if let Some(goaway) = state.options.early_goaway.filter(|_| connection_index == 0) {
        return send_early_goaway(http2, shared_stream, state, goaway).await;
    }
    let connection = Arc::new(Connection {
        index: connection_index,
        has_client_cert,
        team_id: Mutex::default(),
        disconnect_signal: tokio::sync::Notify::new(),
    });
    let (mut freeze_signal, mut close_signal) = (state.freeze_signal.subscribe(), state.close_signal.subscribe());
    let mut handlers = JoinSet::new();
    let mut request_count = 0;
    loop {
        tokio::select! {
            incoming = http2.accept() => {
                let Some(Ok((request, responder))) = incoming else { return };
                request_count += 1;
                if Some(request_count) == state.options.goaway_every {
                    http2.graceful_shutdown();
                }
                handlers.spawn(handle_request(request, responder, state.clone(), connection.clone()));
            }
            Some(_) = handlers.join_next() => {}
            Ok(()) = freeze_signal.changed() => std::future::pending().await,
            Ok(()) = close_signal.changed() => {
                drop(http2);
                return close_gracefully(shared_stream).await;
            }
            () = connection.disconnect_signal.notified() => return,
        }
    }
}

/// Reads requests without answering them, then sends a GOAWAY naming the last accepted one. The frame is built manually
/// because the library always names the last stream it read.
async fn send_early_goaway(
    mut http2: h2::server::Connection<SharedStream, Bytes>,
    mut stream: SharedStream,
    state: &Arc<ApnsSimState>,
    goaway_config: EarlyGoaway,
) {
    let mut open_requests = Vec::new();
    let mut last_stream_id = 0;
    while open_requests.len() < goaway_config.requests_to_read {
        let Some(Ok((request, responder))) = http2.accept().await else { return };
        if open_requests.len() < goaway_config.requests_to_process {
            last_stream_id = responder.stream_id().as_u32();
        }
        open_requests.push((request, responder));
    }
    let mut unprocessed_requests = Vec::new();
    let mut readers = JoinSet::new();
    let responders: Vec<_> = open_requests
        .into_iter()
        .enumerate()
        .map(|(index, (request, responder))| {
            readers.spawn(async move { (index, read_request(request).await) });
            responder
        })
        .collect();
    while !readers.is_empty() {
        tokio::select! {
            Some(join_result) = readers.join_next() => {
                let (index, push) = join_result.unwrap();
                let Some(push) = push else { return };
                if index < goaway_config.requests_to_process {
                    record_request(state, &push, 0, None, true);
                } else {
                    state.log.send_modify(|log| log.unprocessed_count += 1);
                }
            }
            extra_request = http2.accept() => {
                let Some(Ok(extra_request)) = extra_request else { return };
                state.log.send_modify(|log| log.unprocessed_count += 1);
                unprocessed_requests.push(extra_request);
            }
        }
    }
    drop((http2, responders, unprocessed_requests));
    // HTTP/2 frame header: length 8, type 7 (GOAWAY), no flags, stream 0. The last stream id and error code follow.
    let mut goaway_frame = vec![0, 0, 8, 7, 0, 0, 0, 0, 0];
    goaway_frame.extend(last_stream_id.to_be_bytes());
    goaway_frame.extend(0_u32.to_be_bytes());
    if stream.write_all(&goaway_frame).await.is_ok() {
        close_gracefully(stream).await;
    }
}

/// A request that was read in full.
struct IncomingPush {
    token: Result<String, Rejection>,
    headers: HeaderMap,
    body: Bytes,
}

async fn read_request(request: Request<RecvStream>) -> Option<IncomingPush> {
    let token = validation::parse_device_token(&request);
    let (parts, mut body_stream) = request.into_parts();
    let mut body = BytesMut::new();
    while let Some(chunk) = body_stream.data().await {
        let chunk = chunk.ok()?;
        body_stream.flow_control().release_capacity(chunk.len()).ok()?;
        assert!(body.len() + chunk.len() <= 64 * 1024, "the push body exceeds 64 KiB");
        body.extend_from_slice(&chunk);
    }
    Some(IncomingPush { token, headers: parts.headers, body: body.freeze() })
}

fn record_request(
    state: &ApnsSimState,
    push: &IncomingPush,
    connection_index: usize,
    rejection: Option<Rejection>,
    is_accepted: bool,
) {
    if is_accepted {
        state.accepted_count.fetch_add(1, Ordering::SeqCst);
    }
    if state.options.count_only {
        return;
    }
    let headers = push
        .headers
        .iter()
        .map(|(name, value)| (name.as_str().to_owned(), String::from_utf8_lossy(value.as_bytes()).into_owned()));
    let recorded_request = ApnsRequest {
        token: push.token.clone().unwrap_or_default(),
        headers: headers.collect(),
        body: push.body.clone(),
        connection_index,
        rejection,
        accepted: is_accepted,
    };
    state.log.send_modify(|log| log.requests.push(recorded_request));
}

async fn handle_request(
    request: Request<RecvStream>,
    responder: SendResponse<Bytes>,
    state: Arc<ApnsSimState>,
    connection: Arc<Connection>,
) {
    // A request that the client abandoned part-way has no effect.
    let Some(push) = read_request(request).await else { return };
    if let Err((status, reason)) = validate(&push, &state, &connection) {
        record_request(&state, &push, connection.index, Some((status, reason)), false);
        return send_response(responder, &push, status, Some(format!(r#"{{"reason":"{reason}"}}"#)), None);
    }
    let token = push.token.clone().unwrap_or_default();
    let queued_action = state.next_actions.lock().unwrap().pop_front();
    let action = queued_action.or_else(|| state.token_actions.lock().unwrap().get(&token).cloned());
    match action {
        None => {
            record_request(&state, &push, connection.index, None, true);
            send_response(responder, &push, 200, None, None);
        }
        Some(action) => perform_action(action, responder, &push, &state, &connection).await,
    }
}

fn validate(push: &IncomingPush, state: &ApnsSimState, connection: &Connection) -> Result<(), Rejection> {
    push.token.clone()?;
    if state.options.count_only {
        return Ok(());
    }
    let headers = validation::parse_headers(&push.headers)?;
    if !connection.has_client_cert {
        let authorization = headers.get("authorization").map(String::as_str);
        let team = state.token_validator.lock().unwrap().check(authorization, state.now_secs.load(Ordering::SeqCst))?;
        if connection.team_id.lock().unwrap().get_or_insert_with(|| team.clone()) != &team {
            return Err((403, "Forbidden"));
        }
    }
    validation::validate_request(&headers, &push.body, &state.options.topics)
}

fn send_response(
    mut responder: SendResponse<Bytes>,
    push: &IncomingPush,
    status: u16,
    body: Option<String>,
    retry_after: Option<String>,
) {
    let response = response_head(push, status, retry_after);
    let Ok(mut stream) = responder.send_response(response, body.is_none()) else { return };
    // A send error only means that the client has disconnected.
    if let Some(body) = body
        && stream.send_data(Bytes::from(body), true).is_err()
    {}
}

fn response_head(push: &IncomingPush, status: u16, retry_after: Option<String>) -> Response<()> {
    let mut response = Response::builder().status(status);
    if let Some(id) = push.headers.get("apns-id") {
        response = response.header("apns-id", id);
    }
    if let Some(delay) = retry_after {
        response = response.header("retry-after", delay);
    }
    response.body(()).unwrap()
}

async fn perform_action(
    action: ApnsAction,
    mut responder: SendResponse<Bytes>,
    push: &IncomingPush,
    state: &ApnsSimState,
    connection: &Connection,
) {
    let is_accepted = match &action {
        ApnsAction::RefuseStream => {
            state.log.send_modify(|log| log.unprocessed_count += 1);
            return responder.send_reset(Reason::REFUSED_STREAM);
        }
        ApnsAction::Respond { status, .. } => *status == 200,
        _ => true,
    };
    record_request(state, push, connection.index, None, is_accepted);
    match action {
        ApnsAction::RefuseStream => {}
        ApnsAction::Respond { status, body, retry_after } => {
            send_response(responder, push, status, Some(body).filter(|body| !body.is_empty()), retry_after);
        }
        ApnsAction::Hang => std::future::pending().await,
        ApnsAction::StalledBody(status) => {
            let Ok(mut stream) = responder.send_response(response_head(push, status, None), false) else { return };
            if stream.send_data(Bytes::from_static(br#"{"reason":"Unreg"#), false).is_ok() {
                std::future::pending().await
            }
        }
        ApnsAction::EndlessBody(status) => send_endless_body(responder, response_head(push, status, None)).await,
        ApnsAction::Reset => responder.send_reset(Reason::INTERNAL_ERROR),
        ApnsAction::Disconnect => connection.disconnect_signal.notify_one(),
        ApnsAction::RespondOnRelease => {
            state.release_signal.notified().await;
            send_response(responder, push, 200, None, None);
        }
    }
}

/// Streams a body until the client stops reading it.
async fn send_endless_body(mut responder: SendResponse<Bytes>, head: Response<()>) {
    let Ok(mut stream) = responder.send_response(head, false) else { return };
    let padding = Bytes::from(vec![b' '; 4096]);
    loop {
        stream.reserve_capacity(padding.len());
        let capacity = std::future::poll_fn(|cx| stream.poll_capacity(cx)).await;
        let Some(Ok(capacity)) = capacity else { return };
        if stream.send_data(padding.slice(..capacity.min(padding.len())), false).is_err() {
            return;
        }
    }
}
