//! Distinguishes clients of the sign-in page by network address, so that one client's password guesses do not count
//! against another.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use belfry_core::ports::clock::MonotonicTime;
use ipnet::IpNet;
use tokio::sync::Semaphore;

/// Maximum number of clients that a node tracks. Further clients share one entry.
const MAX_TRACKED_CLIENTS: usize = 4_096;
/// How long after a wrong password a client's attempts go to the hashing queue for clients with recent failures.
const RECENT_FAILURE_WINDOW: Duration = Duration::from_secs(15 * 60);

/// An IPv4 address, or the /48 network of an IPv6 address, since one site can use every address in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientAddress(pub(super) IpAddr);

impl ClientAddress {
    /// The address shared by all clients that cannot be distinguished.
    pub const UNKNOWN: Self = Self(IpAddr::V6(Ipv6Addr::UNSPECIFIED));

    fn new(address: IpAddr) -> Self {
        Self(match address {
            IpAddr::V4(_) => address,
            IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 80))),
        })
    }
}

/// The reverse proxies whose `X-Forwarded-For` header is trusted.
#[derive(Clone, Debug, Default)]
pub struct TrustedProxies {
    networks: Vec<IpNet>,
    has_reported_unlisted: Arc<AtomicBool>,
}

impl TrustedProxies {
    /// Parses addresses and networks in CIDR notation. Returns `None` if an entry is neither.
    #[must_use]
    pub fn parse(entries: &[String]) -> Option<Self> {
        let parse = |text: &String| text.parse::<IpNet>().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)).ok();
        Some(Self { networks: entries.iter().map(parse).collect::<Option<_>>()?, ..Self::default() })
    }

    /// Whether `peer`, which has sent `X-Forwarded-For`, is the first to look like a proxy that the operator forgot.
    #[must_use]
    pub fn is_first_unlisted(&self, peer: IpAddr) -> bool {
        let peer = peer.to_canonical();
        let is_private = match peer {
            IpAddr::V4(address) => address.is_private(),
            IpAddr::V6(address) => address.is_unique_local(),
        };
        (is_private || peer.is_loopback())
            && !self.contains(peer)
            && !self.has_reported_unlisted.swap(true, Ordering::Relaxed)
    }

    fn contains(&self, address: IpAddr) -> bool {
        self.networks.iter().any(|network| network.contains(&address))
    }

    /// Returns the last address on the request's path that is not a trusted proxy. Entries before it in
    /// `X-Forwarded-For` were written by the client and are ignored.
    #[must_use]
    pub fn client_address(&self, peer: IpAddr, forwarded_for: &str) -> ClientAddress {
        let mut client = peer.to_canonical();
        for entry in forwarded_for.rsplit(',').map(str::trim) {
            let address = entry.parse::<IpAddr>().or_else(|_| entry.parse::<SocketAddr>().map(|socket| socket.ip()));
            match address {
                Ok(address) if self.contains(client) => client = address.to_canonical(),
                _ => break,
            }
        }
        ClientAddress::new(client)
    }
}

struct ClientState {
    /// A per-client lock, held while one of the client's sign-in attempts is checked.
    semaphore: Arc<Semaphore>,
    failed_at: Option<MonotonicTime>,
}

impl ClientState {
    fn has_failed_recently(&self, now: MonotonicTime) -> bool {
        self.failed_at.is_some_and(|failed_at| now < failed_at + RECENT_FAILURE_WINDOW)
    }
}

/// The clients that are signing in on this node, or recently failed to.
#[derive(Default)]
pub(super) struct Clients(BTreeMap<ClientAddress, ClientState>);

impl Clients {
    /// Returns the client's state, creating it if needed. A new client may evict idle ones.
    fn entry(&mut self, address: ClientAddress, now: MonotonicTime) -> &mut ClientState {
        if !self.0.contains_key(&address) {
            self.0.retain(|_, client| Arc::strong_count(&client.semaphore) > 1 || client.has_failed_recently(now));
        }
        if self.0.len() >= MAX_TRACKED_CLIENTS && !self.0.contains_key(&address) {
            let is_idle = |client: &ClientState| Arc::strong_count(&client.semaphore) == 1;
            let idle_clients = self.0.iter().filter(|(_, client)| is_idle(client));
            match idle_clients.min_by_key(|(_, client)| client.failed_at).map(|(oldest_address, _)| *oldest_address) {
                Some(oldest_address) => drop(self.0.remove(&oldest_address)),
                None => return self.0.entry(ClientAddress::UNKNOWN).or_default(),
            }
        }
        self.0.entry(address).or_default()
    }

    /// Returns the client's semaphore, which admits only one of its attempts to the password-hashing queue at a time,
    /// however many it sends at once.
    pub(super) fn semaphore(&mut self, address: ClientAddress, now: MonotonicTime) -> Arc<Semaphore> {
        Arc::clone(&self.entry(address, now).semaphore)
    }

    pub(super) fn record_failure(&mut self, address: ClientAddress, now: MonotonicTime) {
        self.entry(address, now).failed_at = Some(now);
    }

    pub(super) fn has_failed_recently(&self, address: ClientAddress, now: MonotonicTime) -> bool {
        self.0.get(&address).is_some_and(|client| client.has_failed_recently(now))
    }
}

impl Default for ClientState {
    fn default() -> Self {
        Self { semaphore: Arc::new(Semaphore::new(1)), failed_at: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(text: &str) -> ClientAddress {
        ClientAddress::new(text.parse().unwrap())
    }

    #[test]
    fn forwarded_for_is_used_only_from_trusted_proxies() {
        let proxies = TrustedProxies::parse(&["10.0.0.0/8".into(), "::1".into()]).unwrap();
        for (peer, forwarded_for, expected) in [
            ("192.0.2.1", "198.51.100.1", "192.0.2.1"),
            ("10.0.0.1", "", "10.0.0.1"),
            ("10.0.0.1", "203.0.113.9, 198.51.100.1, 10.0.0.2", "198.51.100.1"),
            ("::ffff:10.0.0.1", "198.51.100.1:4711", "198.51.100.1"),
            ("10.0.0.1", "198.51.100.1, unknown", "10.0.0.1"),
            ("::1", "2001:db8:1:2::7", "2001:db8:1::"),
        ] {
            assert_eq!(proxies.client_address(peer.parse().unwrap(), forwarded_for).0.to_string(), expected);
        }
        assert!(TrustedProxies::parse(&["proxy.example.com".into()]).is_none());
    }

    #[test]
    fn only_the_first_unlisted_private_address_is_reported() {
        let proxies = TrustedProxies::parse(&["10.0.0.1".into()]).unwrap();
        let peers = ["10.0.0.1", "192.0.2.1", "::ffff:10.0.0.2", "10.0.0.3"];
        assert_eq!(peers.map(|peer| proxies.is_first_unlisted(peer.parse().unwrap())), [false, false, true, false]);
    }

    #[test]
    fn attempts_are_serialized_per_client_and_failures_expire() {
        let (mut clients, now) = (Clients::default(), MonotonicTime::ZERO);
        let (guesser, colleague) = (client("192.0.2.1"), client("192.0.2.2"));
        let _attempt = clients.semaphore(guesser, now).try_acquire_owned().unwrap();
        assert!(clients.semaphore(colleague, now).try_acquire_owned().is_ok());
        assert!(clients.semaphore(guesser, now).try_acquire_owned().is_err());
        clients.record_failure(guesser, now);
        assert_eq!([guesser, colleague].map(|address| clients.has_failed_recently(address, now)), [true, false]);
        assert!(!clients.has_failed_recently(guesser, now + RECENT_FAILURE_WINDOW));
    }
}
