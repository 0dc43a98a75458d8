//! Names in messages, from a trigger to their erasure.

use std::time::Duration;

use belfry_client::{Client, TokenScope, Trigger};
use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::inbox::operations::on_every_store;
use crate::server::{KEY, LiveServer};

const TIMEOUT: Duration = Duration::from_secs(60);
const INBOX: &str = "[channels.inbox]\nproviders = ['p']\n[providers.p]\nkind = 'inbox'\n";
const TRIGGER: &str = "/v1/workflows/note/trigger";
const ANN: &str = "auth0|a+b/c='#å";
const ANN_IN_PATH: &str = "auth0%7Ca%2Bb%2Fc%3D'%23%C3%A5";
const GREETING: &str = "Hi {{ belfry.recipient.name }}, from {{ belfry.actor.name }}";

fn define(server: &LiveServer, text: &str, workflow: &Value) {
    let meta = "description = 'A note'\nchannels = ['email', 'inbox']\nlocale = 'en'\n";
    let push = json!({"title": text}).to_string();
    let files =
        json!({"meta.toml": meta, "subject.txt": text, "text.txt": text, "push.json": push, "sample.json": "{}"});
    let (_, draft) = server.call_with_retries("PUT", "/v1/templates/note", None, Some(&json!({"files": files})));
    assert_eq!(draft.to_string().contains("needs_profile"), text == GREETING, "{draft}");
    server.post("/v1/templates/note/publish", "-", &json!({"version": draft["version"]}));
    server.put("/v1/workflows/note", workflow);
}

fn send(channels: &[&str]) -> Value {
    json!({"name": "tell", "send": {"template": "note", "channels": channels}})
}

fn by(id: &str, name: &str) -> Value {
    let ann = json!({"id": ANN, "name": "Lee, \"Ann\"", "email": "ann@example.com"});
    json!({"to": {"recipients": [ann]}, "actor": {"id": id, "name": name}})
}

fn erase(server: &LiveServer, id: &str) {
    wait_until("the erasure ends", TIMEOUT, || {
        (server.post("/v1/erasures", "-", &json!({"recipient": id}))["done"] == true).then_some(())
    });
}

fn wait_for_items(server: &LiveServer, path: &str, count: usize) -> Value {
    wait_until(&format!("{path} has {count}"), TIMEOUT, || {
        let page = server.get(path);
        page.get("data")
            .or_else(|| page.get("messages"))
            .filter(|items| items.as_array().unwrap().len() == count)
            .cloned()
    })
}

#[test]
fn each_recipient_is_greeted_by_name_and_an_erased_actor_leaves_no_message() {
    on_every_store(INBOX, |server| {
        define(server, GREETING, &json!({"class": "receipt", "steps": [send(&["inbox", "email"])]}));
        let client = Client::builder(&server.url(), KEY).build().unwrap();
        server
            .runtime
            .block_on(client.patch_recipient(ANN, &json!({"name": "Ann", "email": "ann@example.com"})))
            .unwrap();
        let actor = json!({"id": "zoe", "name": "Zoë \"<b>\" {{ 1 }}", "avatar_url": "https://example.com/z.png"});
        let trigger = Trigger::new()
            .recipient(ANN)
            .recipient_profile(json!({"id": "bob", "name": "Bob"}))
            .actor_profile(actor.clone());
        server.runtime.block_on(client.trigger("note", "1", &trigger)).unwrap();
        for (id, name) in [(ANN_IN_PATH, "Ann"), ("bob", "Bob")] {
            let message = &wait_for_items(server, &format!("/v1/inbox/{id}"), 1)[0];
            assert_eq!(message["content"]["title"], format!("Hi {name}, from Zoë \"<b>\" {{{{ 1 }}}}"));
            assert_eq!(message["actor"], actor);
        }
        let inbox = format!("/v1/inbox/{ANN_IN_PATH}");
        let token = server.runtime.block_on(client.recipient_token(ANN, &[TokenScope::Inbox], None)).unwrap().token;
        assert_eq!(server.call_with_api_key(&token, "GET", &inbox, (None, None)).1["unread"], 1);
        wait_for_items(server, "/v1/outbox", 1);
        server.post(TRIGGER, "2", &json!({"to": {"recipients": ["bob"]}, "actor": ANN}));
        wait_for_items(server, "/v1/inbox/bob", 2);

        erase(server, "zoe");
        assert!(server.runtime.block_on(client.trigger("note", "1", &trigger)).unwrap().replayed);
        assert_eq!(server.call("GET", "/v1/recipients/zoe", None, None).0, 404);
        wait_for_items(server, &inbox, 0);
        wait_for_items(server, "/v1/outbox", 0);
        assert_eq!(wait_for_items(server, "/v1/inbox/bob", 1)[0]["actor"]["id"], ANN);
    });
}

#[test]
fn a_retry_after_a_rename_is_identical_and_one_after_an_erasure_lacks_the_name() {
    let runtime = Runtime::new().unwrap();
    let relay = runtime.block_on(SmtpStub::start(SmtpScript::default()));
    let config = format!(
        "[classes.receipt]\nresend_limit = 0\nretry = {{ base = '50ms', cap = '100ms' }}\n\
         [channels.email]\nproviders = ['main']\n[providers.main]\nkind = 'smtp'\nurl = '{}'\nfrom = 'shop@example.com'\n",
        relay.url()
    );
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    define(&server, GREETING, &json!({"class": "receipt", "steps": [send(&["email"])]}));
    let copies_around = |key: &str, change: &dyn Fn()| {
        relay.set_script(SmtpScript::default().always(SmtpStage::Dot, SmtpAction::Disconnect));
        let sent = relay.messages().len();
        server.post(TRIGGER, key, &by("zoe", "Zoe"));
        let parked = wait_for_items(&server, "/v1/notifications?state=parked", 1);
        change();
        relay.set_script(SmtpScript::default());
        let delivery = parked[0]["deliveries"][0]["id"].as_str().unwrap();
        server.post(&format!("/v1/deliveries/{delivery}/redrive"), key, &json!({"after_send": 1}));
        server.wait_until_terminal(parked[0]["id"].as_str().unwrap());
        runtime.block_on(relay.wait_for_messages(sent + 2)).split_off(sent)
    };
    let copies = copies_around("1", &|| {
        server.post(
            "/v1/recipients",
            "-",
            &json!({"recipients": [{"id": ANN, "name": "A"}, {"id": "zoe", "name": "Z"}]}),
        );
    });
    assert_eq!(copies[0].header("To").unwrap(), r#""Lee, \"Ann\"" <ann@example.com>"#);
    assert_eq!(copies[0].header("Subject").unwrap(), "Hi Lee, \"Ann\", from Zoe");
    assert_eq!(copies[0].text(), copies[1].text());
    let copies = copies_around("2", &|| erase(&server, "zoe"));
    assert_eq!(copies[1].header("Subject").unwrap(), "Hi Lee, \"Ann\", from Someone");
}

#[test]
fn a_class_digest_of_batches_names_their_actors_until_one_is_erased() {
    let config = format!("{INBOX}[classes.digest]\ndigest_window = '12h'\ndigest_max_items = 2\n");
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    let batch = json!({"name": "gather", "batch": {"window": "1h", "max_items": 2}});
    define(&server, "{{ belfry.actor_count }}", &json!({"class": "digest", "steps": [batch, send(&["inbox"])]}));
    for (key, actor) in [("1", "bob"), ("2", "zoe"), ("3", "bob"), ("4", "cy")] {
        server.post(TRIGGER, key, &by(actor, "A name"));
    }
    let inbox = format!("/v1/inbox/{ANN_IN_PATH}");
    let message = &wait_for_items(&server, &inbox, 1)[0];
    assert_eq!(message["content"]["title"], "3");
    for notification in wait_for_items(&server, "/v1/notifications", 3).as_array().unwrap() {
        server.wait_until_terminal(notification["id"].as_str().unwrap());
    }
    let export = || server.post("/v1/exports", "-", &json!({"recipient": ANN})).to_string();
    assert!(export().contains("\"zoe\""));
    erase(&server, "zoe");
    assert!(!export().contains("\"zoe\""));
    wait_for_items(&server, &inbox, 0);
}

#[test]
fn a_withdrawal_between_two_batches_keeps_the_item_out_of_the_second() {
    let server = LiveServer::start(Runtime::new().unwrap(), INBOX, &[]);
    let batch = |name: &str, max_items: u16| json!({"name": name, "batch": {"window": "1h", "max_items": max_items}});
    let mail = json!({"name": "mail", "send": {"template": "note", "channels": ["email"]}});
    let steps = [batch("first", 1), send(&["inbox"]), batch("second", 2), mail];
    define(&server, "{{ belfry.actor_names }}", &json!({"class": "receipt", "steps": steps}));
    let mut body = by("zoe", "Zoe Moss");
    body["cancel_key"] = "z".into();
    server.post(TRIGGER, "1", &body);
    let inbox = format!("/v1/inbox/{ANN_IN_PATH}");
    wait_for_items(&server, &inbox, 1);
    server.post("/v1/withdrawals", "-", &json!({"workflow": "note", "cancel_key": "z"}));
    wait_for_items(&server, &inbox, 0);
    server.post(TRIGGER, "2", &by("bob", "Bob Ray"));
    server.post(TRIGGER, "3", &by("cy", "Cy Lund"));
    let email = wait_for_items(&server, "/v1/outbox", 1).to_string();
    assert!(email.contains("Bob Ray") && email.contains("Cy Lund") && !email.contains("Zoe Moss"), "{email}");
}

/// Audience files with one row, whose address is `ADDRESS`, and the name by which that row is greeted.
const NAMES_IN_FILES: &[(&str, &str)] = &[
    ("email,name\nADDRESS,Ann Lee\n", "Ann Lee"),
    ("E-Mail;Full Name\nADDRESS;\"Ann\n  Lee\"\n", "Ann Lee"),
    ("Last Name,First Name,Email\nLee,Ann,ADDRESS\n", "Ann Lee"),
    ("Name;Vorname;E-Mail\nLee;Ann;ADDRESS\n", "Ann Lee"),
    ("email,name,first_name\nADDRESS,NULL,Ann\n", "Ann"),
    ("Ann Lee <ADDRESS>\n", "Ann Lee"),
    (r#"[{"email": "ADDRESS", "displayName": "Ann Lee"}]"#, "Ann Lee"),
    ("recipient,email,name\nnameless,ADDRESS,Ann Lee\n", "Ann Lee"),
    ("recipient,email,name\nnamed,ADDRESS,Ann Lee\n", "Stored Name"),
    ("email,name\nADDRESS,\n", "there"),
    ("email,name\nADDRESS,ADDRESS\n", "there"),
    ("Name,Email\n#1001,ADDRESS\n", "there"),
    ("Company Name,Email\nAcme,ADDRESS\n", "there"),
    (r#"[{"to": {"email": "ADDRESS"}, "data": {"name": "Pro plan"}}]"#, "there"),
];

/// Broadcasts a greeting to each file's row, and asserts the name in it.
fn assert_greetings(server: &LiveServer, files: &[(&str, &str)]) {
    let workflow = json!({"class": "receipt", "steps": [send(&["email"])]});
    define(server, "Hi {{ belfry.recipient.name|default('there') }}", &workflow);
    let notification = json!({"class": "receipt", "channels": ["email"], "template": "note"});
    for (index, (file, _)) in files.iter().enumerate() {
        let key = format!("file-{index}");
        let broadcast = server.post("/v1/broadcasts", &key, &json!({"name": key, "notification": notification}));
        let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
        let upload = server.request("PUT", &format!("{path}/audience")).header("content-type", "text/csv");
        let upload = upload.body(file.replace("ADDRESS", &format!("row{index}@example.com")));
        server.runtime.block_on(async { upload.send().await.unwrap().error_for_status().unwrap() });
        server.post(&format!("{path}/start"), &key, &json!({}));
    }
    for (index, (file, name)) in files.iter().enumerate() {
        let messages = wait_for_items(server, &format!("/v1/outbox?to=row{index}@example.com"), 1);
        assert_eq!(messages[0]["message"]["subject"], format!("Hi {name}"), "{file}");
    }
}

#[test]
fn a_broadcasts_row_supplies_the_recipients_name_unless_a_profile_does() {
    let server = LiveServer::start_persistent(Runtime::new().unwrap(), "", &[]);
    server.put("/v1/recipients/named", &json!({"name": "Stored Name"}));
    server.put("/v1/recipients/nameless", &json!({"locale": "en"}));
    assert_greetings(&server, NAMES_IN_FILES);
}
