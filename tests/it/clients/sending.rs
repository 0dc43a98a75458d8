//! Tests sending, duplicate detection and reading back with the Rust client.

use std::sync::Arc;
use std::time::Duration;

use belfry_client::{Client, Error, Method, Request, Retry, State};
use jiff::{SignedDuration, Timestamp};
use rustls::pki_types::PrivateKeyDer;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use super::{TIMEOUT, TestRegion, email_intent, fast_retry_builder};
use crate::server::{KEY, on_both_stores};

#[test]
fn the_client_sends_deduplicates_and_reads_back() {
    on_both_stores("", |server| {
        let client = fast_retry_builder(&server.url(), KEY).build().unwrap();
        server.runtime.block_on(async {
            let first_response = client.send("order-1", &email_intent("ann+1@example.com")).await.unwrap();
            let duplicate_response = client.send("order-1", &email_intent("ann+1@example.com")).await.unwrap();
            assert_eq!(
                (first_response.replayed, duplicate_response.replayed, &duplicate_response.id, duplicate_response.home),
                (false, true, &first_response.id, server.url())
            );
            let conflict = client.send("order-1", &email_intent("bob@example.com")).await.unwrap_err();
            assert_eq!(conflict.code(), Some("key_reused"));
            assert!(conflict.to_string().contains("/to/email"), "{conflict}");

            let mut mailbox = client.mailbox("ann+1@example.com");
            let received_message = mailbox.next(TIMEOUT).await.unwrap();
            assert_eq!(
                (&received_message.notification, &received_message.message["subject"]),
                (&first_response.id, &json!("Shipped"))
            );
            assert_eq!(client.read(&first_response.id).await.unwrap().deliveries[0].id, received_message.delivery);
            assert!(matches!(mailbox.next(Duration::ZERO).await, Err(Error::NotInTime { .. })));

            let second_response = client.send("order-2", &email_intent("ann+1@example.com")).await.unwrap();
            assert_eq!(mailbox.next(TIMEOUT).await.unwrap().notification, second_response.id);
            assert_eq!(
                client.mailbox("ann+1@example.com").next(TIMEOUT).await.unwrap().notification,
                first_response.id
            );
            assert_eq!(mailbox.all().await.unwrap().len(), 2);
            mailbox.clear().await.unwrap();
            assert!(mailbox.all().await.unwrap().is_empty());
        });
    });
}

#[test]
fn the_client_cancels_and_makes_arbitrary_api_calls() {
    let region = TestRegion::start("");
    let client = region.client_builder().build().unwrap();
    region.server.runtime.block_on(async {
        let scheduled_intent =
            email_intent("ann@example.com").send_at(Timestamp::now() + SignedDuration::from_hours(1));
        let accepted = client.send("later", &scheduled_intent.with("reference", "a&b c")).await.unwrap();
        assert_eq!(accepted.state, State::Scheduled);
        let list_request = Request::new(Method::GET, &["notifications"]).query("reference", "a&b c");
        assert_eq!(client.call(&list_request).await.unwrap().json::<Value>().unwrap()["data"][0]["id"], accepted.id);
        assert_eq!(client.cancel(&accepted.id, "a test").await.unwrap().cancelled.len(), 1);
        assert_eq!(client.read(&accepted.id).await.unwrap().state, State::Cancelled);
        assert_eq!(client.read("../keys").await.unwrap_err().code(), Some("not_found"));
        assert!(matches!(client.read("..").await, Err(Error::Usage(_))));
    });
}

#[test]
fn a_rate_limited_request_succeeds_after_one_retry() {
    let region = TestRegion::start("[http.rate_limit]\nrate = 1\nper = '1s'\nburst = 1\n");
    let retry = Retry { attempts: 2, base: Duration::ZERO, ..Retry::default() };
    let client = region.client_builder().retry(retry).build().unwrap();
    for key in ["1", "2"] {
        assert!(!region.server.runtime.block_on(client.send(key, &email_intent("ann@example.com"))).unwrap().replayed);
    }
}

#[test]
fn the_client_connects_over_tls_only_to_trusted_servers() {
    let region = TestRegion::start("");
    let certified_key = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let private_key = PrivateKeyDer::Pkcs8(certified_key.signing_key.serialize_der().into());
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(belfry_core::tls::crypto_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let tls_acceptor = TlsAcceptor::from(Arc::new(
        config.with_single_cert(vec![certified_key.cert.der().clone()], private_key).unwrap(),
    ));
    let listener = region.server.runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let (url, upstream_address) =
        (format!("https://{}", listener.local_addr().unwrap()), region.url.replace("http://", ""));
    region.server.runtime.spawn(async move {
        while let Ok((downstream, _)) = listener.accept().await {
            let Ok(mut downstream) = tls_acceptor.accept(downstream).await else { continue };
            let mut upstream = TcpStream::connect(&upstream_address).await.unwrap();
            tokio::io::copy_bidirectional(&mut downstream, &mut upstream).await.ok();
        }
    });
    let send = |client: Client| region.server.runtime.block_on(client.send("k", &email_intent("ann@example.com")));
    assert!(matches!(send(fast_retry_builder(&url, &region.api_key).build().unwrap()), Err(Error::NoAnswer(_))));
    assert!(
        !send(fast_retry_builder(&url, &region.api_key).trust(certified_key.cert.pem().as_bytes()).build().unwrap())
            .unwrap()
            .replayed
    );
}

#[test]
fn invalid_settings_are_rejected_and_no_secret_is_printed() {
    for (url, key) in
        [("notify.example", "k"), ("https://u:s3cret@n.example", "k"), ("https://n.example", "s3cret key")]
    {
        let error = Client::builder(url, key).build().unwrap_err();
        assert!(matches!(error, Error::Usage(_)) && !error.to_string().contains("s3cret"), "{error}");
    }
    let client = Client::builder("https://n.example", "s3cret\n").home("https://o.example", "s3cret").build().unwrap();
    assert!(!format!("{client:?} {:?}", email_intent("s3cret@example.com")).contains("s3cret"));
}
