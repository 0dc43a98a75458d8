//! Telemetry events of the inbound SMTP integration.

use std::net::SocketAddr;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SmtpEvent {
    Listening(SocketAddr),
    /// An email got a 250 reply.
    Accepted,
    /// An email got a 4xx reply.
    Deferred,
    /// An email got a 5xx reply.
    Refused,
    LoginRefused,
    /// A connection was rejected because the connection limit was reached.
    ConnectionRejected,
}
