//! Establishes an SMTP session that is ready for mail: connect, greet, start TLS and authenticate.

use std::io;
use std::net::SocketAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::tls::{describe_tls_error, find_tls_error};
use lettre::transport::smtp::authentication::Mechanism;
use lettre::transport::smtp::commands::{Auth, Ehlo, Rset, Starttls};
use lettre::transport::smtp::extension::ClientId;
use tokio::time::Instant;

use super::{SmtpConnection, SmtpError, require_positive, with_timeout};
use crate::smtp::classify::{SmtpPhase, SmtpStepResult};
use crate::smtp::config::SmtpTimeouts;
use crate::smtp::line_stream::LineStream;
use crate::smtp::login::SmtpLogin;
use crate::smtp::reply::Reply;
use crate::smtp::settings::{SmtpSettings, TlsMode};

const DEFAULT_MESSAGE_LIMIT: u32 = 500;
/// The default of Exim's `smtp_accept_queue_per_connection`. Exim accepts further messages with the same reply, but
/// leaves them for its next queue run, which Debian starts every 30 minutes.
const EXIM_MESSAGE_LIMIT: u32 = 10;

/// The extensions that the server advertised in its EHLO reply.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ServerCapabilities {
    pub starttls: bool,
    pub pipelining: bool,
    pub smtputf8: bool,
    pub eight_bit_mime: bool,
    /// `Some` if SIZE is advertised. The inner value is the maximum message size, if there is a limit.
    pub size: Option<Option<usize>>,
    pub auth_mechanisms: Vec<String>,
}

impl ServerCapabilities {
    fn from_ehlo(ehlo: &Reply) -> Self {
        let mut capabilities = Self::default();
        for line in ehlo.lines.iter().skip(1) {
            let line = line.to_ascii_uppercase();
            let mut words = line.split([' ', '=']).filter(|word| !word.is_empty());
            match words.next() {
                Some("STARTTLS") => capabilities.starttls = true,
                Some("PIPELINING") => capabilities.pipelining = true,
                Some("SMTPUTF8") => capabilities.smtputf8 = true,
                Some("8BITMIME") => capabilities.eight_bit_mime = true,
                Some("SIZE") => {
                    capabilities.size =
                        Some(words.next().and_then(|limit| limit.parse().ok()).filter(|limit| *limit > 0));
                }
                Some("AUTH") => capabilities.auth_mechanisms.extend(words.map(str::to_owned)),
                _ => {}
            }
        }
        capabilities
    }

    /// Returns the first of the login's mechanisms that the server offers.
    fn choose_mechanism(&self, login: &SmtpLogin) -> Option<Mechanism> {
        login.mechanisms.iter().copied().find(|mechanism| self.auth_mechanisms.contains(&mechanism.to_string()))
    }
}

impl SmtpConnection {
    /// Connects, greets, starts TLS if required, and authenticates.
    pub async fn open(settings: &SmtpSettings, login: Option<&SmtpLogin>) -> Result<Self, SmtpError> {
        let timeouts = &settings.timeouts;
        let (stream, peer) = connect(settings).await?;
        let stream =
            if settings.tls_mode == TlsMode::Implicit { upgrade_to_tls(stream, settings).await? } else { stream };
        let now = Instant::now();
        let mut connection = Self {
            stream,
            capabilities: ServerCapabilities::default(),
            opened_at: now,
            last_used: now,
            message_count: 0,
            default_message_limit: DEFAULT_MESSAGE_LIMIT,
            has_carried_mail: false,
            needs_reset: false,
            reusable: false,
        };
        connection.read_greeting(timeouts).await?;
        connection.ehlo(settings).await?;
        let offered = &connection.capabilities;
        let login_needs_tls = offered.starttls && login.is_some_and(|login| offered.choose_mechanism(login).is_none());
        let needs_starttls = match settings.tls_mode {
            TlsMode::Plaintext if connection.requires_starttls(timeouts).await? => {
                let result = SmtpStepResult::TlsFailed("the server requires STARTTLS; remove plaintext");
                return Err(SmtpError::new(SmtpPhase::Tls, result));
            }
            TlsMode::Implicit | TlsMode::Plaintext => false,
            TlsMode::Starttls => true,
            TlsMode::StarttlsUnlessLoopback => {
                !peer.ip().is_loopback() || login_needs_tls || connection.requires_starttls(timeouts).await?
            }
        };
        if needs_starttls {
            connection = connection.starttls(settings).await?;
        }
        if let Some(login) = login {
            connection.authenticate(login, timeouts).await?;
        }
        connection.reusable = true;
        Ok(connection)
    }

    async fn read_greeting(&mut self, timeouts: &SmtpTimeouts) -> Result<(), SmtpError> {
        let greeting = match self.read_reply(SmtpPhase::Greeting, timeouts.greeting.0).await {
            Err(error) if error.result == SmtpStepResult::TimedOut && !self.stream.is_encrypted() => {
                return Err(SmtpError::new(SmtpPhase::Greeting, SmtpStepResult::NoGreeting));
            }
            result => require_positive(SmtpPhase::Greeting, result?)?,
        };
        if greeting.text.split_whitespace().any(|word| word.trim_matches(['(', ')']).eq_ignore_ascii_case("exim")) {
            self.default_message_limit = EXIM_MESSAGE_LIMIT;
        }
        Ok(())
    }

    async fn ehlo(&mut self, settings: &SmtpSettings) -> Result<(), SmtpError> {
        let client_id = match (&settings.helo, self.stream.local_address()) {
            (Some(client_id), _) => ClientId::Domain(client_id.clone()),
            (None, Ok(SocketAddr::V4(address))) => ClientId::Ipv4(*address.ip()),
            (None, Ok(SocketAddr::V6(address))) => ClientId::Ipv6(*address.ip()),
            (None, Err(_)) => return Err(SmtpError::new(SmtpPhase::Ehlo, SmtpStepResult::Disconnected)),
        };
        let reply = self.send_command(SmtpPhase::Ehlo, Ehlo::new(client_id), settings.timeouts.greeting.0).await?;
        self.capabilities = ServerCapabilities::from_ehlo(&require_positive(SmtpPhase::Ehlo, reply)?);
        Ok(())
    }

    /// Whether the server takes no mail without STARTTLS. Such a server also answers RSET with 530 (RFC 3207 4).
    async fn requires_starttls(&mut self, timeouts: &SmtpTimeouts) -> Result<bool, SmtpError> {
        if !self.capabilities.starttls {
            return Ok(false);
        }
        let reply = self.send_command(SmtpPhase::Ehlo, Rset, timeouts.greeting.0).await?;
        Ok(reply.code == 530 && reply.text.to_ascii_uppercase().contains("TLS"))
    }

    async fn starttls(mut self, settings: &SmtpSettings) -> Result<Self, SmtpError> {
        if !self.capabilities.starttls {
            let problem = if settings.login.is_some() || settings.tls_mode == TlsMode::Starttls {
                "the server does not support STARTTLS"
            } else {
                "the server does not support STARTTLS; on a private network, define the provider in the configuration \
                 file with plaintext = true"
            };
            return Err(SmtpError::new(SmtpPhase::Tls, SmtpStepResult::TlsFailed(problem)));
        }
        let reply = self.send_command(SmtpPhase::Tls, Starttls, settings.timeouts.greeting.0).await?;
        require_positive(SmtpPhase::Tls, reply)?;
        self.stream = upgrade_to_tls(self.stream, settings).await?;
        // Capabilities advertised in plain text must be discarded (RFC 3207 4.2).
        self.ehlo(settings).await?;
        Ok(self)
    }

    async fn authenticate(&mut self, login: &SmtpLogin, timeouts: &SmtpTimeouts) -> Result<(), SmtpError> {
        let unsupported_error = |detail| SmtpError::new(SmtpPhase::Auth, SmtpStepResult::Unsupported(detail));
        if self.capabilities.auth_mechanisms.is_empty() {
            return Err(unsupported_error(
                "the server offers no login; remove the user name from url, and the password",
            ));
        }
        let Some(mechanism) = self.capabilities.choose_mechanism(login) else {
            return Err(unsupported_error(
                "no login was tried, because the server offers other mechanisms; check auth",
            ));
        };
        let credentials = &login.credentials;
        let initial_command = Auth::new(mechanism, credentials.clone(), None)
            .map_err(|_| unsupported_error("the AUTH command cannot be built"))?;
        let mut reply = self.send_command(SmtpPhase::Auth, initial_command, timeouts.greeting.0).await?;
        // LOGIN sends two challenges. XOAUTH2 wraps a rejection in one more challenge, which is answered with an empty
        // line, before it replies 535.
        for _ in 0..3 {
            if reply.code != 334 {
                break;
            }
            let challenge = STANDARD.decode(reply.text.trim()).ok().and_then(|bytes| String::from_utf8(bytes).ok());
            let response = match mechanism {
                Mechanism::Login => Auth::new(mechanism, credentials.clone(), Some(challenge.unwrap_or_default()))
                    .map_err(|_| {
                        unsupported_error(
                            "the server sent a challenge that asks for neither the user name nor the password",
                        )
                    })?
                    .to_string(),
                Mechanism::Plain | Mechanism::Xoauth2 => "\r\n".to_owned(),
            };
            reply = self.send_command(SmtpPhase::Auth, response, timeouts.greeting.0).await?;
        }
        require_positive(SmtpPhase::Auth, reply).map(|_| ())
    }
}

/// Tries each address in order, giving each an equal share of the remaining time, so that an unresponsive address
/// cannot use up the whole timeout.
async fn connect(settings: &SmtpSettings) -> Result<(LineStream, SocketAddr), SmtpError> {
    let connect_timeout = settings.timeouts.connect.0;
    let deadline = Instant::now() + connect_timeout;
    let host_and_port = (settings.host.as_str(), settings.port);
    let resolved_addresses =
        with_timeout(SmtpPhase::Connect, connect_timeout, tokio::net::lookup_host(host_and_port)).await?;
    let addresses: Vec<SocketAddr> = resolved_addresses.collect();
    let mut last_error = SmtpError::new(SmtpPhase::Connect, SmtpStepResult::Disconnected);
    for (index, address) in addresses.iter().enumerate() {
        let time_left = deadline.saturating_duration_since(Instant::now());
        let address_timeout = time_left / u32::try_from(addresses.len() - index).unwrap_or(1);
        match with_timeout(SmtpPhase::Connect, address_timeout, LineStream::connect(*address)).await {
            Ok(stream) => return Ok((stream, *address)),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

async fn upgrade_to_tls(stream: LineStream, settings: &SmtpSettings) -> Result<LineStream, SmtpError> {
    let handshake = stream.into_tls(settings.tls_config.clone(), settings.server_name.clone());
    let result = with_timeout(SmtpPhase::Tls, settings.timeouts.greeting.0, async { Ok(handshake.await) }).await?;
    result.map_err(|error| {
        // rustls reports all of its own errors as invalid data.
        let result = match error.kind() {
            io::ErrorKind::InvalidData => {
                SmtpStepResult::TlsFailed(describe_handshake_error(&error, settings.tls_mode))
            }
            _ => SmtpStepResult::Disconnected,
        };
        SmtpError::from_io_error(SmtpPhase::Tls, result, &error)
    })
}

fn describe_handshake_error(error: &io::Error, tls_mode: TlsMode) -> &'static str {
    match find_tls_error(error) {
        Some(rustls::Error::InvalidMessage(_)) if tls_mode == TlsMode::Implicit => {
            "the server does not start with TLS on this port; use smtp:// in url, which encrypts with STARTTLS"
        }
        Some(error) => describe_tls_error(error),
        None => "the TLS handshake failed",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capabilities_are_parsed_from_ehlo() {
        let reply = Reply::from_wire(
            "250-mail.example.com greets SMTPUTF8\n250-PIPELINING\n250-SIZE 1000\n250-starttls\n\
             250-AUTH PLAIN LOGIN\n250-AUTH=XOAUTH2\n250 8BITMIME",
        );
        let expected = ServerCapabilities {
            starttls: true,
            pipelining: true,
            smtputf8: false,
            eight_bit_mime: true,
            size: Some(Some(1000)),
            auth_mechanisms: ["PLAIN", "LOGIN", "XOAUTH2"].map(str::to_owned).to_vec(),
        };
        assert_eq!(ServerCapabilities::from_ehlo(&reply), expected);
        assert_eq!(ServerCapabilities::from_ehlo(&Reply::from_wire("250-x\n250 SIZE 0")).size, Some(None));
        assert_eq!(ServerCapabilities::from_ehlo(&Reply::from_wire("250 x")), ServerCapabilities::default());
    }
}
