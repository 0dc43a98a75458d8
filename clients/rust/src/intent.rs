//! What is asked for.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// One intent to tell one recipient something: the body of `POST /v1/notifications`. The server checks it. Members
/// without a method here are set by [`Self::with`], [`Self::to`] and [`Self::content`], or read from JSON.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
#[must_use]
pub struct Intent(pub(crate) Map<String, Value>);

impl Intent {
    pub fn new(class: &str) -> Self {
        Self(Map::new()).with("class", class)
    }

    /// A member of the request, such as `scope`, `group` or `metadata`.
    pub fn with(mut self, member: &str, value: impl Into<Value>) -> Self {
        self.0.insert(member.to_owned(), value.into());
        self
    }

    /// A member of `to`, such as `locale` or `devices`.
    pub fn to(self, member: &str, value: impl Into<Value>) -> Self {
        self.within("to", member, value.into())
    }

    /// A member of `content`, such as `html`, `sms`, `push` or `webhook`.
    pub fn content(self, member: &str, value: impl Into<Value>) -> Self {
        self.within("content", member, value.into())
    }

    pub fn email(self, address: &str) -> Self {
        self.to("email", address)
    }

    pub fn phone(self, number: &str) -> Self {
        self.to("phone", number)
    }

    /// Your own name for them; what is stored under it fills in the rest.
    pub fn recipient(self, name: &str) -> Self {
        self.to("recipient", name)
    }

    pub fn mail(self, subject: &str, text: &str) -> Self {
        self.content("subject", subject).content("text", text)
    }

    /// `values`: a JSON object with what its variables stand for.
    pub fn template(self, name: &str, values: Value) -> Self {
        self.with("template", name).with("data", values)
    }

    pub fn channels(self, channels: &[&str]) -> Self {
        self.with("channels", channels)
    }

    /// A business key, by which it is recognised under whatever other key.
    pub fn unique(self, name: &str) -> Self {
        self.with("unique", name)
    }

    pub fn send_at(self, moment: Timestamp) -> Self {
        self.with("send_at", moment.to_string())
    }

    pub fn expires_at(self, moment: Timestamp) -> Self {
        self.with("expires_at", moment.to_string())
    }

    fn within(mut self, part: &str, member: &str, value: Value) -> Self {
        let mut members = if let Some(Value::Object(members)) = self.0.remove(part) { members } else { Map::new() };
        members.insert(member.to_owned(), value);
        self.with(part, members)
    }

    pub(crate) fn json(&self) -> String {
        Value::from(self.0.clone()).to_string()
    }
}

/// Without addresses and content, which belong in no log.
impl std::fmt::Debug for Intent {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Intent").field("class", &self.0.get("class")).finish_non_exhaustive()
    }
}
