//! Every field of a notification against every way of sending. Each way sends one notification with all the fields that
//! [`why_not`] does not excuse. A new field fails until it has a [`sample`], and then until every way passes it on or
//! is excused. A new way does not compile until it sends.

use belfry_accept::inline::Content;
use belfry_accept::request::NewNotification;
use belfry_domain::NotificationId;
use belfry_request::object::RequestObject as _;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Map, Value, json};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use super::ways::Way;
use super::{CONFIG, TIMEOUT, create_brands, list_notifications};
use crate::events::{publish, source_config};
use crate::integrations::SMTP_CONFIG;
use crate::integrations::smtp::SmtpClient;
use crate::server::{KEY, LiveServer};

/// The members of `content` that a template replaces. The other ones are fields of their own here.
const MESSAGE_PARTS: [&str; 7] = ["subject", "text", "html", "sms", "whatsapp", "push", "webhook"];
/// The fields that a workflow sets in its `send` step. Its trigger gets all others.
const STEP_FIELDS: [&str; 6] = ["category", "template", "channels", "collapse", "version", "expires_at"];
/// The keys of an event route that are constants. The others point into the event.
const CONSTANT_ROUTE_KEYS: [&str; 4] = ["class", "template", "channels", "partial"];
const INVOICE_NUMBER: &str = "No. 4711";

/// A way of sending, or one of the other ways to trigger a workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sender {
    By(Way),
    ScheduledTrigger,
    EventTrigger,
    TestTrigger,
}

/// Returns why `sender` cannot set `field`, if it cannot.
fn why_not(sender: Sender, field: &str) -> Option<&'static str> {
    use Sender::{By, EventTrigger, ScheduledTrigger, TestTrigger};
    let is_workflow =
        matches!(sender, By(Way::Workflow | Way::Reminder) | ScheduledTrigger | EventTrigger | TestTrigger);
    let is_in_envelope = matches!(field, "from" | "reply_to" | "headers" | "raw_headers" | "alternatives");
    Some(match (sender, field) {
        (_, "intent_at") => "it is only compared with the deduplication window, and is not stored",
        (By(Way::Digest), "collapse" | "version") => "the items of a digest do not replace each other",
        (By(Way::Digest), _) if Content::field_names().contains(&field) => "a digest is built from its template alone",
        (_, "digest") if sender != By(Way::Digest) => "only a digest class has it",
        (By(Way::Schedule), "unique" | "send_at" | "expires_at") => "a schedule sets each run's identity and timing",
        (By(Way::Topic | Way::Broadcast), "unique") => "all recipients but one would be duplicates",
        (By(Way::Broadcast), "send_at") => "a broadcast has `starts_at` and `local_time`",
        (By(Way::Event) | EventTrigger, "attachments") => "a route maps single values, and no files",
        (By(Way::Event), _) if is_in_envelope => "the route's template and brand make the email",
        (TestTrigger, "attachments") => "a test takes no files",
        (_, "unique") if is_workflow => "the run and the step identify the notification",
        (_, "send_at") if is_workflow => "a `delay` step sets the time",
        (_, "partial") if is_workflow => "a step always skips a channel without an address",
        _ if is_workflow && is_in_envelope => "each step's template and the brand make its email",
        (By(Way::Smtp), "cc" | "bcc") => "each envelope recipient gets a notification of their own",
        (By(Way::Smtp), "template" | "data" | "channels" | "partial") => "SMTP carries one finished email",
        (By(Way::Smtp), "brand" | "category" | "unique" | "collapse" | "version") => "no header names it",
        (By(Way::Smtp), "send_at" | "expires_at" | "metadata") => "no header names it",
        _ => return None,
    })
}

fn all_fields() -> Vec<&'static str> {
    let fields = NewNotification::field_names().iter().chain(Content::field_names()).copied();
    fields.filter(|field| *field != "content" && !MESSAGE_PARTS.contains(field)).collect()
}

/// One sender's notification.
struct Case {
    sender: Sender,
    /// Names the recipient, and whatever else belongs to the case.
    id: String,
    /// A whole second.
    started_at: Timestamp,
}

/// Returns the value that `case` sends for `field`.
fn sample(case: &Case, field: &str) -> Value {
    let class = if case.sender == Sender::By(Way::Digest) { "news_digest" } else { "news" };
    match field {
        "class" => json!(class),
        "category" => json!(format!("{class}_invoices")),
        "to" => json!({"recipient": case.id}),
        "template" => json!("invoice"),
        "data" => json!({"number": INVOICE_NUMBER}),
        "brand" => json!("shop"),
        // Nobody has a phone, and the class would choose only email.
        "channels" => json!(["email", "sms"]),
        "partial" => json!(true),
        "scope" | "reference" | "group" | "unique" | "collapse" | "digest" => json!(format!("{}-{field}", case.id)),
        "version" => json!(7),
        "send_at" | "intent_at" => json!(case.started_at.to_string()),
        "expires_at" => json!((case.started_at + SignedDuration::from_mins(30)).to_string()),
        "metadata" => json!({"invoice": case.id}),
        "from" => json!("billing@example.com"),
        "reply_to" => json!(["help@example.com"]),
        "cc" | "bcc" => json!([format!("{}-{field}@example.com", case.id)]),
        "headers" => json!({"X-Invoice": "one"}),
        "raw_headers" => json!([{"name": "X-Tag", "value": "two"}]),
        "attachments" => json!([{"filename": "invoice.pdf", "content_type": "application/pdf", "base64": "aGk="}]),
        "alternatives" => json!([{"content_type": "text/calendar", "text": "BEGIN:VCALENDAR"}]),
        _ => panic!("add a sample of the field `{field}`, and pass it on by every way of sending"),
    }
}

/// Returns an SMTP message with the samples.
fn email(case: &Case) -> String {
    let id = &case.id;
    let lines = format!(
        "X-Belfry-Key: {id}\nX-Belfry-Class: news\nX-Belfry-Recipient: {id}\nX-Belfry-Scope: {id}-scope\n\
         X-Belfry-Reference: {id}-reference\nX-Belfry-Group: {id}-group\n\
         From: billing@example.com\nReply-To: help@example.com\nX-Invoice: one\nX-Tag: two\nSubject: Invoice\n\
         MIME-Version: 1.0\nContent-Type: multipart/mixed; boundary=outer\n\n\
         --outer\nContent-Type: multipart/alternative; boundary=inner\n\n\
         --inner\nContent-Type: text/plain\n\nInvoice\n\
         --inner\nContent-Type: text/calendar\n\nBEGIN:VCALENDAR\n--inner--\n\
         --outer\nContent-Type: application/pdf\nContent-Disposition: attachment; filename=invoice.pdf\n\nhi\n--outer--\n"
    );
    lines.replace('\n', "\r\n")
}

impl Case {
    fn fields(&self) -> Vec<&'static str> {
        all_fields().into_iter().filter(|field| why_not(self.sender, field).is_none()).collect()
    }

    /// Returns an object with the samples of the case's fields for which `is_included` is true.
    fn samples(&self, is_included: impl Fn(&str) -> bool) -> Value {
        let fields = self.fields().into_iter().filter(|field| is_included(field));
        fields.map(|field| (field.to_owned(), sample(self, field))).collect::<Map<_, _>>().into()
    }

    fn notification(&self, has_recipient: bool) -> Value {
        let is_content = |field: &str| Content::field_names().contains(&field);
        let mut body = self.samples(|field| !is_content(field) && (has_recipient || field != "to"));
        let content = self.samples(is_content);
        if content != json!({}) {
            body["content"] = content;
        }
        body
    }

    /// Stores the case's workflow, and returns a trigger for it.
    fn define_workflow(&self, server: &LiveServer) -> Value {
        let mut send = self.samples(|field| STEP_FIELDS.contains(&field));
        for expression in ["collapse", "version", "expires_at"] {
            send[expression] = json!(format!("{{{{ {} }}}}", send[expression]));
        }
        let definition = json!({"class": sample(self, "class"), "steps": [{"name": "invoice", "send": send}]});
        server.put(&format!("/v1/workflows/{}", self.id), &definition);
        let mut trigger = self.samples(|field| !STEP_FIELDS.contains(&field) && field != "class");
        trigger["to"] = json!({"recipients": [self.id]});
        trigger
    }

    fn event_route(&self) -> Option<String> {
        let id = &self.id;
        let mut keys = match self.sender {
            Sender::By(Way::Event) => vec![format!("to.recipient = '{id}'")],
            Sender::EventTrigger => vec![format!("to.recipients = '{id}'\nworkflow = '{id}'")],
            _ => return None,
        };
        for field in self.fields().into_iter().filter(|field| *field != "to") {
            match self.sender {
                Sender::EventTrigger if field == "class" || STEP_FIELDS.contains(&field) => {}
                _ if CONSTANT_ROUTE_KEYS.contains(&field) => keys.push(format!("{field} = {}", sample(self, field))),
                _ => keys.push(format!("{field} = '/data/{field}'")),
            }
        }
        Some(format!("[routes.{id}]\ntype = '{id}'\n{}\n", keys.join("\n")))
    }

    fn send(&self, server: &LiveServer, broker_url: &str) {
        let id = &self.id;
        let post = |path: String, body: Value| server.post(&path, id, &body);
        let schedule = |mut body: Value| {
            body["cron"] = json!("* * * * *");
            body["time_zone"] = json!("UTC");
            server.put(&format!("/v1/schedules/{id}"), &body);
        };
        let event =
            json!({"specversion": "1.0", "source": "/shop", "id": id, "type": id, "data": self.samples(|_| true)});
        match self.sender {
            Sender::By(Way::Notification | Way::SendAt | Way::Digest) => {
                drop(server.send(id, &self.notification(true)))
            }
            Sender::By(Way::Batch) => {
                let mut item = self.notification(true);
                item["key"] = json!(id);
                post("/v1/notifications/batch".into(), json!({"items": [item]}));
            }
            Sender::By(Way::Schedule) => schedule(json!({"notification": self.notification(true)})),
            Sender::By(Way::Topic) => {
                post(format!("/v1/topics/{id}/subscribers"), json!({"add": [id]}));
                post(format!("/v1/topics/{id}/notifications"), self.notification(false));
            }
            Sender::By(Way::Broadcast) => {
                let created =
                    post("/v1/broadcasts".into(), json!({"name": id, "notification": self.notification(false)}));
                let path = format!("/v1/broadcasts/{}", created["id"].as_str().unwrap());
                server.put(&format!("{path}/audience"), &json!([{"id": "row", "recipient": id}]));
                post(format!("{path}/start"), json!({}));
            }
            Sender::By(Way::Workflow) => {
                drop(post(format!("/v1/workflows/{id}/trigger"), self.define_workflow(server)))
            }
            Sender::By(Way::Reminder) => {
                let mut trigger = self.define_workflow(server);
                trigger["cancel_key"] = json!("invoice");
                trigger["replace"] = json!(true);
                trigger["sequence"] = json!(1);
                post(format!("/v1/workflows/{id}/trigger"), trigger);
            }
            Sender::ScheduledTrigger => schedule(json!({"workflow": id, "trigger": self.define_workflow(server)})),
            Sender::TestTrigger => {
                let mut test = self.define_workflow(server);
                test["to"] = json!(id);
                post(format!("/v1/workflows/{id}/test"), test);
            }
            Sender::EventTrigger => {
                self.define_workflow(server);
                publish(broker_url, [event]);
            }
            Sender::By(Way::Event) => publish(broker_url, [event]),
            Sender::By(Way::Smtp) => {
                let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
                client.send_email(&[&format!("{id}@example.com")], &email(self), "250 ");
            }
        }
    }

    /// Whether `field` has reached the notification or its email.
    fn has_arrived(&self, field: &str, notification: &Value, email: &Value) -> bool {
        let sent = sample(self, field);
        let time = |value: &Value| value.as_str().map(|text| text.parse::<Timestamp>().unwrap());
        let email_has = |part: &str, text: &str| email[part].to_string().contains(text);
        match field {
            "to" => notification["recipient"] == sent["recipient"],
            "template" => notification["template"]["name"] == sent,
            "data" => email_has("text", INVOICE_NUMBER),
            "channels" | "partial" => [notification, &notification["workflow"]]
                .iter()
                .any(|view| view["skipped_channels"]["sms"] == "no_address"),
            "unique" => {
                let class = notification["class"].as_str().unwrap();
                let id = NotificationId::from_unique_key("default", "live", class, sent.as_str().unwrap());
                notification["id"] == id.to_string()
            }
            "send_at" | "expires_at" => time(&notification[field]) == time(&sent),
            "cc" | "bcc" => {
                notification["deliveries"].as_array().unwrap().iter().any(|copy| copy["slot"] == format!("{field}/0"))
            }
            "from" => email_has(field, "billing@example.com"),
            "reply_to" => email_has(field, "help@example.com"),
            "headers" => email_has(field, "X-Invoice"),
            "raw_headers" => email_has("headers", "X-Tag"),
            "attachments" => email_has(field, "invoice.pdf"),
            "alternatives" => email_has(field, "BEGIN:VCALENDAR"),
            _ => notification[field] == sent,
        }
    }

    /// Waits for the case's email, and returns the fields that were lost on the way.
    fn lost_fields(&self, server: &LiveServer) -> Vec<&'static str> {
        let email = wait_until(&format!("the email of {:?}", self.sender), TIMEOUT, || {
            server.get(&format!("/v1/outbox?to={}@example.com", self.id))["messages"].get(0).cloned()
        });
        // The oldest, because a digest follows its item.
        let listed = list_notifications(server).into_iter().rfind(|listed| listed["recipient"] == self.id).unwrap();
        let notification = server.get(&format!("/v1/notifications/{}", listed["id"].as_str().unwrap()));
        self.fields().into_iter().filter(|field| !self.has_arrived(field, &notification, &email["message"])).collect()
    }
}

fn write_template(dir: &TempDir) {
    let folder = dir.path().join("templates/invoice");
    std::fs::create_dir_all(&folder).unwrap();
    for (name, text) in [
        ("meta.toml", "description = 'Invoice'\nchannels = ['email', 'sms']\nlocale = 'en'\n"),
        ("subject.txt", "Invoice"),
        (
            "text.txt",
            "Invoice {{ number | default('') }}{% for item in items | default([]) %}{{ item.data.number }}{% endfor %}",
        ),
        ("sms.txt", "Invoice"),
        ("sample.json", r#"{"number": "1", "items": [{"data": {"number": "2"}}]}"#),
    ] {
        std::fs::write(folder.join(name), text).unwrap();
    }
}

#[test]
fn every_field_reaches_the_notification_by_every_way_of_sending() {
    let started_at = Timestamp::from_second(Timestamp::now().as_second()).unwrap();
    let triggers = [Sender::ScheduledTrigger, Sender::EventTrigger, Sender::TestTrigger];
    let to_case = |sender: Sender| {
        let id = format!("{sender:?}").to_lowercase().replace(['(', ')'], "");
        Case { sender, id, started_at }
    };
    let cases = Vec::from_iter(Way::all().into_iter().map(Sender::By).chain(triggers).map(to_case));
    let broker = RedisServer::start_default();
    let routes: String = cases.iter().filter_map(Case::event_route).collect();
    let config = source_config(&broker.url(), "") + SMTP_CONFIG + CONFIG + &routes;
    let server = &LiveServer::start_with(Runtime::new().unwrap(), None, &config, write_template);
    create_brands(server);
    for class in ["news", "news_digest"] {
        server.put(&format!("/v1/categories/{class}_invoices"), &json!({"class": class}));
    }
    for case in &cases {
        server.put(&format!("/v1/recipients/{}", case.id), &json!({"email": format!("{}@example.com", case.id)}));
        case.send(server, &broker.url());
    }
    let mut losses = Vec::new();
    for case in &cases {
        losses.extend(case.lost_fields(server).into_iter().map(|field| format!("{:?} lost `{field}`", case.sender)));
    }
    assert!(losses.is_empty(), "{losses:#?}");
}
