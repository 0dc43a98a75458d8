//! Establishes an SMTP session that is ready for mail: connect, greet, start TLS and authenticate.

use std::net::SocketAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::commands::{Auth, Ehlo, Starttls};
use lettre::transport::smtp::extension::ClientId;
use tokio::time::Instant;

use super::{SmtpConnection, SmtpError, require_positive, with_timeout};
use crate::smtp::classify::{SmtpPhase, SmtpStepResult};
use crate::smtp::config::SmtpTimeouts;
use crate::smtp::line_stream::LineStream;
use crate::smtp::login::SmtpLogin;
use crate::smtp::reply::Reply;
use crate::smtp::settings::SmtpSettings;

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
}

impl SmtpConnection {
    /// Connects, greets, starts TLS if required, and authenticates.
    pub async fn open(settings: &SmtpSettings, login: Option<&SmtpLogin>) -> Result<Self, SmtpError> {
        let timeouts = &settings.timeouts;
        let (stream, peer) = connect(settings).await?;
        let stream = if settings.implicit_tls { upgrade_to_tls(stream, settings).await? } else { stream };
        let now = Instant::now();
        let mut connection = Self {
            stream,
            capabilities: ServerCapabilities::default(),
            opened_at: now,
            last_used: now,
            message_count: 0,
            needs_reset: false,
            reusable: false,
        };
        connection
            .read_reply(SmtpPhase::Greeting, timeouts.greeting.0)
            .await
            .and_then(|reply| require_positive(SmtpPhase::Greeting, reply))?;
        connection.ehlo(settings).await?;
        let requires_tls = !peer.ip().is_loopback() || settings.has_custom_roots;
        if !connection.stream.is_encrypted() && requires_tls {
            connection = connection.starttls(settings).await?;
        }
        if let Some(login) = login {
            connection.authenticate(login.mechanism, &login.credentials, timeouts).await?;
        }
        connection.reusable = true;
        Ok(connection)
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

    async fn starttls(mut self, settings: &SmtpSettings) -> Result<Self, SmtpError> {
        if !self.capabilities.starttls {
            return Err(SmtpError::new(
                SmtpPhase::Tls,
                SmtpStepResult::TlsFailed("the server does not support STARTTLS"),
            ));
        }
        let reply = self.send_command(SmtpPhase::Tls, Starttls, settings.timeouts.greeting.0).await?;
        require_positive(SmtpPhase::Tls, reply)?;
        self.stream = upgrade_to_tls(self.stream, settings).await?;
        // Capabilities advertised in plain text must be discarded (RFC 3207 4.2).
        self.ehlo(settings).await?;
        Ok(self)
    }

    async fn authenticate(
        &mut self,
        mechanism: Mechanism,
        credentials: &Credentials,
        timeouts: &SmtpTimeouts,
    ) -> Result<(), SmtpError> {
        let unsupported_error = |detail| SmtpError::new(SmtpPhase::Auth, SmtpStepResult::Unsupported(detail));
        if !self.capabilities.auth_mechanisms.contains(&mechanism.to_string()) {
            return Err(unsupported_error("the server does not support the configured authentication mechanism"));
        }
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
    match with_timeout(SmtpPhase::Tls, settings.timeouts.greeting.0, handshake).await {
        // rustls reports a bad certificate as invalid data.
        Err(SmtpError { result: SmtpStepResult::InvalidReply, detail, .. }) => {
            let result = SmtpStepResult::TlsFailed("the certificate is invalid or the TLS handshake failed");
            Err(SmtpError { detail, ..SmtpError::new(SmtpPhase::Tls, result) })
        }
        other => other,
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
