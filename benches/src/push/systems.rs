//! Sets up Belfry and BullMQ with the same people and the same message.

use std::time::Duration;

use anyhow::{Context, Result};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use serde_json::{Value, json};

use super::apns_sink::{APP, ApnsSink, device_token, person_name};
use super::campaign::{Campaign, CampaignResult};
use crate::api_client::ApiClient;
use crate::child::ChildServer;
use crate::end_to_end::bullmq::{Tuning, node_command};
use crate::installation::Installation;
use crate::people::import;
use crate::plan::BenchPlan;
use crate::redis_server::{Persistence, RedisServer};
use crate::stores::StoreKind;

const FIRST_PEOPLE: usize = 200;
const DEVICE_CHECK_TIME: Duration = Duration::from_secs(1);
const TITLE: &str = "Hi {{ belfry.recipient.name }}";
pub(super) const BODY: &str = "Delivery is free until Sunday on every order from the shops that you follow.";

fn profile(number: usize) -> Value {
    let device = json!({"id": "phone", "kind": "apns", "token": device_token(number), "app": APP});
    json!({"name": person_name(number), "devices": [device]})
}

/// Uses a stored template, as the dashboard does, and the default `marketing` class, which is at most once.
pub(super) async fn run_belfry(plan: &BenchPlan, count: usize) -> Result<CampaignResult> {
    let sink = ApnsSink::start(count).await?;
    let config = format!(
        "[channels.apns]\nproviders = ['ios']\n[providers.ios]\nkind = 'apns'\nurl = 'https://127.0.0.1:{}'\n\
         topic = '{APP}'\nteam_id = 'DEF123GHIJ'\nkey_id = 'ABC123DEFG'\nkey_file = 'key.p8'\nca_file = 'ca.pem'\n",
        sink.port
    );
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?.serialize_pem();
    let certificate = sink.certificate.pem();
    let files = [("key.p8".to_owned(), &*key), ("ca.pem".to_owned(), &*certificate)];
    let mut node = Installation::start(&plan.program, StoreKind::Redis, &config, &files).await?;
    // The first start with several pages of people checks all their devices, once. Keep that out of the campaign.
    import(node.address(), count.min(FIRST_PEOPLE), profile).await?;
    node.restart_with(&config).await?;
    tokio::time::sleep(DEVICE_CHECK_TIME).await;
    import(node.address(), count, profile).await?;
    // A new process, whose peak memory does not include the import.
    node.restart_with(&config).await?;
    let mut client = node.connect().await?;
    let path = create_broadcast(&mut client).await?;
    let start = async move {
        client.put(&format!("{path}/audience"), &json!({"recipients": {}})).await?;
        client.post(&format!("{path}/start"), &json!({})).await.map(drop)
    };
    let redis = node.store.redis.as_ref().context("the store is not Redis")?;
    let result = Campaign { servers: &node.nodes, redis, sink: &sink }.measure(start).await?;
    node.stop().await?;
    Ok(result)
}

async fn create_broadcast(client: &mut ApiClient) -> Result<String> {
    let files = json!({
        "meta.toml": "description = 'A sale'\nlocale = 'en'\nchannels = ['apns']",
        "sample.json": "{}",
        "push.json": json!({"title": TITLE, "body": BODY}).to_string(),
    });
    let draft = client.put("/v1/templates/sale", &json!({"files": files})).await?;
    client.post("/v1/templates/sale/publish", &json!({"version": draft["version"]})).await?;
    let notification = json!({"class": "marketing", "channels": ["push"], "template": "sale"});
    let request = json!({"name": "sale", "notification": notification});
    let created = client.post_with_key("/v1/broadcasts", "sale", &request).await?;
    Ok(format!("/v1/broadcasts/{}", created["id"].as_str().context("the response has no broadcast id")?))
}

pub(super) async fn run_bullmq(tuning: Tuning, count: usize) -> Result<CampaignResult> {
    let sink = ApnsSink::start(count).await?;
    let redis = RedisServer::start(Persistence::EverySecond).await?;
    let mut servers =
        vec![ChildServer::start("bullmq-api", node_command("push-api.js").arg(redis.port().to_string())).await?];
    let settings = json!({
        "redisPort": redis.port(), "concurrency": tuning.concurrency, "apnsPort": sink.port, "topic": APP,
        "ca": sink.certificate.pem(), "key": KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?.serialize_pem(),
    });
    for _ in 0..tuning.workers {
        servers
            .push(ChildServer::start("bullmq-worker", node_command("push-worker.js").arg(settings.to_string())).await?);
    }
    import(&servers[0].address, count, profile).await?;
    let mut client = ApiClient::connect(&servers[0].address).await?;
    let start = async move { client.post("/v1/broadcasts", &json!({"body": BODY})).await.map(drop) };
    let result = Campaign { servers: &servers, redis: &redis, sink: &sink }.measure(start).await?;
    for server in servers {
        server.stop().await?;
    }
    redis.stop().await?;
    Ok(result)
}
