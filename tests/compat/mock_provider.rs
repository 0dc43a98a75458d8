//! A loopback HTTP server that mocks the SMS gateway, the push service and the webhook receivers.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;

use belfry_core::tls::crypto_provider;
use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};

pub const REFUSED_NUMBER: &str = "+46701740606";
pub const SERVER_ERROR_NUMBER: &str = "+46701740607";

pub struct MockProvider {
    pub url: String,
    pub tls_url: String,
    pub certificate_pem: String,
}

impl MockProvider {
    /// Starts the mock, which runs until the test binary exits.
    pub fn start() -> Self {
        crypto_provider().install_default().ok();
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let key = PrivateKeyDer::Pkcs8(identity.signing_key.serialize_der().into());
        let tls =
            ServerConfig::builder_with_provider(Arc::new(crypto_provider())).with_safe_default_protocol_versions();
        let tls = tls.unwrap().with_no_client_auth().with_single_cert(vec![identity.cert.der().clone()], key);
        let tls = Arc::new(tls.unwrap());
        let respond_tls = move |stream| respond(StreamOwned::new(ServerConnection::new(tls.clone()).unwrap(), stream));
        Self {
            url: format!("http://{}", listen(respond)),
            tls_url: format!("https://{}", listen(respond_tls)),
            certificate_pem: identity.cert.pem(),
        }
    }
}

fn listen(serve: impl Fn(TcpStream) -> io::Result<()> + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            serve(stream).ok();
        }
    });
    address
}

fn respond(mut stream: impl Read + Write) -> io::Result<()> {
    let mut reader = BufReader::new(&mut stream);
    let mut request = String::new();
    while reader.read_line(&mut request)? > "\r\n".len() {}
    let content_length =
        request.to_lowercase().lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut request_body = Vec::new();
    reader.take(content_length.unwrap_or(0)).read_to_end(&mut request_body)?;
    request += &String::from_utf8_lossy(&request_body);
    let status_by_marker =
        [(REFUSED_NUMBER, 400), (SERVER_ERROR_NUMBER, 500), ("POST /gone", 410), ("POST /failing", 500)];
    let status =
        status_by_marker.iter().find(|(marker, _)| request.contains(marker)).map_or(200, |(_, status)| *status);
    let body = r#"{"id":"mock-message-1"}"#;
    write!(stream, "HTTP/1.1 {status} Mock\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}", body.len())
}
