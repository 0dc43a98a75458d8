//! The least that could be called a guard, and that no crash would respect: a key in Redis before each call, and the
//! same key after it. It shows how much of a bare loop is left to anything that asks Redis about each message.

use anyhow::Result;
use redis::aio::MultiplexedConnection;

use crate::redis_server::{Persistence, RedisServer};

#[derive(Clone)]
pub(crate) struct LeastGuard(MultiplexedConnection);

impl LeastGuard {
    pub(crate) async fn start() -> Result<(RedisServer, Self)> {
        let server = RedisServer::start(Persistence::EverySecond).await?;
        let connection = redis::Client::open(server.url())?.get_multiplexed_async_connection().await?;
        Ok((server, Self(connection)))
    }

    pub(crate) async fn around(mut self, number: usize, call: impl Future<Output = Result<()>>) -> Result<()> {
        let key = format!("call:{number}");
        let first = redis::cmd("SET").arg(&key).arg("node").arg("NX").arg("PX").arg(30_000).to_owned();
        let () = first.query_async(&mut self.0).await?;
        call.await?;
        let done = redis::cmd("SET").arg(&key).arg("done").arg("PX").arg(86_400_000).to_owned();
        Ok(done.query_async(&mut self.0).await?)
    }
}
