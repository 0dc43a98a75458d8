//! Compares Belfry's requests with those that each provider's official Node.js SDK makes for the same email.

use belfry_core::message::OutgoingMessage;
use belfry_test_support::api_stub::{ApiRequest, ApiStub};
use belfry_test_support::mail::outgoing_email;
use belfry_test_support::programs::{node, stdout_of};
use serde_json::{Value, json};

use super::cases::{ApiCase, mailgun, postmark, resend, sendgrid};
use super::{API_KEY, UNSUBSCRIBE_LINK, full_email, tracking_mark_of};

/// Defines the variables that the scripts below use: the arguments, and the parts of `full_email`.
const PRELUDE: &str = r#"
const { url, key, mark, unsubscribe, messageId, sendKey, mime } = JSON.parse(process.argv[1]);
const from = 'Shop <shop@example.com>', to = 'Ann <ann@example.com>';
const replyTo = ['Help <help@example.com>', 'sales@example.com'];
const subject = 'Your order 42', text = 'It is on its way.\n', html = "<img src='cid:logo'>", content = 'aGVsbG8=';
const headers = { 'X-Order': '42', 'List-Unsubscribe': unsubscribe,
  'List-Unsubscribe-Post': 'List-Unsubscribe=One-Click' };
"#;

const SENDGRID: &str = r"
const client = new (require('@sendgrid/client').Client)(), mail = new (require('@sendgrid/mail').MailService)();
client.setApiKey(key);
client.setDefaultRequest('baseUrl', url);
mail.setClient(client);
mail.send({
  from, to, subject, text, html,
  replyToList: [{ name: 'Help', email: 'help@example.com' }, { email: 'sales@example.com' }],
  headers: { ...headers, 'Message-ID': messageId, 'X-Belfry-Mark': mark },
  attachments: [
    { filename: 'invoice.pdf', type: 'application/pdf', content, disposition: 'attachment' },
    { filename: 'logo.png', type: 'image/png', content, disposition: 'inline', content_id: 'logo' },
  ],
  customArgs: { belfry: mark },
}).then(() => process.exit());
";

const POSTMARK: &str = r"
const { ServerClient, Models } = require('postmark');
const all = { ...headers, 'Message-ID': messageId, 'X-PM-KeepID': 'true', 'X-Belfry-Mark': mark };
const message = new Models.Message(from, subject, html, text, to, undefined, undefined, replyTo.join(', '));
message.Headers = Object.entries(all).map(([name, value]) => new Models.Header(name, value));
message.Attachments = [
  { Name: 'invoice.pdf', Content: content, ContentType: 'application/pdf' },
  new Models.Attachment('logo.png', content, 'image/png', 'cid:logo'),
];
message.Metadata = { belfry: mark };
new ServerClient(key, { useHttps: false, requestHost: new URL(url).host }).sendEmail(message)
  .then(() => process.exit());
";

const RESEND: &str = r"
new (require('resend').Resend)(key, { baseUrl: url }).emails.send({
  from, to: [to], replyTo, subject, text, html,
  headers: { ...headers, 'X-Belfry-Mark': mark },
  attachments: [
    { filename: 'invoice.pdf', contentType: 'application/pdf', content },
    { filename: 'logo.png', contentType: 'image/png', content, contentId: 'logo' },
  ],
  tags: [{ name: 'belfry', value: mark }],
}, { idempotencyKey: sendKey }).then(({ error }) => process.exit(error ? 1 : 0));
";

const MAILGUN: &str = r"
const client = new (require('mailgun.js'))(FormData).client({ username: 'api', key, url });
client.messages.create('mg.example.com', { to: 'ann@example.com', 'v:belfry': mark, message: Buffer.from(mime) })
  .then(() => process.exit());
";

/// Prints the fields of a multipart form, as Node.js's own parser reads them.
const PARSE_FORM: &str = r"
new Response(process.argv[2], { headers: { 'content-type': process.argv[1] } }).formData().then(async (form) => {
  const read = async ([name, value]) => [name, typeof value === 'string' ? value : { file: await value.text() }];
  console.log(JSON.stringify(Object.fromEntries(await Promise.all([...form].map(read)))));
});
";

/// Runs an SDK script against a stub server, and returns the request that the SDK made.
fn sdk_request(case: &ApiCase, script: &str, outgoing: &OutgoingMessage, mime: &Value) -> ApiRequest {
    let stub = ApiStub::start([case.accepted.clone()]);
    let arguments = json!({
        "url": stub.url,
        "key": API_KEY,
        "mark": tracking_mark_of(outgoing),
        "unsubscribe": UNSUBSCRIBE_LINK,
        "messageId": format!("<{}@example.com>", outgoing.message_key),
        "sendKey": outgoing.send_key.to_string(),
        "mime": mime,
    });
    stdout_of(node(&format!("{PRELUDE}{script}")).arg(arguments.to_string()).env("no_proxy", "127.0.0.1"));
    stub.only_request()
}

/// Returns the request line, the media type, and the authentication and idempotency headers.
fn request_line_and_headers(request: &ApiRequest) -> (&str, Option<&str>, [Option<&str>; 3]) {
    let media_type = request.header("content-type").and_then(|content_type| content_type.split(';').next());
    let headers = ["authorization", "x-postmark-server-token", "idempotency-key"].map(|name| request.header(name));
    (&request.request_line, media_type, headers)
}

#[tokio::test]
async fn slow_json_requests_equal_those_of_the_sdks() {
    let outgoing = outgoing_email(full_email());
    for (case, script) in [(sendgrid(), SENDGRID), (postmark(), POSTMARK), (resend(), RESEND)] {
        let (belfry_request, official_request) =
            (case.request_for(&outgoing).await, sdk_request(&case, script, &outgoing, &Value::Null));
        assert_eq!(
            request_line_and_headers(&belfry_request),
            request_line_and_headers(&official_request),
            "{}",
            case.kind
        );
        assert_eq!(belfry_request.json(), official_request.json(), "{}", case.kind);
    }
}

#[tokio::test]
async fn the_mailgun_form_equals_that_of_the_sdk() {
    let parse_form = |request: &ApiRequest| -> Value {
        let arguments = ["--", request.header("content-type").unwrap(), request.body.as_str()];
        serde_json::from_str(&stdout_of(node(PARSE_FORM).args(arguments))).unwrap()
    };
    let outgoing = outgoing_email(full_email());
    let belfry_request = mailgun().request_for(&outgoing).await;
    let form = parse_form(&belfry_request);
    let official_request = sdk_request(&mailgun(), MAILGUN, &outgoing, &form["message"]["file"]);
    assert_eq!(request_line_and_headers(&belfry_request), request_line_and_headers(&official_request));
    assert_eq!(form, parse_form(&official_request));
}
