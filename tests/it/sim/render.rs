//! Renders an intent's inline text. With the injected bug, the text differs on every call.

use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use belfry_core::message::{Address, RenderedContent};
use belfry_core::ports::renderer::{MessageRenderError, MessageRenderer, RenderedMessage};
use belfry_domain::Delivery;

use super::bugs::Bug;

/// A message that contains this text panics during rendering.
pub const RENDER_PANIC_MARKER: &str = "unwinds";

pub struct SimRender {
    pub bug: Option<Bug>,
    pub render_count: AtomicU64,
}

#[async_trait]
impl MessageRenderer for SimRender {
    async fn render(&self, _: &Delivery, inputs: &str) -> Result<RenderedMessage, MessageRenderError> {
        if inputs.contains(RENDER_PANIC_MARKER) {
            // Panic without triggering the panic hook's output.
            std::panic::resume_unwind(Box::new("scripted"));
        }
        let text = match self.bug {
            Some(Bug::ContentChangesOnRetry) => {
                format!("{inputs} {}", self.render_count.fetch_add(1, Ordering::Relaxed))
            }
            _ => inputs.to_owned(),
        };
        // The hash stays constant even with the injected bug, because otherwise the engine would park the delivery.
        Ok(RenderedMessage {
            address: Address("ann@example.com".into()),
            message: RenderedContent::Sms { text, from: None },
            hash: "frozen".into(),
        })
    }
}
