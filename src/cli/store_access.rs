//! How administrative commands reach the store: through the API while a server has it locked, otherwise directly.

use belfry_cli::client::{Client, ServerArgs, TimeoutProfile};
use belfry_cli::exit::{CommandError, Exit};
use belfry_core::ports::StoreError;

use crate::app::Stores;
use crate::app::probe::{OpenStoreError, open_store};
use crate::config::Config;

pub enum StoreAccess {
    Store(Box<Stores>),
    Api(Client),
}

impl StoreAccess {
    /// Uses the API if the user specified a server. Otherwise opens the local store, falling back to the API if a
    /// running server has locked it. `operation` is a phrase for error messages, such as "keys must be managed".
    ///
    /// # Errors
    /// There is no store, or there is no API key for the server that holds it.
    pub async fn open(config: &Config, server: &ServerArgs, operation: &str) -> Result<Self, CommandError> {
        if server.is_explicit() {
            return Ok(Self::Api(Client::discover(server, &config.to_cli_config())?));
        }
        match open_store(config).await {
            Ok(stores) => Ok(Self::Store(Box::new(stores))),
            Err(OpenStoreError::InUse) => {
                Self::via_api(config, server, "a running server has the store open", operation)
            }
            Err(missing_error @ OpenStoreError::Missing(_)) => {
                // A server with a different configuration may have recorded its address here.
                let local_client =
                    Client::discover_with_timeouts(server, &config.to_cli_config(), TimeoutProfile::Short)?;
                if local_client.get("/livez").await.is_ok_and(|response| response.status.is_success()) {
                    return Self::via_api(
                        config,
                        server,
                        &format!("a server is running at {}", local_client.base_url()),
                        operation,
                    );
                }
                let message = format!(
                    "{missing_error}. If the server was started with a configuration file, pass the same --config"
                );
                Err(CommandError::new(Exit::Failed, message))
            }
            Err(error @ OpenStoreError::Unavailable(_)) => Err(CommandError::new(Exit::RetryLater, error.to_string())),
            Err(error) => Err(CommandError::new(Exit::Failed, error.to_string())),
        }
    }

    /// Call this before a write.
    ///
    /// # Errors
    /// The store is opened directly, and has an older format.
    pub async fn ensure_writable(&self) -> anyhow::Result<()> {
        let Self::Store(stores) = self else { return Ok(()) };
        stores.refuse_older_format().await
    }

    fn via_api(config: &Config, server: &ServerArgs, reason: &str, operation: &str) -> Result<Self, CommandError> {
        let client = Client::discover(server, &config.to_cli_config())?;
        if client.has_key() {
            return Ok(Self::Api(client));
        }
        let message = format!(
            "{reason}, so {operation} through its API: provide an admin key with --api-key-file or BELFRY_API_KEY, \
             or stop the server"
        );
        Err(CommandError::new(Exit::Failed, message))
    }
}

pub fn map_store_error(error: StoreError) -> CommandError {
    let exit = match error {
        StoreError::Unavailable(_) => Exit::RetryLater,
        StoreError::Corrupt(_) => Exit::Failed,
    };
    CommandError::new(exit, error.to_string())
}
