//! The `serve` command: starts the server, prints how to reach it, and maps signals to reload and shutdown.

use std::io::{IsTerminal, stdout};
use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context;
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::local::LocalDir;
use belfry_cli::terminal::{Colour, Format, OutputStyle, print, print_json, should_colour_stderr};
use belfry_telemetry::start_logging;
use clap::Args;
use clap::builder::BoolishValueParser;
use parking_lot::Mutex;
use serde_json::json;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::Notify;

use super::{ServerContext, systemd};
use crate::app::{AllRolesRequiredError, Role, Roles, RunningApp, StartOptions, start_with_callback};
use crate::config::{BOOTSTRAP_KEY_ENV_VAR, Config, LogFormat, StoreKind};

#[derive(Args)]
pub struct ServeArgs {
    /// Keep everything in memory, for testing your own applications
    #[arg(long)]
    ephemeral: bool,
    /// Port to listen on; 0 picks a free one
    #[arg(long)]
    port: Option<u16>,
    /// This node's roles, out of api, worker and scheduler; other nodes on the same Redis run the rest
    #[arg(long, env = "BELFRY_ROLES", value_name = "ROLES", default_value_t = Roles::ALL)]
    roles: Roles,
    /// The store was restored from a backup: hold deliveries that are already due, which may have been sent before the
    /// loss, until they are released (see `belfry restored`)
    #[arg(long, conflicts_with = "ephemeral")]
    after_restore: bool,
    /// If the store is empty but the history database is in use, restore it from there, as --after-restore does. Has no
    /// effect on any other start
    #[arg(long, env = "BELFRY_RESTORE_IF_EMPTY", value_parser = BoolishValueParser::new())]
    restore_if_empty: bool,
    /// Pause all sending, on every node, before anything is sent; `belfry pauses resume all` lifts the pause
    #[arg(long, env = "BELFRY_PAUSED", value_parser = BoolishValueParser::new())]
    paused: bool,
    /// If nodes of the previous release are running on the store, let them finish their calls and then stop them. Has
    /// no effect on any other start
    #[arg(long, env = "BELFRY_HAND_OVER", value_parser = BoolishValueParser::new())]
    hand_over: bool,
}

pub(super) async fn run(context: &ServerContext, args: &ServeArgs) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    start_logging(&config.log, should_colour_stderr())?;
    // Install the handlers before announcing anything, so that an early signal is not missed.
    let mut signals = Signals::new().context("cannot listen for signals")?;
    let _watchdog = systemd::notify_starting();
    let options = StartOptions {
        ephemeral: args.ephemeral,
        port: args.port,
        roles: args.roles,
        after_restore: args.after_restore,
        restore_if_empty: args.restore_if_empty,
        paused: args.paused,
        hand_over: args.hand_over,
        sandbox_program: None,
    };
    let address_file = AddressFileGuard::default();
    // An ephemeral server writes nothing to disk, and commands can only use a node with the API role.
    let saves_local_files = !args.ephemeral && args.roles.has(Role::Api);
    let local_dir = saves_local_files.then(|| LocalDir::of_store(&config.store.sqlite.path));
    let on_listening = |address: SocketAddr| match &local_dir {
        // Redis is shared, so the address is saved as soon as the server listens. With SQLite it is saved only after
        // startup succeeds, because another server may own the file.
        Some(local_dir) if config.store.kind == StoreKind::Redis => address_file.save(local_dir, address),
        _ => {}
    };
    let app = tokio::select! {
        biased;
        // Startup may block while it waits for the store, so let a shutdown signal interrupt it.
        () = signals.wait_for_shutdown() => return Ok(Exit::Ok),
        app = start_with_callback(config.clone(), options, on_listening) => app.map_err(map_roles_error)?,
    };
    if let Some(local_dir) = &local_dir {
        if let Some(key) = &app.first_api_key {
            local_dir.save_key(key)?;
        }
        address_file.save(local_dir, app.address);
    }
    print_startup_info(context, &config, &app, local_dir.as_ref()).await?;
    signals.reload_requested = app.admin.reload_requested.clone();
    systemd::notify_ready();
    let signal = run_until_shutdown(context, &app, &mut signals).await;
    app.report_shutdown_requested(signal);
    systemd::notify_stopping();
    tokio::select! {
        biased;
        () = app.stop() => Ok(Exit::Ok),
        // A second signal exits immediately; the store's files are crash-safe.
        () = signals.wait_for_shutdown() => std::process::exit(Exit::Failed as i32),
    }
}

/// Guard for the address file that commands on this machine use to find the server. Removes the file on drop.
#[derive(Default)]
struct AddressFileGuard(Mutex<Option<(LocalDir, String)>>);

impl AddressFileGuard {
    /// Saves the address. A failure is not fatal; commands then need `--server`.
    fn save(&self, dir: &LocalDir, address: SocketAddr) {
        let url = format!("http://{address}");
        match dir.save_server_url(&url) {
            Ok(()) => *self.0.lock() = Some((dir.clone(), url)),
            Err(error) => eprintln!("belfry: {error:#}; pass --server {url} to commands on this machine"),
        }
    }
}

impl Drop for AddressFileGuard {
    fn drop(&mut self) {
        if let Some((dir, url)) = &*self.0.lock() {
            // A stale file is harmless: commands skip an address where nothing answers.
            dir.remove_server_url(url).ok();
        }
    }
}

/// Converts an invalid `--roles`, which only startup can detect, into a usage error.
fn map_roles_error(error: anyhow::Error) -> anyhow::Error {
    match error.downcast_ref::<AllRolesRequiredError>() {
        Some(roles_error) => CommandError::new(Exit::Usage, roles_error.to_string()).into(),
        None => error,
    }
}

/// Handles reloads until shutdown is requested, and returns the signal's name. Shutdown is honoured even during a slow
/// reload. A reload that is requested while another is in progress runs afterwards.
async fn run_until_shutdown(context: &ServerContext, app: &RunningApp, signals: &mut Signals) -> &'static str {
    let mut request = signals.next().await;
    loop {
        if let ControlRequest::Shutdown(signal) = request {
            return signal;
        }
        let sources = context.sources.clone();
        systemd::notify_reloading();
        // The application reports success or failure itself, as a telemetry event.
        let mut reload = std::pin::pin!(app.reload(move || Config::load(&sources)));
        let mut reload_pending = false;
        request = loop {
            tokio::select! {
                biased;
                next_request = signals.next() => match next_request {
                    shutdown @ ControlRequest::Shutdown(_) => break shutdown,
                    ControlRequest::Reload => reload_pending = true,
                },
                result = &mut reload => {
                    systemd::notify_reloaded(result.is_ok());
                    break if reload_pending { ControlRequest::Reload } else { signals.next().await };
                }
            }
        };
    }
}

enum ControlRequest {
    Reload,
    /// Carries the name of the signal.
    Shutdown(&'static str),
}

struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Signal,
    /// Notified when a reload is requested from the dashboard.
    reload_requested: Arc<Notify>,
}

impl Signals {
    fn new() -> std::io::Result<Self> {
        // With a handler, which stays installed, a write past the limit on file sizes fails instead of killing the node.
        drop(signal(SignalKind::from_raw(rustix::process::Signal::XFSZ.as_raw()))?);
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            hangup: signal(SignalKind::hangup())?,
            reload_requested: Arc::default(),
        })
    }

    async fn next(&mut self) -> ControlRequest {
        tokio::select! {
            biased;
            _ = self.terminate.recv() => ControlRequest::Shutdown("SIGTERM"),
            _ = self.interrupt.recv() => ControlRequest::Shutdown("SIGINT"),
            _ = self.hangup.recv() => ControlRequest::Reload,
            () = self.reload_requested.notified() => ControlRequest::Reload,
        }
    }

    async fn wait_for_shutdown(&mut self) {
        while matches!(self.next().await, ControlRequest::Reload) {}
    }
}

/// Prints how to reach the server.
async fn print_startup_info(
    context: &ServerContext,
    config: &Config,
    app: &RunningApp,
    local_dir: Option<&LocalDir>,
) -> anyhow::Result<()> {
    let url = format!("http://{}", app.address);
    let key_file = local_dir.filter(|local_dir| local_dir.read_key().is_some()).map(LocalDir::key_path);
    let new_key_file = key_file.as_deref().filter(|_| app.first_api_key.is_some());
    app.report_started(context.sources.file.as_deref(), new_key_file);
    // Output that is not a terminal ends up in a journal or log, where a key must not appear. A key that is not saved
    // anywhere has to be printed regardless.
    let printable_key = app.first_api_key.as_deref().filter(|_| key_file.is_none() || stdout().is_terminal());
    let info = StartupInfo {
        url: &url,
        is_first_start: app.first_api_key.is_some(),
        key: printable_key,
        setup_token: if stdout().is_terminal() {
            app.admin.first_admin_token().await.unwrap_or_default()
        } else {
            None
        },
        key_file: key_file.map(|path| path.display().to_string()),
        has_bootstrap_key: config.bootstrap_key.is_some(),
        can_send_email: app.can_send_email(),
        roles: app.roles,
    };
    match (context.output.format, config.log.format) {
        // A single JSON line, which a test that starts a server can wait for.
        (Format::Json, _) => print_json(&info.to_json(app))?,
        (Format::Table, LogFormat::Pretty) => print(&info.format_banner(&context.output))?,
        // With JSON logs, print only when there is a key that is available nowhere else.
        (Format::Table, LogFormat::Json) if printable_key.is_some() => print_json(&info.to_json(app))?,
        (Format::Table, LogFormat::Json) => {}
    }
    Ok(())
}

/// The information printed at startup.
pub struct StartupInfo<'a> {
    pub url: &'a str,
    /// Whether this start created the first API key.
    pub is_first_start: bool,
    /// The first API key, if it may be shown.
    pub key: Option<&'a str>,
    /// Token for creating the dashboard's first admin.
    pub setup_token: Option<String>,
    /// The file containing the first API key, if any.
    pub key_file: Option<String>,
    /// Whether a bootstrap key is set in the environment.
    pub has_bootstrap_key: bool,
    pub can_send_email: bool,
    pub roles: Roles,
}

impl StartupInfo<'_> {
    fn to_json(&self, app: &RunningApp) -> serde_json::Value {
        if !self.roles.has(Role::Api) {
            return json!({ "address": app.address.to_string(), "roles": self.roles.names() });
        }
        json!({
            "address": app.address.to_string(),
            "roles": self.roles.names(),
            "api": format!("{}/v1", self.url),
            "dashboard": format!("{}/admin", self.url),
            "outbox": format!("{}/admin/outbox", self.url),
            "smtp": app.smtp_address().map(|address| address.to_string()),
            "api_key": self.key,
            "api_key_file": self.key_file,
        })
    }

    pub fn format_banner(&self, output: &OutputStyle) -> String {
        let url = self.url;
        let bold = |text: &str| output.paint(Colour::Bold, text);
        let headline = match self.roles.has_all() {
            true => concat!("Belfry ", env!("CARGO_PKG_VERSION"), " is up.").to_owned(),
            false => format!("Belfry {} is up as {}.", env!("CARGO_PKG_VERSION"), self.roles.names().join(" and ")),
        };
        if !self.roles.has(Role::Api) {
            return format!("{}\n\n  Operations {url}/readyz?verbose and {url}/metrics\n\n", bold(&headline));
        }
        // The token is in the URL's fragment, which browsers do not send to servers.
        let setup_fragment = self.setup_token.as_ref().map(|token| format!("#first/{token}")).unwrap_or_default();
        let key_line = match (self.key, &self.key_file) {
            (Some(key), Some(path)) => format!(
                "  API key    {}\n             shown once; commands on this machine find it in {path}\n",
                bold(key)
            ),
            (Some(key), None) => format!("  API key    {}\n             shown once\n", bold(key)),
            (None, Some(path)) if self.is_first_start => {
                format!("  API key    created and saved in {path} (mode 0600)\n")
            }
            (None, Some(path)) => format!("  API key    the first key is in {path}\n"),
            (None, None) if self.has_bootstrap_key => format!("  API key    set by {BOOTSTRAP_KEY_ENV_VAR}\n"),
            (None, None) => "  API key    use an existing key, or create one with `belfry keys create`\n".into(),
        };
        let (key_note, bearer) = match (self.key, &self.key_file) {
            (Some(key), _) => ("", key.to_owned()),
            (None, Some(path)) => ("", format!("$(cat {path})")),
            (None, None) if self.has_bootstrap_key => ("", format!("${BOOTSTRAP_KEY_ENV_VAR}")),
            (None, None) => (" (with your key in BELFRY_API_KEY)", "$BELFRY_API_KEY".to_owned()),
        };
        let next_step = if self.can_send_email {
            let example = curl_example(url, &bearer);
            format!("Send a notification; repeating the request delivers it only once{key_note}:\n\n{example}")
        } else {
            "Email has no provider. To send email, add one under Providers in the dashboard.".to_owned()
        };
        format!(
            "{}\n\n  Dashboard  {url}/admin{setup_fragment}\n  Outbox     {url}/admin/outbox\n  API        \
             {url}/v1   (documented at {url}/docs)\n{key_line}\n{next_step}\n\n",
            bold(&headline),
        )
    }
}

fn curl_example(url: &str, bearer: &str) -> String {
    format!(
        "  curl -sS {url}/v1/notifications \\\n    -H \"Authorization: Bearer {bearer}\" \\\n    \
         -H 'Content-Type: application/json' -H 'Idempotency-Key: order-41/shipped' \\\n    \
         -d '{{\"class\":\"receipt\",\"to\":{{\"email\":\"bob@example.com\"}},\
         \"template\":\"order_shipped\",\"data\":{{\"order\":41}}}}'"
    )
}
