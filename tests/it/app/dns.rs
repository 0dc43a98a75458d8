//! DNS queries, responses and `resolv.conf`.

use std::net::SocketAddr;

use belfry::app::settings::dns::{ServerError, encode_query, parse_resolv_conf, parse_response};

const QUERY: &[u8] = b"\x12\x34\x01\x00\0\x01\0\0\0\0\0\0\x01a\x07example\0\0\x10\0\x01";
/// A CNAME to `b.example`, and its TXT record in two strings.
const RESPONSE: &[u8] = b"\x12\x34\x81\x80\0\x01\0\x02\0\0\0\0\x01A\x07example\0\0\x10\0\x01\
    \xc0\x0c\0\x05\0\x01\0\0\0\x3c\0\x04\x01b\xc0\x0e\
    \x01b\xc0\x0e\0\x10\0\x01\0\0\0\x3c\0\x09\x04one\x1b\x03two";

#[test]
fn only_a_valid_name_is_encoded() {
    assert_eq!(encode_query(0x1234, "a.example").unwrap(), QUERY);
    for name in ["a".repeat(64), "a.".repeat(130) + "a"] {
        assert_eq!(encode_query(1, &name), None, "{name}");
    }
}

#[test]
fn a_record_is_read_behind_a_cname() {
    assert_eq!(parse_response(QUERY, RESPONSE).unwrap(), ["one two"]);
}

#[test]
fn a_cut_or_unrelated_response_is_an_error_and_no_damage_panics() {
    // The id, and the question's first label.
    let identifying_bytes = [0, 1, 13];
    for index in 0..RESPONSE.len() {
        assert!(parse_response(QUERY, &RESPONSE[..index]).is_err(), "cut at {index}");
        for byte in [0, 0x3f, 0xc0, 0xff] {
            let mut damaged = RESPONSE.to_vec();
            damaged[index] = byte;
            let result = parse_response(QUERY, &damaged);
            assert!(result.is_err() || !identifying_bytes.contains(&index), "{byte} at {index}");
        }
    }
}

#[test]
fn a_referral_does_not_mean_that_the_record_is_missing() {
    let mut referral = QUERY.to_vec();
    referral[2] = 0x81;
    assert!(matches!(parse_response(QUERY, &referral), Err(ServerError::NotRecursive)));
}

#[test]
fn the_name_servers_are_read_from_resolv_conf() {
    let text = "# nameserver 192.0.2.9\nsearch example.com\nnameserver\t192.0.2.1 # first\nnameserver ::1\n";
    let servers = Vec::from_iter(parse_resolv_conf(text).iter().map(SocketAddr::to_string));
    assert_eq!(servers, ["192.0.2.1:53", "[::1]:53"]);
}
