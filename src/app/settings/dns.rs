//! Looks up TXT records through a recursive DNS server. The C library can only look up addresses, and a full resolver
//! would add a cache and about ten crates to every build for this one query.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::string::FromUtf8Error;
use std::time::Duration;

use belfry_core::ports::clock::Rng as _;
use belfry_core::system::SystemRng;
use simple_dns::rdata::RData;
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, SimpleDnsError, TYPE, header_buffer};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::timeout;

const RESOLV_CONF: &str = "/etc/resolv.conf";
const DNS_PORT: u16 = 53;
/// As many as the C library uses.
const MAX_SERVERS: usize = 3;
const SERVER_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_DATAGRAM_BYTES: usize = 4096;

#[derive(Debug, thiserror::Error)]
enum ServerError {
    #[error("cannot be reached: {0}")]
    Unreachable(#[from] io::Error),
    #[error("did not answer within {} seconds", SERVER_TIMEOUT.as_secs())]
    Timeout,
    #[error("sent an invalid response")]
    InvalidResponse(#[from] SimpleDnsError),
    #[error("sent a response to another query")]
    UnrelatedResponse,
    #[error("could not get an answer from the domain's name servers (SERVFAIL)")]
    LookupFailed,
    #[error("refused the query ({0:?})")]
    Refused(RCODE),
    #[error("does not look up other domains")]
    NotRecursive,
    #[error("sent a truncated response")]
    Truncated,
}

/// Returns the machine's DNS servers.
pub(super) async fn system_servers() -> Vec<SocketAddr> {
    parse_resolv_conf(&tokio::fs::read_to_string(RESOLV_CONF).await.unwrap_or_default())
}

fn parse_resolv_conf(text: &str) -> Vec<SocketAddr> {
    let to_server = |line: &str| {
        let address: IpAddr = line.strip_prefix("nameserver")?.split_whitespace().next()?.parse().ok()?;
        Some(SocketAddr::new(address, DNS_PORT))
    };
    text.lines().filter_map(to_server).collect()
}

/// Returns the TXT records at `name` from the first server that answers. The error is a sentence for the user.
pub(super) async fn lookup_txt(servers: &[SocketAddr], name: &str) -> Result<Vec<String>, String> {
    let [id_high, id_low, ..] = SystemRng.next_u64().to_be_bytes();
    let query = encode_query(u16::from_be_bytes([id_high, id_low]), name)
        .ok_or("The record's name is not a valid DNS name.")?;
    let mut problem = "Belfry has no DNS server to ask. See settings.dns_servers.".to_owned();
    for server in servers.iter().take(MAX_SERVERS) {
        match timeout(SERVER_TIMEOUT, ask(*server, &query)).await.unwrap_or(Err(ServerError::Timeout)) {
            Ok(records) => return Ok(records),
            Err(error) => problem = format!("The DNS server {server} {error}."),
        }
    }
    Err(problem)
}

async fn ask(server: SocketAddr, query: &[u8]) -> Result<Vec<String>, ServerError> {
    match parse_response(query, &exchange_over_udp(server, query).await?) {
        // A large DKIM key does not fit into a datagram's 512 bytes.
        Err(ServerError::Truncated) => parse_response(query, &exchange_over_tcp(server, query).await?),
        result => result,
    }
}

async fn exchange_over_udp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let any_address: IpAddr =
        if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind(SocketAddr::new(any_address, 0)).await?;
    socket.connect(server).await?;
    socket.send(query).await?;
    let mut response = vec![0; MAX_DATAGRAM_BYTES];
    let length = socket.recv(&mut response).await?;
    response.truncate(length);
    Ok(response)
}

async fn exchange_over_tcp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let length = u16::try_from(query.len()).map_err(io::Error::other)?;
    let mut stream = TcpStream::connect(server).await?;
    stream.write_all(&[length.to_be_bytes().as_slice(), query].concat()).await?;
    let mut response = vec![0; usize::from(stream.read_u16().await?)];
    stream.read_exact(&mut response).await?;
    Ok(response)
}

fn encode_query(id: u16, name: &str) -> Option<Vec<u8>> {
    let mut query = Packet::new_query(id);
    query.set_flags(PacketFlag::RECURSION_DESIRED);
    query.questions.push(Question::new(Name::new(name).ok()?, TYPE::TXT.into(), CLASS::IN.into(), false));
    query.build_bytes_vec().ok()
}

fn parse_response(query: &[u8], response: &[u8]) -> Result<Vec<String>, ServerError> {
    let query = Packet::parse(query)?;
    // The header is read first, because a truncated response may end in the middle of a record.
    if header_buffer::id(response)? != query.id() || !header_buffer::has_flags(response, PacketFlag::RESPONSE)? {
        return Err(ServerError::UnrelatedResponse);
    }
    if header_buffer::has_flags(response, PacketFlag::TRUNCATION)? {
        return Err(ServerError::Truncated);
    }
    match header_buffer::rcode(response)? {
        // A name that does not exist has no TXT records.
        RCODE::NoError | RCODE::NameError => {}
        RCODE::ServerFailure => return Err(ServerError::LookupFailed),
        code => return Err(ServerError::Refused(code)),
    }
    let response = Packet::parse(response)?;
    if question_name(&response) != question_name(&query) {
        return Err(ServerError::UnrelatedResponse);
    }
    let is_final =
        response.has_flags(PacketFlag::AUTHORITATIVE_ANSWER) || response.has_flags(PacketFlag::RECURSION_AVAILABLE);
    if response.answers.is_empty() && !is_final {
        return Err(ServerError::NotRecursive);
    }
    Ok(response.answers.into_iter().filter_map(|record| text_of(record.rdata)).collect())
}

fn question_name(packet: &Packet<'_>) -> Option<String> {
    Some(packet.questions.first()?.qname.to_string().to_ascii_lowercase())
}

/// Joins the strings of a TXT record. Returns `None` for another type, such as a CNAME that the server has followed.
/// Control characters become spaces, because the text is shown in terminals.
fn text_of(data: RData<'_>) -> Option<String> {
    let RData::TXT(strings) = data else { return None };
    let bytes = String::try_from(strings).map_or_else(FromUtf8Error::into_bytes, String::into_bytes);
    Some(String::from_utf8_lossy(&bytes).replace(char::is_control, " "))
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUERY: &[u8] = b"\x12\x34\x01\x00\0\x01\0\0\0\0\0\0\x01a\x07example\0\0\x10\0\x01";
    /// A CNAME to `b.example`, and its TXT record in two strings.
    const RESPONSE: &[u8] = b"\x12\x34\x81\x80\0\x01\0\x02\0\0\0\0\x01A\x07example\0\0\x10\0\x01\
        \xc0\x0c\0\x05\0\x01\0\0\0\x3c\0\x04\x01b\xc0\x0e\
        \x01b\xc0\x0e\0\x10\0\x01\0\0\0\x3c\0\x09\x04one\x1b\x03two";

    #[test]
    fn only_a_valid_name_is_encoded() {
        assert_eq!(encode_query(0x1234, "a.example").unwrap(), QUERY);
        for name in ["a".repeat(64), "a.".repeat(130) + "a"] {
            assert_eq!(encode_query(1, &name), None, "{name}");
        }
    }

    #[test]
    fn a_record_is_read_behind_a_cname() {
        assert_eq!(parse_response(QUERY, RESPONSE).unwrap(), ["one two"]);
    }

    #[test]
    fn a_cut_or_unrelated_response_is_an_error_and_no_damage_panics() {
        // The id, and the question's first label.
        let identifying_bytes = [0, 1, 13];
        for index in 0..RESPONSE.len() {
            assert!(parse_response(QUERY, &RESPONSE[..index]).is_err(), "cut at {index}");
            for byte in [0, 0x3f, 0xc0, 0xff] {
                let mut damaged = RESPONSE.to_vec();
                damaged[index] = byte;
                let result = parse_response(QUERY, &damaged);
                assert!(result.is_err() || !identifying_bytes.contains(&index), "{byte} at {index}");
            }
        }
    }

    #[test]
    fn a_referral_does_not_mean_that_the_record_is_missing() {
        let mut referral = QUERY.to_vec();
        referral[2] = 0x81;
        assert!(matches!(parse_response(QUERY, &referral), Err(ServerError::NotRecursive)));
    }

    #[test]
    fn the_name_servers_are_read_from_resolv_conf() {
        let text = "# nameserver 192.0.2.9\nsearch example.com\nnameserver\t192.0.2.1 # first\nnameserver ::1\n";
        let servers = Vec::from_iter(parse_resolv_conf(text).iter().map(SocketAddr::to_string));
        assert_eq!(servers, ["192.0.2.1:53", "[::1]:53"]);
    }
}
