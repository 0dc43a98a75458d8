//! Mailgun's API for raw MIME. It has no idempotency key and no search by the caller's reference, so only a webhook
//! event can show whether an unanswered call sent the email.

mod classify;
pub mod config;

use async_trait::async_trait;
use belfry_core::message::{Address, EmailMessage};
use belfry_domain::Outcome;
use belfry_provider_kit::https::common::FORM_CONTENT_TYPE;
use belfry_provider_kit::https::{HttpsClient, HttpsResponse};
use bytes::Bytes;
use http::{Request, Uri};

use crate::http_api::request::{self, ApiKey};
use crate::http_api::{ApiEmail, Checked, Classification, EmailApi, limits};
use crate::receipts::config::ReceiptsKind;

const MAX_MESSAGE_MIB: usize = 25;
/// The boundary of the multipart form. No line of an email can begin with it: a header name has no dot, and a body line
/// that begins with `--` is encoded.
const BOUNDARY: &str = "belfry.form.boundary";
const MULTIPART_CONTENT_TYPE: &str = "multipart/form-data; boundary=belfry.form.boundary";

/// A `[providers.<name>]` of kind `mailgun`.
pub struct MailgunApi {
    key: ApiKey,
    send_uri: Uri,
    domain_uri: Uri,
}

#[async_trait]
impl EmailApi for MailgunApi {
    const NAME: &'static str = "Mailgun";
    const RECEIPTS_KIND: ReceiptsKind = ReceiptsKind::Mailgun;

    fn unsupported_content(&self, mail: &EmailMessage, _recipient: &Address) -> Option<String> {
        limits::larger_than(mail, MAX_MESSAGE_MIB)
    }

    fn send_request(&self, email: &ApiEmail<'_>) -> Result<Request<Bytes>, Outcome> {
        let mime = email.to_mime(&[])?;
        let mut form = Vec::with_capacity(mime.bytes.len() + 512);
        append_part(&mut form, "name=\"to\"", mime.to.as_str().as_bytes());
        for (key, value) in email.metadata() {
            append_part(&mut form, &format!("name=\"v:{key}\""), value.as_bytes());
        }
        let disposition = "name=\"message\"; filename=\"message.eml\"\r\nContent-Type: application/octet-stream";
        append_part(&mut form, disposition, &mime.bytes);
        form.extend_from_slice(format!("--{BOUNDARY}--\r\n").as_bytes());
        Ok(request::post(self.send_uri.clone(), MULTIPART_CONTENT_TYPE, form))
    }

    async fn authorize(&self, request: &mut Request<Bytes>) -> Result<(), Outcome> {
        self.key.add_to(request);
        Ok(())
    }

    fn secrets(&self) -> &[String] {
        self.key.encodings()
    }

    fn classify(&self, response: &HttpsResponse) -> Classification {
        classify::classify(response)
    }

    async fn probe(&self, client: &HttpsClient) -> Result<Checked, String> {
        let response = request::query(self, client, request::get(self.domain_uri.clone())).await?;
        if matches!(response.status.as_u16(), 401 | 403) {
            // A send-only key may call only the send endpoint, so post an empty form there: 400 means a valid key.
            let empty_form = request::post(self.send_uri.clone(), FORM_CONTENT_TYPE, Vec::new());
            let response = request::query(self, client, empty_form).await?;
            if response.status != 400 {
                request::require_success(self, &response)?;
            }
            return Ok(Checked::Except("that the domain is verified"));
        }
        request::require_success(self, &response)?;
        match response.json()["domain"]["state"].as_str() {
            Some(state @ ("unverified" | "disabled")) => {
                Err(format!("the API key is valid, but the domain is {state}"))
            }
            _ => Ok(Checked::Fully),
        }
    }
}

/// Appends one part of a multipart form. `disposition` follows `form-data;` in its header.
fn append_part(form: &mut Vec<u8>, disposition: &str, content: &[u8]) {
    form.extend_from_slice(format!("--{BOUNDARY}\r\nContent-Disposition: form-data; {disposition}\r\n\r\n").as_bytes());
    form.extend_from_slice(content);
    form.extend_from_slice(b"\r\n");
}
