//! Stores the messages that the outbox provider captures instead of sending.

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::outbox::{OutboxMessage, OutboxStore, SeqRange, fold_case};
use belfry_core::stored;
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::{Result, corrupt};
use crate::replies;
use crate::store::{RedisStore, decimal_arg};

/// Maximum number of messages deleted by one script call.
const CLEAR_BATCH_SIZE: u64 = 128;

pub(super) fn encode_owner(tenant: &str, environment: &str) -> Vec<u8> {
    format!("{}:{tenant}:{environment}", tenant.len()).into_bytes()
}

impl RedisStore {
    async fn run_outbox_script(&self, operation: &str, args: Vec<Vec<u8>>) -> Result<Value> {
        let mut all_args = vec![operation.as_bytes().to_vec(), decimal_arg(0_u32)];
        all_args.extend(args);
        let keys = vec![self.key_names.installation("out")];
        let call = ScriptCall {
            script: &self.scripts.outbox,
            keys,
            args: all_args,
            wait_for: WaitFor::Executed,
            generation: None,
        };
        let [reply] = replies::into_array(self.client.run(call).await?)?;
        Ok(reply)
    }
}

#[async_trait]
impl OutboxStore for RedisStore {
    async fn add(&self, message: OutboxMessage, max_messages: u32) -> Result<u64> {
        let body =
            serde_json::to_vec(&message).map_err(|_| StoreError::Corrupt("cannot serialize a message".into()))?;
        let owner = encode_owner(&message.tenant, &message.environment);
        let seq_reply = self
            .run_outbox_script("add", vec![owner, fold_case(&message.to).into_bytes(), decimal_arg(max_messages), body])
            .await?;
        u64::try_from(replies::parse_i64(&seq_reply)?).map_err(|_| corrupt("a number"))
    }

    async fn list_range(
        &self,
        owner: &Owner,
        to: Option<&str>,
        range: SeqRange,
        limit: u16,
    ) -> Result<Vec<OutboxMessage>> {
        let args = vec![
            encode_owner(&owner.tenant, &owner.environment),
            to.map(fold_case).unwrap_or_default().into_bytes(),
            decimal_arg(range.after.unwrap_or(0)),
            decimal_arg(limit),
            decimal_arg(range.before.unwrap_or(u64::MAX)),
        ];
        let mut values = replies::into_list(self.run_outbox_script("list", args).await?)?.into_iter();
        let mut messages = Vec::new();
        while let (Some(seq), Some(body)) = (values.next(), values.next()) {
            let message: OutboxMessage = stored::decode("a message", &replies::into_bytes(body)?)?;
            let seq = u64::try_from(replies::parse_i64(&seq)?).map_err(|_| corrupt("a number"))?;
            messages.push(OutboxMessage { seq, ..message });
        }
        Ok(messages)
    }

    async fn clear(&self, owner: &Owner, to: Option<&str>) -> Result<u64> {
        let mut total_cleared = 0;
        loop {
            let args = vec![
                encode_owner(&owner.tenant, &owner.environment),
                to.map(fold_case).unwrap_or_default().into_bytes(),
                decimal_arg(CLEAR_BATCH_SIZE),
            ];
            let cleared_count =
                u64::try_from(replies::parse_i64(&self.run_outbox_script("clear", args).await?)?).unwrap_or(0);
            total_cleared += cleared_count;
            if cleared_count < CLEAR_BATCH_SIZE {
                return Ok(total_cleared);
            }
        }
    }
}
