//! What an email carries beside its tracking mark, so that a complaint, an unsubscribe or a hard bounce can be applied
//! after the delivery's record has expired. It is encrypted, because the recipient can read the headers.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use belfry_domain::notification::is_guest;
use belfry_domain::{Delivery, DeliveryId, Notification};

use super::links::{SealingKey, open_token};
use super::secret::Secret;
use crate::policy::retained::RetainedOptOuts;
use crate::ports::deliveries::Owner;
use crate::ports::preferences::RecipientRef;

/// Who sent an email, and to whom.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MailOrigin {
    pub owner: Owner,
    pub category: String,
    pub brand: Option<String>,
    pub address_hash: String,
    /// The recipient's [hash](RetainedOptOuts::person_hash). `None` for a guest, a Cc or a Bcc.
    pub person: Option<String>,
}

impl MailOrigin {
    #[must_use]
    pub fn new(secret: &Secret, notification: &Notification, delivery: &Delivery, send: u32) -> Self {
        let owner = Owner::from_notification(notification);
        let recipient = delivery.recipient_id(notification).filter(|id| !is_guest(id));
        let recipient = recipient.map(|id| RecipientRef { owner: owner.clone(), recipient: id.to_owned() });
        Self {
            owner,
            category: notification.category().to_owned(),
            brand: notification.brand.clone(),
            address_hash: delivery.address_of_send(send).0.to_owned(),
            person: recipient.map(|recipient| RetainedOptOuts::person_hash(secret, &recipient)),
        }
    }

    /// Returns the same text on every attempt. It opens only together with the mark of this send.
    #[must_use]
    pub fn seal(&self, secret: &Secret, delivery: DeliveryId, send: u32) -> String {
        let Owner { tenant, environment } = &self.owner;
        let fields =
            serde_json::json!([tenant, environment, self.category, self.brand, self.address_hash, self.person]);
        URL_SAFE_NO_PAD.encode(sealing_key(secret, delivery, send).seal_bytes(fields.to_string().into_bytes()))
    }

    #[must_use]
    pub fn open(secret: &Secret, delivery: DeliveryId, send: u32, sealed: &str) -> Option<Self> {
        let fields = open_token([&sealing_key(secret, delivery, send)], sealed)?;
        let (tenant, environment, category, brand, address_hash, person) = serde_json::from_slice(&fields).ok()?;
        Some(Self { owner: Owner { tenant, environment }, category, brand, address_hash, person })
    }
}

/// Derived from the installation's secret, which no key rotation changes.
fn sealing_key(secret: &Secret, delivery: DeliveryId, send: u32) -> SealingKey {
    SealingKey::new(&secret.hash(&[b"mail origin", delivery.0.as_bytes(), &send.to_be_bytes()]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_opens_only_for_its_own_send_and_installation() {
        let secret = Secret::new(&[7; 32]);
        let delivery = "dlv_0123456789abcdef01234567".parse().unwrap();
        let origin = MailOrigin {
            owner: Owner { tenant: "acme".into(), environment: "live".into() },
            category: "news".into(),
            brand: None,
            address_hash: "ab".repeat(16),
            person: Some("cd".repeat(16)),
        };
        let sealed = origin.seal(&secret, delivery, 1);
        // Emails that were sent with this text must stay readable.
        let golden = "qND5x4LFaqoj9APOiPMKwX6t0U_SIehN1fcdH2VhTdb7hXWijdqdvsf1wWbrspcHT6sgjNzin_KXkpXBx2aLVEXGvqrSLv\
            Iz4TESRAscM2E0RMqSBv1DcHnVH_rg_E7F2up5xvuBaN6xspNH3pQuCLQhNNTHkHuSxBWlcQaDM_ro";
        assert_eq!(sealed, golden);
        assert_eq!(MailOrigin::open(&secret, delivery, 1, &sealed), Some(origin));
        assert_eq!(MailOrigin::open(&secret, delivery, 2, &sealed), None);
        assert_eq!(MailOrigin::open(&Secret::new(&[8; 32]), delivery, 1, &sealed), None);
        assert_eq!(MailOrigin::open(&secret, delivery, 1, &sealed[..72]), None);
    }
}
