//! Times one system's campaign, and the login codes that it sends meanwhile.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::apns_sink::{APP, ApnsSink, device_token};
use crate::api_client::ApiClient;
use crate::child::ChildServer;
use crate::redis_server::RedisServer;
use crate::sampling::{per_item, per_second, percentile_ms};

/// Delay between one code's arrival and the next request.
const CODE_INTERVAL: Duration = Duration::from_millis(50);
const CODE_TIMEOUT: Duration = Duration::from_secs(30);
/// Wait after the last push, so that the CPU time for recording outcomes is counted too.
const COOLDOWN_DELAY: Duration = Duration::from_millis(500);

/// CPU times and calls are per push, and include the login codes.
pub(super) struct CampaignResult {
    pub rate: f64,
    pub total_micros: f64,
    pub redis_micros: f64,
    pub script_calls: f64,
    pub code_p99_ms: f64,
    /// The share of the machine's cores that nothing used, the mock included.
    pub idle_percent: f64,
    /// Of the servers, without Redis and their children.
    pub peak_mib: f64,
}

/// How the machine's cores have spent their time since it started.
struct CoreTicks {
    idle: f64,
    total: f64,
}

impl CoreTicks {
    fn read() -> Result<Self> {
        // The first line has the ticks for user, nice, system, idle, iowait, irq and softirq.
        let stat = std::fs::read_to_string("/proc/stat")?;
        let ticks: Vec<f64> = stat.split_whitespace().skip(1).take(7).map(str::parse).collect::<Result<_, _>>()?;
        Ok(Self { idle: ticks.iter().skip(3).take(2).sum(), total: ticks.iter().sum() })
    }

    fn idle_percent_since(&self, earlier: &Self) -> f64 {
        100.0 * (self.idle - earlier.idle) / (self.total - earlier.total)
    }
}

pub(super) struct Campaign<'a> {
    /// The first takes the requests.
    pub servers: &'a [ChildServer],
    pub redis: &'a RedisServer,
    pub sink: &'a ApnsSink,
}

impl Campaign<'_> {
    pub(super) async fn measure(&self, start: impl Future<Output = Result<()>>) -> Result<CampaignResult> {
        let count = self.sink.audience_size();
        let mut client = ApiClient::connect(&self.servers[0].address).await?;
        // Opens the connection to the mock.
        self.time_code(&mut client, count).await?;
        let calls_before = self.redis.script_calls().await?;
        let total_before = self.cpu_time()?;
        let redis_before = self.redis.cpu_time()?;
        let ticks_before = CoreTicks::read()?;
        let started = Instant::now();
        let rate = std::cell::OnceCell::new();
        let pushes = async {
            start.await?;
            self.sink.wait_for_everyone().await?;
            anyhow::Ok(*rate.get_or_init(|| per_second(count, started)))
        };
        let codes = async {
            let mut latencies = Vec::new();
            while rate.get().is_none() {
                latencies.push(self.time_code(&mut client, count + 1 + latencies.len()).await?);
                sleep(CODE_INTERVAL).await;
            }
            Ok(percentile_ms(&mut latencies, 99))
        };
        let (rate, code_p99_ms) = tokio::try_join!(pushes, codes)?;
        let idle_percent = CoreTicks::read()?.idle_percent_since(&ticks_before);
        sleep(COOLDOWN_DELAY).await;
        // Checks for late copies.
        self.sink.wait_for_everyone().await?;
        let micros_per_push = |time: Duration| per_item(time.as_secs_f64() * 1e6, count);
        Ok(CampaignResult {
            rate,
            total_micros: micros_per_push(self.cpu_time()?.saturating_sub(total_before)),
            redis_micros: micros_per_push(self.redis.cpu_time()?.saturating_sub(redis_before)),
            script_calls: per_item(self.redis.script_calls().await? - calls_before, count),
            code_p99_ms,
            idle_percent,
            peak_mib: self.servers.iter().map(ChildServer::peak_resident_mib).sum::<Result<_>>()?,
        })
    }

    async fn time_code(&self, client: &mut ApiClient, number: usize) -> Result<Duration> {
        let device = json!({"kind": "apns", "token": device_token(number), "app": APP});
        let request = json!({"class": "code", "channels": ["push"], "to": {"devices": [device]},
            "content": {"push": {"title": "Your code", "body": "482913"}}});
        let mut arrivals = self.sink.watch_codes();
        let started = Instant::now();
        client.post_with_key("/v1/notifications", &format!("code-{number}"), &request).await?;
        timeout(CODE_TIMEOUT, arrivals.changed()).await.context("timed out waiting for a code")??;
        Ok(arrivals.borrow().duration_since(started))
    }

    fn cpu_time(&self) -> Result<Duration> {
        self.servers.iter().map(ChildServer::cpu_time).chain([self.redis.cpu_time()]).sum()
    }
}
