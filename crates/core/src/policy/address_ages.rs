//! Which of a recipient's addresses and devices they already had at some time. A workflow's sensitive step uses no
//! others, because whoever takes over an account adds their own.

use belfry_domain::UnixMs;

use crate::ports::recipients::{Device, Profile, Recipient};

// The keys in `Profile::written_at`. An address without one is as old as its profile, and a profile without one is
// older than every trigger.
const CREATED: &str = "+";
const EMAIL_ADDED: &str = "+email";
const PHONE_ADDED: &str = "+phone";

impl Profile {
    /// Call this on the profile that replaces `old`.
    pub fn note_address_ages(&mut self, old: &Self, now: UnixMs) {
        if *old == Self::default() && *self != Self::default() {
            self.written_at.insert(CREATED.to_owned(), now);
            return;
        }
        let email = |profile: &Self| profile.email.as_ref().map(|mailbox| mailbox.email.0.to_lowercase());
        let changes =
            [(CREATED, false), (EMAIL_ADDED, email(self) != email(old)), (PHONE_ADDED, self.phone != old.phone)];
        for (key, has_changed) in changes {
            let at = has_changed.then_some(now).max(old.written_at.get(key).copied());
            self.written_at.extend(at.map(|at| (key.to_owned(), at)));
        }
    }

    fn is_added_after(&self, key: &str, at: UnixMs) -> bool {
        self.written_at.get(key).is_some_and(|added_at| *added_at > at)
    }

    /// Returns when the profile was created, if it has or has had an address.
    #[must_use]
    pub fn owned_since(&self) -> Option<UnixMs> {
        let has_changed_address = [EMAIL_ADDED, PHONE_ADDED].iter().any(|key| self.written_at.contains_key(*key));
        self.written_at.get(CREATED).copied().filter(|_| self.has_address() || has_changed_address)
    }

    #[must_use]
    pub fn existed_at(&self, at: UnixMs) -> bool {
        *self != Self::default() && !self.is_added_after(CREATED, at)
    }
}

impl Recipient {
    /// Removes the addresses that were added after `at`, unless there was no profile then. Returns whether there were
    /// any.
    pub fn remove_addresses_added_after(&mut self, at: UnixMs) -> bool {
        let profile = &mut self.profile;
        let [has_later_email, has_later_phone] =
            [EMAIL_ADDED, PHONE_ADDED].map(|key| profile.existed_at(at) && profile.is_added_after(key, at));
        profile.email.take_if(|_| has_later_email);
        profile.phone.take_if(|_| has_later_phone);
        has_later_email || has_later_phone
    }

    /// Many recipients have devices and never a profile.
    #[must_use]
    pub fn was_known_at(&self, at: UnixMs) -> bool {
        self.profile.existed_at(at) || self.devices.iter().any(|device| !device.is_added_after(at))
    }

    /// Removes the devices that were added after `at`, unless the recipient was unknown then. Returns whether there
    /// were any.
    pub fn remove_devices_added_after(&mut self, at: UnixMs) -> bool {
        let was_known = self.was_known_at(at);
        self.devices.extract_if(.., |device| was_known && device.is_added_after(at)).count() > 0
    }
}

impl Device {
    fn is_added_after(&self, at: UnixMs) -> bool {
        self.added_at.unwrap_or(self.registered_at) > at
    }
}
