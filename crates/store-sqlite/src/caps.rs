//! Ledgers that count usage against frequency caps: one row for each reservation that a provider call holds. All
//! reservations of a call are made in one transaction.
//!
//! A cap is full if its `limit`-th most recent reservation is still inside the window, so a check scans at most `limit`
//! index entries however many are stored.

use std::time::Duration;

use belfry_core::ports::caps::{CapLimit, EndReservationRequest, ReserveRequest, ReserveResult};
use belfry_domain::caps::{CapFull, ReservationOutcome};
use belfry_domain::{Key, UnixMs};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::{rows, sql};

/// Number of expired reservations deleted for each new one.
const CLEANUP_PER_RESERVATION: usize = 2;

fn duration_ms(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

impl SqliteCore {
    /// # Errors
    /// [`crate::errors::DbError`]; nothing is reserved.
    pub fn reserve_caps(&mut self, now: UnixMs, batch: &[ReserveRequest]) -> Result<Vec<ReserveResult>> {
        let reservation_count: usize = batch.iter().map(|request| request.limits.len()).sum();
        self.delete_expired_reservations(
            now,
            u16::try_from(CLEANUP_PER_RESERVATION * reservation_count).unwrap_or(u16::MAX),
        )?;
        batch.iter().map(|request| self.reserve_all_or_none(now, request)).collect()
    }

    fn reserve_all_or_none(&self, now: UnixMs, request: &ReserveRequest) -> Result<ReserveResult> {
        for (index, cap) in request.limits.iter().enumerate() {
            if let Err(cap_full) = self.reserve_cap(now, cap, request)? {
                for reserved_cap in &request.limits[..index] {
                    self.end_reservation(now, reserved_cap, request.reservation_key, ReservationOutcome::Released)?;
                }
                return Ok(ReserveResult::Full { index, full: cap_full, now });
            }
        }
        Ok(ReserveResult::Reserved)
    }

    fn reserve_cap(&self, now: UnixMs, cap: &CapLimit, request: &ReserveRequest) -> Result<Result<(), CapFull>> {
        let entry = cap.group.unwrap_or(request.reservation_key);
        let previous_time =
            self.reservation_time(cap.ledger_key, entry)?.filter(|time| *time > now.minus(cap.window).0);
        if previous_time.is_none()
            && let Some(cap_full) = self.check_cap_full(now, cap)?
        {
            return Ok(Err(cap_full));
        }
        let raise = |ledger: Key, reservation: Key, time: i64| -> Result<usize> {
            let row = params![ledger.as_bytes(), reservation.as_bytes(), time, duration_ms(cap.window)];
            Ok(self.conn.prepare_cached(sql::RAISE_RESERVATION)?.execute(row)?)
        };
        let deadline = now.plus(request.max_duration).0;
        raise(cap.ledger_key, entry, deadline)?;
        if let Some(group) = cap.group {
            if let Some(time) = previous_time
                && self.latest_reservation_time(group)?.is_none()
            {
                raise(group, group, time)?;
            }
            raise(group, request.reservation_key, deadline)?;
        }
        Ok(Ok(()))
    }

    fn reservation_time(&self, ledger: Key, reservation: Key) -> Result<Option<i64>> {
        let mut statement = self.conn.prepare_cached(sql::RESERVATION)?;
        Ok(statement.query_row([ledger.as_bytes(), reservation.as_bytes()], |row| row.get(0)).optional()?)
    }

    fn latest_reservation_time(&self, ledger: Key) -> Result<Option<i64>> {
        Ok(self.conn.prepare_cached(sql::LATEST_RESERVATION)?.query_row([ledger.as_bytes()], |row| row.get(0))?)
    }

    /// Returns when the cap has capacity again, or `None` if it is not full.
    fn check_cap_full(&self, now: UnixMs, cap: &CapLimit) -> Result<Option<CapFull>> {
        let (ledger, window_start) = (cap.ledger_key.as_bytes().as_slice(), now.minus(cap.window).0);
        let offset = i64::from(cap.limit) - 1;
        let nth_latest_send_time = |until: i64| -> Result<Option<i64>> {
            let mut statement = self.conn.prepare_cached(sql::NTH_LATEST_RESERVATION)?;
            Ok(statement.query_row(params![ledger, window_start, until, offset], |row| row.get(0)).optional()?)
        };
        let Some(latest_send_time) = nth_latest_send_time(i64::MAX)? else { return Ok(None) };
        let available_at = rows::timestamp(latest_send_time).plus(cap.window);
        if nth_latest_send_time(now.0)?.is_some() {
            return Ok(Some(CapFull { available_at, in_flight_until: None }));
        }
        let first_in_flight_deadline: Option<i64> = self
            .conn
            .prepare_cached(sql::FIRST_IN_FLIGHT_RESERVATION)?
            .query_row(params![ledger, now.0], |row| row.get(0))
            .optional()?;
        Ok(Some(CapFull { available_at, in_flight_until: first_in_flight_deadline.map(rows::timestamp) }))
    }

    /// # Errors
    /// As [`SqliteCore::reserve_caps`].
    pub fn end_reservations(&mut self, now: UnixMs, batch: &[EndReservationRequest]) -> Result<()> {
        for request in batch {
            for cap in &request.limits {
                self.end_reservation(now, cap, request.reservation_key, request.outcome)?;
            }
        }
        Ok(())
    }

    fn end_reservation(
        &self,
        now: UnixMs,
        cap: &CapLimit,
        reservation: Key,
        outcome: ReservationOutcome,
    ) -> Result<()> {
        let time = (outcome == ReservationOutcome::Committed).then_some(now.0);
        let is_changed = self.lower_reservation(cap.group.unwrap_or(cap.ledger_key), reservation, time)?;
        let Some(group) = cap.group else { return Ok(()) };
        let latest = self.latest_reservation_time(group)?;
        if is_changed {
            self.lower_reservation(cap.ledger_key, group, latest)?;
        }
        if latest.is_some_and(|latest| latest <= now.0) {
            self.conn.prepare_cached(sql::DROP_LEDGER)?.execute([group.as_bytes()])?;
        }
        Ok(())
    }

    /// Lowers a reservation's time, or without a time deletes it. Returns whether that changed it.
    fn lower_reservation(&self, ledger: Key, reservation: Key, time: Option<i64>) -> Result<bool> {
        let ledger = ledger.as_bytes();
        let reservation = reservation.as_bytes();
        let changed_count = match time {
            Some(time) => {
                self.conn.prepare_cached(sql::CONFIRM_RESERVATION)?.execute(params![ledger, reservation, time])?
            }
            None => self.conn.prepare_cached(sql::DROP_RESERVATION)?.execute([ledger, reservation])?,
        };
        Ok(changed_count > 0)
    }

    pub(super) fn delete_expired_reservations(&self, now: UnixMs, limit: u16) -> Result<()> {
        self.conn.prepare_cached(sql::DROP_EXPIRED_RESERVATIONS)?.execute(params![now.0, limit])?;
        Ok(())
    }
}
