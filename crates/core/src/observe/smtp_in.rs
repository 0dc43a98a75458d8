//! Telemetry events of the inbound SMTP integration.

use std::net::SocketAddr;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SmtpEvent {
    Listening(SocketAddr),
    /// An email was answered with 250. `Deferred` and `Refused` are for 4xx and 5xx replies.
    Accepted,
    Deferred,
    Refused,
    LoginRefused,
    /// A connection was rejected because the connection limit was reached.
    ConnectionRejected,
}
