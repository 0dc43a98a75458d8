//! Benchmarks the delivery of a WhatsApp template through Meta's API and Twilio's.

use anyhow::{Context, Result};
use http::StatusCode;
use serde_json::{Value, json};

use crate::email_api_sink::{EmailApi, EmailApiSink, PROVIDER_CONNECTIONS};
use crate::installation::SECRET_FILE;
use crate::plan::BenchPlan;
use crate::provider_rate::{Case, measure_provider};
use crate::report::Report;

const META: EmailApi =
    EmailApi { kind: "whatsapp", status: StatusCode::OK, body: r#"{"messages":[{"id":"wamid.1"}]}"# };
const TWILIO: EmailApi = EmailApi { kind: "twilio_whatsapp", status: StatusCode::CREATED, body: r#"{"sid":"SM1"}"# };

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let meta = Case { api: META, unit: "messages/s", config: meta_config, resources: Vec::new(), request };
    let twilio = Case { api: TWILIO, config: twilio_config, resources: Vec::new(), ..meta };
    for case in [meta, twilio] {
        report.add([measure_provider(plan, &case).await.context(case.api.kind)?]);
    }
    Ok(())
}

fn shared_config(api: EmailApi, sink: &EmailApiSink) -> String {
    format!(
        "[channels.whatsapp]\nproviders = ['main']\n[providers.main]\nkind = '{}'\nurl = 'http://{}'\n\
         countries = ['SE']\nconnections = {PROVIDER_CONNECTIONS}\n",
        api.kind, sink.address
    )
}

fn meta_config(sink: &EmailApiSink) -> String {
    let secrets = ["access_token", "app_secret", "verify_token"].map(|key| format!("{key}_file = '{SECRET_FILE}'\n"));
    format!("{}phone_number_id = '1001'\nfrom = '+46700000001'\n{}", shared_config(META, sink), secrets.concat())
}

fn twilio_config(sink: &EmailApiSink) -> String {
    format!(
        "{}account_sid = 'AC{:032}'\nauth_token_file = '{SECRET_FILE}'\nfrom = '+46700000001'\n\
         [http]\npublic_url = 'https://notify.example.com'\n",
        shared_config(TWILIO, sink),
        0
    )
}

fn request(number: usize) -> Value {
    let message = json!({"template": "order_shipped", "language": "en", "content_sid": format!("HX{:032}", 0),
        "parameters": ["Ann", number.to_string()]});
    json!({"class": "receipt", "to": {"phone": format!("+46701{number:06}")}, "channels": ["whatsapp"],
        "content": {"whatsapp": message}})
}
