//! A Belfry server with a mock Twilio API. Callbacks are signed by Twilio's own library.

use std::collections::BTreeMap;

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::programs::{python, stdout_of};
use serde_json::json;
use tokio::runtime::Runtime;

use super::{ANN_PHONE, expect_final_state, sms_request};
use crate::server::LiveServer;

pub(super) const ACCOUNT_SID: &str = "AC00000000000000000000000000000001";
pub(super) const AUTH_TOKEN: &str = "the-accounts-token";
pub(super) const API_KEY_SECRET: &str = "the-keys-secret";
/// The public URL, as behind a reverse proxy that strips the path prefix.
pub(super) const PUBLIC_URL: &str = "https://notify.example.com/belfry";
pub(super) const MAIN_SENDER: &str = "+46700000001";
pub(super) const CODE_SENDER: &str = "+46700000002";
pub(super) const BRAND_SENDER: &str = "+46700000003";

pub(super) type Form = BTreeMap<String, String>;

pub(super) struct TwilioApp {
    pub twilio: HttpStub,
    pub server: LiveServer,
    pub config: String,
}

pub(crate) fn compute_signature(token: &str, url: &str, form: &[(&str, &str)]) -> String {
    let script = "import json, sys; from twilio.request_validator import RequestValidator as V\n\
                print(V(sys.argv[1]).compute_signature(sys.argv[2], dict(json.loads(sys.argv[3]))))";
    stdout_of(python(script).args([token, url, &json!(form).to_string()]))
}

/// Returns the status callback URL of a call to Twilio, without its fragment.
pub(crate) fn callback_url(request_form: &Form) -> &str {
    request_form["StatusCallback"].split('#').next().unwrap()
}

impl TwilioApp {
    pub fn start(store_config: Option<&str>) -> Self {
        let runtime = Runtime::new().unwrap();
        let twilio = HttpStub::start(&runtime);
        let config = format!(
            "[http]\npublic_url = '{PUBLIC_URL}'\n[classes.receipt.retry]\nbase = '100ms'\ncap = '200ms'\n\
             [channels.sms]\nproviders = ['texts']\n\
             [providers.texts]\nkind = 'twilio'\nurl = '{}'\naccount_sid = '{ACCOUNT_SID}'\nauth_token_file = '{{dir}}/token'\n\
             from = '{MAIN_SENDER}'\ncountries = ['SE', 'US']\nmax_segments = 1\n\
             senders = [{{ from = '{CODE_SENDER}', classes = ['code'] }}, {{ from = '12345', countries = ['US'] }}]\n\
             [senders.acme]\ntenants = ['default']\nsms = ['{BRAND_SENDER}']\n",
            twilio.url
        );
        let server = LiveServer::start_with(runtime, store_config, &config, |dir| {
            std::fs::write(dir.path().join("token"), AUTH_TOKEN).unwrap();
            std::fs::write(dir.path().join("key"), API_KEY_SECRET).unwrap();
        });
        Self { twilio, server, config }
    }

    /// Accepts the next call to Twilio with message id `sid`, and returns the call's form.
    pub fn accept_next(&self, sid: &str) -> Form {
        let request = self.twilio.next_request();
        let form = request.form();
        request.respond(201, &json!({"sid": sid, "status": "queued"}));
        form
    }

    /// Sends an SMS to Ann and has Twilio accept it. Returns the notification id and the call's form.
    pub fn send_and_accept(&self, sid: &str, class: &str) -> (String, Form) {
        let id = self.server.send(sid, &sms_request(class, ANN_PHONE, "Hello"));
        let request_form = self.accept_next(sid);
        expect_final_state(&self.server, &id, "accepted");
        (id, request_form)
    }

    pub fn post_callback(&self, url: &str, signature: &str, form: &[(&str, &str)]) -> u16 {
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        self.server.post_callback(url.strip_prefix(PUBLIC_URL).unwrap(), ("x-twilio-signature", signature), body)
    }

    /// Posts a signed status callback for the call whose form was `request_form`.
    pub fn report_status(&self, request_form: &Form, sid: &str, status: &str, error_code: &str) {
        let form = [
            ("MessageStatus", status),
            ("MessageSid", sid),
            ("From", &request_form["From"]),
            ("To", &request_form["To"]),
            ("ErrorCode", error_code),
        ];
        assert_eq!(
            self.post_callback(
                callback_url(request_form),
                &compute_signature(AUTH_TOKEN, callback_url(request_form), &form),
                &form
            ),
            204
        );
    }

    /// Posts the signed callback for an inbound SMS from Ann to the sender number `to`.
    pub fn reply_from_ann(&self, to: &str, text: &str) {
        let (url, form) =
            (format!("{PUBLIC_URL}/v1/receipts/texts"), [("To", to), ("From", ANN_PHONE), ("Body", text)]);
        assert_eq!(self.post_callback(&url, &compute_signature(AUTH_TOKEN, &url, &form), &form), 204);
    }
}
