//! Servers that cannot run Belfry's scripts.

use std::time::Duration;

use belfry_store_redis::client::{Durability, RedisClient, RedisClientSettings};
use belfry_test_support::ports::free_ports;
use belfry_test_support::redis::cluster::Cluster;
use belfry_test_support::redis::server::{REDIS_TIMEOUT, RedisOptions, RedisServer};
use belfry_test_support::wait::wait_until;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use crate::script_client::client_settings;

async fn permanent_connect_error(url: &str) -> String {
    let failure = RedisClient::connect(client_settings(url, Durability::Ack)).await.err().unwrap();
    assert!(!failure.transient, "{failure:?}");
    failure.error.to_string()
}

/// Serves one connection as a server without script flags does.
async fn imitate_old_server(listener: TcpListener, version_line: &str) {
    let (reader, mut writer) = listener.accept().await.unwrap().0.into_split();
    let mut lines = BufReader::new(reader).lines();
    let info = format!("run_id:1\r\n{version_line}");
    while let Ok(Some(line)) = lines.next_line().await {
        let reply = match line.as_str() {
            "PING" => "+PONG",
            "INFO" => &format!("${}\r\n{info}", info.len()),
            "EVALSHA" => "-NOSCRIPT No matching script. Please use EVAL.",
            "EVAL" => "-ERR Error compiling script (new function): user_script:1: unexpected symbol near '#'",
            _ => continue,
        };
        writer.write_all(format!("{reply}\r\n").as_bytes()).await.unwrap();
    }
}

#[tokio::test]
async fn an_old_server_is_refused_even_if_it_hides_its_version() {
    for (version_line, cause) in [("redis_version:6.2.6", "version 6.2.6 is too old"), ("", "refuses Lua scripts")] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("redis://{}", listener.local_addr().unwrap());
        let (error, ()) = tokio::join!(permanent_connect_error(&url), imitate_old_server(listener, version_line));
        assert!(error.contains(cause) && error.contains("needs Redis 7.0 or later"), "{error}");
    }
}

#[tokio::test]
async fn a_server_without_scripting_is_refused() {
    for (command, cause) in [("EVALSHA", "not support scripts"), ("EVAL", "command EVAL"), ("TIME", "command TIME")] {
        let server =
            RedisServer::start(RedisOptions::default().with_config_line(&format!("rename-command {command} ''")));
        let error = permanent_connect_error(&server.url()).await;
        assert!(error.contains(cause), "{error}");
    }
}

#[tokio::test]
async fn a_cluster_that_is_down_is_worth_waiting_for() {
    let cluster = Cluster::start();
    let () = cluster.servers[0].query(&["CLUSTER", "DELSLOTS", "5000"]);
    wait_until("the Cluster is down", Duration::from_secs(60), || {
        cluster.servers[0].query::<String>(&["CLUSTER", "INFO"]).contains("cluster_state:fail").then_some(())
    });
    let failure = RedisClient::connect(client_settings(&cluster.url(), Durability::Ack)).await.err().unwrap();
    assert!(failure.transient, "{}", failure.error);
}

/// A Cluster of one server behaves like a sharding proxy: it serves every key, but not two slots in one script.
#[tokio::test]
async fn slow_a_server_that_shards_behind_one_endpoint_is_refused() {
    let [bus_port] = free_ports();
    let cluster_config = format!("cluster-enabled yes\ncluster-port {bus_port}");
    let server = RedisServer::start(RedisOptions::default().with_config_line(&cluster_config));
    server.query::<()>(&["CLUSTER", "ADDSLOTSRANGE", "0", "16383"]);
    wait_until("the server serves keys", REDIS_TIMEOUT, || server.try_query::<()>(&["GET", "key"]).ok());
    let error = permanent_connect_error(&server.url()).await;
    assert!(error.contains("two hash slots"), "{error}");

    let one_shard = RedisClientSettings { has_one_shard: true, ..client_settings(&server.url(), Durability::Ack) };
    let as_cluster = client_settings(&format!("redis+cluster://{}", server.address()), Durability::Ack);
    for settings in [one_shard, as_cluster] {
        RedisClient::connect(settings).await.unwrap();
    }
}
