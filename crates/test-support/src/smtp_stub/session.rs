//! Handles one session of the SMTP stub.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::{ReceivedEmail, SmtpAction, SmtpStage, SmtpStubState};

trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// Signals that the session is over and nothing remains to be done.
struct SessionEnded;

struct Session<'a> {
    stream: Box<dyn Duplex>,
    state: &'a SmtpStubState,
    connection_index: usize,
    read_buffer: Vec<u8>,
    bytes_read: usize,
    byte_limit: Option<usize>,
    is_encrypted: bool,
    login: Option<String>,
    /// The address and the parameters of the accepted MAIL command.
    from: Option<(String, String)>,
    to: Vec<String>,
}

pub async fn run(stream: TcpStream, state: &SmtpStubState, connection_index: usize) {
    let (implicit_tls, tls, byte_limit) = {
        let script = state.script.lock().unwrap();
        (script.implicit_tls, script.tls.clone(), script.first_connection_byte_limit.filter(|_| connection_index == 0))
    };
    let stream: Box<dyn Duplex> = match tls.filter(|_| implicit_tls) {
        None => Box::new(stream),
        Some(tls) => match tokio_rustls::TlsAcceptor::from(tls.config).accept(stream).await {
            Ok(stream) => Box::new(stream),
            Err(_) => return,
        },
    };
    let mut session = Session {
        stream,
        state,
        connection_index,
        read_buffer: Vec::new(),
        bytes_read: 0,
        byte_limit,
        is_encrypted: implicit_tls,
        login: None,
        from: None,
        to: Vec::new(),
    };
    // This error is the normal ending: the client disconnected or the script closed the connection.
    if let Err(SessionEnded) = session.serve().await {}
}

impl Session<'_> {
    async fn serve(&mut self) -> Result<(), SessionEnded> {
        self.reply(SmtpStage::Greeting, "", "220 stub.test ESMTP").await?;
        loop {
            let line = self.read_command().await?;
            let uppercase_line = line.to_ascii_uppercase();
            let verb = uppercase_line.split([' ', ':']).next().unwrap_or_default();
            match verb {
                "EHLO" => self.ehlo(&line).await?,
                "STARTTLS" => self.starttls(&line).await?,
                "AUTH" => self.auth(&line).await?,
                "MAIL" => self.mail(&line).await?,
                "RCPT" => self.rcpt(&line).await?,
                "DATA" => self.receive_message(&line).await?,
                "RSET" => {
                    self.from = None;
                    self.to.clear();
                    self.reply(SmtpStage::Reset, &line, "250 2.0.0 Ok").await?;
                }
                "NOOP" => self.write_reply("250 2.0.0 Ok").await?,
                "QUIT" => {
                    self.write_reply("221 2.0.0 Bye").await?;
                    return Err(SessionEnded);
                }
                _ => self.write_reply("502 5.5.2 What").await?,
            }
        }
    }

    async fn ehlo(&mut self, line: &str) -> Result<(), SessionEnded> {
        let mut lines = vec!["stub.test".to_owned()];
        {
            let script = self.state.script.lock().unwrap();
            lines.extend(script.extensions.iter().cloned());
            if script.tls.is_some() && !self.is_encrypted {
                lines.push("STARTTLS".to_owned());
            }
            if script.login.is_some() {
                lines.push("AUTH PLAIN LOGIN XOAUTH2".to_owned());
            }
        }
        let last_index = lines.len() - 1;
        let reply_lines = lines
            .iter()
            .enumerate()
            .map(|(index, text)| format!("250{}{text}", if index == last_index { " " } else { "-" }));
        self.reply(SmtpStage::Ehlo, line, &reply_lines.collect::<Vec<_>>().join("\r\n")).await
    }

    async fn starttls(&mut self, line: &str) -> Result<(), SessionEnded> {
        let tls = self.state.script.lock().unwrap().tls.clone();
        let Some(tls) = tls else { return self.write_reply("502 5.5.1 No").await };
        self.reply(SmtpStage::StartTls, line, "220 2.0.0 Go on").await?;
        let plaintext_stream = std::mem::replace(&mut self.stream, Box::new(tokio::io::empty()));
        let stream =
            tokio_rustls::TlsAcceptor::from(tls.config).accept(plaintext_stream).await.map_err(|_| SessionEnded)?;
        self.stream = Box::new(stream);
        self.is_encrypted = true;
        Ok(())
    }

    async fn auth(&mut self, line: &str) -> Result<(), SessionEnded> {
        let credentials = self.state.script.lock().unwrap().login.clone();
        let Some((user, password)) = credentials else { return self.write_reply("503 5.5.1 No").await };
        let decode = |text: &str| String::from_utf8(STANDARD.decode(text).unwrap_or_default()).unwrap_or_default();
        let words: Vec<&str> = line.split(' ').collect();
        let is_authenticated = match words[1..] {
            ["PLAIN", response] => decode(response) == format!("\0{user}\0{password}"),
            ["XOAUTH2", response] => {
                let is_valid = decode(response) == format!("user={user}\x01auth=Bearer {password}\x01\x01");
                if !is_valid {
                    // Like real servers, send one more challenge with the reason; the client answers with an empty
                    // line.
                    self.write_reply("334 eyJzdGF0dXMiOiI0MDEifQ==").await?;
                    self.read_command().await?;
                }
                is_valid
            }
            ["LOGIN"] => {
                self.write_reply("334 VXNlcm5hbWU6").await?;
                let encoded_user = self.read_command().await?;
                self.write_reply("334 UGFzc3dvcmQ6").await?;
                let encoded_password = self.read_command().await?;
                decode(&encoded_user) == user && decode(&encoded_password) == password
            }
            _ => false,
        };
        self.login = is_authenticated.then_some(user);
        let default_reply = if is_authenticated { "235 2.7.0 Ok" } else { "535 5.7.8 Wrong" };
        self.reply(SmtpStage::Auth, line, default_reply).await
    }

    async fn mail(&mut self, line: &str) -> Result<(), SessionEnded> {
        let (address, parameters) = split_address(line);
        let needs_login = self.state.script.lock().unwrap().login.is_some() && self.login.is_none();
        let default_reply = if needs_login {
            "530 5.7.0 Authentication required"
        } else if self.from.is_some() {
            "503 5.5.1 nested MAIL command"
        } else {
            "250 2.1.0 Ok"
        };
        let action = self.next_action(SmtpStage::Mail, line);
        if default_reply.starts_with("250") && is_accepting_action(&action) {
            self.from = Some((address, parameters));
        }
        self.perform_action(action, default_reply).await
    }

    async fn rcpt(&mut self, line: &str) -> Result<(), SessionEnded> {
        let default_reply = if self.from.is_some() { "250 2.1.5 Ok" } else { "503 5.5.1 need MAIL" };
        let action = self.next_action(SmtpStage::Rcpt, line);
        if self.from.is_some() && is_accepting_action(&action) {
            self.to.push(split_address(line).0);
        }
        self.perform_action(action, default_reply).await
    }

    async fn receive_message(&mut self, line: &str) -> Result<(), SessionEnded> {
        let action = self.next_action(SmtpStage::Data, line);
        if self.to.is_empty() && action.is_none() {
            return self.write_reply("554 5.5.1 no valid recipients").await;
        }
        let is_data_accepted = is_accepting_action(&action);
        self.perform_action(action, "354 Go on").await?;
        if !is_data_accepted {
            return Ok(());
        }
        let mut bytes = Vec::new();
        loop {
            let line = self.read_line().await?;
            if line == b".\r\n" {
                break;
            }
            bytes.extend_from_slice(line.strip_prefix(b".").unwrap_or(&line));
        }
        let (from, parameters) = self.from.take().unwrap_or_default();
        let email = ReceivedEmail {
            from,
            to: std::mem::take(&mut self.to),
            parameters,
            bytes,
            connection_index: self.connection_index,
            is_encrypted: self.is_encrypted,
            login: self.login.clone(),
        };
        let mut queue_id = 0;
        self.state.log.send_modify(|log| {
            log.messages.push(email);
            queue_id = log.messages.len();
        });
        self.reply(SmtpStage::Dot, ".", &format!("250 2.0.0 Ok: queued as STUB{queue_id}")).await
    }

    fn next_action(&self, stage: SmtpStage, line: &str) -> Option<SmtpAction> {
        self.state.script.lock().unwrap().next_action(stage, line)
    }

    async fn reply(&mut self, stage: SmtpStage, line: &str, default_reply: &str) -> Result<(), SessionEnded> {
        let action = self.next_action(stage, line);
        self.perform_action(action, default_reply).await
    }

    async fn perform_action(&mut self, action: Option<SmtpAction>, default_reply: &str) -> Result<(), SessionEnded> {
        match action {
            None => self.write_reply(default_reply).await,
            Some(SmtpAction::Reply(text)) => self.write_reply(&text).await,
            Some(SmtpAction::ReplyThenClose(text)) => {
                self.write_reply(&text).await?;
                Err(SessionEnded)
            }
            Some(SmtpAction::Disconnect) => Err(SessionEnded),
            Some(SmtpAction::Stall) => {
                // Wait until the client disconnects.
                while self.stream.read(&mut [0; 1024]).await.map_err(|_| SessionEnded)? > 0 {}
                Err(SessionEnded)
            }
            Some(SmtpAction::ReplyOnRelease) => {
                self.state.release_signal.notified().await;
                self.write_reply(default_reply).await
            }
        }
    }

    async fn write_reply(&mut self, text: &str) -> Result<(), SessionEnded> {
        if self.byte_limit == Some(self.bytes_read) {
            return Err(SessionEnded);
        }
        let lines: String = text.lines().map(|line| format!("{line}\r\n")).collect();
        self.stream.write_all(lines.as_bytes()).await.map_err(|_| SessionEnded)?;
        self.stream.flush().await.map_err(|_| SessionEnded)
    }

    /// Reads the next command, or ends the session if the test closes idle connections first.
    async fn read_command(&mut self) -> Result<String, SessionEnded> {
        let mut close_notice = self.state.close_notice.subscribe();
        let notice = async move {
            let notice = close_notice.wait_for(Option::is_some).await;
            notice.ok().and_then(|text| text.clone()).unwrap_or_default()
        };
        let line = tokio::select! {
            biased;
            line = self.read_line() => Ok(line?),
            notice = notice => Err(notice),
        };
        let line = match line {
            Ok(line) => line,
            Err(notice) => {
                if !notice.is_empty() {
                    self.write_reply(&notice).await?;
                }
                return Err(SessionEnded);
            }
        };
        let line = String::from_utf8_lossy(&line).trim_end().to_owned();
        self.state.log.send_modify(|log| log.commands.push(line.clone()));
        Ok(line)
    }

    /// Reads the next line, including its line ending. Ends the session at the script's byte limit.
    async fn read_line(&mut self) -> Result<Vec<u8>, SessionEnded> {
        loop {
            if let Some(end) = self.read_buffer.iter().position(|byte| *byte == b'\n') {
                return Ok(self.read_buffer.drain(..=end).collect());
            }
            let capacity = self.byte_limit.map_or(64 * 1024, |limit| limit - self.bytes_read).min(64 * 1024);
            if capacity == 0 {
                return Err(SessionEnded);
            }
            let mut chunk = vec![0; capacity];
            let chunk_len = self.stream.read(&mut chunk).await.map_err(|_| SessionEnded)?;
            if chunk_len == 0 {
                return Err(SessionEnded);
            }
            self.bytes_read += chunk_len;
            let total_bytes = self.bytes_read;
            self.state.log.send_modify(|log| log.bytes_by_connection[self.connection_index] = total_bytes);
            self.read_buffer.extend_from_slice(&chunk[..chunk_len]);
        }
    }
}

/// Whether the stub treats the command as accepted under this action.
fn is_accepting_action(action: &Option<SmtpAction>) -> bool {
    match action {
        None | Some(SmtpAction::ReplyOnRelease) => true,
        Some(SmtpAction::Reply(text)) => text.starts_with('2') || text.starts_with('3'),
        Some(SmtpAction::ReplyThenClose(_) | SmtpAction::Stall | SmtpAction::Disconnect) => false,
    }
}

/// Returns the text between the angle brackets and the text after them.
fn split_address(line: &str) -> (String, String) {
    let address_and_parameters = line.split_once('<').and_then(|(_, rest)| rest.rsplit_once('>'));
    address_and_parameters.map(|(address, rest)| (address.to_owned(), rest.trim().to_owned())).unwrap_or_default()
}
