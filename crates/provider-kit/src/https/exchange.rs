//! Sends one request on one connection and, if there is no response, determines whether it may have been accepted.

use belfry_domain::ReasonCode;
use bytes::{Bytes, BytesMut};
use h2::client::SendRequest;
use h2::{Reason, RecvStream};
use http::header::{CONTENT_LENGTH, HOST, PROXY_AUTHORIZATION};
use http::{HeaderMap, HeaderValue, Method, Request, Uri};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use tokio::time::{Instant, timeout, timeout_at};

use super::connection::{Http1Sender, HttpsConnection, RequestSender};
use super::{HttpsResponse, HttpsSettings};

/// Why a request got no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExchangeError {
    /// The server signalled that it did not process the request.
    Refused,
    /// No byte of the request was written.
    NeverWritten,
    /// The server ended the TLS handshake for this reason, before it read the request.
    ClientRejected(&'static str),
    Unknown(ReasonCode),
}

/// Sends a request. The response headers must arrive by `deadline`.
pub(super) async fn exchange(
    connection: &HttpsConnection,
    request: &Request<Bytes>,
    deadline: Instant,
    settings: &HttpsSettings,
) -> Result<HttpsResponse, ExchangeError> {
    match &connection.sender {
        RequestSender::Http2 { sender, .. } => {
            exchange_http2(connection, sender.clone(), request, (deadline, settings)).await
        }
        RequestSender::Http1 { sender } => {
            let taken_sender = sender.lock().take();
            let mut taken_sender = taken_sender.ok_or(ExchangeError::NeverWritten)?;
            let response = exchange_http1(connection, &mut taken_sender, request, (deadline, settings)).await;
            // Unlike HTTP/2, HTTP/1.1 has no greeting to wait for, so the request may leave before the rejection arrives.
            let response = response
                .map_err(|error| connection.traffic.client_rejection().map_or(error, ExchangeError::ClientRejected))?;
            // An incomplete body leaves the connection in the middle of a response, so it cannot be reused.
            if response.body.is_some() {
                *sender.lock() = Some(taken_sender);
            }
            Ok(response)
        }
    }
}

/// Returns the request without its body, with `Content-Length` set.
fn request_head(request: &Request<Bytes>) -> Request<()> {
    let mut head = Request::new(());
    *head.method_mut() = request.method().clone();
    *head.uri_mut() = request.uri().clone();
    // Reserve capacity for `Content-Length` and `Host` too.
    *head.headers_mut() = HeaderMap::with_capacity(request.headers().len() + 2);
    for (name, value) in request.headers() {
        head.headers_mut().append(name, value.clone());
    }
    if !request.body().is_empty() || matches!(*request.method(), Method::POST | Method::PUT) {
        head.headers_mut().insert(CONTENT_LENGTH, HeaderValue::from(request.body().len()));
    }
    head
}

async fn exchange_http2(
    connection: &HttpsConnection,
    mut sender: SendRequest<Bytes>,
    request: &Request<Bytes>,
    (deadline, settings): (Instant, &HttpsSettings),
) -> Result<HttpsResponse, ExchangeError> {
    let sent_at = Instant::now();
    let body = request.body().clone();
    // An error here means that the connection is closed or accepts no new streams.
    let (response, mut stream) =
        sender.send_request(request_head(request), body.is_empty()).map_err(|_| ExchangeError::NeverWritten)?;
    let stream_id = stream.stream_id().as_u32();
    let send_result = if body.is_empty() { Ok(()) } else { stream.send_data(body, true) };
    if let Err(error) = send_result {
        return Err(classify_stream_error(connection, stream_id, &error).await);
    }
    match timeout_at(deadline, response).await {
        Err(_) => {
            connection.record_timeout(sent_at);
            Err(ExchangeError::Unknown(ReasonCode::TimedOutAfter))
        }
        Ok(Err(error)) => Err(classify_stream_error(connection, stream_id, &error).await),
        Ok(Ok(response)) => {
            let (parts, body) = response.into_parts();
            let body =
                timeout(settings.body_timeout, read_http2_body(body, settings.max_body_bytes)).await.ok().flatten();
            Ok(to_response(parts, body, settings.max_body_bytes))
        }
    }
}

fn to_response(parts: http::response::Parts, body: Option<Bytes>, max_bytes: usize) -> HttpsResponse {
    let is_too_large = body.as_ref().is_some_and(|body| body.len() > max_bytes);
    HttpsResponse { status: parts.status, headers: parts.headers, body: body.filter(|_| !is_too_large), is_too_large }
}

async fn classify_stream_error(connection: &HttpsConnection, stream_id: u32, error: &h2::Error) -> ExchangeError {
    let is_refused = error.is_reset() && error.is_remote() && error.reason() == Some(Reason::REFUSED_STREAM);
    if is_refused || connection.traffic.is_excluded_by_goaway(stream_id) {
        return ExchangeError::Refused;
    }
    if error.is_reset() {
        return ExchangeError::Unknown(ReasonCode::CutAfter);
    }
    // The connection has failed. Wait for its task to end, because until then it may still write buffered frames.
    connection.close_and_wait().await;
    if connection.traffic.is_excluded_by_goaway(stream_id) {
        ExchangeError::Refused
    } else if connection.traffic.was_opened(stream_id) {
        ExchangeError::Unknown(ReasonCode::CutAfter)
    } else {
        ExchangeError::NeverWritten
    }
}

/// Reads the body until it ends or exceeds `max_bytes`. Returns `None` if it is cut off.
async fn read_http2_body(mut body: RecvStream, max_bytes: usize) -> Option<Bytes> {
    let mut buffer = BytesMut::new();
    while let Some(chunk) = body.data().await {
        let chunk = chunk.ok()?;
        buffer.extend_from_slice(&chunk);
        if buffer.len() > max_bytes {
            break;
        }
        // Release flow-control capacity so that the server can send more.
        body.flow_control().release_capacity(chunk.len()).ok()?;
    }
    Some(buffer.freeze())
}

/// Returns the target for an HTTP/1 request line: the path, which is `/` if the URL has none, and the query.
fn origin_form(uri: &Uri) -> Uri {
    uri.path_and_query().filter(|path| path.as_str() != "/").cloned().map_or_else(Uri::default, Uri::from)
}

async fn exchange_http1(
    connection: &HttpsConnection,
    sender: &mut Http1Sender,
    request: &Request<Bytes>,
    (deadline, settings): (Instant, &HttpsSettings),
) -> Result<HttpsResponse, ExchangeError> {
    let (mut parts, ()) = request_head(request).into_parts();
    let host = request.uri().authority().and_then(|host| HeaderValue::from_str(host.as_str()).ok());
    if let Some(host) = host {
        parts.headers.insert(HOST, host);
    }
    match &connection.forwarding_proxy {
        // A proxy needs the whole URL in the request line.
        Some(proxy) => parts.headers.extend(proxy.authorization().map(|login| (PROXY_AUTHORIZATION, login))),
        None => parts.uri = origin_form(request.uri()),
    }
    let request = Request::from_parts(parts, Full::new(request.body().clone()));
    if timeout_at(deadline, sender.ready()).await.ok().is_none_or(|ready| ready.is_err()) {
        return Err(ExchangeError::NeverWritten);
    }
    let bytes_written_before = connection.traffic.bytes_written();
    match timeout_at(deadline, sender.send_request(request)).await {
        Err(_) => Err(ExchangeError::Unknown(ReasonCode::TimedOutAfter)),
        Ok(Err(_)) => {
            connection.close_and_wait().await;
            let was_written = connection.traffic.bytes_written() > bytes_written_before;
            Err(if was_written { ExchangeError::Unknown(ReasonCode::CutAfter) } else { ExchangeError::NeverWritten })
        }
        Ok(Ok(response)) => {
            let (parts, body) = response.into_parts();
            let body =
                timeout(settings.body_timeout, read_http1_body(body, settings.max_body_bytes)).await.ok().flatten();
            Ok(to_response(parts, body, settings.max_body_bytes))
        }
    }
}

/// Reads the body until it ends or exceeds `max_bytes`. Returns `None` if it is cut off.
async fn read_http1_body(mut body: Incoming, max_bytes: usize) -> Option<Bytes> {
    let mut buffer = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let Ok(chunk) = frame.ok()?.into_data() else { continue };
        buffer.extend_from_slice(&chunk);
        if buffer.len() > max_bytes {
            break;
        }
    }
    Some(buffer.freeze())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_request_target_keeps_the_query_of_a_url_without_a_path() {
        for (url, target) in [
            ("https://example.com", "/"),
            ("https://example.com/", "/"),
            ("https://example.com?token=a", "/?token=a"),
            ("https://example.com//hooks?token=a#top", "//hooks?token=a"),
        ] {
            assert_eq!(origin_form(&url.parse().unwrap()).to_string(), target);
        }
    }
}
