//! The `messages:send` endpoint: authorisation, payload validation and device lookup.

use serde_json::{Map, Value, json};

use super::transport::{Body, FcmRequest, Reply};
use super::{AcceptedFcmMessage, FcmAction, FcmService, PROJECT, error_body, json_reply, schema};

/// Maximum combined size in bytes of the keys and values in `notification` and `data`.
const MAX_PAYLOAD_BYTES: usize = 4096;

impl FcmService {
    pub(super) async fn handle_send(&self, project: &str, http_request: &FcmRequest) -> Reply {
        self.log.send_modify(|log| log.send_count += 1);
        if let Some(error_reply) = self.authorisation_error(project, http_request) {
            return error_reply;
        }
        let request = match self.parse_request(http_request) {
            Ok(request) => request,
            Err(field) => {
                self.record_violation(field.clone());
                return invalid_argument(&field);
            }
        };
        let message = &request["message"];
        let token = message["token"].as_str().unwrap_or_default().to_owned();
        let accepted_message = AcceptedFcmMessage {
            token: token.clone(),
            body: String::from_utf8_lossy(&http_request.body).into_owned(),
            message: message.clone(),
        };
        let validate_only = request["validate_only"] == true || request["validateOnly"] == true;
        let action = self.state.lock().unwrap().send_actions.get_mut(&token).and_then(|actions| actions.pop_front());
        if let Some(action) = action {
            let accepts_message = !matches!(action, FcmAction::Respond(..) | FcmAction::RespondOnRelease);
            if accepts_message && !validate_only {
                self.log.send_modify(|log| log.accepted_messages.push(accepted_message.clone()));
            }
            if let Some(reply) = self.perform_action(action).await {
                return reply;
            }
        }
        if !self.state.lock().unwrap().device_tokens.contains(&token) {
            return invalid_argument("message.token");
        }
        if validate_only {
            return json_reply(200, &json!({"name": format!("projects/{PROJECT}/messages/fake_message_id")}));
        }
        let mut message_number = 0;
        self.log.send_modify(|log| {
            log.accepted_messages.push(accepted_message);
            message_number = log.accepted_messages.len();
        });
        json_reply(200, &json!({"name": format!("projects/{PROJECT}/messages/0:{message_number}%31bd1c96")}))
    }

    fn authorisation_error(&self, project: &str, http_request: &FcmRequest) -> Option<Reply> {
        let error_reply = |status, name: &str, reason: &str| {
            let error_info = json!({"@type": "type.googleapis.com/google.rpc.ErrorInfo", "reason": reason});
            let details = if reason.is_empty() { Vec::new() } else { vec![error_info] };
            let headers = vec![("content-type", "application/json; charset=UTF-8".to_owned())];
            Some(Reply { status, headers, body: Body::Complete(error_body(status, name, None, details)) })
        };
        let access_token = http_request.header("authorization").strip_prefix("Bearer ");
        let expires_at = access_token.and_then(|token| self.state.lock().unwrap().access_tokens.get(token).copied());
        match (expires_at, project) {
            (Some(expires_at), PROJECT) if expires_at > self.now() => None,
            (Some(expires_at), "another-1") if expires_at > self.now() => {
                error_reply(403, "PERMISSION_DENIED", "IAM_PERMISSION_DENIED")
            }
            (Some(expires_at), _) if expires_at > self.now() => error_reply(404, "NOT_FOUND", ""),
            _ => error_reply(401, "UNAUTHENTICATED", "ACCESS_TOKEN_EXPIRED"),
        }
    }

    /// Parses and validates the request. On failure, returns the invalid field.
    fn parse_request(&self, http_request: &FcmRequest) -> Result<Value, String> {
        let content_type = http_request.header("content-type").to_ascii_lowercase();
        if !matches!(content_type.as_str(), "application/json" | "application/json; charset=utf-8") {
            return Err(format!("content-type {content_type}"));
        }
        let request = schema::parse_request(&http_request.body).map_err(|errors| errors.join(" "))?;
        let message = &request["message"];
        let target_fields = ["token", "fid", "topic", "condition"];
        if target_fields.iter().filter(|target| message.get(**target).is_some()).count() != 1 {
            return Err("message".to_owned());
        }
        if message.get("android").is_some() && message.get("android_v2").or_else(|| message.get("androidV2")).is_some()
        {
            return Err("message.android".to_owned());
        }
        for platform in ["", "android", "webpush"] {
            let data = if platform.is_empty() { &message["data"] } else { &message[platform]["data"] };
            if let Some(key) = object_entries(data).find(|(key, _)| is_reserved_data_key(key)).map(|(key, _)| key) {
                return Err(format!("message.{platform}.data[{key}]"));
            }
        }
        check_headers(message)?;
        let size_of_pairs = |part: &Value| -> usize {
            object_entries(part).map(|(key, value)| key.len() + value.as_str().unwrap_or_default().len()).sum()
        };
        if size_of_pairs(&message["data"]) + size_of_pairs(&message["notification"]) > MAX_PAYLOAD_BYTES {
            return Err("message is too big".to_owned());
        }
        Ok(request)
    }
}

fn invalid_argument(field: &str) -> Reply {
    let violations = json!([{"field": field, "description": "in words"}]);
    let detail = json!({"@type": "type.googleapis.com/google.rpc.BadRequest", "fieldViolations": violations});
    let body = error_body(400, "INVALID_ARGUMENT", Some("INVALID_ARGUMENT"), vec![detail]);
    let headers = vec![("content-type", "application/json; charset=UTF-8".to_owned())];
    Reply { status: 400, headers, body: Body::Complete(body) }
}

fn object_entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flat_map(Map::iter)
}

fn is_reserved_data_key(key: &str) -> bool {
    matches!(key, "from" | "message_type") || key.starts_with("google") || key.starts_with("gcm")
}

/// Validates the APNs and Web Push headers (Apple, "Sending notification requests to APNs"; RFC 8030).
fn check_headers(message: &Value) -> Result<(), String> {
    for (name, value) in
        object_entries(&message["apns"]["headers"]).chain(object_entries(&message["webpush"]["headers"]))
    {
        let text = value.as_str().unwrap_or_default();
        let is_numeric = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let is_base64url = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        let is_valid = match name.to_ascii_lowercase().as_str() {
            "apns-collapse-id" => (1..=64).contains(&text.len()),
            "apns-expiration" | "ttl" => is_numeric,
            "apns-priority" => matches!(text, "10" | "5" | "1"),
            "urgency" => matches!(text, "very-low" | "low" | "normal" | "high"),
            "topic" => (1..=32).contains(&text.len()) && is_base64url,
            _ => true,
        };
        if !is_valid {
            return Err(format!("header {name}"));
        }
    }
    Ok(())
}
