//! Tests the SMTP integration with third-party clients.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_test_support::programs::{self, python, stdout_of};
use serde_json::{Value, json};

use super::{SMTP_CONFIG, list_notifications, messages_to, start_node};
use crate::server::{KEY, LiveServer};

fn start_with_tls() -> LiveServer {
    let certified_key = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let config = format!("{SMTP_CONFIG}certificate_file = '{{dir}}/cert'\nkey_file = '{{dir}}/key'");
    start_node(&config, &[("cert", &certified_key.cert.pem()), ("key", &certified_key.signing_key.serialize_pem())])
}

fn script_args(server: &LiveServer) -> [String; 3] {
    [server.smtp_address().port().to_string(), server.dir.path().join("cert").display().to_string(), KEY.to_owned()]
}

/// Returns the (filename, content type, content) of each attachment.
fn decoded_attachments(email: &Value) -> Vec<(&str, &str, Vec<u8>)> {
    fn decode_attachment(attachment: &Value) -> (&str, &str, Vec<u8>) {
        let [name, content_type, base64_content] =
            ["filename", "content_type", "base64"].map(|name| attachment[name].as_str().unwrap());
        (name, content_type, STANDARD.decode(base64_content).unwrap())
    }
    email["attachments"].as_array().unwrap().iter().map(decode_attachment).collect()
}

const SMTPLIB_SCRIPT: &str = r#"
import smtplib, ssl, sys
from email.message import EmailMessage
port, cert, key = sys.argv[1:]
def mail():
    m = EmailMessage()
    m['From'], m['To'], m['Cc'], m['Bcc'] = 'Shop <shop@example.com>', '"Lee, Änn" <ann@example.com>', 'bo@example.com', 'cy@example.com'
    m['Subject'], m['Reply-To'], m['In-Reply-To'] = 'Kvitto för order 42', 'help@example.com', '<0@example.com>'
    m['X-Belfry-Key'], m['X-Belfry-Class'] = 'order-42/receipt', 'receipt'
    m.set_content('Tack så mycket\n.\nHej då\n', charset='iso-8859-1')
    m.add_alternative('<p>Tack <img src="cid:logo@shop"></p>', subtype='html')
    m.get_payload()[1].add_related(b'\x89PNG', 'image', 'png', cid='<logo@shop>')
    m.add_attachment(bytes(range(256)), 'application', 'pdf', filename='kvitto å.pdf')
    m.add_attachment(b'name\r\n\xe5sa', 'text', 'csv', filename='rows.csv')
    return m
s = smtplib.SMTP('localhost', int(port), timeout=60)
s.ehlo()
assert not s.has_extn('auth') and s.docmd('AUTH', 'PLAIN AGEAYg==')[0] == 530
# What stands behind STARTTLS in the clear must not be answered within it.
s.send(b'STARTTLS\r\nQUIT\r\n')
assert s.getreply()[0] == 220
s.sock, s.file = ssl.create_default_context(cafile=cert).wrap_socket(s.sock, server_hostname='localhost'), None
assert s.ehlo()[0] == 250
s.user, s.password = 'belfry', key
s.auth('LOGIN', s.auth_login, initial_response_ok=False)
assert s.send_message(mail()) == {} and s.send_message(mail()) == {}
s.quit()
"#;

#[test]
fn smtplib_sends_an_email_twice_over_starttls_and_each_recipient_gets_it_once() {
    let server = start_with_tls();
    stdout_of(python(SMTPLIB_SCRIPT).args(script_args(&server)));
    let notifications = list_notifications(&server);
    assert!(
        notifications.len() == 3
            && notifications
                .iter()
                .all(|notification| notification["class"] == "receipt" && notification["repeats"] == 1),
        "{notifications:?}"
    );
    assert_eq!(notifications[0]["reference"], "order-42/receipt");
    let [email] = &messages_to(&server, "ann@example.com")[..] else { panic!("expected one email") };
    assert_eq!([&email["subject"], &email["text"]], ["Kvitto för order 42", "Tack så mycket\n.\nHej då\n"]);
    assert_eq!(
        [&email["to"][0]["name"], &email["from"]["name"], &email["attachments"][0]["cid"]],
        ["Lee, Änn", "Shop", "logo@shop"]
    );
    assert_eq!(
        (&email["headers"], email["reply_to"].as_array().unwrap().len()),
        (&json!([["In-Reply-To", "<0@example.com>"]]), 1)
    );
    let expected_attachments = [
        ("part-1", "image/png", b"\x89PNG".to_vec()),
        ("kvitto å.pdf", "application/pdf", (0..=255).collect()),
        ("rows.csv", "text/csv", b"name\r\n\xe5sa".to_vec()),
    ];
    assert_eq!(decoded_attachments(email), expected_attachments);
    assert!(!email.to_string().contains("cy@") && messages_to(&server, "cy@example.com").len() == 1);
}

const NODEMAILER_SCRIPT: &str = r#"
const [port, cert, pass] = process.argv.slice(1);
const way = require('nodemailer').createTransport({host: '127.0.0.1', port: +port, requireTLS: true, pool: true,
  auth: {user: 'belfry', pass}, tls: {servername: 'localhost', ca: require('fs').readFileSync(cert)}});
const mail = {from: 'shop@example.com', to: 'ann@example.com', subject: '注文 42', html: '<b>Shipped</b>',
  headers: {'X-Belfry-Key': 'job-7'}, attachments: [{filename: 'a.txt', content: 'one\r\ntwo'}],
  icalEvent: {method: 'request', content: 'BEGIN:VCALENDAR\r\nEND:VCALENDAR'}};
Promise.all([1, 2, 3, 4].map(() => way.sendMail(mail))).then((all) => {
  console.log(all.filter((it) => it.response.includes('Already')).length);
  way.close();
});
"#;

#[test]
fn nodemailer_sends_one_job_four_times_at_once_under_fresh_message_ids() {
    let server = start_with_tls();
    assert_eq!(stdout_of(programs::node(NODEMAILER_SCRIPT).args(script_args(&server))), "3");
    let [email] = &messages_to(&server, "ann@example.com")[..] else { panic!("expected one email") };
    assert_eq!([&email["subject"], &email["html"]], ["注文 42", "<b>Shipped</b>"]);
    let attachments = decoded_attachments(email);
    assert!(attachments.iter().any(|file| file.0 == "a.txt" && file.2 == b"one\r\ntwo"), "{attachments:?}");
    assert_eq!(
        email["alternatives"],
        json!([{"content_type": "text/calendar; method=REQUEST", "text": "BEGIN:VCALENDAR\nEND:VCALENDAR"}])
    );
}
