//! The cursors of lists.

use belfry_api::request::query::{decode_cursor, encode_cursor};

#[test]
fn cursors_round_trip_and_invalid_ones_are_rejected() {
    for offset in [0, 1, u64::MAX] {
        assert_eq!(decode_cursor(&encode_cursor(offset)), Some(offset));
    }
    for invalid_cursor in ["", "1", "AAAAAAAAAAAAAA", "!", &encode_cursor(7)[1..]] {
        assert_eq!(decode_cursor(invalid_cursor), None, "{invalid_cursor}");
    }
}
