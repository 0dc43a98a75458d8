//! A mock of APNs over TLS and HTTP/2. It accepts every push at once, and checks that each person gets their own, once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

use anyhow::{Result, ensure};
use bytes::Bytes;
use h2::RecvStream;
use h2::server::SendResponse;
use http::{Request, Response};
use rustls::pki_types::PrivatePkcs8KeyDer;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

use crate::sampling::wait_for_count;

pub(super) const APP: &str = "com.example.shop";
const MAX_STREAMS: u32 = 1_000;
const WINDOW_BYTES: u32 = 1 << 20;

/// Returns the token of a person's device. Numbers beyond the audience are for login codes.
pub(super) fn device_token(number: usize) -> String {
    format!("{number:064x}")
}

pub(super) fn person_name(number: usize) -> String {
    format!("Ann {number} Lee")
}

struct Arrivals {
    /// Whether each person has had a push with their name.
    is_greeted: Vec<AtomicBool>,
    push_count: AtomicUsize,
    last_code: watch::Sender<Instant>,
}

pub(super) struct ApnsSink {
    pub port: u16,
    pub certificate: rcgen::Certificate,
    arrivals: Arc<Arrivals>,
    /// Stops the server when dropped.
    _server: JoinSet<Result<()>>,
}

impl ApnsSink {
    pub(super) async fn start(audience_size: usize) -> Result<Self> {
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
        let key = PrivatePkcs8KeyDer::from(identity.signing_key.serialize_der());
        #[expect(deprecated, reason = "the same cryptography as the server")]
        let mut config = rustls::ServerConfig::builder_with_provider(rustls::crypto::ring::default_provider().into())
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(vec![identity.cert.der().clone()], key.into())?;
        config.alpn_protocols = vec![b"h2".to_vec()];
        let arrivals = Arc::new(Arrivals {
            is_greeted: std::iter::repeat_with(AtomicBool::default).take(audience_size).collect(),
            push_count: AtomicUsize::new(0),
            last_code: watch::Sender::new(Instant::now()),
        });
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let port = listener.local_addr()?.port();
        let mut server = JoinSet::new();
        server.spawn(listen(listener, Arc::new(config).into(), arrivals.clone()));
        Ok(Self { port, certificate: identity.cert, arrivals, _server: server })
    }

    pub(super) fn audience_size(&self) -> usize {
        self.arrivals.is_greeted.len()
    }

    pub(super) fn watch_codes(&self) -> watch::Receiver<Instant> {
        self.arrivals.last_code.subscribe()
    }

    pub(super) async fn wait_for_everyone(&self) -> Result<()> {
        let size = self.audience_size();
        let pushes =
            wait_for_count("pushes", size, async || Ok(self.arrivals.push_count.load(Ordering::Relaxed))).await?;
        let greeted = self.arrivals.is_greeted.iter().filter(|flag| flag.load(Ordering::Relaxed)).count();
        ensure!(pushes == size && greeted == size, "{pushes} pushes greeted {greeted} of {size} people");
        Ok(())
    }
}

async fn listen(listener: TcpListener, tls: TlsAcceptor, arrivals: Arc<Arrivals>) -> Result<()> {
    let mut connections = JoinSet::new();
    loop {
        connections.spawn(serve(listener.accept().await?.0, tls.clone(), arrivals.clone()));
    }
}

async fn serve(stream: TcpStream, tls: TlsAcceptor, arrivals: Arc<Arrivals>) -> Result<()> {
    stream.set_nodelay(true)?;
    let mut builder = h2::server::Builder::new();
    builder.max_concurrent_streams(MAX_STREAMS).initial_connection_window_size(WINDOW_BYTES);
    let mut connection = builder.handshake(tls.accept(stream).await?).await?;
    while let Some((request, response)) = connection.accept().await.transpose()? {
        tokio::spawn(receive(request, response, arrivals.clone()));
    }
    Ok(())
}

async fn receive(
    mut request: Request<RecvStream>,
    mut response: SendResponse<Bytes>,
    arrivals: Arc<Arrivals>,
) -> Result<()> {
    let number = usize::from_str_radix(request.uri().path().trim_start_matches("/3/device/"), 16)?;
    let mut payload = Vec::new();
    while let Some(chunk) = request.body_mut().data().await.transpose()? {
        request.body_mut().flow_control().release_capacity(chunk.len())?;
        payload.extend_from_slice(&chunk);
    }
    if let Some(is_greeted) = arrivals.is_greeted.get(number) {
        is_greeted.store(std::str::from_utf8(&payload)?.contains(&person_name(number)), Ordering::Relaxed);
        arrivals.push_count.fetch_add(1, Ordering::Relaxed);
    } else {
        arrivals.last_code.send_replace(Instant::now());
    }
    let mut accepted = Response::new(());
    if let Some(id) = request.headers_mut().remove("apns-id") {
        accepted.headers_mut().insert("apns-id", id);
    }
    response.send_response(accepted, true)?;
    Ok(())
}
