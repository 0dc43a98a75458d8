//! Tests against librdkafka's mock cluster, and against stubs of a token endpoint and of a broker's SASL exchange.

use belfry_core::system::SystemClock;
use rdkafka::mocking::MockCluster;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use super::*;

const TIMEOUT: Duration = Duration::from_secs(90);

fn transport(url: String, properties: &[&str]) -> TransportConfig {
    let properties = properties.iter().map(|property| (*property).to_owned()).collect();
    TransportConfig { url, properties, ..TransportConfig::default() }
}

fn connector(transport: TransportConfig) -> SourceConnector {
    let subscription = Subscription {
        source_name: "e".into(),
        group: "belfry".into(),
        subject: None,
        body_field: String::new(),
        batch_size: 10,
        ack_wait: Duration::from_secs(6),
    };
    SourceConnector { transport, subscription, node: "node".into(), clock: Arc::new(SystemClock) }
}

/// Publishes two transactions, and reads until the lag is zero.
async fn read_transactions(properties: &[&str]) -> Vec<Vec<u8>> {
    let cluster = MockCluster::new(1).unwrap();
    cluster.create_topic("e", 1, 1).unwrap();
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", cluster.bootstrap_servers()).set("transactional.id", "shop");
    let producer: BaseProducer = config.create().unwrap();
    producer.init_transactions(TIMEOUT).unwrap();
    for body in ["paid", "sent"] {
        producer.begin_transaction().unwrap();
        producer.send(BaseRecord::<str, _>::to("e").payload(body)).unwrap();
        producer.commit_transaction(TIMEOUT).unwrap();
    }
    let connector = connector(transport(format!("kafka://{}", cluster.bootstrap_servers()), properties));
    let mut reader = KafkaSource::connect(&connector).await.unwrap();
    let mut monitor = KafkaSource::connect(&connector).await.unwrap();
    assert_eq!(monitor.stats().await.unwrap().lag, Some(4), "two events and two transaction markers");
    let mut bodies = Vec::new();
    let read_all = async {
        while monitor.stats().await.unwrap().lag != Some(0) {
            let events = reader.receive().await.unwrap();
            if !events.is_empty() {
                bodies.extend(events.into_iter().map(|event| event.body));
                reader.acknowledge().await.unwrap();
            }
        }
    };
    tokio::time::timeout(TIMEOUT, read_all).await.expect("the lag reaches zero");
    // Once the cluster is gone, closing would go on in the background while the process exits.
    drop([reader.consumer.take(), monitor.consumer.take()]);
    bodies
}

#[tokio::test]
async fn slow_the_lag_reaches_zero_after_transactions() {
    assert_eq!(read_transactions(&[]).await, [b"paid", b"sent"]);
}

#[tokio::test]
async fn the_consumer_group_protocol_reads_and_commits() {
    assert_eq!(read_transactions(&["group.protocol=consumer"]).await, [b"paid", b"sent"]);
}

/// Answers one token request, and returns it.
async fn serve_token(listener: &TcpListener, status: &str, body: &str) -> String {
    let (mut stream, _) = listener.accept().await.unwrap();
    let mut request = Vec::new();
    while !request.ends_with(b"scope=kafka") {
        assert_ne!(stream.read_buf(&mut request).await.unwrap(), 0);
    }
    let head = format!("HTTP/1.1 {status}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n", body.len());
    stream.write_all(format!("{head}Connection: close\r\n\r\n{body}").as_bytes()).await.unwrap();
    String::from_utf8(request).unwrap()
}

/// Answers ApiVersions and SaslHandshake, and returns the SaslAuthenticate request.
async fn read_login(mut stream: TcpStream) -> String {
    loop {
        let mut request = vec![0; stream.read_u32().await.unwrap() as usize];
        stream.read_exact(&mut request).await.unwrap();
        let body: &[u8] = match request[1] {
            // No error; three APIs, each with its lowest and highest version; no throttling.
            18 => &[0, 0, 4, 0, 17, 0, 0, 0, 1, 0, 0, 18, 0, 0, 0, 3, 0, 0, 36, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0],
            17 => b"\0\0\0\0\0\x01\0\x0bOAUTHBEARER",
            _ => return String::from_utf8_lossy(&request).into_owned(),
        };
        let length = u32::try_from(4 + body.len()).unwrap().to_be_bytes();
        stream.write_all(&[&length[..], &request[4..8], body].concat()).await.unwrap();
    }
}

async fn oauth_transport() -> (TransportConfig, TcpListener, TcpListener) {
    let broker = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let issuer = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let token_url = format!("sasl.oauthbearer.token.endpoint.url=http://{}/token", issuer.local_addr().unwrap());
    let properties =
        ["sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.method=oidc", &token_url, "sasl.oauthbearer.scope=kafka"];
    let transport = transport(format!("kafka://shop@{}", broker.local_addr().unwrap()), &properties);
    (TransportConfig { password: Some("s3cret".into()), ..transport }, broker, issuer)
}

const TOKEN_RESPONSE: &str = r#"{"access_token":"t0ken","token_type":"Bearer","expires_in":3600}"#;

#[tokio::test]
async fn slow_a_source_logs_in_with_a_token_for_its_client_secret() {
    let (transport, broker, issuer) = oauth_transport().await;
    let connector = connector(transport);
    let (source, request) =
        tokio::join!(KafkaSource::connect(&connector), serve_token(&issuer, "200 OK", TOKEN_RESPONSE));
    assert!(request.contains("grant_type=client_credentials&client_id=shop&client_secret=s3cret"), "{request}");
    let mut source = source.unwrap();
    let login = tokio::select! {
        login = async { read_login(broker.accept().await.unwrap().0).await } => login,
        stats = source.stats() => panic!("no login: {stats:?}"),
    };
    assert!(login.contains("auth=Bearer t0ken"), "{login}");
}

#[tokio::test]
async fn a_sink_logs_in_with_a_token() {
    let (transport, broker, issuer) = oauth_transport().await;
    let connector = SinkConnector { transport, destination: "e".into(), clock: Arc::new(SystemClock) };
    let (sink, _) = tokio::join!(KafkaSink::connect(&connector), serve_token(&issuer, "200 OK", TOKEN_RESPONSE));
    let (mut sink, events, mut confirmed) = (sink.unwrap(), [OutboundEvent::default()], Vec::new());
    let login = tokio::select! {
        login = async { read_login(broker.accept().await.unwrap().0).await } => login,
        result = sink.publish(&events, &mut confirmed) => panic!("no login: {result:?}"),
    };
    assert!(login.contains("auth=Bearer t0ken"), "{login}");
}

#[tokio::test]
async fn a_refused_client_secret_is_reported_without_the_secret() {
    let (transport, _broker, issuer) = oauth_transport().await;
    let connector = connector(transport);
    let refusal = serve_token(&issuer, "401 Unauthorized", r#"{"error":"invalid_client"}"#);
    let error = tokio::join!(KafkaSource::connect(&connector), refusal).0.err().unwrap().0;
    assert!(error.starts_with("cannot obtain an OAuth token") && !error.contains("s3cret"), "{error}");
}

#[test]
fn incomplete_oauth_settings_name_what_is_missing() {
    let mechanism = "sasl.mechanism=OAUTHBEARER";
    let token_url = "sasl.oauthbearer.token.endpoint.url=https://login.example.com/token";
    for (user, properties, expected) in [
        ("", &[mechanism, token_url][..], "client id"),
        ("shop@", &[mechanism], "token.endpoint.url"),
        ("shop@", &[mechanism, "sasl.oauthbearer.token.endpoint.url=http://login.example.com"], "https://"),
        ("shop@", &[token_url], "sasl.mechanism=OAUTHBEARER"),
        ("shop@", &[mechanism, token_url, "sasl.oauthbearer.client.secret=s"], "secrets"),
    ] {
        let transport = transport(format!("kafka://{user}127.0.0.1:9092"), properties);
        let (_, message) = TransportConfig { password: Some("s".into()), ..transport }.validate().unwrap_err();
        assert!(message.contains(expected), "{properties:?}: {message}");
    }
}
