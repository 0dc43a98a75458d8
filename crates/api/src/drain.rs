//! The graceful shutdown signal. It is triggered once and visible to every clone.

use tokio::sync::watch;

#[derive(Clone, Debug)]
pub struct Drain(watch::Sender<bool>);

impl Default for Drain {
    fn default() -> Self {
        Self(watch::Sender::new(false))
    }
}

impl Drain {
    /// Starts the shutdown. This cannot be undone.
    pub fn begin(&self) {
        self.0.send_replace(true);
    }

    #[must_use]
    pub fn has_begun(&self) -> bool {
        *self.0.borrow()
    }

    /// Waits until the shutdown has started.
    pub async fn begun(&self) {
        let mut receiver = self.0.subscribe();
        receiver.wait_for(|begun| *begun).await.expect("`self` holds the sender");
    }
}
