//! Consumer groups and offsets, on librdkafka's mock cluster, which supports error injection.

use std::time::Duration;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_elapsed;
use rdkafka::ClientConfig;
use rdkafka::mocking::MockCluster;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::types::{RDKafkaApiKey, RDKafkaRespErr};
use tokio::runtime::Runtime;

use super::{
    ROUTE, event_count, login_event, notification_count, publish, redis_store_config, source_config, wait_for,
    wait_for_readiness_detail,
};
use crate::server::LiveServer;

#[test]
fn slow_offsets_are_committed_only_for_stored_events_and_rebalances_cause_no_duplicates() {
    let (cluster, store) = (MockCluster::new(1).unwrap(), RedisServer::start_default());
    cluster.create_topic("e", 4, 1).unwrap();
    let url = format!("kafka://{}", cluster.bootstrap_servers());
    let start_consumer_node = || {
        LiveServer::start_with_store(
            Runtime::new().unwrap(),
            &redis_store_config(&store),
            &(source_config(&url, "readers = 1") + ROUTE),
        )
    };
    let mut server = start_consumer_node();
    let producer: BaseProducer =
        ClientConfig::new().set("bootstrap.servers", cluster.bootstrap_servers()).create().unwrap();
    producer.send(BaseRecord::<_, str>::to("e").key("deleted")).unwrap();
    producer.flush(Duration::from_secs(30)).unwrap();
    wait_for("a tombstone is skipped", || event_count(&server, "tombstone") > 0);

    store.query::<()>(&["CONFIG", "SET", "maxmemory", "1"]);
    publish(&url, (0..20).map(login_event));
    wait_for("the node fails to store events", || server.metrics().contains("verb=\"accept\""));
    wait_elapsed(Duration::from_secs(3));
    wait_for_readiness_detail(&server, "s: lag 20");
    store.query::<()>(&["CONFIG", "SET", "maxmemory", "0"]);
    // Make offset commits fail, so that each new group member rereads the events that its predecessor consumed.
    cluster
        .request_errors(RDKafkaApiKey::OffsetCommit, &[RDKafkaRespErr::RD_KAFKA_RESP_ERR_REBALANCE_IN_PROGRESS; 200]);
    for round in 1..4 {
        wait_for("all events published so far are accepted", || notification_count(&server) == round * 20);
        let next_node = start_consumer_node();
        publish(&url, (round * 20..round * 20 + 20).map(login_event));
        wait_for("the new node receives its predecessor's events again", || event_count(&next_node, "repeat") > 0);
        server = next_node;
    }
    cluster.clear_request_errors(RDKafkaApiKey::OffsetCommit);
    wait_for_readiness_detail(&server, "\"s: lag 0\"");
    let email_count = || server.get("/v1/outbox?limit=100")["messages"].as_array().unwrap().len();
    wait_for("all are sent", || email_count() >= 80);
    assert_eq!((notification_count(&server), email_count()), (80, 80));
}
