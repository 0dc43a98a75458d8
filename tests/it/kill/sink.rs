//! A mock SMTP server that counts messages. Every message whose final dot arrived counts as received, whether or not
//! the client got the reply; its Subject identifies the intent. Replies can be withheld at a chosen phase.

use std::collections::HashMap;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;

/// A point in the SMTP session at which the reply can be withheld.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    Greeting,
    FinalDot,
}

/// One message as it was received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReceivedEmail {
    pub message_id: String,
    /// Headers and body, as received.
    pub text: String,
}

#[derive(Default)]
struct SinkState {
    /// Whether to store only each message's recipient instead of its text.
    recipients_only: bool,
    received_by_intent: HashMap<String, Vec<ReceivedEmail>>,
    received_total: usize,
    /// Intents in order of arrival.
    arrival_order: Vec<String>,
    withheld_phase: Option<Phase>,
    /// Number of connections waiting for a withheld reply, by listener address.
    waiting_by_listener: HashMap<SocketAddr, usize>,
}

#[derive(Clone)]
pub(crate) struct SmtpSink {
    pub address: SocketAddr,
    state: Arc<(Mutex<SinkState>, Condvar)>,
}

impl SmtpSink {
    pub(crate) fn start() -> Self {
        Self::listen(Arc::default())
    }

    /// Starts a sink for very many messages, which stores only the recipient of each.
    pub(crate) fn start_recipients_only() -> Self {
        let sink = Self::start();
        sink.lock_state().recipients_only = true;
        sink
    }

    /// Adds a listener on a new address that shares this sink's state, so that clients can be distinguished by address.
    pub(crate) fn add_listener(&self) -> Self {
        Self::listen(self.state.clone())
    }

    fn listen(state: Arc<(Mutex<SinkState>, Condvar)>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let sink = Self { address: listener.local_addr().unwrap(), state };
        let listener_sink = sink.clone();
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let sink = listener_sink.clone();
                // A broken connection means that the client died; the messages it completed are already counted.
                thread::spawn(move || sink.serve(stream).ok());
            }
        });
        sink
    }

    fn lock_state(&self) -> MutexGuard<'_, SinkState> {
        self.state.0.lock().unwrap()
    }

    /// Number of messages received so far.
    pub(crate) fn total_received(&self) -> usize {
        self.lock_state().received_total
    }

    /// Returns the intents in order of arrival.
    pub(crate) fn arrival_order(&self) -> Vec<String> {
        self.lock_state().arrival_order.clone()
    }

    /// How many messages arrived for an intent.
    pub(crate) fn received_count(&self, intent: &str) -> usize {
        self.lock_state().received_by_intent.get(intent).map_or(0, Vec::len)
    }

    /// Returns the messages received for an intent.
    pub(crate) fn received_emails(&self, intent: &str) -> Vec<ReceivedEmail> {
        self.lock_state().received_by_intent.get(intent).cloned().unwrap_or_default()
    }

    /// Withholds every reply at `phase` from now on.
    pub(crate) fn withhold_replies(&self, phase: Phase) {
        self.lock_state().withheld_phase = Some(phase);
    }

    /// Number of connections waiting for a withheld reply.
    pub(crate) fn waiting_count(&self) -> usize {
        self.lock_state().waiting_by_listener.values().sum()
    }

    /// Number of connections waiting on this listener only.
    pub(crate) fn waiting_count_on_this_listener(&self) -> usize {
        self.lock_state().waiting_by_listener.get(&self.address).copied().unwrap_or(0)
    }

    pub(crate) fn release_replies(&self) {
        self.lock_state().withheld_phase = None;
        self.state.1.notify_all();
    }

    fn wait_while_withheld(&self, phase: Phase) {
        let mut state = self.lock_state();
        *state.waiting_by_listener.entry(self.address).or_default() += 1;
        while state.withheld_phase == Some(phase) {
            state = self.state.1.wait(state).unwrap();
        }
        *state.waiting_by_listener.entry(self.address).or_default() -= 1;
    }

    fn serve(&self, stream: TcpStream) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let mut reader = BufReader::new(stream);
        let mut line = String::new();
        self.wait_while_withheld(Phase::Greeting);
        write_reply(&mut reader, "220 sink.example ESMTP")?;
        loop {
            line.clear();
            if reader.read_line(&mut line)? == 0 {
                return Ok(());
            }
            let verb = line.get(..4).unwrap_or_default().to_ascii_uppercase();
            match verb.as_str() {
                "EHLO" => write_reply(&mut reader, "250-sink.example\r\n250-8BITMIME\r\n250 SMTPUTF8")?,
                "DATA" => {
                    write_reply(&mut reader, "354 go ahead")?;
                    self.receive_message(&mut reader)?;
                    self.wait_while_withheld(Phase::FinalDot);
                    write_reply(&mut reader, "250 2.0.0 kept")?;
                }
                "QUIT" => return write_reply(&mut reader, "221 bye"),
                _ => write_reply(&mut reader, "250 ok")?,
            }
        }
    }

    fn receive_message(&self, reader: &mut BufReader<TcpStream>) -> io::Result<()> {
        let mut raw_email = String::new();
        loop {
            let line_start = raw_email.len();
            if reader.read_line(&mut raw_email)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            if &raw_email[line_start..] == ".\r\n" {
                raw_email.truncate(line_start);
                break;
            }
        }
        let header = |name: &str| {
            let header_value = raw_email.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
            header_value.trim().to_owned()
        };
        let (intent, message_id) = (header("Subject:"), header("Message-ID:"));
        let mut state = self.lock_state();
        state.received_total += 1;
        if state.recipients_only {
            raw_email = format!("To: {}\r\n", header("To:"));
        } else {
            state.arrival_order.push(intent.clone());
        }
        state.received_by_intent.entry(intent).or_default().push(ReceivedEmail { message_id, text: raw_email });
        Ok(())
    }
}

fn write_reply(reader: &mut BufReader<TcpStream>, text: &str) -> io::Result<()> {
    reader.get_mut().write_all(format!("{text}\r\n").as_bytes())
}
