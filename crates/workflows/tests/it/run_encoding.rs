//! The stored form of a run.

use belfry_core::records::Record as _;
use belfry_domain::workflow::{RunState, TriggerId};
use belfry_domain::{Key, UnixMs};
use belfry_workflows::runs::Run;

#[test]
fn every_recipient_id_is_read_back_as_it_was_written() {
    let stored_length = |recipient: &str| {
        let run = Run {
            trigger: TriggerId(Key::from_bytes([1; 12])),
            recipient: recipient.to_owned(),
            items: Vec::new(),
            state: RunState::new(UnixMs(5)),
            updated_at: UnixMs(5),
            woken_at: None,
            is_bulk: true,
            is_discarded: false,
            is_recoverable: false,
        };
        let bytes = run.encode();
        assert_eq!(Run::decode(&bytes).unwrap().recipient, recipient);
        bytes.len()
    };
    let packed_length = stored_length("00f1b2c3-9d4e-4f60-8a7b-0123456789ab");
    assert_eq!(packed_length, stored_length("sixteen-letters!"));
    for non_canonical_id in
        ["00F1B2C3-9D4E-4F60-8A7B-0123456789AB", "00f1b2c39-d4e-4f60-8a7b-0123456789ab", &"a".repeat(36)]
    {
        assert_eq!(stored_length(non_canonical_id), packed_length + 20, "{non_canonical_id}");
    }
}
