//! Inbox size limits and duplicate handling.

use belfry_domain::inbox::{Inbox, MessageState};
use belfry_domain::{DeliveryId, Key, UnixMs};

fn message_id(index: u8) -> Key {
    Key::from_bytes([index; 12])
}

fn add_message(inbox: &mut Inbox, index: u8) -> Option<Key> {
    inbox.add(message_id(index), DeliveryId(message_id(index)), UnixMs(100), UnixMs(0))
}

#[test]
fn a_duplicate_does_not_mark_a_message_unread() {
    let mut inbox = Inbox::default();
    add_message(&mut inbox, 1);
    inbox.set_state(&[message_id(1)], MessageState::Read, UnixMs(0));
    let before = inbox.clone();
    add_message(&mut inbox, 1);
    inbox.set_state(&[message_id(1)], MessageState::Read, UnixMs(9));
    assert_eq!(inbox, before);
}

#[test]
fn read_messages_are_evicted_first_and_expired_ones_are_not_counted() {
    let mut inbox = Inbox::default();
    assert!((0..200).all(|index| add_message(&mut inbox, index).is_none()));
    inbox.set_state(&[message_id(7)], MessageState::Read, UnixMs(0));
    assert_eq!([200, 201].map(|index| add_message(&mut inbox, index)), [Some(message_id(7)), Some(message_id(0))]);
    assert_eq!([99, 100].map(|at| inbox.unread_count(UnixMs(at))), [200, 0]);
}
