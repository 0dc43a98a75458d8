//! Reads bounces and complaints from IMAP. A message is flagged only after its report has been recorded, so a crash
//! in between causes it to be read again and never loses it.

mod login;

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use async_imap::error::Error;
use async_imap::types::{Flag, Mailbox};
use async_imap::{Client, Session};
use async_trait::async_trait;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use base64::{Engine as _, alphabet};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::mail_receipts::{BounceMailbox, MailReceipt, MailboxError, MailboxSession};
use belfry_provider_kit::kind::RetainedState;
use belfry_provider_kit::setting::{ConfigError, config_error};
use futures::TryStreamExt as _;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use self::login::ImapLogin;
use super::config::ImapConfig;
use super::returned_mail::{self, MAX_PARSED_BYTES};
use crate::smtp::settings::{MailServerUrl, build_tls_config};

/// Timeout for each IMAP step.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of messages read per poll.
const MAX_MESSAGES_PER_POLL: usize = 5_000;
/// A custom flag that marks processed messages, so that a person who reads the mailbox (which sets `\Seen`) does not
/// cause any to be skipped.
const PROCESSED_KEYWORD: &str = "BelfryRead";
const URL_CONFIG_KEY: &str = "receipts.imap.url";

trait ImapStream: AsyncRead + AsyncWrite + Debug + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Debug + Send + Unpin> ImapStream for T {}

pub(super) struct ImapMailbox {
    config: ImapConfig,
    server_url: MailServerUrl,
    server_name: ServerName<'static>,
    user: String,
    login: ImapLogin,
    tls_connector: TlsConnector,
}

impl ImapMailbox {
    pub fn new(config: &ImapConfig, clock: Arc<dyn Clock>, state: &RetainedState) -> Result<Self, ConfigError> {
        let server_url = MailServerUrl::parse_with_scheme(&config.url, "imap", [143, 993])
            .map_err(|problem| config_error(URL_CONFIG_KEY, problem))?;
        let ca_key = if config.ca_file.is_some() { "receipts.imap.ca_file" } else { "receipts.imap.ca" };
        let tls_config = build_tls_config(config.ca.as_deref(), config.ca_file.as_deref())
            .map_err(|error| config_error(ca_key, error.problem))?;
        if config.poll_interval.0.is_zero() {
            return Err(config_error("receipts.imap.poll_interval", "must be greater than zero, such as \"30s\""));
        }
        if config.folder.is_empty() || config.folder.contains(char::is_control) {
            return Err(config_error("receipts.imap.folder", "must be a folder name, such as \"INBOX\""));
        }
        Ok(Self {
            server_name: ServerName::try_from(server_url.host.clone())
                .map_err(|_| config_error(URL_CONFIG_KEY, "has no valid host"))?,
            user: server_url
                .user
                .clone()
                .ok_or(config_error(URL_CONFIG_KEY, "must include a user name: imaps://user@host"))?,
            login: ImapLogin::new(config, clock, state)?,
            config: config.clone(),
            server_url,
            tls_connector: TlsConnector::from(Arc::new(tls_config)),
        })
    }

    /// Connects and reads the greeting, using TLS whenever the password would leave this host.
    async fn connect(&self) -> Result<Client<Box<dyn ImapStream>>, MailboxError> {
        let connect_future = TcpStream::connect((self.server_url.host.as_str(), self.server_url.port));
        let tcp_stream = run_step("the connection failed", connect_future).await?;
        let allows_plain_text = tcp_stream.peer_addr().is_ok_and(|peer| peer.ip().is_loopback())
            && self.config.ca.is_none()
            && self.config.ca_file.is_none();
        let mut stream: Box<dyn ImapStream> = Box::new(tcp_stream);
        if self.server_url.implicit_tls {
            stream = self.upgrade_to_tls(stream).await?;
        }
        let mut client = Client::new(stream);
        const NO_GREETING: &str = "the server did not send an IMAP greeting";
        run_step(NO_GREETING, client.read_response()).await?.ok_or(MailboxError(NO_GREETING))?;
        if self.server_url.implicit_tls || allows_plain_text {
            return Ok(client);
        }
        run_step("the server does not support STARTTLS", client.run_command_and_check_ok("STARTTLS", None)).await?;
        Ok(Client::new(self.upgrade_to_tls(client.into_inner()).await?))
    }

    async fn upgrade_to_tls(&self, stream: Box<dyn ImapStream>) -> Result<Box<dyn ImapStream>, MailboxError> {
        Ok(Box::new(
            run_step("the TLS handshake failed", self.tls_connector.connect(self.server_name.clone(), stream)).await?,
        ))
    }
}

/// An ASCII name is first tried as it is, because the configuration may have it encoded already.
async fn select_folder(session: &mut Session<Box<dyn ImapStream>>, name: &str) -> Result<Mailbox, MailboxError> {
    const PROBLEM: &str = "the folder cannot be opened";
    if name.is_ascii()
        && name.contains('&')
        && let Ok(folder) = run_step(PROBLEM, session.select(name)).await
    {
        return Ok(folder);
    }
    run_step(PROBLEM, session.select(to_modified_utf7(name))).await
}

/// Encodes a folder's name (RFC 3501, 5.1.3).
fn to_modified_utf7(name: &str) -> String {
    const BASE64: GeneralPurpose = GeneralPurpose::new(&alphabet::IMAP_MUTF7, NO_PAD);
    let units = Vec::from_iter(name.encode_utf16());
    let encode_run = |run: &[u16]| match run[0] {
        ..0x80 => String::from_utf16_lossy(run).replace('&', "&-"),
        _ => format!("&{}-", BASE64.encode(Vec::from_iter(run.iter().flat_map(|unit| unit.to_be_bytes())))),
    };
    units.chunk_by(|a, b| (*a < 0x80) == (*b < 0x80)).map(encode_run).collect()
}

/// Runs one IMAP operation under `STEP_TIMEOUT`, and replaces its error with `error_message`.
async fn run_step<T, E>(
    error_message: &'static str,
    operation: impl Future<Output = Result<T, E>>,
) -> Result<T, MailboxError> {
    let result =
        tokio::time::timeout(STEP_TIMEOUT, operation).await.map_err(|_| MailboxError("the server timed out"))?;
    result.map_err(|_| MailboxError(error_message))
}

#[async_trait]
impl BounceMailbox for ImapMailbox {
    fn poll_interval(&self) -> Duration {
        self.config.poll_interval.0
    }

    async fn open_session(&self) -> Result<Box<dyn MailboxSession>, MailboxError> {
        let client = self.connect().await?;
        let mut session = self.login.log_in(client, &self.user).await?;
        let folder = select_folder(&mut session, &self.config.folder).await?;
        let allows_processed_keyword = |flag: &Flag<'_>| match flag {
            Flag::Custom(name) => name.eq_ignore_ascii_case(PROCESSED_KEYWORD),
            other => *other == Flag::MayCreate,
        };
        let (processed_flag, search_query) = match folder.permanent_flags.iter().any(allows_processed_keyword) {
            true => (PROCESSED_KEYWORD, format!("UNKEYWORD {PROCESSED_KEYWORD}")),
            false => ("\\Seen", "UNSEEN".to_owned()),
        };
        let mut uids: Vec<u32> =
            run_step("the folder cannot be searched", session.uid_search(search_query)).await?.into_iter().collect();
        uids.sort_unstable();
        uids.truncate(MAX_MESSAGES_PER_POLL);
        Ok(Box::new(ImapPollSession {
            session,
            remaining_uids: uids.into_iter(),
            current_uid: 0,
            processed_flag,
            delete_reports: self.config.delete,
        }))
    }
}

struct ImapPollSession {
    session: Session<Box<dyn ImapStream>>,
    remaining_uids: std::vec::IntoIter<u32>,
    current_uid: u32,
    processed_flag: &'static str,
    delete_reports: bool,
}

impl ImapPollSession {
    /// Fetches and parses a message. Returns `None` if another client has deleted it in the meantime.
    async fn fetch_receipt(&mut self, uid: u32) -> Result<Option<MailReceipt>, Error> {
        let mut responses =
            self.session.uid_fetch(uid.to_string(), format!("BODY.PEEK[]<0.{MAX_PARSED_BYTES}>")).await?;
        let mut receipt = None;
        while let Some(response) = responses.try_next().await? {
            receipt = receipt.or_else(|| {
                response.body().filter(|_| response.uid == Some(uid)).map(returned_mail::parse_returned_mail)
            });
        }
        Ok(receipt)
    }
}

#[async_trait]
impl MailboxSession for ImapPollSession {
    async fn next(&mut self) -> Result<Option<MailReceipt>, MailboxError> {
        while let Some(uid) = self.remaining_uids.next() {
            self.current_uid = uid;
            if let Some(receipt) = run_step("an email cannot be fetched", self.fetch_receipt(uid)).await? {
                return Ok(Some(receipt));
            }
        }
        // Send NOOP to detect a closed connection, which async-imap reports as an empty result for a search or fetch.
        run_step("the connection was lost", self.session.run_command_and_check_ok("NOOP")).await?;
        run_step("", self.session.logout()).await.ok();
        Ok(None)
    }

    async fn mark_done(&mut self, was_report: bool) -> Result<(), MailboxError> {
        let (uid, processed_flag, should_delete) =
            (self.current_uid, self.processed_flag, was_report && self.delete_reports);
        let store_command = format!(
            "UID STORE {uid} +FLAGS.SILENT ({processed_flag}{})",
            if should_delete { " \\Deleted" } else { "" }
        );
        run_step("an email cannot be flagged", self.session.run_command_and_check_ok(store_command)).await?;
        if should_delete {
            // Expunge by UID: a plain EXPUNGE would also remove messages that a person has marked as deleted.
            run_step("an email cannot be deleted", self.session.run_command_and_check_ok(format!("UID EXPUNGE {uid}")))
                .await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folder_names_are_encoded_in_modified_utf7() {
        let names = ["INBOX", "Bounces & complaints", "Rückläufer", "~peter/mail/台北/日本語"];
        let expected = ["INBOX", "Bounces &- complaints", "R&APw-ckl&AOQ-ufer", "~peter/mail/&U,BTFw-/&ZeVnLIqe-"];
        assert_eq!(names.map(to_modified_utf7), expected);
    }
}
