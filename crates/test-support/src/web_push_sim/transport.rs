//! The push service's transport: TLS, HTTP/2 and HTTP/1.1.

use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures::stream;
use h2::SendStream;
use h2::server::SendResponse;
use http::{Request, Response};
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt as _, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::{AlpnProtocol, Reply, Service};

const BODY_CHUNK: &[u8] = &[b'x'; 1024];

/// Returns the root certificate as PEM and the matching TLS acceptor.
pub(super) fn build_tls_acceptor(protocol: AlpnProtocol) -> (String, TlsAcceptor) {
    let certified_key = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned(), "localhost".to_owned()]).unwrap();
    let key = rustls::pki_types::PrivateKeyDer::try_from(certified_key.signing_key.serialize_der()).unwrap();
    let mut config = rustls::ServerConfig::builder_with_provider(Arc::new(belfry_core::tls::crypto_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certified_key.cert.der().clone()], key)
        .unwrap();
    config.alpn_protocols = match protocol {
        AlpnProtocol::Http2 => vec![b"h2".to_vec()],
        AlpnProtocol::Http1 => vec![b"http/1.1".to_vec()],
    };
    (certified_key.cert.pem(), TlsAcceptor::from(Arc::new(config)))
}

/// Accepts connections. Dropping the future closes all of them.
pub(super) async fn serve(listener: TcpListener, acceptor: TlsAcceptor, service: Arc<Service>) {
    let mut connections = JoinSet::new();
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        service.lock_state().connection_count += 1;
        connections.spawn(serve_connection(stream, acceptor.clone(), service.clone()));
    }
}

async fn serve_connection(stream: TcpStream, acceptor: TlsAcceptor, service: Arc<Service>) {
    // The client may disconnect at any point.
    let Ok(stream) = acceptor.accept(stream).await else { return };
    if stream.get_ref().1.alpn_protocol() == Some(b"h2") {
        serve_http2(stream, service).await;
    } else {
        let handler = service_fn(move |request| serve_http1(request, service.clone()));
        let connection = hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), handler);
        drop(connection.await);
    }
}

async fn serve_http2(stream: TlsStream<TcpStream>, service: Arc<Service>) {
    let Ok(mut connection) = h2::server::handshake(stream).await else { return };
    let mut streams = JoinSet::new();
    while let Some(Ok((request, respond))) = connection.accept().await {
        streams.spawn(serve_http2_stream(request, respond, service.clone()));
    }
}

async fn serve_http2_stream(request: Request<h2::RecvStream>, mut respond: SendResponse<Bytes>, service: Arc<Service>) {
    let (head, mut body) = request.into_parts();
    let mut full_body = BytesMut::new();
    while let Some(chunk) = body.data().await {
        let Ok(chunk) = chunk else { return };
        full_body.extend_from_slice(&chunk);
        body.flow_control().release_capacity(chunk.len()).unwrap();
    }
    let Some(reply) = service.handle(&head, &full_body.freeze()) else { return pending().await };
    let head = build_response(&reply, ());
    match &reply.body {
        Some(body) => {
            let Ok(mut stream) = respond.send_response(head, body.is_empty()) else { return };
            if !body.is_empty() {
                drop(stream.send_data(Bytes::from(body.clone()), true));
            }
        }
        None => {
            let Ok(stream) = respond.send_response(head, false) else { return };
            send_endless_body(stream).await;
        }
    }
}

/// Streams a body until the client stops reading it.
async fn send_endless_body(mut stream: SendStream<Bytes>) {
    loop {
        stream.reserve_capacity(BODY_CHUNK.len());
        let capacity = poll_fn(|context| stream.poll_capacity(context)).await;
        let Some(Ok(capacity)) = capacity else { return };
        if stream.send_data(Bytes::from_static(&BODY_CHUNK[..capacity.min(BODY_CHUNK.len())]), false).is_err() {
            return;
        }
    }
}

async fn serve_http1(
    request: Request<Incoming>,
    service: Arc<Service>,
) -> Result<Response<BoxBody<Bytes, Infallible>>, hyper::Error> {
    let (head, body) = request.into_parts();
    let full_body = body.collect().await?.to_bytes();
    let Some(reply) = service.handle(&head, &full_body) else { return pending().await };
    let body = match &reply.body {
        Some(body) => Full::new(Bytes::from(body.clone())).boxed(),
        None => StreamBody::new(stream::repeat_with(|| Ok(Frame::data(Bytes::from_static(BODY_CHUNK))))).boxed(),
    };
    Ok(build_response(&reply, body))
}

fn build_response<B>(reply: &Reply, body: B) -> Response<B> {
    let mut response = Response::builder().status(reply.status);
    for (name, value) in &reply.headers {
        response = response.header(*name, value);
    }
    response.body(body).unwrap()
}
