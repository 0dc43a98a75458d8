//! The SMTP integration, for programs that can only send email. It only translates the protocol: authentication uses
//! API keys, and an email goes through the same accept path as any other notification. The 250 reply is sent only after
//! the notification is durably stored.

mod connection;
mod reply;
mod session;

use std::time::Duration;

use belfry_core::observe::{SmtpEvent, TelemetryEvent};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::state::SharedApi;

/// Delay after a failed `accept`, for example when out of file descriptors. Also the timeout for writing the 421 reply
/// to an excess connection.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Serves until graceful shutdown begins. An email being transferred at that point has `grace_period` to arrive and
/// get its reply.
pub async fn serve(listener: TcpListener, api: SharedApi, max_connections: usize, grace_period: Duration) {
    let mut sessions = JoinSet::new();
    let report_panic = |result: Result<(), tokio::task::JoinError>| {
        result
            .err()
            .into_iter()
            .for_each(|_| api.deps.telemetry.record(&TelemetryEvent::TaskPanicked { task: "smtp_in" }));
    };
    loop {
        tokio::select! {
            biased;
            () = api.deps.drain.begun() => break,
            Some(result) = sessions.join_next() => report_panic(result),
            accept_result = listener.accept() => match accept_result {
                Ok((stream, _)) if sessions.len() < max_connections => drop(sessions.spawn(session::run(stream, api.clone()))),
                Ok((stream, _)) => {
                    api.deps.telemetry.record(&TelemetryEvent::SmtpIn(SmtpEvent::ConnectionRejected));
                    reject_connection(stream).await;
                }
                Err(_) => api.deps.clock.sleep_until(api.deps.clock.monotonic() + ACCEPT_RETRY_DELAY).await,
            },
        }
    }
    drop(listener);
    let join_all = async {
        while let Some(result) = sessions.join_next().await {
            report_panic(result);
        }
    };
    // Aborting sessions at the timeout is safe: a client that has not received a 250 resends its email.
    tokio::time::timeout(grace_period, join_all).await.ok();
}

async fn reject_connection(mut stream: TcpStream) {
    // A new connection's send buffer has space for one line, so this should not block.
    tokio::time::timeout(ACCEPT_RETRY_DELAY, stream.write_all(b"421 4.3.2 Too many connections; come back later\r\n"))
        .await
        .ok();
}
