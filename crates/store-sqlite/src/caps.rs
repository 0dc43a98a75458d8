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
                    self.release_reservation(&reserved_cap.ledger_key, &request.reservation_key)?;
                }
                return Ok(ReserveResult::Full { index, full: cap_full, now });
            }
        }
        Ok(ReserveResult::Reserved)
    }

    fn reserve_cap(&self, now: UnixMs, cap: &CapLimit, request: &ReserveRequest) -> Result<Result<(), CapFull>> {
        let (ledger, reservation) =
            (cap.ledger_key.as_bytes().as_slice(), request.reservation_key.as_bytes().as_slice());
        let (window_ms, window_start) = (duration_ms(cap.window), now.minus(cap.window).0);
        let existing_send_time: Option<i64> = self
            .conn
            .prepare_cached(sql::RESERVATION)?
            .query_row(params![ledger, reservation], |row| row.get(0))
            .optional()?;
        let send_time_in_window = existing_send_time.filter(|latest_send_time| *latest_send_time > window_start);
        if send_time_in_window.is_none()
            && let Some(cap_full) = self.check_cap_full(now, cap)?
        {
            return Ok(Err(cap_full));
        }
        let latest_send_time = now.plus(request.max_duration).0.max(send_time_in_window.unwrap_or(i64::MIN));
        let row = params![ledger, reservation, latest_send_time, latest_send_time.saturating_add(window_ms)];
        self.conn.prepare_cached(sql::PUT_RESERVATION)?.execute(row)?;
        Ok(Ok(()))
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
            for ledger in &request.ledger_keys {
                match request.outcome {
                    ReservationOutcome::Committed => {
                        let row =
                            params![ledger.as_bytes().as_slice(), request.reservation_key.as_bytes().as_slice(), now.0];
                        self.conn.prepare_cached(sql::CONFIRM_RESERVATION)?.execute(row)?;
                    }
                    ReservationOutcome::Released => self.release_reservation(ledger, &request.reservation_key)?,
                }
            }
        }
        Ok(())
    }

    fn release_reservation(&self, ledger: &Key, reservation: &Key) -> Result<()> {
        let args = params![ledger.as_bytes().as_slice(), reservation.as_bytes().as_slice()];
        self.conn.prepare_cached(sql::DROP_RESERVATION)?.execute(args)?;
        Ok(())
    }

    pub(super) fn delete_expired_reservations(&self, now: UnixMs, limit: u16) -> Result<()> {
        self.conn.prepare_cached(sql::DROP_EXPIRED_RESERVATIONS)?.execute(params![now.0, limit])?;
        Ok(())
    }
}
