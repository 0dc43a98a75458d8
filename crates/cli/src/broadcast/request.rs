//! Arguments and request body for creating a broadcast.

use belfry_domain::{hex, sha256};
use clap::Args;
use serde_json::{Value, json};

use super::super::client::ServerArgs;
use super::super::exit::{CommandError, Exit};
use super::super::send::request::read_json_arg;
use crate::send::texts::TextArgs;

#[derive(Args)]
pub struct CreateBroadcastArgs {
    /// Display name; the same name refers to the same broadcast unless --key is given
    #[arg(long)]
    name: String,
    /// Idempotency key; derived from the name by default
    #[arg(long)]
    key: Option<String>,
    /// A class from the server's configuration; default: the category's, or else marketing
    #[arg(long)]
    class: Option<String>,
    /// Category that recipients can opt out of; it implies its class
    #[arg(long)]
    category: Option<String>,
    /// Template to render for each row; alternatively, --subject and --text give all rows the same content
    #[arg(long, conflicts_with_all = ["subject", "text", "text_file", "html", "html_file", "sms", "whatsapp"])]
    template: Option<String>,
    /// Template data for all rows, as a JSON object: text, @FILE, or - for standard input; a row's own values take
    /// precedence
    #[arg(long = "data", value_name = "JSON", requires = "template")]
    filling: Option<String>,
    /// ID of the brand to send with; default: the brand named default, if any
    #[arg(long, value_name = "ID")]
    brand: Option<String>,
    /// Subject of an email without a template
    #[arg(long)]
    subject: Option<String>,
    #[command(flatten)]
    texts: TextArgs,
    /// WhatsApp message as JSON, with --channel whatsapp: text, @FILE, or - for standard input
    #[arg(long, value_name = "JSON")]
    whatsapp: Option<String>,
    /// Channel to use (email, sms, push and so on); repeat for several. Defaults to the class's first channel with an
    /// address
    #[arg(long = "channel")]
    channels: Vec<String>,
    /// Send pushes only to the devices that are registered with this app
    #[arg(long)]
    app: Option<String>,
    /// Skip the channels on which a recipient has no address, and send on the others
    #[arg(long)]
    partial: bool,
    /// Group for finding, pausing and cancelling the notifications together; defaults to the broadcast id
    #[arg(long)]
    group: Option<String>,
    /// Pause automatically after this many rows
    #[arg(long, value_name = "ROWS")]
    canary: Option<u32>,
    /// Maximum rows per period, such as 500/1m or 20/1s
    #[arg(long, value_name = "ROWS/TIME")]
    rate: Option<String>,
    /// Once started, process no row before this time, such as 2026-12-24T18:00:00Z
    #[arg(long, value_name = "TIME")]
    starts_at: Option<String>,
    /// Send each row at this time in its recipient's time zone, such as 2026-12-24T09:00:00
    #[arg(long, value_name = "LOCAL TIME", requires = "zone")]
    local_time: Option<String>,
    /// Time zone for rows and recipients that have none, such as Europe/Stockholm
    #[arg(long, requires = "local_time")]
    zone: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

impl CreateBroadcastArgs {
    pub const fn server(&self) -> &ServerArgs {
        &self.server
    }

    /// Returns the idempotency key. By default it is derived from the name, which is hashed if it is long or not
    /// visible ASCII.
    pub fn idempotency_key(&self) -> String {
        match self.key.as_ref().or(self.server.idempotency_key.as_ref()) {
            Some(key) => key.clone(),
            None => {
                let name_hash = hex(&sha256(&self.name));
                let is_plain_ascii = self.name.bytes().all(|byte| byte.is_ascii_graphic()) && self.name.len() <= 200;
                format!("broadcast/{}", if is_plain_ascii { &self.name } else { &name_hash })
            }
        }
    }

    /// Builds the request body.
    ///
    /// # Errors
    /// The arguments are invalid or incomplete.
    pub fn to_body(&self) -> Result<Value, CommandError> {
        let mut notification = match &self.category {
            Some(category) => json!({ "class": self.class, "category": category }),
            None => json!({ "class": self.class.as_deref().unwrap_or("marketing") }),
        };
        if let Some(brand) = &self.brand {
            notification["brand"] = brand.as_str().into();
        }
        match &self.template {
            Some(template) => notification["template"] = template.as_str().into(),
            None => notification["content"] = self.build_content()?,
        }
        if let Some(argument) = &self.filling {
            let json = read_json_arg("--data", argument)?;
            let data_object = serde_json::from_str::<Value>(json.get()).ok().filter(Value::is_object);
            notification["data"] =
                data_object.ok_or_else(|| CommandError::new(Exit::Usage, "--data: must be a JSON object"))?;
        }
        if !self.channels.is_empty() {
            notification["channels"] = json!(self.channels);
        }
        if let Some(app) = &self.app {
            notification["app"] = app.as_str().into();
        }
        if self.partial {
            notification["partial"] = true.into();
        }
        if let Some(group) = &self.group {
            notification["group"] = group.as_str().into();
        }
        let mut body = json!({ "name": self.name, "notification": notification });
        if let Some(canary) = self.canary {
            body["canary"] = canary.into();
        }
        if let Some(rate) = &self.rate {
            let usage_error = || CommandError::new(Exit::Usage, "--rate: expected ROWS/TIME, such as 500/1m");
            let (rows, period) = rate.split_once('/').ok_or_else(usage_error)?;
            let rows: u32 = rows.parse().map_err(|_| usage_error())?;
            body["rate"] = json!({ "rows": rows, "per": period });
        }
        if let Some(time_text) = &self.starts_at {
            body["starts_at"] = time_text.as_str().into();
        }
        if let (Some(time_text), Some(zone)) = (&self.local_time, &self.zone) {
            body["local_time"] = json!({ "at": time_text, "zone": zone });
        }
        Ok(body)
    }

    fn build_content(&self) -> Result<Value, CommandError> {
        let mut content = json!({});
        for (field, text) in self.subject.clone().map(|text| ("subject", text)).into_iter().chain(self.texts.read()?) {
            content[field] = text.into();
        }
        if let Some(argument) = &self.whatsapp {
            let message = serde_json::to_value(read_json_arg("--whatsapp", argument)?);
            content["whatsapp"] =
                message.map_err(|error| CommandError::new(Exit::Usage, format!("--whatsapp: {error}")))?;
        }
        if content.as_object().is_some_and(serde_json::Map::is_empty) {
            return Err(CommandError::new(
                Exit::Usage,
                "no content given: use --template, or --subject and --text, or --sms",
            ));
        }
        Ok(content)
    }
}

/// Maps a JSON pointer into the request to the flag that set that field.
pub fn flag_for_pointer(pointer: &str) -> Option<String> {
    let flag = match pointer {
        "/name" => "--name",
        "/canary" => "--canary",
        "/starts_at" => "--starts-at",
        "/local_time/at" => "--local-time",
        "/local_time/zone" => "--zone",
        "/notification/class" => "--class",
        "/notification/category" => "--category",
        "/notification/app" => "--app",
        "/notification/brand" => "--brand",
        "/notification/template" => "--template",
        "/notification/data" => "--data",
        "/notification/group" => "--group",
        "/notification/content/subject" => "--subject",
        "/notification/content/text" => "--text",
        "/notification/content/html" => "--html",
        "/notification/content/sms" => "--sms",
        "/notification/content/whatsapp" => "--whatsapp",
        rate if rate.starts_with("/rate") => "--rate",
        channel if channel.starts_with("/notification/channels") => "--channel",
        _ => return None,
    };
    Some(flag.to_owned())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct TestCli {
        #[command(flatten)]
        new: CreateBroadcastArgs,
    }

    fn parse_args(args: &[&str]) -> CreateBroadcastArgs {
        TestCli::try_parse_from([&["belfry", "--name", "spring sale"], args].concat()).unwrap().new
    }

    #[test]
    fn request_body_reflects_the_flags() {
        let args = parse_args(&[
            "--template",
            "news",
            "--data",
            "{\"a\":1}",
            "--channel",
            "email",
            "--app",
            "shop",
            "--rate",
            "500/1m",
            "--canary",
            "7",
            "--local-time",
            "2026-12-24T09:00:00",
            "--zone",
            "Europe/Stockholm",
        ]);
        assert_eq!(
            args.to_body().unwrap(),
            json!({"name": "spring sale", "canary": 7, "rate": {"rows": 500, "per": "1m"},
                "local_time": {"at": "2026-12-24T09:00:00", "zone": "Europe/Stockholm"},
                "notification": {"class": "marketing", "template": "news", "data": {"a": 1}, "channels": ["email"],
                    "app": "shop"}})
        );
        for invalid_args in [&["--template", "x", "--rate", "500"][..], &["--template", "x", "--data", "[]"], &[]] {
            assert_eq!(parse_args(invalid_args).to_body().unwrap_err().exit, Exit::Usage, "{invalid_args:?}");
        }
    }

    #[test]
    fn data_is_read_from_a_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "\u{feff}{\"city\": \"Umeå\"}\r\n").unwrap();
        let args = parse_args(&["--template", "news", "--data", &format!("@{}", file.path().display())]);
        assert_eq!(args.to_body().unwrap()["notification"]["data"], json!({"city": "Umeå"}));
    }

    #[test]
    fn idempotency_key_is_derived_from_the_name() {
        let key_for_name = |name: &str| {
            TestCli::try_parse_from(["belfry", "--name", name, "--sms", "x"]).unwrap().new.idempotency_key()
        };
        assert_eq!(key_for_name("launch"), "broadcast/launch");
        assert_ne!(
            key_for_name("Weekly newsletter for all customers, week 1"),
            key_for_name("Weekly newsletter for all customers, week 2")
        );
        for name in ["spring sale", "frühling", "春"] {
            assert!(key_for_name(name).bytes().all(|byte| byte.is_ascii_graphic()), "{}", key_for_name(name));
            assert_ne!(key_for_name(name), key_for_name(&format!("{name}!")));
        }
    }
}
