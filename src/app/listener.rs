//! Binds the server's listen address.

use std::net::SocketAddr;

use tokio::net::TcpListener;

use super::{StartOptions, probe};
use crate::config::Config;

/// # Errors
/// Fails if the address cannot be bound; the error says how to fix it.
pub(super) async fn bind(config: &Config, options: StartOptions, address: SocketAddr) -> anyhow::Result<TcpListener> {
    match TcpListener::bind(address).await {
        Ok(listener) => Ok(listener),
        Err(error) => Err(explain_bind_error(config, options, address, error).await),
    }
}

/// Explains why binding `address` failed. A second server started in the same directory fails on the address before it
/// tries the locked store, so that case gets its own message.
async fn explain_bind_error(
    config: &Config,
    options: StartOptions,
    address: SocketAddr,
    error: std::io::Error,
) -> anyhow::Error {
    if error.kind() != std::io::ErrorKind::AddrInUse {
        return anyhow::Error::new(error).context(format!("http.listen: {address}"));
    }
    let store_in_use = !options.ephemeral
        && match probe::open_store(config).await {
            Ok(stores) => {
                stores.close().await;
                false
            }
            Err(open_error) => matches!(open_error, probe::OpenStoreError::InUse),
        };
    if store_in_use {
        let path = config.store.sqlite.path.display();
        return anyhow::anyhow!(
            "Belfry is already running here: another instance has {path} open and {address} is in use. Stop it, or \
             give this instance its own store (store.sqlite.path) and port (--port)"
        );
    }
    anyhow::anyhow!("http.listen: {address} is in use by another program; choose another address, or pass --port")
}
