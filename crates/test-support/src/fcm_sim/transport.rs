//! The FCM simulator's transport: TLS, with HTTP/2 or HTTP/1.1 chosen by ALPN.

use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderMap, Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full, StreamBody};
use hyper::body::Frame;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use rustls::pki_types::PrivateKeyDer;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

use super::FcmService;

/// A request that was read in full.
pub struct FcmRequest {
    pub method: String,
    pub path: String,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl FcmRequest {
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }
}

/// A response of the simulator.
pub struct Reply {
    pub status: u16,
    pub headers: Vec<(&'static str, String)>,
    pub body: Body,
}

#[derive(Clone, Debug)]
pub enum Body {
    Complete(String),
    /// Sends the headers, then stalls.
    Stalled,
    /// A body that never ends.
    Endless,
}

/// Returns a TLS acceptor with a loopback certificate, and the issuing CA certificate as PEM.
pub fn tls_acceptor(alpn: &[&str]) -> (TlsAcceptor, String) {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    // The CA needs a distinct name: OpenSSL treats a certificate with the same name as its issuer as self-signed.
    params.distinguished_name.push(DnType::CommonName, "Simulator test CA");
    // Python checks certificates strictly: a CA must state its key's usage, and a leaf must identify its issuer's key.
    params.key_usages.push(KeyUsagePurpose::KeyCertSign);
    let key = KeyPair::generate().unwrap();
    let ca_pem = params.self_signed(&key).unwrap().pem();
    let issuer = Issuer::new(params, key);
    let key = KeyPair::generate().unwrap();
    let names = ["127.0.0.1".to_owned(), "localhost".to_owned()];
    let mut params = CertificateParams::new(names).unwrap();
    params.use_authority_key_identifier_extension = true;
    let leaf = params.signed_by(&key, &issuer).unwrap();
    let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    let mut config = rustls::ServerConfig::builder_with_provider(Arc::new(belfry_core::tls::crypto_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![leaf.der().clone()], key)
        .unwrap();
    config.alpn_protocols = alpn.iter().map(|name| name.as_bytes().to_vec()).collect();
    (TlsAcceptor::from(Arc::new(config)), ca_pem)
}

/// Accepts connections. Dropping the future closes all of them.
pub async fn accept_connections(listener: TcpListener, tls: TlsAcceptor, simulator: Arc<FcmService>) {
    let mut connections = JoinSet::new();
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        while connections.try_join_next().is_some() {}
        connections.spawn(serve_connection(stream, tls.clone(), simulator.clone()));
    }
}

async fn serve_connection(stream: TcpStream, tls: TlsAcceptor, simulator: Arc<FcmService>) {
    // Ignore clients that distrust the certificate or disconnect.
    let Ok(stream) = tls.accept(stream).await else { return };
    simulator.log.send_modify(|log| log.connection_count += 1);
    if stream.get_ref().1.alpn_protocol() == Some(b"h2") {
        serve_http2(stream, simulator).await;
    } else {
        serve_http1(stream, simulator).await;
    }
}

type Stream = tokio_rustls::server::TlsStream<TcpStream>;

async fn serve_http1(stream: Stream, simulator: Arc<FcmService>) {
    let service = service_fn(|request: Request<hyper::body::Incoming>| {
        let simulator = simulator.clone();
        async move {
            let (parts, body) = request.into_parts();
            let body = body.collect().await.map(http_body_util::Collected::to_bytes).unwrap_or_default();
            let reply = simulator.handle(&to_request(parts, body)).await;
            let response = response_head(&reply);
            Ok::<_, Infallible>(response.map(|()| to_http_body(reply.body)))
        }
    });
    let serve_result = hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
    drop(serve_result);
}

fn to_http_body(body: Body) -> UnsyncBoxBody<Bytes, Infallible> {
    let padding_frame = || Ok(Frame::data(Bytes::from_static(&[b' '; 8192])));
    match body {
        Body::Complete(text) => Full::new(Bytes::from(text)).boxed_unsync(),
        Body::Stalled => StreamBody::new(futures::stream::pending()).boxed_unsync(),
        Body::Endless => StreamBody::new(futures::stream::repeat_with(padding_frame)).boxed_unsync(),
    }
}

async fn serve_http2(stream: Stream, simulator: Arc<FcmService>) {
    let Ok(mut connection) = h2::server::handshake(stream).await else { return };
    let mut streams = JoinSet::new();
    while let Some(Ok((request, responder))) = connection.accept().await {
        while streams.try_join_next().is_some() {}
        streams.spawn(serve_stream(request, responder, simulator.clone()));
    }
}

async fn serve_stream(
    request: Request<h2::RecvStream>,
    mut responder: h2::server::SendResponse<Bytes>,
    simulator: Arc<FcmService>,
) -> Option<()> {
    let (parts, mut stream) = request.into_parts();
    let mut body = Vec::new();
    while let Some(chunk) = stream.data().await {
        let chunk = chunk.ok()?;
        stream.flow_control().release_capacity(chunk.len()).ok()?;
        body.extend_from_slice(&chunk);
    }
    let reply = simulator.handle(&to_request(parts, body.into())).await;
    let mut send_stream = responder.send_response(response_head(&reply), false).ok()?;
    match reply.body {
        Body::Complete(text) => send_stream.send_data(Bytes::from(text), true).ok(),
        Body::Stalled => pending().await,
        Body::Endless => loop {
            send_stream.reserve_capacity(8192);
            let capacity = poll_fn(|context| send_stream.poll_capacity(context)).await?.ok()?;
            send_stream.send_data(Bytes::from(vec![b' '; capacity]), false).ok()?;
        },
    }
}

fn to_request(parts: http::request::Parts, body: Bytes) -> FcmRequest {
    FcmRequest {
        method: parts.method.to_string(),
        path: parts.uri.path_and_query().map(ToString::to_string).unwrap_or_default(),
        headers: parts.headers,
        body,
    }
}

fn response_head(reply: &Reply) -> Response<()> {
    let mut response = Response::builder().status(reply.status);
    for (name, value) in &reply.headers {
        response = response.header(*name, value);
    }
    response.body(()).unwrap()
}
