//! A whole node with its providers, on a clock that the test moves.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::ports::clock::Clock as _;
use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::valkey::valkey_options;
use belfry_test_support::smtp_stub::{ReceivedEmail, SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use belfry_test_support::wait::{wait_until, wait_with_progress};
use jiff::{SignedDuration, Timestamp};
use ring::hmac;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use super::life::{Channel, Class, Phase};
use crate::events::source_config;
use crate::integrations::SMTP_CONFIG;
use crate::server::LiveServer;

pub const TIMEOUT: Duration = Duration::from_secs(90);
/// How long a message waits. It is shorter than a code's validity, and than the time between two phases.
pub const WAIT: SignedDuration = SignedDuration::from_mins(5);
pub const MINUTE: Duration = Duration::from_secs(60);
pub const DAY: Duration = Duration::from_secs(24 * 3_600);
pub const PUBLIC_URL: &str = "https://notify.example.com";
const SENDER: &str = "+46700000001";
const TWILIO_TOKEN: &str = "the-accounts-token";
const POSTMARK_LOGIN: &str = "postmark:a-password-of-some-length";

const CONFIG: &str = "
[templates]
path = '{dir}/templates'
[workflows]
path = '{dir}/workflows'
[classes.transactional]
unsubscribe = true
[classes.digest]
digest_window = '5m'
[channels]
email.providers = ['mail']
sms.providers = ['texts']
fcm.providers = ['phones']
[providers.phones]
kind = 'outbox'
";

#[derive(Clone, Copy, Debug)]
pub enum Store {
    Sqlite,
    Redis,
}

/// A message as its provider received it.
pub struct Arrival {
    pub channel: Channel,
    pub address: String,
    pub text: String,
    pub email: Option<ReceivedEmail>,
}

/// The fields are dropped in this order, so that the node stops first.
pub struct World {
    pub server: LiveServer,
    pub broker: RedisServer,
    store: Option<RedisServer>,
    relay: SmtpStub,
    twilio: ApiStub,
    clock: Arc<ShiftedClock>,
    elapsed: Duration,
    /// How many emails and texts have been taken, and the outbox's last sequence number.
    taken: (usize, usize, u64),
    pause: Option<String>,
}

pub fn workflow_name(class: Class, channel: Channel, is_delayed: bool) -> String {
    format!("{}-{}{}", class.name(), channel.name(), if is_delayed { "-delayed" } else { "" })
}

fn classes_and_channels() -> impl Iterator<Item = (Class, Channel)> {
    let classes = Class::ALL.into_iter().filter(|class| !matches!(class, Class::Code | Class::Digest));
    classes.flat_map(|class| Channel::ALL.map(|channel| (class, channel)))
}

fn write_files(dir: &TempDir) {
    let write = |path: &str, text: &str| {
        let path = dir.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    };
    write("twilio", TWILIO_TOKEN);
    write("postmark", POSTMARK_LOGIN);
    for (name, text) in [
        ("note", "{{ tag }}"),
        ("invitation", "{{ tag }} {{ belfry.recipient.name }}"),
        ("pin", "{{ tag }} pin{{ code }}"),
        ("notes", "{% for item in items %}{{ item.data.tag }} {% endfor %}"),
    ] {
        let meta = "description = 'A note'\nchannels = ['email', 'sms', 'fcm']\nlocale = 'en'\n";
        write(&format!("templates/{name}/meta.toml"), meta);
        write(&format!("templates/{name}/subject.txt"), "Hello");
        write(&format!("templates/{name}/text.txt"), text);
        write(&format!("templates/{name}/sms.txt"), text);
        write(&format!("templates/{name}/push.json"), &json!({"title": text}).to_string());
    }
    let delay = "{ name = 'wait', delay = '5m' }, ";
    let send = |template: &str, channel: Channel| {
        format!("{{ name = '{0}', send = {{ template = '{template}', channels = ['{0}'] }} }}, ", channel.name())
    };
    let write_workflow = |name: &str, class: Class, steps: String| {
        write(&format!("workflows/{name}.toml"), &format!("class = '{}'\nsteps = [{steps}]\n", class.name()));
    };
    for (class, channel) in classes_and_channels() {
        write_workflow(&workflow_name(class, channel, false), class, send("note", channel));
        write_workflow(&workflow_name(class, channel, true), class, format!("{delay}{}", send("note", channel)));
    }
    let invitations = send("invitation", Channel::Email) + &send("invitation", Channel::Sms);
    write_workflow("invite", Class::Receipt, format!("{delay}{invitations}"));
}

fn event_route((class, channel): (Class, Channel)) -> String {
    format!(
        "[routes.{0}]\ntype = '{0}'\nclass = '{1}'\nchannels = ['{2}']\ntemplate = 'note'\n\
         to.recipient = '/data/who'\ngroup = '/data/tag'\n",
        workflow_name(class, channel, false),
        class.name(),
        channel.name()
    )
}

impl World {
    pub fn start(store: Store) -> Self {
        let runtime = Runtime::new().unwrap();
        let relay = runtime.block_on(SmtpStub::start(SmtpScript::default()));
        let twilio = ApiStub::start([ApiReply::json(201, &json!({"sid": "SM1", "status": "queued"}))]);
        let broker = RedisServer::start(valkey_options().with_fake_clock());
        let store = matches!(store, Store::Redis).then(|| RedisServer::start(valkey_options().with_fake_clock()));
        let providers = format!(
            "[http]\npublic_url = '{PUBLIC_URL}'\n\
             [providers.mail]\nkind = 'smtp'\nurl = '{}'\nfrom = 'shop@example.com'\n\
             receipts = {{ kind = 'postmark', secret_file = '{{dir}}/postmark' }}\n\
             [providers.texts]\nkind = 'twilio'\nurl = '{}'\naccount_sid = 'AC{:032}'\n\
             auth_token_file = '{{dir}}/twilio'\nfrom = '{SENDER}'\ncountries = ['SE']\n",
            relay.url(),
            twilio.url,
            1
        );
        let routes: String = classes_and_channels().map(event_route).collect();
        let config = source_config(&broker.url(), "") + SMTP_CONFIG + CONFIG + &providers + &routes;
        let store_config = store.as_ref().map(|redis| redis.store_config());
        let clock = Arc::new(ShiftedClock::waking_sleepers());
        let server =
            LiveServer::start_with_clock_and(runtime, store_config.as_deref(), &config, clock.clone(), write_files);
        Self { server, broker, store, relay, twilio, clock, elapsed: Duration::ZERO, taken: (0, 0, 0), pause: None }
    }

    pub fn now(&self) -> Timestamp {
        Timestamp::from_millisecond(self.clock.now().0).unwrap()
    }

    pub fn pass_time(&mut self, duration: Duration) {
        self.elapsed += duration;
        for redis in self.store.iter().chain([&self.broker]) {
            redis.step_clock(self.elapsed.as_secs().cast_signed());
        }
        self.clock.advance(duration);
    }

    pub fn begin(&mut self, phase: Phase) {
        match phase {
            Phase::Free => {}
            Phase::Paused => {
                let pause = self.server.post("/v1/pauses", "-", &json!({"what": "all", "forced": true}));
                self.pause = pause["id"].as_str().map(str::to_owned);
            }
            Phase::Greylisted => {
                let reply = SmtpAction::Reply("450 4.2.0 Greylisted, try again later".into());
                self.relay.set_script(SmtpScript::default().always(SmtpStage::Rcpt, reply));
            }
            // A record expires some time after its last receipt could have come.
            Phase::WeeksLater => {
                self.pass_time(4 * DAY);
                self.wait_until_no_receipt_is_awaited();
                self.pass_time(21 * DAY);
                self.wait_until_none("");
            }
        }
    }

    fn wait_until_no_receipt_is_awaited(&self) {
        let mut cursor = Some(String::new());
        while let Some(parameter) = cursor {
            cursor = wait_until("no receipt is awaited", TIMEOUT, || {
                let page = self.server.get(&format!("/v1/notifications?limit=100&state=accepted{parameter}"));
                let notifications = page["data"].as_array().unwrap().iter();
                let mut deliveries =
                    notifications.flat_map(|notification| notification["deliveries"].as_array().unwrap());
                let next = page["next_cursor"].as_str().map(|next| format!("&cursor={next}"));
                deliveries.all(|delivery| delivery["ended"] == true).then_some(next)
            });
        }
    }

    pub fn stop_holding(&mut self) {
        self.relay.set_script(SmtpScript::default());
        if let Some(id) = self.pause.take() {
            assert!(self.server.call_with_retries("DELETE", &format!("/v1/pauses/{id}"), None, None).0 < 300);
        }
    }

    pub fn search(&self, query: &str) -> Vec<Value> {
        let mut cursor = String::new();
        loop {
            let page = self.server.get(&format!("/v1/notifications?limit=100&{query}{cursor}"));
            let found = page["data"].as_array().unwrap();
            match page["next_cursor"].as_str() {
                Some(next) if found.is_empty() => cursor = format!("&cursor={next}"),
                _ => return found.clone(),
            }
        }
    }

    pub fn wait_until_none(&self, query: &str) {
        wait_with_progress(&format!("no notification has {query}"), TIMEOUT, || {
            let found = self.search(query);
            found.first().map_or(Ok(()), |first| Err((found.len(), first.to_string())))
        });
    }

    /// Returns what the providers have received since the last call.
    pub fn take_arrivals(&mut self) -> Vec<Arrival> {
        let mut arrivals = Vec::new();
        for email in self.relay.messages().split_off(self.taken.0) {
            self.taken.0 += 1;
            let text = email.text().split_once("\r\n\r\n").unwrap().1.replace("=\r\n", "");
            arrivals.push(Arrival { channel: Channel::Email, address: email.to[0].clone(), text, email: Some(email) });
        }
        for request in self.twilio.requests().split_off(self.taken.1) {
            self.taken.1 += 1;
            let field = |name| form_urlencoded::parse(request.body.as_bytes()).find(|(key, _)| key == name).unwrap().1;
            let address = field("To").into_owned();
            arrivals.push(Arrival { channel: Channel::Sms, address, text: field("Body").into_owned(), email: None });
        }
        let first_page = format!("/v1/outbox?limit=100&after={}", self.taken.2);
        let mut path = Some(first_page.clone());
        while let Some(page) = path.map(|path| self.server.get(&path)) {
            for push in page["messages"].as_array().unwrap() {
                self.taken.2 = self.taken.2.max(push["seq"].as_u64().unwrap());
                let address = push["to"].as_str().unwrap().to_owned();
                arrivals.push(Arrival {
                    channel: Channel::Push,
                    address,
                    text: push["message"].to_string(),
                    email: None,
                });
            }
            path = page["next_cursor"].as_str().map(|cursor| format!("{first_page}&cursor={cursor}"));
        }
        arrivals
    }

    /// Posts Postmark's `event` about an email, with the metadata that the email had.
    pub fn report(&self, email: &ReceivedEmail, mut event: Value) {
        let text = email.text();
        for name in text.lines().filter_map(|line| line.split_once(':')?.0.strip_prefix("X-PM-Metadata-")) {
            event["Metadata"][name] = email.header(&format!("X-PM-Metadata-{name}")).into();
        }
        event["Email"] = email.to[0].as_str().into();
        let login = format!("Basic {}", STANDARD.encode(POSTMARK_LOGIN));
        assert_eq!(self.server.post_callback("/v1/receipts/mail", ("authorization", &login), event.to_string()), 200);
    }

    /// Posts Twilio's callback for an SMS from a person.
    pub fn reply(&self, from: &str, text: &str) {
        let form = [("Body", text), ("From", from), ("To", SENDER)];
        let signed =
            format!("{PUBLIC_URL}/v1/receipts/texts{}", form.map(|(name, value)| [name, value].concat()).concat());
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, TWILIO_TOKEN.as_bytes());
        let signature = STANDARD.encode(hmac::sign(&key, signed.as_bytes()));
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        assert_eq!(self.server.post_callback("/v1/receipts/texts", ("x-twilio-signature", &signature), body), 204);
    }
}
