//! A scripted SMTP server on loopback. It counts and records everything it receives: a message is stored once its final
//! dot has been read, whatever reply follows.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

mod session;

/// Upper bound on every wait in a test. Never used to measure timing.
pub const TIMEOUT: Duration = Duration::from_secs(20);

/// The stage of the SMTP exchange at which a rule applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SmtpStage {
    Greeting,
    Ehlo,
    StartTls,
    Auth,
    Mail,
    Rcpt,
    Data,
    /// After the final dot, when the message is already stored.
    Dot,
    Reset,
}

/// A scripted behaviour that replaces the normal reply.
#[derive(Clone, Debug)]
pub enum SmtpAction {
    /// Replies with these lines.
    Reply(String),
    /// Replies with these lines, then closes the connection.
    ReplyThenClose(String),
    /// Never replies.
    Stall,
    /// Closes the connection without a reply.
    Disconnect,
    /// Sends the normal reply once the test calls [`SmtpStub::release`].
    ReplyOnRelease,
}

#[derive(Clone, Debug)]
struct Rule {
    stage: SmtpStage,
    action: SmtpAction,
    /// If set, the rule applies only to commands that contain this text.
    required_text: Option<String>,
    /// How many more times the rule applies; `None` means unlimited.
    remaining_uses: Option<u32>,
    /// Number of matches to skip before the rule applies.
    matches_to_skip: u32,
}

/// The stub's configuration: advertised extensions, required login, TLS and scripted behaviours.
#[derive(Clone, Debug)]
pub struct SmtpScript {
    extensions: Vec<String>,
    rules: Vec<Rule>,
    login: Option<(String, String)>,
    tls: Option<StubTls>,
    implicit_tls: bool,
    first_connection_byte_limit: Option<usize>,
}

impl Default for SmtpScript {
    fn default() -> Self {
        Self {
            extensions: ["PIPELINING", "SIZE 20000000", "8BITMIME", "SMTPUTF8"].map(str::to_owned).to_vec(),
            rules: Vec::new(),
            login: None,
            tls: None,
            implicit_tls: false,
            first_connection_byte_limit: None,
        }
    }
}

impl SmtpScript {
    pub fn with_extensions(mut self, extensions: &[&str]) -> Self {
        self.extensions = extensions.iter().map(|extension| (*extension).to_owned()).collect();
        self
    }

    /// Applies the action every time.
    pub fn always(self, stage: SmtpStage, action: SmtpAction) -> Self {
        self.with_rule(Rule { stage, action, required_text: None, remaining_uses: None, matches_to_skip: 0 })
    }

    /// Applies the action the first time only.
    pub fn once(self, stage: SmtpStage, action: SmtpAction) -> Self {
        self.with_rule(Rule { stage, action, required_text: None, remaining_uses: Some(1), matches_to_skip: 0 })
    }

    /// Applies the action the `nth` time only, counting from 1 across all connections.
    pub fn nth(self, stage: SmtpStage, nth: u32, action: SmtpAction) -> Self {
        self.with_rule(Rule { stage, action, required_text: None, remaining_uses: Some(1), matches_to_skip: nth - 1 })
    }

    /// Applies the action whenever the command contains `text`, such as a recipient's address.
    pub fn when_contains(self, stage: SmtpStage, text: &str, action: SmtpAction) -> Self {
        self.with_rule(Rule {
            stage,
            action,
            required_text: Some(text.to_owned()),
            remaining_uses: None,
            matches_to_skip: 0,
        })
    }

    fn with_rule(mut self, rule: Rule) -> Self {
        self.rules.push(rule);
        self
    }

    /// Advertises AUTH and requires this login before MAIL.
    pub fn with_login(mut self, user: &str, password: &str) -> Self {
        self.login = Some((user.to_owned(), password.to_owned()));
        self
    }

    /// Offers STARTTLS.
    pub fn with_starttls(mut self, tls: &StubTls) -> Self {
        self.tls = Some(tls.clone());
        self
    }

    /// Uses TLS from the first byte.
    pub fn with_implicit_tls(mut self, tls: &StubTls) -> Self {
        self.tls = Some(tls.clone());
        self.implicit_tls = true;
        self
    }

    /// Closes the first connection after reading `bytes` bytes from it.
    pub fn close_first_connection_after(mut self, bytes: usize) -> Self {
        self.first_connection_byte_limit = Some(bytes);
        self
    }

    fn next_action(&mut self, stage: SmtpStage, command: &str) -> Option<SmtpAction> {
        let applies =
            |rule: &Rule| rule.stage == stage && rule.required_text.as_ref().is_none_or(|text| command.contains(text));
        for rule in self.rules.iter_mut().filter(|rule| applies(rule)) {
            if rule.matches_to_skip > 0 {
                rule.matches_to_skip -= 1;
            } else if rule.remaining_uses != Some(0) {
                rule.remaining_uses = rule.remaining_uses.map(|remaining| remaining - 1);
                return Some(rule.action.clone());
            }
        }
        None
    }
}

/// The stub's self-signed certificate for 127.0.0.1 and localhost.
#[derive(Clone, Debug)]
pub struct StubTls {
    config: Arc<rustls::ServerConfig>,
    /// The certificate's path, for the client's `ca_file` setting.
    pub ca_file: PathBuf,
    _folder: Arc<tempfile::TempDir>,
}

impl Default for StubTls {
    fn default() -> Self {
        Self::new()
    }
}

impl StubTls {
    pub fn new() -> Self {
        Self::with_certificate(
            &rcgen::generate_simple_self_signed(["127.0.0.1".to_owned(), "localhost".to_owned()]).unwrap(),
        )
    }

    /// Returns a certificate for `host` that is marked as a CA, as those of `openssl req -x509` are.
    pub fn marked_as_ca(host: &str, valid_years: std::ops::Range<i32>) -> Self {
        let mut params = rcgen::CertificateParams::new([host.to_owned()]).unwrap();
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        params.not_before = rcgen::date_time_ymd(valid_years.start, 1, 1);
        params.not_after = rcgen::date_time_ymd(valid_years.end, 1, 1);
        let signing_key = rcgen::KeyPair::generate().unwrap();
        Self::with_certificate(&rcgen::CertifiedKey { cert: params.self_signed(&signing_key).unwrap(), signing_key })
    }

    fn with_certificate(certified_key: &rcgen::CertifiedKey<rcgen::KeyPair>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let ca_file = folder.path().join("ca.pem");
        std::fs::write(&ca_file, certified_key.cert.pem()).unwrap();
        let key = rustls::pki_types::PrivateKeyDer::try_from(certified_key.signing_key.serialize_der()).unwrap();
        let config = rustls::ServerConfig::builder_with_provider(Arc::new(belfry_core::tls::crypto_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certified_key.cert.der().clone()], key)
            .unwrap();
        Self { config: Arc::new(config), ca_file, _folder: Arc::new(folder) }
    }
}

/// A message whose final dot has been read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceivedEmail {
    pub from: String,
    pub to: Vec<String>,
    /// The parameters that followed the address in MAIL.
    pub parameters: String,
    /// The message as sent, with dot-stuffing removed.
    pub bytes: Vec<u8>,
    /// Zero-based index of the connection.
    pub connection_index: usize,
    pub is_encrypted: bool,
    /// The user who logged in.
    pub login: Option<String>,
}

impl ReceivedEmail {
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.bytes).into_owned()
    }

    /// A header's unfolded value.
    pub fn header(&self, name: &str) -> Option<String> {
        let text = self.text();
        let head = text.split("\r\n\r\n").next()?.replace("\r\n ", " ");
        let prefix = format!("{}:", name.to_ascii_lowercase());
        let line = head.lines().find(|line| line.to_ascii_lowercase().starts_with(&prefix))?;
        Some(line[prefix.len()..].trim().to_owned())
    }
}

#[derive(Default)]
struct SmtpLog {
    messages: Vec<ReceivedEmail>,
    commands: Vec<String>,
    connection_count: usize,
    open_connection_count: usize,
    /// Bytes read, by connection.
    bytes_by_connection: Vec<usize>,
}

struct SmtpStubState {
    script: Mutex<SmtpScript>,
    log: watch::Sender<SmtpLog>,
    release_signal: Notify,
    /// When set, idle sessions send this line and close their connection.
    close_notice: watch::Sender<Option<String>>,
}

/// The SMTP stub. Dropping it stops the server and ends its sessions.
pub struct SmtpStub {
    address: std::net::SocketAddr,
    state: Arc<SmtpStubState>,
    accept_task: AbortHandle,
}

impl Drop for SmtpStub {
    fn drop(&mut self) {
        self.accept_task.abort();
    }
}

impl SmtpStub {
    pub async fn start(script: SmtpScript) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let state = Arc::new(SmtpStubState {
            script: Mutex::new(script),
            log: watch::Sender::new(SmtpLog::default()),
            release_signal: Notify::new(),
            close_notice: watch::Sender::new(None),
        });
        let accept_task = tokio::spawn(accept_connections(listener, state.clone())).abort_handle();
        Self { address, state, accept_task }
    }

    /// Returns the listening address, `127.0.0.1:port`.
    pub fn address(&self) -> std::net::SocketAddr {
        self.address
    }

    /// Returns the URL for a provider's `url` setting.
    pub fn url(&self) -> String {
        format!("smtp://{}", self.address)
    }

    /// Replaces the script from now on. Recorded messages and commands remain.
    pub fn set_script(&self, script: SmtpScript) {
        *self.state.script.lock().unwrap() = script;
    }

    pub fn messages(&self) -> Vec<ReceivedEmail> {
        self.state.log.borrow().messages.clone()
    }

    /// Returns the number of connections accepted so far.
    pub fn connection_count(&self) -> usize {
        self.state.log.borrow().connection_count
    }

    /// Returns every command line received, across all connections.
    pub fn commands(&self) -> Vec<String> {
        self.state.log.borrow().commands.clone()
    }

    pub fn command_count(&self, verb: &str) -> usize {
        self.commands().iter().filter(|line| line.to_ascii_uppercase().starts_with(verb)).count()
    }

    /// Bytes read on one connection.
    pub fn bytes_read(&self, connection: usize) -> usize {
        self.state.log.borrow().bytes_by_connection[connection]
    }

    /// Waits until at least `min_count` messages are stored.
    pub async fn wait_for_messages(&self, min_count: usize) -> Vec<ReceivedEmail> {
        self.wait_until(|log| log.messages.len() >= min_count).await;
        self.messages()
    }

    /// Waits until a command starting with `verb` has been read.
    pub async fn wait_for_command(&self, verb: &str) {
        self.wait_until(|log| log.commands.iter().any(|line| line.starts_with(verb))).await;
    }

    /// Waits until no connection is open any more.
    pub async fn wait_until_closed(&self) {
        self.wait_until(|log| log.open_connection_count == 0).await;
    }

    async fn wait_until(&self, condition: impl FnMut(&SmtpLog) -> bool) {
        let mut log = self.state.log.subscribe();
        let wait_result = tokio::time::timeout(TIMEOUT, log.wait_for(condition)).await;
        drop(wait_result.expect("timed out waiting for the SMTP stub").unwrap());
    }

    /// Lets one pending [`SmtpAction::ReplyOnRelease`] reply.
    pub fn release(&self) {
        self.state.release_signal.notify_one();
    }

    /// Sends `line` unprompted on every connection that is waiting for a command, then closes the connection.
    pub async fn close_idle_with(&self, line: &str) {
        self.state.close_notice.send_replace(Some(line.to_owned()));
        self.wait_until(|log| log.open_connection_count == 0).await;
        self.state.close_notice.send_replace(None);
    }
}

async fn accept_connections(listener: TcpListener, state: Arc<SmtpStubState>) {
    // Dropping this task drops the set, which aborts every session.
    let mut sessions = tokio::task::JoinSet::new();
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        stream.set_nodelay(true).unwrap();
        let mut connection_index = 0;
        state.log.send_modify(|log| {
            connection_index = log.connection_count;
            log.connection_count += 1;
            log.open_connection_count += 1;
            log.bytes_by_connection.push(0);
        });
        let state = state.clone();
        sessions.spawn(async move {
            session::run(stream, &state, connection_index).await;
            state.log.send_modify(|log| log.open_connection_count -= 1);
        });
    }
}
