//! `belfry store upgrade`.

use belfry_api::store::upgrade::StoreUpgraded;
use belfry_cli::client::ServerArgs;
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::terminal::{Format, print, print_json};

use crate::cli::ServerContext;
use crate::cli::store_access::{StoreAccess, map_store_error};

pub(super) async fn run(context: &ServerContext, server: &ServerArgs) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let upgraded = match StoreAccess::open(&config, server, "this command must run").await? {
        StoreAccess::Api(client) => {
            client.post("/v1/store/upgrade", None, String::new()).await?.error_for_status()?.parse("a store format")?
        }
        StoreAccess::Store(stores) => {
            let result = stores.upgrade_format(&config).await;
            stores.close().await;
            StoreUpgraded::from_result(result.map_err(map_store_error)?)
                .map_err(|message| CommandError::new(Exit::Failed, message))?
        }
    };
    match context.output.format {
        Format::Json => print_json(&upgraded)?,
        Format::Table => print(&format!("The store has format {}.\n", upgraded.format))?,
    }
    Ok(Exit::Ok)
}
