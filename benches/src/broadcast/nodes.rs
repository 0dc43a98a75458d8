//! Real servers that share one store, with helpers for sending them requests.

use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::Result;
use serde_json::Value;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::child::API_KEY;
use crate::http_load::{build_post_request, read_response};
use crate::installation::Installation;
use crate::program::Program;
use crate::smtp_sink::provider_config;
use crate::stores::StoreKind;

pub(super) struct Nodes {
    pub installation: Installation,
    /// Peak resident memory recorded up to the last kill, in MiB.
    peak_resident_mib: f64,
    request_count: AtomicU32,
}

impl Nodes {
    /// Starts one node with the default configuration, except for the store and the relay.
    pub(super) async fn start(server_binary: &Program, store: StoreKind, relay_address: &str) -> Result<Self> {
        let installation = Installation::start(server_binary, store, &provider_config(relay_address), &[]).await?;
        Ok(Self { installation, peak_resident_mib: 0.0, request_count: AtomicU32::new(0) })
    }

    /// Kills the older node with `kill -9` and starts a replacement.
    pub(super) async fn kill_and_replace_oldest(&mut self) -> Result<()> {
        self.peak_resident_mib = self.peak_resident_mib()?;
        self.installation.nodes.remove(0).stop().await?;
        self.installation.add_node().await
    }

    /// Returns the peak resident memory of any node so far, in MiB.
    pub(super) fn peak_resident_mib(&self) -> Result<f64> {
        self.installation
            .nodes
            .iter()
            .try_fold(self.peak_resident_mib, |peak, node| Ok(peak.max(node.peak_resident_mib()?)))
    }

    pub(super) async fn connect(&self) -> Result<TcpStream> {
        let stream = TcpStream::connect(self.installation.address()).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    pub(super) async fn get(&self, path: &str) -> Result<Value> {
        self.send_request(format!("{}\r\n", request_head("GET", path)).as_bytes(), "200").await
    }

    pub(super) async fn post(&self, path: &str, body: &Value, expected_status: &str) -> Result<Value> {
        // A second pause under the same key would be a repeat, and would do nothing.
        let key = self.request_count.fetch_add(1, Ordering::Relaxed).to_string();
        self.send_request(&build_post_request(path, &key, &body.to_string()), expected_status).await
    }

    pub(super) async fn put_csv(&self, path: &str, csv: &str) -> Result<Value> {
        let (head, length) = (request_head("PUT", path), csv.len());
        let request = format!("{head}Content-Type: text/csv\r\nContent-Length: {length}\r\n\r\n{csv}");
        self.send_request(request.as_bytes(), "200").await
    }

    async fn send_request(&self, request: &[u8], expected_status: &str) -> Result<Value> {
        let (mut stream, mut buffer) = (self.connect().await?, Vec::new());
        stream.write_all(request).await?;
        let body_start = read_response(&mut stream, &mut buffer, expected_status).await?;
        Ok(serde_json::from_slice(&buffer[body_start..])?)
    }

    pub(super) async fn stop(self) -> Result<()> {
        self.installation.stop().await
    }
}

fn request_head(method: &str, path: &str) -> String {
    format!("{method} {path} HTTP/1.1\r\nHost: bench\r\nAuthorization: Bearer {API_KEY}\r\n")
}
