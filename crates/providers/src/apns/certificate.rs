//! Extracts the expiry time and the allowed apps from the APNs client certificate.
//!
//! A field that cannot be parsed is treated as absent. The certificate is not verified; Apple does that.

use belfry_domain::UnixMs;
use jiff::Timestamp;
use x509_cert::Certificate;
use x509_cert::der::asn1::{AnyRef, ObjectIdentifier};
use x509_cert::der::{Decode as _, Tag, Tagged as _};
use x509_cert::ext::Extension;
use x509_cert::time::Time;

/// The subject's `userId` attribute (RFC 4519 2.39), which holds the app's bundle id.
const USER_ID_OID: ObjectIdentifier = ObjectIdentifier::new_unwrap("0.9.2342.19200300.100.1.1");
/// Apple's extension that lists all topics.
const TOPICS_OID: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113635.100.6.3.6");

#[derive(Debug, PartialEq, Eq)]
pub(super) struct ApnsCertificate {
    /// `None` if the certificate never expires.
    pub expires_at: Option<UnixMs>,
    /// The apps' bundle ids, including Apple's suffixes (`.voip`). Empty if the certificate lists none.
    topics: Vec<String>,
}

impl ApnsCertificate {
    /// Parses a DER certificate. Returns `None` if the bytes are not a certificate.
    pub fn from_der(der: &[u8]) -> Option<Self> {
        let certificate = Certificate::from_der(der).ok()?;
        let certificate = certificate.tbs_certificate();
        let user_ids = certificate.subject().iter().filter(|attribute| attribute.oid == USER_ID_OID);
        let mut topics: Vec<String> =
            user_ids.filter_map(|attribute| parse_bundle_id(attribute.value.value())).collect();
        topics.extend(certificate.extensions().and_then(|extensions| find_topics(extensions)).unwrap_or_default());
        Some(Self { expires_at: to_expiry(certificate.validity().not_after), topics })
    }

    /// Returns the app the certificate was issued for, if the certificate does not cover `topic`.
    pub fn mismatched_app(&self, topic: &str) -> Option<&str> {
        let covers_topic = |certified_topic: &String| {
            certified_topic.strip_prefix(topic).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        if self.topics.iter().any(covers_topic) { None } else { self.topics.first().map(String::as_str) }
    }
}

/// Returns `None` for the last second of 9999, which means "no expiry" (RFC 5280 4.1.2.5).
fn to_expiry(time: Time) -> Option<UnixMs> {
    let millis = i64::try_from(time.to_unix_duration().as_millis()).ok()?;
    // jiff's range ends before that second, and a time outside its range could not be displayed.
    Timestamp::from_millisecond(millis).is_ok().then_some(UnixMs(millis))
}

fn find_topics(extensions: &[Extension]) -> Option<Vec<String>> {
    let extension = extensions.iter().find(|extension| extension.extn_id == TOPICS_OID)?;
    let parts = Vec::<AnyRef<'_>>::from_der(extension.extn_value.as_bytes()).ok()?;
    // Each topic name is followed by a sequence that describes its type.
    let names = parts.into_iter().filter(|part| part.tag() == Tag::Utf8String);
    Some(names.filter_map(|name| parse_bundle_id(name.value())).collect())
}

/// Returns the bytes as a string only if they look like a bundle id, so that other content is never displayed.
fn parse_bundle_id(bytes: &[u8]) -> Option<String> {
    let is_valid = bytes.len() <= 255 && bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(byte));
    (is_valid && !bytes.is_empty()).then(|| String::from_utf8_lossy(bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, CustomExtension, DnType, KeyPair, date_time_ymd};

    use super::*;

    const SEQUENCE: u8 = 0x30;
    const UTF8_STRING: u8 = 0x0c;
    const UTC_TIME: u8 = 0x17;
    const GENERALIZED_TIME: u8 = 0x18;
    const START_OF_2031: UnixMs = UnixMs(1_924_992_000_000);

    fn generate_der(customize: impl FnOnce(&mut CertificateParams)) -> Vec<u8> {
        let mut params = CertificateParams::new(["client.test".to_owned()]).unwrap();
        params.not_after = date_time_ymd(2031, 1, 1);
        customize(&mut params);
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().to_vec()
    }

    fn set_bundle_id(params: &mut CertificateParams, app: &str) {
        let user_id = DnType::CustomDnType(vec![0, 9, 2342, 19_200_300, 100, 1, 1]);
        params.distinguished_name.push(user_id, app);
    }

    #[test]
    fn expiry_and_topics_are_parsed() {
        let without_topics = ApnsCertificate::from_der(&generate_der(|_| {})).unwrap();
        assert_eq!(without_topics, ApnsCertificate { expires_at: Some(START_OF_2031), topics: Vec::new() });
        // Years after 2049 are encoded with four digits (RFC 5280 4.1.2.5).
        let after_2049 = generate_der(|params| params.not_after = date_time_ymd(2050, 1, 1));
        assert_eq!(ApnsCertificate::from_der(&after_2049).unwrap().expires_at, Some(UnixMs(2_524_608_000_000)));
        let single_app =
            ApnsCertificate::from_der(&generate_der(|params| set_bundle_id(params, "com.example.shop"))).unwrap();
        assert_eq!(single_app.topics, ["com.example.shop"]);
        let encode_name = |name: &str| [&[UTF8_STRING, u8::try_from(name.len()).unwrap()], name.as_bytes()].concat();
        let encode_kind =
            |kind: &str| [&[SEQUENCE, u8::try_from(kind.len() + 2).unwrap()][..], &encode_name(kind)].concat();
        let topics_der =
            [encode_name("com.a"), encode_kind("app"), encode_name("com.a.voip"), encode_kind("voip")].concat();
        let topics_der = [&[SEQUENCE, u8::try_from(topics_der.len()).unwrap()][..], &topics_der].concat();
        let extension = CustomExtension::from_oid_content(&[1, 2, 840, 113_635, 100, 6, 3, 6], topics_der);
        let multi_topic =
            ApnsCertificate::from_der(&generate_der(|params| params.custom_extensions.push(extension))).unwrap();
        assert_eq!(multi_topic.topics, ["com.a", "com.a.voip"]);
    }

    #[test]
    fn certificate_for_another_app_is_detected() {
        let with_topics = |topics: &[&str]| ApnsCertificate {
            expires_at: None,
            topics: topics.iter().map(|name| (*name).into()).collect(),
        };
        for (topics, topic, expected) in [
            (&[][..], "com.example.shop", None),
            (&["com.example.shop"], "com.example.shop", None),
            (&["com.example.shop.voip"], "com.example.shop", None),
            (&["com.example.shop"], "com.example.sho", Some("com.example.shop")),
            (&["com.example.shop"], "com.example.shop.voip", Some("com.example.shop")),
            (&["com.example.shop", "com.example.shop.voip"], "com.other", Some("com.example.shop")),
        ] {
            assert_eq!(with_topics(topics).mismatched_app(topic), expected, "{topics:?} {topic}");
        }
    }

    #[test]
    fn der_times_are_parsed() {
        for (tag, text, expected) in [
            (UTC_TIME, "310101000000Z", Some(START_OF_2031)),
            // The year `50` means 1950, not 2050, and times before 1970 cannot be parsed.
            (UTC_TIME, "500101000000Z", None),
            (GENERALIZED_TIME, "20310101000000Z", Some(START_OF_2031)),
            (GENERALIZED_TIME, "20310101000001Z", Some(UnixMs(START_OF_2031.0 + 1000))),
            // The value that means "no expiry" (RFC 5280 4.1.2.5).
            (GENERALIZED_TIME, "99991231235959Z", None),
            (UTC_TIME, "20310101000000Z", None),
            (UTC_TIME, "311301000000Z", None),
            (UTC_TIME, "310101000000", None),
            (UTC_TIME, "3101010000+1Z", None),
            (UTC_TIME, "Z", None),
            (UTF8_STRING, "310101000000Z", None),
        ] {
            let der = [&[tag, u8::try_from(text.len()).unwrap()], text.as_bytes()].concat();
            assert_eq!(Time::from_der(&der).ok().and_then(to_expiry), expected, "{text}");
        }
    }

    #[test]
    fn truncated_der_is_rejected_and_corrupt_der_does_not_panic() {
        let der = generate_der(|params| set_bundle_id(params, "com.example.shop"));
        for end in 0..der.len() {
            assert_eq!(ApnsCertificate::from_der(&der[..end]), None, "{end}");
        }
        for index in 0..der.len() {
            for byte in [0x00, 0x7f, 0x80, 0x81, 0x84, 0xff] {
                let mut corrupt_der = der.clone();
                corrupt_der[index] = byte;
                // Any result is acceptable as long as parsing does not panic.
                drop(ApnsCertificate::from_der(&corrupt_der));
            }
        }
    }
}
