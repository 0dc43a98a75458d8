//! Read-only queries. They run on the writer's connection inside its transactions, and on separate reader connections
//! otherwise, so that a dashboard never delays an accept.

use std::time::Duration;

use crate::errors::DbError;
use belfry_core::ports::deliveries::{ActiveClaim, ClaimToken, LaneDepth, Owner, QueueDepths};
use belfry_core::stored;
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::{Delivery, DeliveryId, Lane, NotificationId, UnixMs};
use rusqlite::{Connection, OptionalExtension, Row, params};

use crate::database::Result;
use crate::rows::{self, FingerprintColumn, IdBytes, StateColumn, delivery_key, notification_key, unsigned};
use crate::{schema, sql};

/// Maximum number of a lane's due deliveries that are counted row by row.
const MAX_ROWS_COUNTED: u64 = 100_000;

/// Read queries on one connection. Within a transaction they all see the same snapshot.
#[derive(Clone, Copy)]
pub struct ReadQueries<'a> {
    pub(super) conn: &'a Connection,
}

impl<'a> ReadQueries<'a> {
    pub(super) fn newest_version(&self, groups: &[String]) -> Result<Option<i64>> {
        let mut statement = self.conn.prepare_cached(sql::NEWEST_VERSION)?;
        groups
            .iter()
            .try_fold(None, |newest, group| Ok(statement.query_row([group], |row| row.get(0)).optional()?.max(newest)))
    }

    pub(super) const fn new(conn: &'a Connection) -> Self {
        Self { conn }
    }

    pub(super) fn lane_id(&self, lane: &Lane) -> Result<Option<i64>> {
        let mut statement = self.conn.prepare_cached(sql::LANE_ID)?;
        Ok(statement.query_row([lane.to_string()], |row| row.get(0)).optional()?)
    }

    pub(super) fn owner_id(&self, owner: &Owner) -> Result<Option<i64>> {
        let mut statement = self.conn.prepare_cached(sql::OWNER_ID)?;
        Ok(statement.query_row([&owner.tenant, &owner.environment], |row| row.get(0)).optional()?)
    }

    pub(super) fn notification_seq(&self, id: NotificationId) -> Result<Option<i64>> {
        let mut statement = self.conn.prepare_cached(sql::NOTIFICATION_BY_ID)?;
        Ok(statement.query_row([notification_key(&id)], |row| row.get(0)).optional()?)
    }

    pub(super) fn get_meta_int(&self, key: &str) -> Result<Option<i64>> {
        Ok(self.conn.prepare_cached(sql::GET_META)?.query_row([key], |row| row.get(0)).optional()?)
    }

    /// Returns the earliest due time later than `after`, past or future, among a lane's isolated deliveries if `alone`
    /// is set, and otherwise among the rest.
    pub(super) fn next_due_at(&self, lane_id: i64, alone: bool, after: i64) -> Result<Option<i64>> {
        let mut statement = self.conn.prepare_cached(sql::NEXT_DUE)?;
        Ok(statement.query_row(params![lane_id, alone, after], |row| row.get(0)).optional()?)
    }

    pub(super) fn load_record(&self, seq: i64) -> Result<Option<NotificationRecord>> {
        let mut statement = self.conn.prepare_cached(sql::NOTIFICATION)?;
        let notification_row = statement
            .query_row([seq], |row| Ok((row.get::<_, u32>("repeats")?, row.get::<_, String>("body")?)))
            .optional()?;
        let Some((duplicate_count, body)) = notification_row else { return Ok(None) };
        Ok(Some(NotificationRecord {
            notification: rows::parse_notification(&body)?,
            deliveries: self.load_deliveries(seq)?,
            duplicate_count,
        }))
    }

    /// # Errors
    /// As [`ReadQueries::read`].
    pub fn tombstone(&self, id: NotificationId) -> Result<Option<Tombstone>> {
        let tombstone = self
            .conn
            .prepare_cached(sql::TOMBSTONE_BY_ID)?
            .query_row([notification_key(&id)], |row| {
                Ok(Tombstone {
                    id,
                    fingerprint: row.get::<_, FingerprintColumn>(0)?.0,
                    state: row.get::<_, StateColumn>(1)?.0,
                    dedup_until: rows::timestamp(row.get(2)?),
                })
            })
            .optional()?;
        Ok(tombstone)
    }

    /// Returns a notification's owner.
    pub(super) fn load_owner(&self, seq: i64) -> Result<Owner> {
        let body: String = self.conn.prepare_cached(sql::NOTIFICATION)?.query_row([seq], |row| row.get("body"))?;
        Ok(stored::decode("a notification", body.as_bytes())?)
    }

    pub(super) fn load_deliveries(&self, notification_seq: i64) -> Result<Vec<Delivery>> {
        query_deliveries(self.conn, sql::DELIVERIES_OF_NOTIFICATION, [notification_seq])
    }

    /// # Errors
    /// [`DbError`], as for every read.
    pub fn read(&self, owner: &Owner, id: NotificationId) -> Result<Option<NotificationRecord>> {
        let Some(seq) = self.notification_seq(id)? else { return Ok(None) };
        Ok(self.load_record(seq)?.filter(|record| owner.owns(record)))
    }

    /// # Errors
    /// As [`ReadQueries::read`].
    pub fn read_by_delivery(&self, owner: &Owner, id: DeliveryId) -> Result<Option<NotificationRecord>> {
        let mut statement = self.conn.prepare_cached(sql::DELIVERY_SEQ)?;
        let delivery_seq: Option<i64> = statement.query_row([delivery_key(&id)], |row| row.get(0)).optional()?;
        let Some(seq) = delivery_seq else { return Ok(None) };
        Ok(self.load_record(seq / schema::DELIVERY_KEYS_PER_NOTIFICATION)?.filter(|record| owner.owns(record)))
    }

    /// # Errors
    /// As [`ReadQueries::read`].
    pub fn inputs(&self, id: NotificationId) -> Result<Option<String>> {
        let mut statement = self.conn.prepare_cached(sql::INPUTS)?;
        Ok(statement.query_row([notification_key(&id)], |row| row.get(0)).optional()?)
    }

    /// # Errors
    /// As [`ReadQueries::read`].
    pub fn load_by_ids(&self, ids: &[DeliveryId]) -> Result<Vec<Delivery>> {
        let mut deliveries = Vec::with_capacity(ids.len());
        for id in ids {
            deliveries.extend(query_deliveries(self.conn, sql::DELIVERY, [delivery_key(id)])?);
        }
        Ok(deliveries)
    }

    /// # Errors
    /// As [`ReadQueries::read`].
    pub fn receipts_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<Delivery>> {
        let mut statement = self.conn.prepare_cached(sql::RECEIPTS_OVERDUE)?;
        let deliveries = statement.query_and_then([now.0], rows::decode_delivery)?;
        deliveries.take(limit.into()).collect()
    }

    /// # Errors
    /// As [`ReadQueries::read`].
    pub fn active_claims(&self, now: UnixMs, limit: u32) -> Result<Vec<ActiveClaim>> {
        let mut statement = self.conn.prepare_cached(sql::HELD)?;
        let claims =
            statement.query_map([limit], |row| active_claim_from_row(row, now))?.collect::<rusqlite::Result<_>>()?;
        Ok(claims)
    }

    /// Returns queue depths. Waiting and sending counts come from counters. Due deliveries are counted in the index up
    /// to a limit; beyond it, they are computed as `waiting - on hold - not yet due`. If the not-yet-due count also
    /// reaches the limit, the result is only a lower bound.
    ///
    /// # Errors
    /// As [`ReadQueries::read`].
    pub fn depths(&self, now: UnixMs) -> Result<QueueDepths> {
        let lane_rows: Vec<(i64, String, i64, i64)> = self
            .conn
            .prepare_cached(sql::LANES)?
            .query_map([], |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?, row.get(3)?)))?
            .collect::<rusqlite::Result<_>>()?;
        let hold_cutoff = self.hold_cutoff_ms()?;
        let mut depths = QueueDepths { restored_at: hold_cutoff.map(rows::timestamp), ..QueueDepths::default() };
        for lane_row in lane_rows {
            let on_hold_count = hold_cutoff
                .map_or(Ok(0), |hold_cutoff| self.count_due_in_range(lane_row.0, (i64::MIN, hold_cutoff)))?;
            depths.on_hold_count += on_hold_count;
            depths.lanes.push(self.lane_depth((hold_cutoff.unwrap_or(i64::MIN), now.0), on_hold_count, lane_row)?);
        }
        let oldest_unknown_at: Option<i64> =
            self.conn.prepare_cached(sql::OLDEST_UNKNOWN)?.query_row([], |row| row.get(0)).optional()?;
        depths.unknown_count = self.read_counter("unknown")?;
        depths.oldest_unknown_at = oldest_unknown_at.map(rows::timestamp);
        depths.parked_count = self.read_counter("parked")?;
        Ok(depths)
    }

    /// Returns one lane's queue depth. `claimable_range` is the hold cutoff (exclusive) and the current time
    /// (inclusive): deliveries due within it can be claimed.
    fn lane_depth(
        &self,
        claimable_range: (i64, i64),
        on_hold_count: u64,
        (lane_id, name, waiting_count, sending_count): (i64, String, i64, i64),
    ) -> Result<LaneDepth> {
        let lane = name.parse().map_err(|_| DbError::Corrupt("a lane name".into()))?;
        let waiting_count = u64::try_from(waiting_count).unwrap_or(0);
        let (hold_cutoff, now) = claimable_range;
        let due_count = self.count_due_in_range(lane_id, claimable_range)?;
        let due_count = if due_count < MAX_ROWS_COUNTED {
            due_count
        } else {
            let not_yet_due_count = self.count_due_after(lane_id, now.max(hold_cutoff))?;
            if not_yet_due_count < MAX_ROWS_COUNTED {
                waiting_count.saturating_sub(not_yet_due_count + on_hold_count)
            } else {
                due_count
            }
        };
        let earliest_due_times =
            [self.next_due_at(lane_id, false, hold_cutoff)?, self.next_due_at(lane_id, true, hold_cutoff)?];
        Ok(LaneDepth {
            lane,
            due: due_count,
            waiting: waiting_count,
            sending: u64::try_from(sending_count).unwrap_or(0),
            oldest_due_at: earliest_due_times
                .into_iter()
                .flatten()
                .min()
                .filter(|due_at| *due_at <= now)
                .map(rows::timestamp),
        })
    }

    fn count_due_in_range(&self, lane_id: i64, (after, until): (i64, i64)) -> Result<u64> {
        let mut count = 0;
        for is_isolated in [false, true] {
            let mut statement = self.conn.prepare_cached(sql::COUNT_DUE_IN_RANGE)?;
            count += non_negative(
                statement
                    .query_row(params![lane_id, is_isolated, until, remaining_count_limit(count), after], |row| {
                        row.get(0)
                    })?,
            );
        }
        Ok(count)
    }

    fn count_due_after(&self, lane_id: i64, after: i64) -> Result<u64> {
        let mut count = 0;
        for is_isolated in [false, true] {
            let mut statement = self.conn.prepare_cached(sql::COUNT_DUE_AFTER)?;
            count += non_negative(
                statement
                    .query_row(params![lane_id, is_isolated, after, remaining_count_limit(count)], |row| row.get(0))?,
            );
        }
        Ok(count)
    }

    fn read_counter(&self, name: &str) -> Result<u64> {
        let count: i64 = self.conn.prepare_cached(sql::GET_COUNT)?.query_row([name], |row| row.get(0))?;
        Ok(u64::try_from(count).unwrap_or(0))
    }
}

/// Returns how many more rows may be counted after `count`, as a SQL `LIMIT`.
fn remaining_count_limit(count: u64) -> i64 {
    i64::try_from(MAX_ROWS_COUNTED.saturating_sub(count)).unwrap_or(0)
}

fn non_negative(count: i64) -> u64 {
    u64::try_from(count).unwrap_or(0)
}

fn query_deliveries(conn: &Connection, sql: &str, params: impl rusqlite::Params) -> Result<Vec<Delivery>> {
    let mut statement = conn.prepare_cached(sql)?;
    let mut result_rows = statement.query(params)?;
    let mut deliveries = Vec::new();
    while let Some(row) = result_rows.next()? {
        deliveries.push(rows::decode_delivery(row)?);
    }
    Ok(deliveries)
}

pub(super) fn active_claim_from_row(row: &Row<'_>, now: UnixMs) -> rusqlite::Result<ActiveClaim> {
    let lease_until = rows::timestamp(row.get(4)?);
    let lease_ms: i64 = row.get(5)?;
    Ok(ActiveClaim {
        id: DeliveryId(row.get::<_, IdBytes>(0)?.0),
        token: ClaimToken { fence: unsigned(row.get(1)?), nonce: unsigned(row.get(2)?) },
        worker: row.get(3)?,
        lease_until,
        is_expired: lease_until <= now,
        lease: Duration::from_millis(u64::try_from(lease_ms).unwrap_or(0)),
        ran_alone: row.get(6)?,
    })
}
