//! An SMTP session, driven step by step with a timeout for each step.
//!
//! lettre provides the commands and the authentication responses. Its `AsyncSmtpConnection` is not used because it
//! writes the final dot in the same call as the message (so the worker's lease could not be checked right before it),
//! and does not expose what it has buffered.

mod handshake;

use std::borrow::Cow;
use std::fmt::Display;
use std::future::Future;
use std::io;
use std::time::Duration;

use belfry_core::ports::provider::CallContext;
use lettre::transport::smtp::commands::{Data, Mail, Noop, Quit, Rcpt, Rset};
use lettre::transport::smtp::extension::{MailBodyParameter, MailParameter};
use tokio::time::{Instant, timeout};

use self::handshake::ServerCapabilities;
use super::classify::{SmtpPhase, SmtpStepResult};
use super::config::{SmtpPoolConfig, SmtpTimeouts};
use super::line_stream::LineStream;
use super::reply::{Reply, ReplyReader};
use crate::mime::BuiltMail;

/// The message is written in blocks of this size, each with its own timeout.
const BLOCK_SIZE: usize = 64 * 1024;
/// Timeout for writing QUIT. The connection is closed either way.
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The phase in which a session stopped and the result of that step.
#[derive(Debug)]
pub(super) struct SmtpError {
    pub phase: SmtpPhase,
    pub result: SmtpStepResult,
    /// The underlying network, DNS or TLS error text.
    pub detail: Option<String>,
}

impl SmtpError {
    pub const fn new(phase: SmtpPhase, result: SmtpStepResult) -> Self {
        Self { phase, result, detail: None }
    }

    fn from_io_error(phase: SmtpPhase, result: SmtpStepResult, error: &io::Error) -> Self {
        Self { detail: Some(error.to_string()), ..Self::new(phase, result) }
    }
}

pub(super) struct SmtpConnection {
    stream: LineStream,
    capabilities: ServerCapabilities,
    opened_at: Instant,
    last_used: Instant,
    /// The transactions that were started, including refused ones.
    message_count: u32,
    /// The server's limit on `message_count`, as far as its greeting shows.
    default_message_limit: u32,
    has_carried_mail: bool,
    /// Whether the last transaction ended before its message was sent, so that RSET must precede the next MAIL.
    needs_reset: bool,
    /// Whether the last exchange completed and nothing is left unread.
    reusable: bool,
}

impl SmtpConnection {
    /// Sends one message to one recipient. Check [`Self::is_reusable`] afterwards, whatever the result. If this future
    /// is dropped midway, the connection is not reusable.
    pub async fn deliver(
        &mut self,
        mail: &BuiltMail,
        timeouts: &SmtpTimeouts,
        call: &CallContext,
    ) -> Result<Reply, SmtpError> {
        let stuffed_bytes = dot_stuff(&mail.bytes);
        if mail.needs_smtputf8 && !self.capabilities.smtputf8 {
            return Err(SmtpError::new(SmtpPhase::Mail, SmtpStepResult::Unsupported("the address needs SMTPUTF8")));
        }
        if self.capabilities.size.flatten().is_some_and(|limit| mail.bytes.len() > limit) {
            return Err(SmtpError::new(SmtpPhase::Mail, SmtpStepResult::TooLarge));
        }
        self.reusable = false;
        self.message_count += 1;
        self.send_envelope(mail, timeouts).await?;
        let reply = self.send_data(&stuffed_bytes, timeouts, call).await?;
        self.reusable = reply.code != 421;
        self.has_carried_mail |= reply.is_positive();
        self.last_used = Instant::now();
        require_positive(SmtpPhase::Dot, reply)
    }

    /// Sends MAIL, RCPT and DATA, pipelined if the server supports that. Each reply is checked separately.
    async fn send_envelope(&mut self, mail: &BuiltMail, timeouts: &SmtpTimeouts) -> Result<(), SmtpError> {
        let mut steps = Vec::with_capacity(4);
        if self.needs_reset {
            steps.push((SmtpPhase::Mail, Rset.to_string(), 250, timeouts.command.0));
        }
        steps.push((SmtpPhase::Mail, self.mail_from_command(mail), 250, timeouts.command.0));
        let rcpt_command = Rcpt::new(mail.to.to_lettre(), vec![]).to_string();
        steps.push((SmtpPhase::Rcpt, rcpt_command, 250, timeouts.command.0));
        steps.push((SmtpPhase::Data, Data.to_string(), 354, timeouts.data.0));
        self.needs_reset = true;
        if self.capabilities.pipelining {
            let pipelined_commands: String = steps.iter().map(|(_, command, ..)| command.as_str()).collect();
            with_timeout(SmtpPhase::Mail, timeouts.command.0, self.stream.write_all(pipelined_commands.as_bytes()))
                .await?;
        }
        let mut first_refusal = None;
        for (phase, command, expected_code, step_timeout) in steps {
            let reply = if self.capabilities.pipelining {
                self.read_reply(phase, step_timeout).await
            } else {
                self.send_command(phase, command, step_timeout).await
            };
            let reply = match (reply, first_refusal.take()) {
                (Ok(reply), None) => reply,
                // Only the first refusal is reported; the remaining replies are just drained.
                (Ok(reply), Some(refusal)) if reply.code != 354 && reply.code != 421 => {
                    first_refusal = Some(refusal);
                    continue;
                }
                // After a refusal, the server replied 354 (send the message) or 421, or the read failed.
                (_, Some(refusal)) => return Err(refusal),
                (Err(error), None) => return Err(error),
            };
            if reply.class() != expected_code / 100 {
                let is_server_closing = reply.code == 421;
                let error = SmtpError::new(phase, SmtpStepResult::Reply(reply));
                if is_server_closing {
                    return Err(error);
                }
                if !self.capabilities.pipelining {
                    self.mark_reusable();
                    return Err(error);
                }
                first_refusal = Some(error);
            }
        }
        match first_refusal {
            Some(error) => {
                self.mark_reusable();
                Err(error)
            }
            None => Ok(()),
        }
    }

    fn mail_from_command(&self, mail: &BuiltMail) -> String {
        let mut parameters = Vec::new();
        if self.capabilities.size.is_some() {
            parameters.push(MailParameter::Size(mail.bytes.len()));
        }
        if mail.needs_smtputf8 {
            parameters.push(MailParameter::SmtpUtfEight);
            if self.capabilities.eight_bit_mime {
                parameters.push(MailParameter::Body(MailBodyParameter::EightBitMime));
            }
        }
        Mail::new(Some(mail.from.to_lettre()), parameters).to_string()
    }

    /// Marks the connection as reusable once every reply has been read. The next transaction begins with RSET.
    fn mark_reusable(&mut self) {
        self.reusable = true;
        self.last_used = Instant::now();
    }

    /// Writes the message and the final dot, and reads the reply.
    async fn send_data(
        &mut self,
        data: &[u8],
        timeouts: &SmtpTimeouts,
        call: &CallContext,
    ) -> Result<Reply, SmtpError> {
        let last_block_start = data.len().saturating_sub(1) / BLOCK_SIZE * BLOCK_SIZE;
        for block in data[..last_block_start].chunks(BLOCK_SIZE) {
            if let Err(error) = with_timeout(SmtpPhase::Body, timeouts.block.0, self.stream.write_all(block)).await {
                return Err(self.read_closing_reply(error, timeouts).await);
            }
        }
        if self.stream.has_pending_input() {
            // The server refused or disconnected before the dot, so the dot must not be written.
            return Err(self
                .read_closing_reply(SmtpError::new(SmtpPhase::Body, SmtpStepResult::Disconnected), timeouts)
                .await);
        }
        call.commit().map_err(|_| SmtpError::new(SmtpPhase::Body, SmtpStepResult::LeaseLost))?;
        let final_block = [&data[last_block_start..], b".\r\n"].concat();
        if let Err(error) = self.write_final_block(&final_block, timeouts.block.0).await {
            return Err(if error.phase == SmtpPhase::Body {
                self.read_closing_reply(error, timeouts).await
            } else {
                error
            });
        }
        let reply = self.read_reply(SmtpPhase::Dot, timeouts.end_of_data.0).await?;
        self.needs_reset = false;
        Ok(reply)
    }

    /// Writes the last block and the final dot. Until the last octet is handed to the socket, the server cannot have
    /// seen the dot, so an error belongs to [`SmtpPhase::Body`].
    async fn write_final_block(&mut self, final_block: &[u8], block_timeout: Duration) -> Result<(), SmtpError> {
        let deadline = Instant::now() + block_timeout;
        let mut remaining = final_block;
        while !remaining.is_empty() {
            let time_left = deadline.saturating_duration_since(Instant::now());
            let bytes_written = with_timeout(SmtpPhase::Body, time_left, self.stream.write_some(remaining)).await?;
            remaining = &remaining[bytes_written..];
        }
        let time_left = deadline.saturating_duration_since(Instant::now());
        with_timeout(SmtpPhase::Dot, time_left, self.stream.flush()).await
    }

    /// Replaces a disconnect before the dot with the server's explanation, if it sent one before closing.
    async fn read_closing_reply(&mut self, error: SmtpError, timeouts: &SmtpTimeouts) -> SmtpError {
        if error.result != SmtpStepResult::Disconnected {
            return error;
        }
        match self.read_reply(SmtpPhase::Body, timeouts.command.0).await {
            Ok(reply) => SmtpError::new(SmtpPhase::Body, SmtpStepResult::Reply(reply)),
            Err(_) => error,
        }
    }

    /// Sends NOOP and waits for the reply; used by `doctor`.
    pub async fn noop(&mut self, timeouts: &SmtpTimeouts) -> Result<(), SmtpError> {
        let reply = self.send_command(SmtpPhase::Mail, Noop, timeouts.greeting.0).await?;
        require_positive(SmtpPhase::Mail, reply).map(|_| ())
    }

    /// Sends QUIT without waiting for the reply, and closes the connection.
    pub async fn quit(mut self) {
        // The result does not matter: the connection is closed either way.
        drop(timeout(QUIT_TIMEOUT, self.stream.write_all(Quit.to_string().as_bytes())).await);
    }

    pub const fn is_reusable(&self) -> bool {
        self.reusable
    }

    pub const fn has_carried_mail(&self) -> bool {
        self.has_carried_mail
    }

    /// Whether the connection has been idle too long, is too old or has reached its message limit.
    pub fn is_expired(&self, pool_config: &SmtpPoolConfig) -> bool {
        self.message_count >= pool_config.messages.unwrap_or(self.default_message_limit)
            || self.last_used.elapsed() >= pool_config.idle.0
            || self.opened_at.elapsed() >= pool_config.age.0
    }

    /// Whether the server closed the connection or sent an unsolicited reply (421) while it was idle.
    pub fn has_pending_input(&mut self) -> bool {
        self.stream.has_pending_input()
    }

    async fn send_command(
        &mut self,
        phase: SmtpPhase,
        command: impl Display,
        step_timeout: Duration,
    ) -> Result<Reply, SmtpError> {
        with_timeout(phase, step_timeout, self.stream.write_all(command.to_string().as_bytes())).await?;
        self.read_reply(phase, step_timeout).await
    }

    /// Reads the next complete reply within `step_timeout`.
    async fn read_reply(&mut self, phase: SmtpPhase, step_timeout: Duration) -> Result<Reply, SmtpError> {
        let stream = &mut self.stream;
        with_timeout(phase, step_timeout, async {
            let mut reader = ReplyReader::default();
            for _ in 0..MAX_REPLY_LINES {
                let line = stream.read_line().await?;
                let completed_reply = reader.push(&line).map_err(|_| io::Error::from(io::ErrorKind::InvalidData))?;
                if let Some(reply) = completed_reply {
                    return Ok(reply);
                }
            }
            Err(io::ErrorKind::InvalidData.into())
        })
        .await
    }
}

/// Maximum number of lines in a valid reply.
const MAX_REPLY_LINES: usize = 200;

fn require_positive(phase: SmtpPhase, reply: Reply) -> Result<Reply, SmtpError> {
    if reply.is_positive() { Ok(reply) } else { Err(SmtpError::new(phase, SmtpStepResult::Reply(reply))) }
}

async fn with_timeout<T>(
    phase: SmtpPhase,
    step_timeout: Duration,
    step: impl Future<Output = io::Result<T>>,
) -> Result<T, SmtpError> {
    match timeout(step_timeout, step).await {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(error)) if error.kind() == io::ErrorKind::InvalidData => {
            Err(SmtpError::from_io_error(phase, SmtpStepResult::InvalidReply, &error))
        }
        Ok(Err(error)) => Err(SmtpError::from_io_error(phase, SmtpStepResult::Disconnected, &error)),
        Err(_) => Err(SmtpError::new(phase, SmtpStepResult::TimedOut)),
    }
}

/// Dot-stuffing (RFC 5321 4.5.2): a line that begins with a dot gets a second one.
fn dot_stuff(text: &[u8]) -> Cow<'_, [u8]> {
    let first_dot = text.starts_with(b".").then_some(0);
    let mut out = Vec::new();
    let mut copied_len = 0;
    for dot in first_dot.into_iter().chain(memchr::memmem::find_iter(text, b"\n.").map(|index| index + 1)) {
        out.extend_from_slice(&text[copied_len..=dot]);
        copied_len = dot;
    }
    if out.is_empty() {
        return Cow::Borrowed(text);
    }
    out.extend_from_slice(&text[copied_len..]);
    Cow::Owned(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leading_dots_are_doubled() {
        assert_eq!(&*dot_stuff(b".\r\n..\r\na.b\r\n.x\r\n"), b"..\r\n...\r\na.b\r\n..x\r\n");
    }

    proptest::proptest! {
        #[test]
        fn dots_are_stuffed_like_the_reference(text in "[a.\r\n]{0,100}") {
            assert_eq!(*dot_stuff(text.as_bytes()), format!("\n{text}").replace("\n.", "\n..").as_bytes()[1..]);
        }
    }
}
