//! The channel of webhooks, signatures and all, with every message turned to the sink.

use std::sync::Arc;

use anyhow::Result;
use async_trait::async_trait;
use belfry::channel::https::SystemResolver;
use belfry::channel::webhook::WebhookChannel;
use belfry::channel::webhook::config::WebhookConfig;
use belfry::machine::{MachineClock, MachineDice};
use belfry::ports::channel::{Call, Channel, Service};
use belfry::ports::message::{Address, Outgoing};
use belfry::ports::signing;
use belfry_domain::Outcome;
use belfry_domain::endpoint::EndpointRules;
use belfry_domain::outcome::RepeatGuard;

pub(crate) struct ToSink {
    channel: WebhookChannel,
    sink: Address,
}

impl ToSink {
    /// `address` is `127.0.0.1:port`. It takes as many calls at once as the provider makes.
    pub(crate) fn new(address: &str, path: &str) -> Result<Arc<Self>> {
        let config = WebhookConfig {
            keys: Some(signing::fresh(signing::HMAC, &MachineDice).into()),
            allow_http: true,
            allow_networks: vec!["127.0.0.1/32".into()],
            per_endpoint: 256,
            ..WebhookConfig::default()
        };
        let channel = WebhookChannel::new(&config, Arc::new(SystemResolver), Arc::new(MachineClock))?;
        Ok(Arc::new(Self { channel, sink: Address(format!("http://{address}{path}")) }))
    }
}

#[async_trait]
impl Channel for ToSink {
    fn repeat_guard(&self) -> RepeatGuard {
        self.channel.repeat_guard()
    }

    fn receipts(&self) -> bool {
        self.channel.receipts()
    }

    fn service(&self, address: &Address) -> Option<Service> {
        self.channel.service(address)
    }

    fn endpoint_rules(&self) -> Option<&EndpointRules> {
        self.channel.endpoint_rules()
    }

    async fn send(&self, out: &Outgoing, call: &Call) -> Outcome {
        self.channel.send(&Outgoing { address: self.sink.clone(), ..out.clone() }, call).await
    }
}
