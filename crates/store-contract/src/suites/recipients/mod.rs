//! Contract tests for [`belfry_core::ports::recipients::RecipientStore`].

mod dead_tokens;
mod devices;
mod invalidation;
mod model;
mod pages;
mod profiles;
mod sequences;

use belfry_core::message::Address;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{DeadToken, Device, Profile, Recipient, RecipientStore};
use belfry_domain::UnixMs;

use crate::fixture::acme;
use crate::harness::Harness;
use crate::samples::{device, device_ref, device_token, token_report};

pub(crate) fn other_owner() -> Owner {
    Owner { tenant: "other".into(), ..acme() }
}

fn profile(email: &str) -> Profile {
    let email = belfry_core::message::Mailbox { name: Some("Ann".into()), email: Address(email.into()) };
    Profile {
        email: Some(email),
        phone: Some(Address("+46701234567".into())),
        locale: Some("sv".into()),
        time_zone: Some("Europe/Stockholm".into()),
        attributes: [("plan".to_owned(), "\u{1f514} \"pro\"".to_owned())].into(),
        ..Profile::default()
    }
}

/// Short wrappers of the store operations. The owner is `acme` unless one is given.
impl Harness {
    async fn device(&self, recipient: &str, id: &str) -> Option<Device> {
        RecipientStore::get_device(&*self.store, &acme(), &device_ref(recipient, id)).await.unwrap()
    }

    async fn recipient(&self, recipient: &str) -> Option<Recipient> {
        RecipientStore::get_recipient(&*self.store, &acme(), recipient).await.unwrap()
    }

    async fn invalidate_token(&self, report: &DeadToken) -> bool {
        RecipientStore::invalidate_token(&*self.store, &acme(), report).await.unwrap()
    }
}

/// Reads all dead token reports in pages of `limit`.
async fn all_dead_tokens(h: &Harness, owner: &Owner, since: UnixMs, limit: u16) -> Vec<DeadToken> {
    let (mut reports, mut cursor) = (Vec::new(), None::<String>);
    loop {
        let page = h.store.list_dead_tokens(owner, since, cursor.as_deref(), limit).await.unwrap();
        assert!(page.tokens.len() <= usize::from(limit));
        reports.extend(page.tokens);
        match page.next_cursor {
            Some(next) => cursor = Some(next),
            None => return reports,
        }
    }
}
