//! Kafka transport, reading as a consumer group. An offset is handed to librdkafka once every earlier message is
//! durable; the library commits offsets every second and before a rebalance. Messages that a rebalance moves to another
//! member in the meantime arrive there as duplicates.

mod oauth;
mod retention;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::events::{
    BrokerStats, EventSink, EventSource, OutboundEvent, POLL_TIMEOUT, ReceivedMessage, TransportError,
};
use futures::FutureExt;
use parking_lot::{Mutex, MutexGuard};
use rdkafka::client::{DefaultClientContext, OAuthToken};
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerContext, Rebalance, StreamConsumer};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode as Code};
use rdkafka::message::{BorrowedMessage, Header, Headers, OwnedHeaders};
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::{ClientConfig, ClientContext, Message, Offset, TopicPartitionList};

use self::oauth::TokenRenewer;
use self::retention::OffsetChanges;
use crate::config::config_transport_error;
use crate::config::{TransportConfig, TransportConfigError, TransportUrl};
use crate::{
    SinkConnector, SourceConnector, Subscription, TransportKind, await_confirmations, timestamp_if_plausible,
    transport_error,
};

const BLOCKING_CALL_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a failed lag monitor polls for the errors that explain its failure.
const ERROR_POLL_DURATION: Duration = Duration::from_millis(100);
/// The default of a broker's `group.min.session.timeout.ms`. It refuses a member that asks for less.
const MIN_SESSION_TIMEOUT: Duration = Duration::from_secs(6);
/// Properties that the delivery guarantees depend on. They cannot be overridden.
const FIXED_PROPERTIES: [(&str, &str); 4] = [
    ("enable.auto.offset.store", "false"),
    ("enable.auto.commit", "true"),
    ("auto.offset.reset", "earliest"),
    ("acks", "all"),
];
/// Errors that librdkafka recovers from by itself. They are ignored, because reconnecting would rebalance the group and
/// stall every member.
const TRANSIENT_ERRORS: [Code; 5] =
    [Code::BrokerTransportFailure, Code::AllBrokersDown, Code::Resolve, Code::OperationTimedOut, Code::PollExceeded];

/// Returns the last value that the configuration gives to a property with one of these names.
fn property<'c>(config: &'c TransportConfig, names: &[&str]) -> Option<&'c str> {
    let mut properties = config.properties.iter().filter_map(|property| property.split_once('='));
    properties.rfind(|(name, _)| names.contains(name)).map(|(_, value)| value)
}

/// Builds the client configuration. The configured `properties` may override `defaults`.
pub(super) fn client_config(
    config: &TransportConfig,
    defaults: &[(&str, &str)],
) -> Result<ClientConfig, TransportConfigError> {
    const INVALID_PROPERTY: TransportConfigError = (
        "properties",
        "each must be a librdkafka property written as \"name=value\"; secrets and properties that control offset \
         commits are not allowed",
    );
    let TransportUrl { tls, user, hosts, .. } = config.parse_url()?;
    let protocol = format!("{}{}", if user.is_some() { "sasl_" } else { "" }, if tls { "ssl" } else { "plaintext" });
    let mut properties = vec![("bootstrap.servers", hosts), ("client.id", "belfry"), ("security.protocol", &protocol)];
    let uses_oauth = oauth::client(config)?.is_some();
    if let Some(user) = user.as_ref().filter(|_| !uses_oauth) {
        let password = config.password().ok_or(("password_file", "is required when the URL includes a user name"))?;
        properties.extend([("sasl.mechanism", "PLAIN"), ("sasl.username", user), ("sasl.password", password)]);
    }
    properties.extend(config.ca.as_deref().map(|ca| ("ssl.ca.pem", ca)));
    properties.extend(defaults.iter().chain(&FIXED_PROPERTIES));
    for property in &config.properties {
        let (name, value) = property.split_once('=').ok_or(INVALID_PROPERTY)?;
        if FIXED_PROPERTIES
            .iter()
            .map(|(name, _)| name)
            .chain(&["password", "secret", "key.pem"])
            .any(|forbidden_suffix| name.ends_with(forbidden_suffix))
        {
            return Err(INVALID_PROPERTY);
        }
        if oauth::PROPERTIES.contains(&name) {
            continue;
        }
        // Normalise the alias: if one property were set under two names, either value might win.
        properties.push((if name == "sasl.mechanisms" { "sasl.mechanism" } else { name }, value));
    }
    let kafka_config: ClientConfig =
        properties.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    kafka_config.create_native_config().map_err(|_| INVALID_PROPERTY)?;
    Ok(kafka_config)
}

/// Answers librdkafka's callbacks.
#[derive(Clone)]
struct KafkaContext {
    /// The latest connection error, for error messages, because a failed call only reports a timeout.
    last_error: Arc<Mutex<ConnectionError>>,
    offset_changes: Arc<Mutex<OffsetChanges>>,
    tokens: Option<Arc<TokenRenewer>>,
}

#[derive(Default)]
enum ConnectionError {
    #[default]
    None,
    /// No other error replaces it, because those that follow are its effects.
    Login(String),
    Other(String),
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}

impl ClientContext for KafkaContext {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn error(&self, error: KafkaError, reason: &str) {
        let reason = reason.split(" (after ").next().unwrap_or(reason).to_owned();
        let mut last_error = lock(&self.last_error);
        match (error.rdkafka_error_code(), &*last_error) {
            (Some(Code::Authentication), _) => *last_error = ConnectionError::Login(reason),
            (Some(Code::AllBrokersDown), _) | (_, ConnectionError::Login(_)) => {}
            _ => *last_error = ConnectionError::Other(reason),
        }
    }

    fn log(&self, level: RDKafkaLogLevel, facility: &str, message: &str) {
        lock(&self.offset_changes).observe_log(facility, message);
        DefaultClientContext.log(level, facility, message);
    }

    fn generate_oauth_token(&self, _: Option<&str>) -> Result<OAuthToken, Box<dyn Error>> {
        Ok(self.tokens.as_ref().ok_or("OAuth is not configured")?.current()?)
    }
}

impl ConsumerContext for KafkaContext {
    fn post_rebalance(&self, _: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        lock(&self.offset_changes).has_new_assignment |= matches!(rebalance, Rebalance::Assign(_));
    }
}

impl KafkaContext {
    async fn new(config: &TransportConfig, clock: &Arc<dyn Clock>) -> Result<Self, TransportError> {
        let tokens = TokenRenewer::start(config, clock).await?.map(Arc::new);
        Ok(Self { last_error: Arc::default(), offset_changes: Arc::default(), tokens })
    }

    fn annotate_error(&self, error: &KafkaError) -> TransportError {
        TransportError(match &*lock(&self.last_error) {
            ConnectionError::None => error.to_string(),
            ConnectionError::Login(reason) => format!("the login failed: {reason}"),
            ConnectionError::Other(reason) => format!("{error}; {reason}"),
        })
    }
}

/// Drops a client on a separate thread, because dropping blocks, for a long time if the broker is unavailable. An
/// exiting process waits briefly for the drop; otherwise its partitions would go unread until its session timed out.
fn close_in_background(client: impl Send + 'static) {
    let (done_sender, done_receiver) = std::sync::mpsc::sync_channel::<()>(0);
    if std::thread::Builder::new().spawn(move || drop((client, done_sender))).is_ok()
        && let Ok(runtime) = tokio::runtime::Handle::try_current()
    {
        runtime.spawn_blocking(move || done_receiver.recv_timeout(BLOCKING_CALL_TIMEOUT));
    }
}

pub(super) struct KafkaSource {
    /// Always `Some` until the source is dropped.
    consumer: Option<Arc<StreamConsumer<KafkaContext>>>,
    subscription: Subscription,
    subscribed: bool,
    /// For each partition, the offset that follows the current batch.
    pending_offsets: BTreeMap<i32, i64>,
    /// Offsets that were deleted before they were read, since `take_trimmed_count`.
    deleted_count: u64,
}

impl KafkaSource {
    pub async fn connect(connector: &SourceConnector) -> Result<Self, TransportError> {
        let context = KafkaContext::new(&connector.transport, &connector.clock).await?;
        let Subscription { group, batch_size: batch_limit, ack_wait, .. } = &connector.subscription;
        let [session_timeout, heartbeat_interval] =
            [MIN_SESSION_TIMEOUT.max(*ack_wait), *ack_wait / 10].map(|duration| duration.as_millis().to_string());
        let batch_limit = batch_limit.to_string();
        let mut defaults = vec![
            ("group.id", group.as_str()),
            ("auto.commit.interval.ms", "1000"),
            // By default librdkafka would prefetch 64 MiB. It derives `fetch.max.bytes` from this limit and
            // `message.max.bytes`.
            ("queued.min.messages", &batch_limit),
            ("queued.max.messages.kbytes", "1024"),
            ("fetch.queue.backoff.ms", "5"),
            // By default, the events of a new partition would wait for five minutes.
            ("topic.metadata.refresh.interval.ms", "10000"),
        ];
        // With the `consumer` protocol (KIP-848) the broker sets both, and librdkafka refuses them.
        if !property(&connector.transport, &["group.protocol"])
            .is_some_and(|name| name.eq_ignore_ascii_case("consumer"))
        {
            defaults.push(("session.timeout.ms", &session_timeout));
            defaults.push(("heartbeat.interval.ms", &heartbeat_interval));
        }
        let consumer = client_config(&connector.transport, &defaults)
            .map_err(config_transport_error)?
            // The level at which librdkafka reports an offset reset.
            .set_log_level(RDKafkaLogLevel::Warning)
            .create_with_context(context)
            .map_err(transport_error)?;
        Ok(Self {
            consumer: Some(Arc::new(consumer)),
            subscription: connector.subscription.clone(),
            subscribed: false,
            pending_offsets: BTreeMap::new(),
            deleted_count: 0,
        })
    }

    fn consumer(&self) -> Result<Arc<StreamConsumer<KafkaContext>>, TransportError> {
        self.consumer.clone().ok_or_else(|| TransportError("the consumer is closed".into()))
    }

    /// Hands librdkafka each partition's next offset to commit.
    fn store_offsets(&self, next_offsets: BTreeMap<i32, i64>) -> Result<(), TransportError> {
        if next_offsets.is_empty() {
            return Ok(());
        }
        let mut offsets = TopicPartitionList::new();
        for (partition, next_offset) in next_offsets {
            offsets
                .add_partition_offset(&self.subscription.source_name, partition, Offset::Offset(next_offset))
                .map_err(transport_error)?;
        }
        match self.consumer()?.store_offsets(&offsets) {
            // The partitions have been reassigned to another member.
            Err(KafkaError::StoreOffset(Code::State)) => Ok(()),
            result => result.map_err(transport_error),
        }
    }

    /// Moves the offsets past transaction markers and aborted messages, which are never received but count as lag. The
    /// consumer's position includes them, and is safe to commit once every received message is acknowledged.
    fn skip_transaction_markers(&self) -> Result<(), TransportError> {
        if !self.pending_offsets.is_empty() {
            return Ok(());
        }
        let positions = self.consumer()?.position().map_err(transport_error)?;
        self.store_offsets(offsets_by_partition(&positions))
    }

    /// Counts the events that retention has deleted. Call it before the offsets of later events are stored, so that the
    /// next reader finds the gap again if this fails.
    async fn count_deleted_events(&mut self) -> Result<(), TransportError> {
        let consumer = self.consumer()?;
        let changes = std::mem::take(&mut *lock(&consumer.context().offset_changes));
        if changes == OffsetChanges::default() {
            return Ok(());
        }
        let count = move || changes.count_deleted(&consumer).map_err(|error| consumer.context().annotate_error(&error));
        self.deleted_count += tokio::task::spawn_blocking(count).await.map_err(transport_error)??;
        Ok(())
    }

    /// Serves the events of a consumer that only measures lag. Errors and requests for a token are delivered only by
    /// polling.
    fn drain_events(&self) -> Result<(), TransportError> {
        let consumer = self.consumer()?;
        while !self.subscribed && consumer.recv().now_or_never().is_some() {}
        Ok(())
    }
}

impl Drop for KafkaSource {
    fn drop(&mut self) {
        close_in_background(self.consumer.take());
    }
}

fn parse_message(message: &BorrowedMessage<'_>) -> ReceivedMessage {
    let mut event = ReceivedMessage {
        position: format!("{}/{}", message.partition(), message.offset()),
        enqueued_at: message.timestamp().to_millis().and_then(timestamp_if_plausible),
        subject: Some(message.topic().into()),
        is_tombstone: message.payload().is_none(),
        body: message.payload().unwrap_or_default().into(),
        ..ReceivedMessage::default()
    };
    let Some(headers) = message.headers() else { return event };
    for index in 0..headers.count() {
        // rdkafka panics on a header name that is not UTF-8, which would block the partition permanently.
        if let Ok(Header { key, value: Some(value) }) = std::panic::catch_unwind(|| headers.get(index)) {
            TransportKind::Kafka.add_header(&mut event, key, value);
        }
    }
    event
}

/// Returns each partition's offset, except where it has none.
fn offsets_by_partition(list: &TopicPartitionList) -> BTreeMap<i32, i64> {
    let elements = list.elements();
    let offsets = elements.iter().filter_map(|element| match element.offset() {
        Offset::Offset(offset) => Some((element.partition(), offset)),
        _ => None,
    });
    offsets.collect()
}

/// Returns the offset at the `Beginning` or the `End` of each partition. Blocking.
fn fetch_offsets(
    consumer: &StreamConsumer<KafkaContext>,
    mut partitions: TopicPartitionList,
    boundary: Offset,
) -> KafkaResult<BTreeMap<i32, i64>> {
    partitions.set_all_offsets(boundary)?;
    Ok(offsets_by_partition(&consumer.offsets_for_times(partitions, BLOCKING_CALL_TIMEOUT)?))
}

/// Returns the lag of the whole consumer group, whichever members own the partitions. Blocking.
fn fetch_group_stats(consumer: &StreamConsumer<KafkaContext>, topic: &str) -> KafkaResult<BrokerStats> {
    let mut partitions = TopicPartitionList::new();
    for metadata in consumer.fetch_metadata(Some(topic), BLOCKING_CALL_TIMEOUT)?.topics() {
        metadata.error().map_or(Ok(()), |error| Err(KafkaError::MetadataFetch(error.into())))?;
        for partition in metadata.partitions() {
            partitions.add_partition(topic, partition.id());
        }
    }
    // The committed offsets are read last, so that those of a group that keeps up are never below the earliest.
    let earliest_offsets = fetch_offsets(consumer, partitions.clone(), Offset::Beginning)?;
    let end_offsets = fetch_offsets(consumer, partitions.clone(), Offset::End)?;
    let committed_offsets = offsets_by_partition(&consumer.committed_offsets(partitions, BLOCKING_CALL_TIMEOUT)?);
    let mut lag = 0;
    let mut warning = None;
    for (partition, end) in end_offsets {
        let earliest = earliest_offsets.get(&partition).copied().unwrap_or(0);
        let committed = committed_offsets.get(&partition).copied().unwrap_or(earliest);
        lag += u64::try_from(end - committed.max(earliest)).unwrap_or(0);
        // Only a reader counts the loss, and a paused source has none.
        if committed < earliest {
            warning = Some("the topic's retention has deleted events that were not read".into());
        }
    }
    Ok(BrokerStats { lag: Some(lag), warning })
}

#[async_trait]
impl EventSource for KafkaSource {
    async fn receive(&mut self) -> Result<Vec<ReceivedMessage>, TransportError> {
        let consumer = self.consumer()?;
        if !std::mem::replace(&mut self.subscribed, true) {
            consumer.subscribe(&[&self.subscription.source_name]).map_err(transport_error)?;
        }
        self.skip_transaction_markers()?;
        let mut events = Vec::new();
        let first_message = tokio::time::timeout(POLL_TIMEOUT, consumer.recv()).await.ok();
        let buffered_messages = std::iter::from_fn(|| consumer.recv().now_or_never());
        for recv_result in first_message.into_iter().chain(buffered_messages).take(self.subscription.batch_size.into())
        {
            match recv_result {
                Ok(message) => {
                    self.pending_offsets.insert(message.partition(), message.offset() + 1);
                    events.push(parse_message(&message));
                }
                Err(KafkaError::MessageConsumption(code)) if TRANSIENT_ERRORS.contains(&code) => {}
                // Fail instead of continuing: the consumer would skip the unreadable message, and the next offset would
                // be committed.
                Err(error) => return Err(consumer.context().annotate_error(&error)),
            }
        }
        self.count_deleted_events().await?;
        Ok(events)
    }

    async fn acknowledge(&mut self) -> Result<(), TransportError> {
        let next_offsets = std::mem::take(&mut self.pending_offsets);
        self.store_offsets(next_offsets)?;
        // If the reader stops now, a marker that is left uncommitted would count as lost once it is deleted.
        self.skip_transaction_markers()
    }

    async fn stats(&mut self) -> Result<BrokerStats, TransportError> {
        self.drain_events()?;
        let (consumer, topic) = (self.consumer()?, self.subscription.source_name.clone());
        let stats =
            tokio::task::spawn_blocking(move || fetch_group_stats(&consumer, &topic)).await.map_err(transport_error)?;
        let consumer = self.consumer()?;
        if stats.is_err() && !self.subscribed {
            // `drain_events` would stop at the log line that precedes each error.
            let poll = async { while consumer.recv().await.is_err() {} };
            tokio::time::timeout(ERROR_POLL_DURATION, poll).await.ok();
        }
        stats.map_err(|error| consumer.context().annotate_error(&error))
    }

    fn take_trimmed_count(&mut self) -> u64 {
        std::mem::take(&mut self.deleted_count)
    }
}

pub(super) struct KafkaSink {
    producer: Option<FutureProducer<KafkaContext>>,
    context: KafkaContext,
    topic: String,
}

impl KafkaSink {
    pub async fn connect(connector: &SinkConnector) -> Result<Self, TransportError> {
        let context = KafkaContext::new(&connector.transport, &connector.clock).await?;
        let producer = client_config(&connector.transport, &[("message.timeout.ms", "10000")])
            .map_err(config_transport_error)?
            .create_with_context(context.clone())
            .map_err(transport_error)?;
        Ok(Self { producer: Some(producer), context, topic: connector.destination.clone() })
    }
}

impl Drop for KafkaSink {
    fn drop(&mut self) {
        close_in_background(self.producer.take());
    }
}

#[async_trait]
impl EventSink for KafkaSink {
    async fn publish(
        &mut self,
        events: &[OutboundEvent],
        confirmed_indexes: &mut Vec<usize>,
    ) -> Result<(), TransportError> {
        let (producer, context) =
            (self.producer.as_ref().ok_or_else(|| TransportError("the producer is closed".into()))?, &self.context);
        let mut confirmations = Vec::new();
        for event in events {
            let headers = event.headers.iter().fold(OwnedHeaders::new(), |owned_headers, (key, value)| {
                owned_headers.insert(Header { key, value: Some(value) })
            });
            let delivery_future = producer
                .send_result(FutureRecord::to(&self.topic).key(&event.subject).headers(headers).payload(&event.body))
                .map_err(|(error, _)| transport_error(error))?;
            confirmations.push(async {
                delivery_future
                    .await
                    .map_err(transport_error)?
                    .map(drop)
                    .map_err(|(error, _)| context.annotate_error(&error))
            });
        }
        await_confirmations(confirmations, confirmed_indexes).await
    }
}
