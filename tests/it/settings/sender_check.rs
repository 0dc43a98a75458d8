//! The check of a sender's DNS records, against a DNS server on loopback.

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

use super::{MAIN, PASSWORD, smtp_provider, start, start_mail_server};

const SENDER: &str = "/v1/settings/senders/shop";
const DKIM_NAME: &str = "belfry._domainkey.example.com";
const DMARC_NAME: &str = "_dmarc.example.com";
const HEADER_BYTES: usize = 12;
const MAX_DATAGRAM_BYTES: usize = 512;

#[derive(Clone)]
enum Answer {
    Txt(String),
    ServerFailure,
    Silence,
}

type Zone = Arc<Mutex<BTreeMap<String, Answer>>>;

/// Answers on one port over UDP and TCP, until the test's process ends.
pub(super) struct DnsMock {
    pub address: SocketAddr,
    zone: Zone,
}

impl DnsMock {
    pub fn start() -> Self {
        let (listener, socket) = loop {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            if let Ok(socket) = UdpSocket::bind(listener.local_addr().unwrap()) {
                break (listener, socket);
            }
        };
        let mock = Self { address: listener.local_addr().unwrap(), zone: Zone::default() };
        let zone = mock.zone.clone();
        std::thread::spawn(move || serve_udp(&socket, &zone));
        let zone = mock.zone.clone();
        std::thread::spawn(move || serve_tcp(&listener, &zone));
        mock
    }

    fn set(&self, name: &str, answer: Answer) {
        self.zone.lock().unwrap().insert(name.to_owned(), answer);
    }
}

fn serve_udp(socket: &UdpSocket, zone: &Zone) {
    let mut query = [0; MAX_DATAGRAM_BYTES];
    while let Ok((length, client)) = socket.recv_from(&mut query) {
        let Some(mut response) = respond(&query[..length], zone) else { continue };
        if response.len() > MAX_DATAGRAM_BYTES {
            response.truncate(MAX_DATAGRAM_BYTES);
            response[2] |= 0x02;
        }
        socket.send_to(&response, client).unwrap();
    }
}

fn serve_tcp(listener: &TcpListener, zone: &Zone) {
    while let Ok((mut stream, _)) = listener.accept() {
        let mut length = [0; 2];
        stream.read_exact(&mut length).unwrap();
        let mut query = vec![0; usize::from(u16::from_be_bytes(length))];
        stream.read_exact(&mut query).unwrap();
        stream.write_all(&with_length(&respond(&query, zone).unwrap())).unwrap();
    }
}

fn with_length(bytes: &[u8]) -> Vec<u8> {
    [u16::try_from(bytes.len()).unwrap().to_be_bytes().as_slice(), bytes].concat()
}

fn respond(query: &[u8], zone: &Zone) -> Option<Vec<u8>> {
    let mut labels = Vec::new();
    let mut rest = &query[HEADER_BYTES..];
    while rest[0] != 0 {
        let (label, after) = rest[1..].split_at(usize::from(rest[0]));
        labels.push(std::str::from_utf8(label).unwrap());
        rest = after;
    }
    let answer = zone.lock().unwrap().get(&labels.join(".")).cloned();
    let mut response = query.to_vec();
    // A response, from a server that offers recursion.
    response[2] |= 0x80;
    response[3] = 0x80;
    match answer {
        None => response[3] |= 3,
        Some(Answer::ServerFailure) => response[3] |= 2,
        Some(Answer::Silence) => return None,
        Some(Answer::Txt(text)) => {
            let mut data = Vec::new();
            for chunk in text.as_bytes().chunks(255) {
                data.push(u8::try_from(chunk.len()).unwrap());
                data.extend_from_slice(chunk);
            }
            // One answer: the question's name, TXT, IN and a time to live.
            response[7] = 1;
            response.extend_from_slice(b"\xc0\x0c\0\x10\0\x01\0\0\0\x3c");
            response.extend(with_length(&data));
        }
    }
    Some(response)
}

fn statuses(check: &Value) -> Vec<&str> {
    check["records"].as_array().unwrap().iter().map(|record| record["status"].as_str().unwrap()).collect()
}

#[test]
fn slow_a_senders_records_are_missing_different_found_or_cannot_be_checked() {
    let dns = DnsMock::start();
    let server = start(&format!("[settings]\ndns_servers = ['{}']\n", dns.address));
    let stub = start_mail_server(&server, PASSWORD);
    server.put(MAIN, &smtp_provider(&stub, PASSWORD));
    let path = format!("{SENDER}/check");
    assert_eq!(server.call("POST", &path, None, None).0, 404);
    server.put(SENDER, &json!({"tenants": ["default"], "domain": "example.com"}));
    let dkim = server.get(SENDER)["dns_records"][0]["value"].as_str().unwrap().to_owned();
    let check = || server.post(&path, "-", &json!({}));
    assert_eq!(statuses(&check()), ["missing", "missing"]);

    // Some DNS hosts cut a value after its first string.
    dns.set(DKIM_NAME, Answer::Txt(dkim[..255].to_owned()));
    dns.set(DMARC_NAME, Answer::Txt("v=DMARC1; p=reject".to_owned()));
    let result = check();
    assert_eq!(statuses(&result), ["different", "found"]);
    assert!(result["ok"] == false && result["records"][0]["published"] == json!([&dkim[..255]]), "{result}");

    dns.set(DKIM_NAME, Answer::Txt(dkim.clone()));
    assert_eq!(check()["ok"], true);
    dns.set(DKIM_NAME, Answer::Txt(format!("{dkim}; n={}", "too long for a datagram ".repeat(10))));
    assert_eq!(check()["ok"], true);

    dns.set(DKIM_NAME, Answer::ServerFailure);
    dns.set(DMARC_NAME, Answer::Silence);
    let result = check();
    assert_eq!(statuses(&result), ["unknown", "unknown"]);
    assert!(result["records"][0]["detail"].as_str().unwrap().contains("SERVFAIL"), "{result}");
    assert!(result["records"][1]["detail"].as_str().unwrap().contains("did not answer"), "{result}");
}

#[test]
fn the_next_dns_server_is_asked_if_one_fails() {
    let [failing, working] = [(); 2].map(|()| DnsMock::start());
    failing.set(DMARC_NAME, Answer::ServerFailure);
    working.set(DMARC_NAME, Answer::Txt("v=DMARC1; p=none".to_owned()));
    let sender = "[senders.shop]\ntenants = ['default']\ndomain = 'example.com'\n";
    let server = start(&format!("{sender}[settings]\ndns_servers = ['{}', '{}']\n", failing.address, working.address));
    let check = || server.post(&format!("{SENDER}/check"), "-", &json!({}));
    assert_eq!(statuses(&check()), ["found"]);
    server.reload(&format!("{sender}[settings]\ndns_servers = []\n"));
    assert_eq!(statuses(&check()), ["unknown"]);
}
