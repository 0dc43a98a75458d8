//! Crypto-shredding for actors. Other people's notifications hold an actor only as ciphertext under that actor's own
//! key, so deleting the key erases every copy, wherever it has moved (see
//! `docs/decisions/people.md#actors-are-erased-by-deleting-a-key`).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::links::SealingKey;
use super::vault::{Document, Vault};
use crate::person::Person;
use crate::ports::clock::Rng;
use crate::ports::deliveries::Owner;
use crate::records::Result;
use crate::stored;

/// An actor as a trigger captured them. The default is an erased actor.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FrozenActor {
    /// Absent in a stored notification; [`Vault::open_actors`] restores it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub person: Option<Person>,
    /// The [`Owner::actor_key`] and the ciphertext of `person`.
    #[serde(skip_serializing_if = "Option::is_none")]
    sealed: Option<(Key, String)>,
}

impl FrozenActor {
    /// Returns the [`Owner::actor_key`], once the actor is sealed.
    #[must_use]
    pub fn key(&self) -> Option<Key> {
        self.sealed.as_ref().map(|(key, _)| *key)
    }

    #[must_use]
    pub fn stored_bytes(&self) -> usize {
        self.sealed.as_ref().map_or(0, |(_, ciphertext)| ciphertext.len())
    }
}

impl From<Person> for FrozenActor {
    fn from(person: Person) -> Self {
        Self { person: Some(person), sealed: None }
    }
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct ActorSecret([u64; 4]);

impl ActorSecret {
    fn to_key(self) -> SealingKey {
        SealingKey::new(self.0.map(u64::to_be_bytes).as_flattened())
    }
}

impl Document for ActorSecret {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl Owner {
    /// Names the document with an actor's secret. It also withdraws the inbox messages that show them.
    #[must_use]
    pub fn actor_key(&self, id: &str) -> Key {
        self.document_key("actor", &[id])
    }
}

impl Vault {
    /// Adds the ciphertext to an actor, and stores their secret if this is its first use.
    pub async fn seal_actor(&self, owner: &Owner, actor: &mut FrozenActor, rng: &dyn Rng) -> Result<()> {
        let Some(person) = &actor.person else { return Ok(()) };
        let key = owner.actor_key(&person.id);
        let secret = match self.get::<ActorSecret>(key).await? {
            Some(secret) => secret,
            None => {
                let candidate = ActorSecret(std::array::from_fn(|_| rng.next_u64()));
                self.update(key.into(), |secret| *secret.get_or_insert(candidate)).await?
            }
        };
        let ciphertext = secret.to_key().seal_bytes(serde_json::to_vec(person).unwrap_or_default());
        actor.sealed = Some((key, URL_SAFE_NO_PAD.encode(ciphertext)));
        Ok(())
    }

    /// Decrypts the actors in one read. Returns whether any has been erased since it was sealed.
    pub async fn open_actors(&self, actors: &mut [FrozenActor]) -> Result<bool> {
        let keys: Vec<Key> = actors.iter().filter_map(FrozenActor::key).collect();
        if keys.is_empty() {
            return Ok(false);
        }
        let mut secrets = self.get_all::<ActorSecret>(keys).await?.into_iter();
        let mut has_erased = false;
        for actor in actors {
            let Some((_, encoded)) = &actor.sealed else { continue };
            let ciphertext = URL_SAFE_NO_PAD.decode(encoded).unwrap_or_default();
            let json = secrets.next().flatten().and_then(|secret| secret.to_key().open_bytes(&ciphertext));
            actor.person = json.map(|json| stored::decode("an actor", &json)).transpose()?;
            has_erased |= actor.person.is_none();
        }
        Ok(has_erased)
    }
}
