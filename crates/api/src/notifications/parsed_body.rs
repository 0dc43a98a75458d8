//! A body that is checked as JSON once, and can then move between threads, which a borrowed [`Node`] cannot.

use std::ops::Range;
use std::sync::Arc;

use belfry_accept::references::References;
use belfry_request::json::{Node, RawJson};

use crate::offload::run_blocking;
use crate::problem::Problem;
use crate::request::body::{BodyBytes, BufferedBody};

pub(super) struct ParsedBody {
    bytes: Arc<BodyBytes>,
    /// The JSON value, without a byte order mark or surrounding white space.
    range: Range<usize>,
}

impl ParsedBody {
    /// Parses the body and finds its references. A large body is handled on the blocking pool.
    pub async fn new(
        body: &BufferedBody,
        parse: fn(&[u8]) -> Result<Node<'_>, Problem>,
        find_references: fn(RawJson<'_>) -> References,
    ) -> Result<(Self, References), Problem> {
        let bytes = Arc::clone(&body.bytes);
        let work = move || {
            let json = parse(&bytes)?.source();
            let references = find_references(json);
            let start = json.as_str().as_ptr().addr() - bytes.as_ptr().addr();
            Ok((Self { range: start..start + json.as_str().len(), bytes }, references))
        };
        if body.is_large() { run_blocking(work).await } else { work() }
    }

    pub fn node(&self) -> Node<'_> {
        let text = std::str::from_utf8(&self.bytes[self.range.clone()]).expect("the range was parsed as UTF-8");
        RawJson::from_valid(text).into()
    }
}
