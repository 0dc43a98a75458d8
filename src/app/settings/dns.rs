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
pub enum ServerError {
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

pub fn parse_resolv_conf(text: &str) -> Vec<SocketAddr> {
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

pub fn encode_query(id: u16, name: &str) -> Option<Vec<u8>> {
    let mut query = Packet::new_query(id);
    query.set_flags(PacketFlag::RECURSION_DESIRED);
    query.questions.push(Question::new(Name::new(name).ok()?, TYPE::TXT.into(), CLASS::IN.into(), false));
    query.build_bytes_vec().ok()
}

pub fn parse_response(query: &[u8], response: &[u8]) -> Result<Vec<String>, ServerError> {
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
