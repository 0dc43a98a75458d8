//! Conversions between domain values and SQLite columns.

use belfry_core::stored;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::least_finished_state;
use belfry_domain::{Delivery, DeliveryId, Key, Notification, NotificationId, State, UnixMs, sha256};
use rusqlite::Row;
use rusqlite::types::{FromSql, FromSqlError, FromSqlResult, ValueRef};

use crate::database::Result;
use crate::errors::json_serialize_error;

/// Reinterprets all 64 bits unchanged, because SQLite's integers are signed.
pub const fn signed(value: u64) -> i64 {
    value.cast_signed()
}

pub const fn unsigned(value: i64) -> u64 {
    value.cast_unsigned()
}

/// A derived id, stored as its twelve bytes.
pub struct IdBytes(pub Key);

impl FromSql for IdBytes {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        let bytes = value.as_blob()?.try_into().map_err(|_| FromSqlError::InvalidType)?;
        Ok(Self(Key::from_bytes(bytes)))
    }
}

pub const fn delivery_key(id: &DeliveryId) -> &[u8] {
    id.0.as_bytes()
}

pub const fn notification_key(id: &NotificationId) -> &[u8] {
    id.0.as_bytes()
}

/// A delivery state, stored by name.
pub struct StateColumn(pub StateName);

impl FromSql for StateColumn {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        value.as_str()?.parse().map(Self).map_err(|_| FromSqlError::InvalidType)
    }
}

/// A fingerprint, stored as bytes if it is the usual hex string and as text otherwise.
pub struct FingerprintColumn(pub String);

impl FromSql for FingerprintColumn {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        match value {
            ValueRef::Blob(bytes) => Ok(Self(belfry_domain::hex(bytes))),
            other => other.as_str().map(|text| Self(text.to_owned())),
        }
    }
}

impl rusqlite::ToSql for FingerprintColumn {
    fn to_sql(&self, parameter: rusqlite::types::Assign<'_>) -> rusqlite::Result<()> {
        match belfry_domain::decode_hex::<Vec<u8>>(&self.0).filter(|bytes| !bytes.is_empty()) {
            Some(bytes) => parameter.assign_transient_blob(bytes),
            None => parameter.assign_transient_text(&self.0),
        }
    }
}

/// Returns the index key for an address or recipient hash: its first eight bytes. Equal hashes have equal keys; the
/// full hash is compared in the record.
pub fn address_key(hash: &str) -> i64 {
    let prefix = hash.get(..16).and_then(belfry_domain::decode_hex).unwrap_or_else(|| hash.as_bytes().to_vec());
    let mut key = [0; 8];
    key.iter_mut().zip(prefix).for_each(|(key_byte, prefix_byte)| *key_byte = prefix_byte);
    i64::from_be_bytes(key)
}

/// Returns the index key for an external id. Equal ids have equal keys; the full id is compared in the record.
pub fn external_id_key(id: &str) -> i64 {
    let digest = sha256(id);
    i64::from_be_bytes(std::array::from_fn(|index| digest[index]))
}

/// A delivery as stored in its row: the JSON body, and the columns that override it. Claiming a delivery and marking it
/// as attempted update only the columns.
pub struct RawDelivery {
    pub state: StateName,
    pub rev: u64,
    pub fence: u64,
    pub attempted: bool,
    body: String,
}

impl RawDelivery {
    /// Reads a row that begins with the columns `state, rev, fence, spent, body`. `spent` is the attempted mark.
    pub fn from_row(row: &Row<'_>) -> rusqlite::Result<Self> {
        Self::from_row_at(row, 0)
    }

    /// Reads the same columns starting at index `first_column`.
    pub fn from_row_at(row: &Row<'_>, first_column: usize) -> rusqlite::Result<Self> {
        Ok(Self {
            state: row.get::<_, StateColumn>(first_column)?.0,
            rev: unsigned(row.get(first_column + 1)?),
            fence: unsigned(row.get(first_column + 2)?),
            attempted: row.get(first_column + 3)?,
            body: row.get(first_column + 4)?,
        })
    }

    /// # Errors
    /// [`crate::errors::DbError::Corrupt`] if the body is not a valid delivery.
    pub fn decode(&self) -> Result<Delivery> {
        let mut delivery: Delivery = from_json("a delivery", &self.body)?;
        delivery.rev = self.rev;
        delivery.marked_attempted = self.attempted;
        if self.state == StateName::Sending {
            delivery.state = State::Sending { fence: self.fence };
        }
        Ok(delivery)
    }
}

/// Decodes the delivery in a row that begins with `state, rev, fence, spent, body`.
pub fn decode_delivery(row: &Row<'_>) -> Result<Delivery> {
    RawDelivery::from_row(row)?.decode()
}

pub fn parse_notification(body: &str) -> Result<Notification> {
    from_json("a notification", body)
}

pub fn from_json<T: serde::Serialize + serde::de::DeserializeOwned>(what: &'static str, body: &str) -> Result<T> {
    Ok(stored::decode(what, body.as_bytes())?)
}

pub fn to_json(value: &impl serde::Serialize) -> Result<String> {
    serde_json::to_string(value).map_err(json_serialize_error)
}

pub fn lease_ms(delivery: &Delivery) -> i64 {
    bounded_ms(u64::try_from(delivery.lease.as_millis()).unwrap_or(u64::MAX))
}

/// The column values derived from a delivery and stored alongside its body.
pub struct DeliveryColumns {
    pub state: StateName,
    /// Whether the delivery is isolated: it must be claimed in a batch of its own.
    pub alone: bool,
    pub due_at: Option<i64>,
    pub ended_at: Option<i64>,
    pub receipt_until: Option<i64>,
}

impl DeliveryColumns {
    pub fn from_delivery(delivery: &Delivery) -> Self {
        let awaits_receipt = matches!(delivery.state, State::Accepted) && !delivery.has_ended();
        Self {
            state: delivery.state.name(),
            alone: delivery.must_run_alone(),
            due_at: delivery.state.is_waiting().then_some(delivery.due_at.0),
            ended_at: delivery.ended_at.map(|at| at.0),
            receipt_until: delivery.receipt_until.filter(|_| awaits_receipt).map(|at| at.0),
        }
    }
}

/// The combined state of all deliveries of a notification.
pub struct Rollup {
    pub state: StateName,
    /// Set once all deliveries have ended.
    pub ended_at: Option<i64>,
    /// Whether a delivery is failed or parked, so that the content is retained while an operator may want to redrive
    /// it.
    pub retain_for_redrive: bool,
}

impl Rollup {
    /// Combines each delivery's state and end time.
    pub fn from_states(states: &[(StateName, Option<i64>)]) -> Self {
        let end_times: Option<Vec<i64>> = states.iter().map(|(_, ended_at)| *ended_at).collect();
        Self {
            state: least_finished_state(states.iter().map(|(state, _)| *state)),
            ended_at: end_times.and_then(|times| times.into_iter().max()),
            retain_for_redrive: states.iter().any(|(state, _)| matches!(state, StateName::Failed | StateName::Parked)),
        }
    }
}

/// Clamps milliseconds so that adding them to a timestamp cannot overflow, which SQLite would turn into a float.
pub fn bounded_ms(ms: u64) -> i64 {
    const MAX_MS: i64 = 1 << 53;
    i64::try_from(ms).map_or(MAX_MS, |ms| ms.min(MAX_MS))
}

/// Converts a column value to a timestamp.
pub const fn timestamp(ms: i64) -> UnixMs {
    UnixMs(ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fingerprint_column_round_trips_hex_and_other_text() {
        let conn = rusqlite::Connection::open_in_memory().unwrap();
        for text in ["00ff", &"ab".repeat(32), "", "f", "FF", "zz", "é"] {
            let decoded: FingerprintColumn =
                conn.query_row("SELECT ?1", [FingerprintColumn(text.into())], |row| row.get(0)).unwrap();
            assert_eq!(decoded.0, text);
        }
    }

    #[test]
    fn address_key_depends_only_on_the_hash_prefix() {
        assert_eq!(address_key(&"0f".repeat(32)), 0x0f0f_0f0f_0f0f_0f0f);
        assert_eq!(address_key("0f0f0f0f0f0f0f0fxyz"), 0x0f0f_0f0f_0f0f_0f0f);
        assert_ne!(address_key("ann"), address_key("bob"));
        assert_eq!(address_key(""), 0);
        assert_eq!(address_key("ééééééééé"), address_key("ééééééééé"));
    }
}
