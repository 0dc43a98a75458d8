//! Loopback ports for servers that cannot listen on port 0.

use std::net::{TcpListener, UdpSocket};
use std::sync::Mutex;

/// Returns distinct TCP ports that stay reserved for this test process until it ends.
///
/// The ports lie below the kernel's ephemeral range, so no connection and no listener on port 0 takes one before the
/// server binds it. A UDP socket on the same number keeps other test processes from choosing it.
pub fn free_ports<const N: usize>() -> [u16; N] {
    const PORTS: std::ops::Range<u16> = 12_000..32_000;
    static RESERVATIONS: Mutex<Vec<UdpSocket>> = Mutex::new(Vec::new());
    // Each process starts at a different offset, so that a port is rarely reused right after its server was stopped.
    let start_offset = std::process::id() as usize * 8 % PORTS.len();
    let mut available_ports = PORTS.cycle().skip(start_offset).take(PORTS.len()).filter_map(|port| {
        let reservation = UdpSocket::bind(("127.0.0.1", port)).ok()?;
        TcpListener::bind(("127.0.0.1", port)).ok()?;
        RESERVATIONS.lock().unwrap().push(reservation);
        Some(port)
    });
    std::array::from_fn(|_| available_ports.next().expect("no free port found"))
}

/// Returns a loopback `host:port` that refuses connections, and that no other test will listen on.
pub fn closed_address() -> String {
    let [port] = free_ports();
    format!("127.0.0.1:{port}")
}
