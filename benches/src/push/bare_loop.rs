//! Sends the campaign's pushes with no store, queue or template: the most that the mock and one thread allow.

use std::sync::Arc;
use std::time::Instant;

use anyhow::{Result, ensure};
use bytes::Bytes;
use h2::client::SendRequest;
use http::Request;
use rustls::{ClientConfig, RootCertStore};
use serde_json::json;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::apns_sink::{APP, ApnsSink, device_token, person_name};
use super::systems::BODY;
use crate::sampling::{per_second, run_concurrently};

/// As many as Belfry's provider has by default.
const STREAMS: usize = 200;

pub(super) async fn measure_rate(count: usize) -> Result<f64> {
    let sink = ApnsSink::start(count).await?;
    let mut roots = RootCertStore::empty();
    roots.add(sink.certificate.der().clone())?;
    #[expect(deprecated, reason = "the same cryptography as the server")]
    let mut config = ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let sending = send_all(Arc::new(config).into(), sink.port, count);
    let started = Instant::now();
    // Like the other senders, it does not share the mock's thread.
    tokio::task::spawn_blocking(|| {
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(sending)
    })
    .await??;
    sink.wait_for_everyone().await?;
    Ok(per_second(count, started))
}

async fn send_all(tls: TlsConnector, port: u16, count: usize) -> Result<()> {
    let stream = TcpStream::connect(("127.0.0.1", port)).await?;
    stream.set_nodelay(true)?;
    let (client, connection) = h2::client::handshake(tls.connect("127.0.0.1".try_into()?, stream).await?).await?;
    tokio::spawn(connection);
    run_concurrently((0..count).collect(), STREAMS, move |number| send(client.clone(), port, number)).await
}

async fn send(client: SendRequest<Bytes>, port: u16, number: usize) -> Result<()> {
    let url = format!("https://127.0.0.1:{port}/3/device/{}", device_token(number));
    let request = Request::post(url).header("apns-topic", APP).header("apns-push-type", "alert").body(())?;
    let payload = json!({"aps": {"alert": {"title": format!("Hi {}", person_name(number)), "body": BODY}}});
    let (response, mut body) = client.ready().await?.send_request(request, false)?;
    body.send_data(payload.to_string().into(), true)?;
    ensure!(response.await?.status().is_success(), "the mock refused a push");
    Ok(())
}
