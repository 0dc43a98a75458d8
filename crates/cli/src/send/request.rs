//! Builds the request body from the flags of `send`.

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::atomic::{AtomicBool, Ordering};

use belfry_core::text::decode;
use belfry_domain::zone::LocalTime;
use belfry_request::json::{ParseJsonError, parse as parse_json};
use serde::Serialize;
use serde_json::value::RawValue;

use super::SendArgs;
use crate::exit::{CommandError, Exit};

/// Maps a JSON pointer into the request to the flag that set that field. With `--json`, only fields overridden by a
/// flag are mapped.
pub fn flag_for_pointer(args: &SendArgs, pointer: &str) -> Option<String> {
    let has_device = args.device.is_some();
    // Each entry is (JSON pointer, flag, whether the flag was given).
    let exact_mappings = [
        ("/class", "--class", args.class.is_some()),
        ("/category", "--category", args.category.is_some()),
        ("/to", "--to, --phone, --recipient, --device", false),
        ("/to/email", "--to", args.to.is_some()),
        ("/to/phone", "--phone", args.phone.is_some()),
        ("/to/recipient", "--recipient", args.recipient.is_some()),
        ("/to/devices/0/app", "--app", has_device),
        ("/to/devices/0/environment", "--app-environment", has_device),
        ("/to/devices/0/push_type", "--device-push-type", has_device),
        ("/to/devices/0/kind", "--device", has_device),
        ("/to/devices/0", "--device", has_device),
        ("/to/locale", "--locale", args.locale.is_some()),
        ("/to/time_zone", "--time-zone", args.time_zone.is_some()),
        ("/to/chat", "--chat", args.chat.is_some()),
        ("/to/webhook", "--webhook", args.webhook.is_some()),
        ("/content/webhook", "--payload", args.payload.is_some()),
        ("/template", "--template", args.template.is_some()),
        ("/content/subject", "--subject", args.subject.is_some()),
        ("/content/push/title", "--title", args.title.is_some()),
        ("/content/push/body", "--body", args.body.is_some()),
        ("/content/push/link", "--link", args.link.is_some()),
        ("/scope", "--scope", args.scope.is_some()),
        ("/brand", "--brand", args.brand.is_some()),
        ("/reference", "--reference", args.reference.is_some()),
        ("/group", "--group", args.group.is_some()),
        ("/unique", "--unique", args.unique.is_some()),
        ("/collapse", "--collapse", args.collapse.is_some()),
        ("/version", "--collapse-version", args.collapse_version.is_some()),
        ("/send_at", "--send-at", args.send_at.is_some()),
        ("/send_at/local", "--send-at", args.send_at.is_some()),
    ];
    let should_name_flag = |is_given: bool| is_given || args.json.is_none();
    if let Some((flag, is_given)) = pointer.strip_prefix("/content/").and_then(|field| args.texts.flag_of(field)) {
        return should_name_flag(is_given).then_some(flag);
    }
    if let Some((_, flag, _)) =
        exact_mappings.iter().find(|(field, _, is_given)| *field == pointer && should_name_flag(*is_given))
    {
        return Some((*flag).to_owned());
    }
    let prefix_mappings = [
        ("/content/whatsapp", "--whatsapp", args.whatsapp.is_some()),
        ("/data", "--data", args.fields.is_some()),
        ("/channels", "--channel", !args.channels.is_empty()),
        ("/expires_at", "--expires-at", args.expires_at.is_some()),
        ("/to/devices/0/token", "--token-file", has_device),
        ("/to/devices/0/subscription", "--token-file", has_device),
        ("/content/push", "--push", args.push.is_some()),
    ];
    prefix_mappings.iter().find_map(|(field, flag, is_given)| {
        let subpath = pointer.strip_prefix(field).filter(|_| should_name_flag(*is_given))?;
        Some(if subpath.is_empty() { (*flag).to_owned() } else { format!("{flag} {subpath}") })
    })
}

/// The fields of a JSON object, each as its original text so that large numbers do not lose precision.
type RawFields = BTreeMap<String, Box<RawValue>>;

/// Builds the JSON request body.
pub fn build_body(args: &SendArgs) -> Result<String, CommandError> {
    let flag_fields = fields_from_flags(args)?;
    let Some(source) = &args.json else {
        return Ok(to_json_text(&flag_fields));
    };
    let json_text = read_input("--json", source)?;
    if flag_fields.is_empty() {
        return Ok(json_text);
    }
    Ok(to_json_text(&merge_fields(parse_fields("--json", &json_text)?, flag_fields)?))
}

/// Merges `overrides` into `base`, recursing into the objects that flags set only in part (`to`, `content`, `push`).
fn merge_fields(mut base: RawFields, overrides: RawFields) -> Result<RawFields, CommandError> {
    for (name, value) in overrides {
        let value = match (base.remove(&name), name.as_str()) {
            (Some(base_value), "to" | "content" | "push") => to_raw_json(&merge_fields(
                parse_fields("--json", base_value.get())?,
                parse_fields("a flag", value.get())?,
            )?),
            _ => value,
        };
        base.insert(name, value);
    }
    Ok(base)
}

/// Converts (field name, flag value) pairs to JSON fields, omitting the flags that were not given.
fn present_fields(pairs: &[(&str, &Option<String>)]) -> RawFields {
    pairs.iter().filter_map(|(name, value)| Some(((*name).to_owned(), to_raw_json(value.as_ref()?)))).collect()
}

fn fields_from_flags(args: &SendArgs) -> Result<RawFields, CommandError> {
    let mut fields = present_fields(&[
        ("class", &args.class),
        ("category", &args.category),
        ("template", &args.template),
        ("scope", &args.scope),
        ("brand", &args.brand),
        ("reference", &args.reference),
        ("group", &args.group),
        ("digest", &args.digest),
        ("unique", &args.unique),
        ("collapse", &args.collapse),
        ("expires_at", &args.expires_at),
    ]);
    if let Some(send_at) = &args.send_at {
        // A time without an offset is in the recipient's local time.
        let is_local = send_at.parse::<LocalTime>().is_ok();
        let send_at = if is_local { serde_json::json!({ "local": send_at }) } else { send_at.as_str().into() };
        fields.insert("send_at".into(), to_raw_json(&send_at));
    }
    let mut to = present_fields(&[
        ("email", &args.to),
        ("phone", &args.phone),
        ("chat", &args.chat),
        ("webhook", &args.webhook),
        ("recipient", &args.recipient),
        ("locale", &args.locale),
        ("time_zone", &args.time_zone),
    ]);
    if let Some(device) = device_fields(args)? {
        to.insert("devices".into(), to_raw_json(&[device]));
    }
    let mut content = present_fields(&[("subject", &args.subject)]);
    content.extend(args.texts.read()?.into_iter().map(|(name, text)| (name.to_owned(), to_raw_json(&text))));
    if let Some(argument) = &args.payload {
        content.insert("webhook".into(), read_json_arg("--payload", argument)?);
    }
    if let Some(argument) = &args.whatsapp {
        content.insert("whatsapp".into(), read_json_arg("--whatsapp", argument)?);
    }
    let push = push_fields(args)?;
    if !push.is_empty() {
        content.insert("push".into(), to_raw_json(&push));
    }
    for (name, nested_fields) in [("to", to), ("content", content)] {
        if !nested_fields.is_empty() {
            fields.insert(name.into(), to_raw_json(&nested_fields));
        }
    }
    if let Some(version) = args.collapse_version {
        fields.insert("version".into(), to_raw_json(&version));
    }
    if !args.channels.is_empty() {
        fields.insert("channels".into(), to_raw_json(&args.channels));
    }
    if args.partial {
        fields.insert("partial".into(), to_raw_json(&true));
    }
    if let Some(argument) = &args.fields {
        fields.insert("data".into(), read_json_arg("--data", argument)?);
    }
    Ok(fields)
}

/// Builds the inline device, if one was given. The token is never passed on the command line, which other users can
/// read.
fn device_fields(args: &SendArgs) -> Result<Option<RawFields>, CommandError> {
    let Some(source) = &args.token_file else { return Ok(None) };
    let mut device = present_fields(&[
        ("kind", &args.device),
        ("app", &args.app),
        ("environment", &args.app_environment),
        ("push_type", &args.device_push_type),
    ]);
    let text = read_input("--token-file", source)?;
    let text = text.trim();
    // Errors never include the file's contents.
    let token_error = |problem: &str| CommandError::new(Exit::Usage, format!("--token-file: {source} {problem}"));
    match text.chars().next() {
        None => return Err(token_error("is empty")),
        Some('{') => {
            let subscription = RawValue::from_string(text.to_owned()).map_err(|_| token_error("is not valid JSON"))?;
            device.insert("subscription".into(), subscription);
        }
        Some(_) => {
            device.insert("token".into(), to_raw_json(text));
        }
    }
    Ok(Some(device))
}

fn push_fields(args: &SendArgs) -> Result<RawFields, CommandError> {
    let base = match &args.push {
        Some(argument) => parse_fields("--push", read_json_arg("--push", argument)?.get())?,
        None => RawFields::new(),
    };
    merge_fields(base, present_fields(&[("title", &args.title), ("body", &args.body), ("link", &args.link)]))
}

/// Reads a flag's JSON value: literal text, `@FILE`, or `-` for standard input.
pub fn read_json_arg(flag: &str, argument: &str) -> Result<Box<RawValue>, CommandError> {
    let text = match argument.strip_prefix('@') {
        Some(path) => read_input(flag, path)?,
        None if argument == "-" => read_input(flag, "-")?,
        // The argument starts with a byte order mark if it comes from `--data "$(cat data.json)"`.
        None => argument.trim_start_matches('\u{feff}').to_owned(),
    };
    if let Err(error @ ParseJsonError::Duplicates { .. }) = parse_json(text.as_bytes()) {
        return Err(CommandError::new(Exit::Usage, format!("{flag} has a {error}")));
    }
    let value = RawValue::from_string(text.trim().to_owned());
    value.map_err(|error| {
        let hint =
            if std::path::Path::new(argument).is_file() { "; to read a file, put @ before its name" } else { "" };
        CommandError::new(Exit::Usage, format!("{flag} is not valid JSON: {error}{hint}"))
    })
}

/// Serializes a value to raw JSON. This cannot fail for the strings, lists and field maps used here.
fn to_raw_json(value: &(impl Serialize + ?Sized)) -> Box<RawValue> {
    serde_json::value::to_raw_value(value).unwrap_or_else(|_| RawValue::NULL.to_owned())
}

fn to_json_text(fields: &RawFields) -> String {
    to_raw_json(fields).get().to_owned()
}

fn parse_fields(source: &str, text: &str) -> Result<RawFields, CommandError> {
    serde_json::from_str(text).map_err(|error| CommandError::new(Exit::Usage, format!("{source}: {error}")))
}

/// Reads a text file, or standard input for `-`. The size limit is the API's maximum body size.
pub(super) fn read_input(flag: &str, source: &str) -> Result<String, CommandError> {
    const MAX_INPUT_MIB: u64 = 16;
    const MAX_INPUT_BYTES: u64 = MAX_INPUT_MIB * 1024 * 1024;
    let input_error = |problem: String| CommandError::new(Exit::Usage, format!("{flag}: {source} {problem}"));
    let mut bytes = Vec::new();
    let result = if source == "-" {
        static IS_STDIN_READ: AtomicBool = AtomicBool::new(false);
        if IS_STDIN_READ.swap(true, Ordering::Relaxed) {
            return Err(input_error("is standard input, which another flag has already read".into()));
        }
        std::io::stdin().lock().take(MAX_INPUT_BYTES + 1).read_to_end(&mut bytes)
    } else {
        std::fs::File::open(source).and_then(|file| file.take(MAX_INPUT_BYTES + 1).read_to_end(&mut bytes))
    };
    let bytes_read = result.map_err(|error| input_error(format!("cannot be read: {error}")))?;
    if bytes_read as u64 > MAX_INPUT_BYTES {
        return Err(input_error(format!("is larger than {MAX_INPUT_MIB} MiB")));
    }
    let text = decode(&bytes).map_err(|error| input_error(format!("is {error}")))?;
    Ok(text.into_owned())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct TestCli {
        #[command(flatten)]
        args: SendArgs,
    }

    fn try_body_for(args: &[&str]) -> Result<String, CommandError> {
        build_body(&TestCli::parse_from(std::iter::once(&"send").chain(args)).args)
    }

    fn body_for(args: &[&str]) -> String {
        try_body_for(args).unwrap()
    }

    fn temp_file_with(text: &str) -> tempfile::NamedTempFile {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        file
    }

    #[test]
    fn push_flags_override_push_json() {
        let flags = ["--recipient", "user-42", "--channel", "push", "--title", "T", "--body", "B", "--link", "x://y"];
        let push = r#"{"body":"B","link":"x://y","title":"T"}"#;
        let to = r#""to":{"recipient":"user-42"}"#;
        let expected = format!("{{\"channels\":[\"push\"],\"content\":{{\"push\":{push}}},{to}}}");
        assert_eq!(body_for(&flags), expected);
        let body = body_for(&["--push", r#"{"badge":3,"title":"old"}"#, "--title", "new"]);
        assert_eq!(body, r#"{"content":{"push":{"badge":3,"title":"new"}}}"#);
        let file = temp_file_with(r#"{"content":{"subject":"S","push":{"badge":3,"title":"old"}}}"#);
        let body = body_for(&["--json", file.path().to_str().unwrap(), "--title", "new"]);
        assert_eq!(body, r#"{"content":{"push":{"badge":3,"title":"new"},"subject":"S"}}"#);
        assert!(try_body_for(&["--push", "[]"]).is_err() && try_body_for(&["--push", "{"]).is_err());
    }

    #[test]
    fn a_text_is_read_from_a_file_only_on_request() {
        let file = temp_file_with("\u{feff}one\r\ntwo\r\n");
        let path = file.path().to_str().unwrap();
        let expected = r#"{"content":{"html":"one\ntwo","text":"one\ntwo"}}"#;
        assert_eq!(body_for(&["--text-file", path, "--html-file", path]), expected);
        assert_eq!(body_for(&["--text", "- eggs", "--sms", "@ann"]), r#"{"content":{"sms":"@ann","text":"- eggs"}}"#);
        assert!(TestCli::try_parse_from(["send", "--text", "--wait"]).is_err());
        let empty_file = temp_file_with("\n");
        let error = try_body_for(&["--text-file", empty_file.path().to_str().unwrap()]).unwrap_err();
        assert!(error.message.starts_with("--text-file: ") && error.message.ends_with(" is empty"), "{error}");
    }

    #[test]
    fn a_file_name_in_place_of_json_gets_a_hint() {
        let file = temp_file_with("{}");
        let error = try_body_for(&["--data", file.path().to_str().unwrap()]).unwrap_err();
        assert!(error.message.ends_with("; to read a file, put @ before its name"), "{error}");
        assert!(!try_body_for(&["--data", "{"]).unwrap_err().message.contains('@'));
    }

    #[test]
    fn device_token_is_read_from_a_file_and_never_echoed() {
        let file = temp_file_with("740f\n");
        let path = file.path().to_str().unwrap();
        let body =
            body_for(&["--device", "apns", "--token-file", path, "--app", "a.b", "--app-environment", "sandbox"]);
        assert_eq!(body, r#"{"to":{"devices":[{"app":"a.b","environment":"sandbox","kind":"apns","token":"740f"}]}}"#);
        let body = body_for(&["--device", "apns", "--token-file", path, "--device-push-type", "voip"]);
        assert_eq!(body, r#"{"to":{"devices":[{"kind":"apns","push_type":"voip","token":"740f"}]}}"#);
        let subscription = r#"{"endpoint":"https://push.example/1","keys":{}}"#;
        let file = temp_file_with(subscription);
        let body = body_for(&["--device", "web_push", "--token-file", file.path().to_str().unwrap()]);
        assert_eq!(body, format!(r#"{{"to":{{"devices":[{{"kind":"web_push","subscription":{subscription}}}]}}}}"#));
        for (invalid_content, expected) in [("", "is empty"), ("{\"endpoint\":\"secret", "is not valid JSON")] {
            let file = temp_file_with(invalid_content);
            let error =
                try_body_for(&["--device", "web_push", "--token-file", file.path().to_str().unwrap()]).unwrap_err();
            assert!(error.message.ends_with(expected) && !error.message.contains("secret"), "{error}");
        }
        for incomplete_flags in [["--device", "apns"], ["--token-file", path], ["--app", "a.b"]] {
            assert!(
                TestCli::try_parse_from(std::iter::once(&"send").chain(&incomplete_flags)).is_err(),
                "{incomplete_flags:?}"
            );
        }
    }

    #[test]
    fn flags_become_a_request() {
        let body =
            body_for(&["--class", "code", "--to", "a@b.example", "--template", "login_code", "--data", "{\"n\": 1.0}"]);
        assert_eq!(body, r#"{"class":"code","data":{"n": 1.0},"template":"login_code","to":{"email":"a@b.example"}}"#);
        let body = body_for(&["--phone", "+46701234567", "--locale", "sv", "--time-zone", "Europe/Stockholm"]);
        assert_eq!(body, r#"{"to":{"locale":"sv","phone":"+46701234567","time_zone":"Europe/Stockholm"}}"#);
    }

    #[test]
    fn numbers_in_data_keep_their_precision() {
        let data_json = r#"{"big":18446744073709551616,"small":-0.0,"far":1e400}"#;
        assert_eq!(body_for(&["--data", data_json]), format!("{{\"data\":{data_json}}}"));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), data_json).unwrap();
        assert_eq!(body_for(&["--json", file.path().to_str().unwrap()]), data_json);
        let file_argument = format!("@{}", file.path().display());
        assert_eq!(body_for(&["--data", &file_argument]), format!("{{\"data\":{data_json}}}"));
    }

    #[test]
    fn flags_override_a_json_request() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(
            file.path(),
            r#"{"class":"code","to":{"email":"a@b.example","locale":"sv"},"data":{"n":1e400}}"#,
        )
        .unwrap();
        let body = body_for(&["--json", file.path().to_str().unwrap(), "--class", "receipt", "--to", "c@d.example"]);
        assert_eq!(body, r#"{"class":"receipt","data":{"n":1e400},"to":{"email":"c@d.example","locale":"sv"}}"#);
    }

    #[test]
    fn time_without_an_offset_is_the_recipients_local_time() {
        let body = body_for(&["--send-at", "2026-12-24T09:00:00"]);
        assert_eq!(body, r#"{"send_at":{"local":"2026-12-24T09:00:00"}}"#);
        for non_local_time in ["2026-12-24T09:00:00Z", "tomorrow"] {
            assert_eq!(body_for(&["--send-at", non_local_time]), format!(r#"{{"send_at":"{non_local_time}"}}"#));
        }
    }

    #[test]
    fn field_errors_name_the_flag_unless_the_field_came_from_json() {
        let parse_args = |flags: &[&str]| TestCli::parse_from(std::iter::once(&"send").chain(flags)).args;
        let flag_args = parse_args(&["--phone", "1"]);
        for (pointer, flag) in [
            ("/to/phone", Some("--phone")),
            ("/class", Some("--class")),
            ("/data/order/0", Some("--data /order/0")),
            ("/channels/0", Some("--channel /0")),
            ("/version", Some("--collapse-version")),
            ("/to/devices/0/token", Some("--token-file")),
            ("/to/devices/0/app", Some("--app")),
            ("/to/recipient", Some("--recipient")),
            ("/to/time_zone", Some("--time-zone")),
            ("/content/push/title", Some("--title")),
            ("/content/push/badge", Some("--push /badge")),
            ("/content/push", Some("--push")),
            ("", None),
            ("/content/attachments", None),
        ] {
            assert_eq!(flag_for_pointer(&flag_args, pointer).as_deref(), flag, "{pointer}");
        }
        let json_args = parse_args(&["--json", "-", "--class", "code"]);
        assert_eq!(flag_for_pointer(&json_args, "/class").as_deref(), Some("--class"));
        assert_eq!(flag_for_pointer(&json_args, "/to/phone"), None);
    }

    #[test]
    fn json_arguments_are_decoded_by_their_byte_order_mark() {
        let text_with_bom = "\u{feff}{\"name\": \"Zoë\", \"total\": 19.90}\r\n";
        let expected = r#"{"name": "Zoë", "total": 19.90}"#;
        let file = tempfile::NamedTempFile::new().unwrap();
        let read_from_file = |bytes: &[u8]| {
            std::fs::write(file.path(), bytes).unwrap();
            read_json_arg("--data", &format!("@{}", file.path().display()))
        };
        let utf16: Vec<u8> = text_with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(read_from_file(text_with_bom.as_bytes()).unwrap().get(), expected);
        assert_eq!(read_from_file(&utf16).unwrap().get(), expected);
        assert_eq!(read_json_arg("--data", text_with_bom).unwrap().get(), expected);
        assert!(read_from_file(b"\"Zo\xeb\"").unwrap_err().message.contains("is not UTF-8"));
    }
}
