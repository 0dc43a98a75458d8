//! RabbitMQ transport (AMQP 0-9-1). The library's automatic recovery is off, because a delivery tag is meaningless on
//! another channel.
//!
//! Streams are refused as sources. Over this protocol, a stream keeps no position and gives every event to every
//! reader, so Belfry would have to store offsets and elect one reader. A quorum queue on the same exchange needs
//! neither.

use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::events::{
    BrokerStats, EventSink, EventSource, OutboundEvent, POLL_TIMEOUT, ReceivedMessage, TransportError,
};
use futures::StreamExt;
use lapin::message::Delivery;
use lapin::options::{BasicAckOptions, BasicPublishOptions, QueueDeclareOptions};
use lapin::types::{AMQPValue, FieldTable};
use lapin::uri::AMQPUri;
use lapin::{BasicProperties, Channel, Confirmation, Connection, ConnectionProperties, Consumer};
use tokio::time::timeout;

use crate::config::config_transport_error;
use crate::config::{TransportConfig, TransportConfigError};
use crate::{SinkConnector, SourceConnector, Subscription, TransportKind, timestamp_if_plausible, transport_error};

/// A batch ends when no further message arrives for this long. The server pushes messages one by one.
const BATCH_GAP: Duration = Duration::from_millis(2);
/// A quorum queue counts a delivery for each message that is in flight when its consumer is cancelled. An outage is
/// often noticed at the first message of a burst, so this lets the rest arrive or fill the prefetch window.
const CANCEL_DELAY: Duration = Duration::from_secs(1);

pub(super) fn parse_uri(config: &TransportConfig) -> Result<AMQPUri, TransportConfigError> {
    let mut uri: AMQPUri = config.url.parse().map_err(|_| ("url", "must be amqp://user@host:port[/vhost]"))?;
    if let Some(password) = config.password() {
        uri.authority.userinfo.password = password.into();
    }
    if uri.vhost.is_empty() {
        uri.vhost = "/".into();
    }
    // Without heartbeats, a silently dropped connection looks like an empty queue for minutes.
    uri.query.heartbeat.get_or_insert(10);

    Ok(uri)
}

/// The loopback relay task. Dropping it closes the connection.
type RelayTask = tokio::task::JoinSet<std::io::Result<()>>;

async fn connect(config: &TransportConfig) -> Result<(Channel, RelayTask), TransportError> {
    let (mut uri, tls) = (
        parse_uri(config).map_err(config_transport_error)?,
        config.parse_url().map_err(config_transport_error)?.tls.then(|| config.tls_config()).transpose()?,
    );
    let (relay_port, relay_task) =
        crate::amqp_relay::start_relay(&uri.authority.host, uri.authority.port, tls).await.map_err(transport_error)?;
    (uri.scheme, uri.authority.host, uri.authority.port) =
        (lapin::uri::AMQPScheme::AMQP, "127.0.0.1".into(), relay_port);
    let connection =
        Connection::connect_uri(uri, ConnectionProperties::default().with_connection_name("belfry".into()))
            .await
            .map_err(transport_error)?;
    Ok((connection.create_channel().await.map_err(transport_error)?, relay_task))
}

pub(super) struct AmqpSource {
    connector: SourceConnector,
    channel: Channel,
    _relay: RelayTask,
    consumer: Option<Consumer>,
    /// Whether `consumer` has been cancelled, and yields only the messages that had already arrived.
    is_cancelled: bool,
    subscription_count: u64,
    last_delivery_tag: u64,
}

impl AmqpSource {
    pub async fn connect(connector: &SourceConnector) -> Result<Self, TransportError> {
        let (channel, _relay) = connect(&connector.transport).await?;
        Ok(Self {
            channel,
            _relay,
            connector: connector.clone(),
            consumer: None,
            is_cancelled: false,
            subscription_count: 0,
            last_delivery_tag: 0,
        })
    }

    async fn subscribe(&mut self) -> Result<Consumer, TransportError> {
        let Subscription { source_name: queue_name, batch_size, .. } = &self.connector.subscription;
        self.channel.basic_qos(*batch_size, Default::default()).await.map_err(transport_error)?;
        self.subscription_count += 1;
        let tag = format!("{}-{}", self.connector.node, self.subscription_count);
        // AMQP cannot ask for a queue's type. This priority is the default, but a stream refuses the argument.
        let mut arguments = FieldTable::default();
        arguments.insert("x-priority".into(), AMQPValue::LongInt(0));
        let consume = self.channel.basic_consume(queue_name.as_str().into(), tag.into(), Default::default(), arguments);
        consume.await.map_err(|error| {
            // The broker cuts its message at 255 bytes, so the queue's type at its end may be missing.
            if !error.to_string().contains("invalid arg 'x-priority'") {
                return transport_error(error);
            }
            TransportError(format!(
                "queue {queue_name} is a stream, which would skip the events published while Belfry is stopped: bind a \
                 quorum queue to the same exchange, and name it in `from`"
            ))
        })
    }
}

fn to_received_message(delivery: Delivery) -> ReceivedMessage {
    let properties = &delivery.properties;
    let enqueued_at =
        properties.timestamp().and_then(|seconds| timestamp_if_plausible(seconds.saturating_mul(1_000).cast_signed()));
    let mut event = ReceivedMessage {
        position: format!("tag {}", delivery.delivery_tag),
        enqueued_at,
        has_unstable_position: true,
        subject: Some(delivery.routing_key.to_string()),
        message_id: properties.message_id().as_ref().map(ToString::to_string),
        body: delivery.data,
        ..ReceivedMessage::default()
    };
    event
        .attributes
        .extend(properties.content_type().iter().map(|content_type| ("content-type".into(), content_type.to_string())));
    for (name, value) in properties.headers().iter().flat_map(FieldTable::inner) {
        TransportKind::Amqp.add_header(&mut event, name.as_str(), &header_text(value).unwrap_or_default());
    }
    // AMQP 1.0 timestamps are in milliseconds, and 0-9-1 timestamps in seconds.
    if let Some(time) = event.attributes.get_mut("time")
        && let Ok(raw_timestamp) = time.parse()
        && let Some(timestamp) =
            timestamp_if_plausible(raw_timestamp).or(timestamp_if_plausible(raw_timestamp.saturating_mul(1_000)))
    {
        *time = jiff::Timestamp::from_millisecond(timestamp.0).unwrap_or_default().to_string();
    }
    event
}

/// Converts a header value to text. The CloudEvents binding allows attributes to have native AMQP types.
fn header_text(value: &AMQPValue) -> Option<Vec<u8>> {
    Some(match value {
        AMQPValue::LongString(string) => string.as_bytes().into(),
        AMQPValue::ShortString(string) => string.as_str().into(),
        AMQPValue::ByteArray(bytes) => bytes.as_slice().into(),
        AMQPValue::ShortShortInt(number) => number.to_string().into(),
        AMQPValue::ShortInt(number) => number.to_string().into(),
        AMQPValue::LongInt(number) => number.to_string().into(),
        AMQPValue::ShortShortUInt(number) => number.to_string().into(),
        AMQPValue::ShortUInt(number) => number.to_string().into(),
        AMQPValue::LongUInt(number) => number.to_string().into(),
        AMQPValue::LongLongInt(number) => number.to_string().into(),
        AMQPValue::Boolean(flag) => flag.to_string().into(),
        AMQPValue::Timestamp(number) => number.to_string().into(),
        _ => return None,
    })
}

#[async_trait]
impl EventSource for AmqpSource {
    async fn receive(&mut self) -> Result<Vec<ReceivedMessage>, TransportError> {
        let mut consumer = match self.consumer.take() {
            Some(consumer) => consumer,
            None => self.subscribe().await?,
        };
        let mut events = Vec::new();
        while events.len() < self.connector.subscription.batch_size.into() {
            let Ok(next_delivery) =
                timeout(if events.is_empty() { POLL_TIMEOUT } else { BATCH_GAP }, consumer.next()).await
            else {
                break;
            };
            if next_delivery.is_none() && std::mem::take(&mut self.is_cancelled) {
                return Ok(events);
            }
            let delivery = next_delivery
                .ok_or_else(|| TransportError("the broker cancelled the consumer".into()))?
                .map_err(transport_error)?;
            // An acknowledgement covers all earlier tags, and the library discards a message for a cancelled consumer.
            if delivery.delivery_tag != self.last_delivery_tag + 1 {
                return Err(TransportError("a message arrived after its consumer was cancelled".into()));
            }
            self.last_delivery_tag = delivery.delivery_tag;
            events.push(to_received_message(delivery));
        }
        self.consumer = Some(consumer);
        self.extend_ack_deadline().await.map(|()| events)
    }

    /// The broker's `consumer_timeout` cannot be extended, so this only checks that the channel is still open.
    async fn extend_ack_deadline(&mut self) -> Result<(), TransportError> {
        self.channel.status().connected().then_some(()).ok_or_else(|| {
            TransportError("the broker closed the channel, possibly because its consumer_timeout expired".into())
        })
    }

    async fn stop_receiving(&mut self) -> Result<(), TransportError> {
        if let Some(consumer) = &self.consumer
            && !std::mem::replace(&mut self.is_cancelled, true)
        {
            let clock = &self.connector.clock;
            clock.sleep_until(clock.monotonic() + CANCEL_DELAY).await;
            self.channel.basic_cancel(consumer.tag(), Default::default()).await.map_err(transport_error)?;
        }
        Ok(())
    }

    async fn acknowledge(&mut self) -> Result<(), TransportError> {
        self.channel
            .basic_ack(self.last_delivery_tag, BasicAckOptions { multiple: true })
            .await
            .map_err(transport_error)
    }

    async fn stats(&mut self) -> Result<BrokerStats, TransportError> {
        let (queue_name, passive_options) = (
            self.connector.subscription.source_name.as_str(),
            QueueDeclareOptions { passive: true, ..Default::default() },
        );
        let queue = self
            .channel
            .queue_declare(queue_name.into(), passive_options, FieldTable::default())
            .await
            .map_err(transport_error)?;
        Ok(BrokerStats { lag: Some(queue.message_count().into()), warning: None })
    }
}

pub(super) struct AmqpSink {
    channel: Channel,
    _relay: RelayTask,
    exchange: String,
}

impl AmqpSink {
    pub async fn connect(connector: &SinkConnector) -> Result<Self, TransportError> {
        let (channel, _relay) = connect(&connector.transport).await?;
        channel.confirm_select(Default::default()).await.map_err(transport_error)?;
        Ok(Self { channel, _relay, exchange: connector.destination.clone() })
    }
}

fn to_properties(event: &OutboundEvent) -> BasicProperties {
    const PERSISTENT: u8 = 2;
    let (mut properties, mut headers) = (
        BasicProperties::default().with_delivery_mode(PERSISTENT).with_message_id(event.id.as_str().into()),
        FieldTable::default(),
    );
    for (name, value) in &event.headers {
        match name.as_str() {
            "content-type" => properties = properties.with_content_type(value.as_str().into()),
            name => {
                headers.insert(name.into(), AMQPValue::LongString(value.as_str().into()));
            }
        }
    }
    properties.with_headers(headers)
}

#[async_trait]
impl EventSink for AmqpSink {
    async fn publish(
        &mut self,
        events: &[OutboundEvent],
        confirmed_indexes: &mut Vec<usize>,
    ) -> Result<(), TransportError> {
        let (mut pending_confirms, publish_options) =
            (Vec::new(), BasicPublishOptions { mandatory: true, ..Default::default() });
        for event in events {
            let (exchange, routing_key) = (self.exchange.as_str().into(), event.event_type.as_str().into());
            pending_confirms.push(
                self.channel
                    .basic_publish(exchange, routing_key, publish_options, event.body.as_bytes(), to_properties(event))
                    .await
                    .map_err(transport_error)?,
            );
        }
        let confirmations = futures::future::try_join_all(pending_confirms).await.map_err(transport_error)?;
        // The protocol does not say which confirmation a returned message belongs to, so match by message id.
        let returned_ids: Vec<_> = confirmations
            .iter()
            .filter_map(|confirmation| match confirmation {
                Confirmation::Ack(returned_message) | Confirmation::Nack(returned_message) => {
                    returned_message.as_ref()?.delivery.properties.message_id().as_ref().map(|id| id.as_str())
                }
                Confirmation::NotRequested => None,
            })
            .collect();
        let (accepted_indexes, rejected_indexes): (Vec<_>, Vec<_>) = (0..events.len())
            .partition(|index| confirmations[*index].is_ack() && !returned_ids.contains(&events[*index].id.as_str()));
        confirmed_indexes.extend(accepted_indexes);
        rejected_indexes.first().map_or(Ok(()), |index| {
            Err(TransportError(format!(
                "no queue accepted {}: either no queue is bound to that routing key, or a queue is full",
                events[*index].event_type
            )))
        })
    }
}
