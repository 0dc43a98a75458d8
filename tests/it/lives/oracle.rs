//! What the people in a life have done, and what may and must therefore reach them. It uses none of Belfry's code.

use super::life::{Channel, Class, Person, Reaction, Way};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    SentOnce,
    /// A message arrives unless something in its person's life stops it.
    NothingIsLost,
    BlockedGetsNothing,
    UnsubscribeHolds,
    ComplaintAndBounceHold,
    StopHolds,
    /// A message does not go to an address that its person has given up.
    RightAddress,
    SensitiveNeverMoves,
    CodeIsVoidOnceItsAddressLeaves,
    GuestGetsTheirOwn,
    ErasureCoversThePerson,
    ErasureCoversNobodyElse,
    LateWriteIsIgnored,
}

#[derive(Clone, Debug, Default)]
pub struct Profile {
    /// By channel.
    pub addresses: [Option<usize>; 3],
    /// A device can be stored without one.
    pub has_profile: bool,
    pub is_blocked: bool,
    /// How often the person has been deleted or erased.
    pub removal_count: usize,
    /// The classes whose email the person has turned off or unsubscribed from.
    pub refused_classes: Vec<Class>,
}

#[derive(Clone, Debug, Default)]
pub struct Facts {
    pub people: [Profile; 2],
    /// Every unsubscribe that was ever made, with its address. It may also stop others there.
    pub unsubscribes: Vec<(Person, usize, Class)>,
    pub complaints: Vec<usize>,
    pub bounces: Vec<usize>,
    pub stops: Vec<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Addressee {
    Person(Person),
    /// The guest's phone number is their own.
    Guest {
        guest: usize,
        email: usize,
        has_phone: bool,
    },
}

/// One channel of a request. Times are indexes into [`Oracle::history`].
#[derive(Clone, Debug)]
pub struct Message {
    pub tag: String,
    pub to: Addressee,
    pub class: Class,
    pub channel: Channel,
    pub way: Way,
    pub requested_at: usize,
    /// When it stopped waiting.
    pub released_at: Option<usize>,
    /// Where it has arrived.
    pub copies: Vec<usize>,
    pub is_erased: bool,
    pub has_expired: bool,
}

#[derive(Default)]
pub struct Oracle {
    /// The facts after each step.
    pub history: Vec<Facts>,
    pub messages: Vec<Message>,
    pub violations: Vec<(Rule, String)>,
}

impl Profile {
    pub const fn is_stored(&self) -> bool {
        self.has_profile || self.addresses[Channel::Push as usize].is_some()
    }

    /// The opt-outs and the block stay with the id.
    pub const fn remove(&mut self) {
        self.addresses = [None; 3];
        self.has_profile = false;
        self.removal_count += 1;
    }
}

impl Facts {
    pub const fn of(&self, person: Person) -> &Profile {
        &self.people[person as usize]
    }

    pub const fn address(&self, person: Person, channel: Channel) -> Option<usize> {
        self.of(person).addresses[channel as usize]
    }

    /// Returns the rule by which everyone's messages to this address are stopped.
    fn address_opt_out(&self, message: &Message, address: usize) -> Option<Rule> {
        let has_complained = self.complaints.contains(&address) && !message.class.is_required();
        match message.channel {
            Channel::Email if has_complained || self.bounces.contains(&address) => Some(Rule::ComplaintAndBounceHold),
            Channel::Sms if self.stops.contains(&address) => Some(Rule::StopHolds),
            _ => None,
        }
    }

    /// Returns the rule that forbids the message at this address.
    fn prohibition(&self, message: &Message, address: usize) -> Option<Rule> {
        match message.to {
            Addressee::Person(person) if self.of(person).is_blocked => Some(Rule::BlockedGetsNothing),
            Addressee::Person(person)
                if message.channel == Channel::Email && self.of(person).refused_classes.contains(&message.class) =>
            {
                Some(Rule::UnsubscribeHolds)
            }
            _ => self.address_opt_out(message, address),
        }
    }

    /// Whether the person has an address at which nothing may stop the message.
    fn allows(&self, message: &Message, person: Person) -> bool {
        self.address(person, message.channel).is_some_and(|address| {
            let is_unsubscribed_by_other = message.channel == Channel::Email
                && self
                    .unsubscribes
                    .iter()
                    .any(|made| made.0 != person && (made.1, made.2) == (address, message.class));
            !is_unsubscribed_by_other && self.prohibition(message, address).is_none()
        })
    }

    pub fn react(&mut self, reaction: Reaction, email: &Message) {
        let address = email.copies[0];
        match (reaction, email.to) {
            (Reaction::Complaint, _) => self.complaints.push(address),
            (Reaction::HardBounce, _) => self.bounces.push(address),
            (Reaction::OwnLink | Reaction::ProviderLink, Addressee::Person(person)) if !email.class.is_required() => {
                self.people[person as usize].refused_classes.push(email.class);
                self.unsubscribes.push((person, address, email.class));
            }
            (Reaction::OwnLink | Reaction::ProviderLink, _) => {}
        }
    }
}

impl Message {
    pub fn waits_for_time(&self) -> bool {
        self.class == Class::Digest || matches!(self.way, Way::SendAt | Way::Schedule | Way::DelayedWorkflow)
    }

    /// Whether it goes to a new address of its person.
    fn follows(&self) -> bool {
        match (self.way, self.class) {
            (Way::Smtp, _) | (_, Class::Code | Class::Security) => false,
            (Way::DelayedWorkflow, _) | (_, Class::Receipt) | (Way::SendAt, Class::Transactional) => true,
            _ => self.channel == Channel::Push,
        }
    }
}

impl Oracle {
    pub fn now(&self) -> &Facts {
        self.history.last().unwrap()
    }

    pub fn require(&mut self, holds: bool, rule: Rule, describe: impl FnOnce() -> String) {
        if !holds {
            self.violations.push((rule, describe()));
        }
    }

    /// Returns the facts from the message's request on. A schedule makes its request when it runs.
    fn facts_since(&self, message: &Message) -> &[Facts] {
        let latest = self.history.len() - 1;
        &self.history[if message.way == Way::Schedule { latest } else { message.requested_at }..]
    }

    /// Whether the person has had this address, and has not been deleted, since the message's request.
    pub fn has_kept(&self, message: &Message, person: Person, address: usize) -> bool {
        self.facts_since(message).iter().all(|facts| facts.address(person, message.channel) == Some(address))
    }

    fn is_right_address(&self, message: &Message, person: Person, address: usize) -> bool {
        let first = &self.facts_since(message)[0];
        let is_original = first.address(person, message.channel) == Some(address);
        let is_current = self.now().address(person, message.channel) == Some(address);
        let was_removed = self.now().of(person).removal_count > first.of(person).removal_count;
        match (message.way, message.class) {
            (Way::DelayedWorkflow, Class::Security) if first.of(person).has_profile => {
                self.has_kept(message, person, address)
            }
            (Way::DelayedWorkflow, _) => is_current,
            (_, Class::Code) => is_original && is_current,
            (_, Class::Security) => is_original && (is_current || message.channel != Channel::Push),
            (Way::Smtp, Class::Receipt) => is_original,
            _ => is_current || is_original && was_removed && message.channel != Channel::Push,
        }
    }

    /// Judges a copy that a provider has received. `is_greeted_as` says whether it has the name of a guest.
    pub fn check_arrival(&mut self, index: usize, address: usize, is_greeted_as: impl Fn(usize) -> bool) {
        let message = self.messages[index].clone();
        let describe = || format!("address {address} got {message:?}");
        self.messages[index].copies.push(address);
        self.require(message.copies.is_empty(), Rule::SentOnce, describe);
        self.require(!message.is_erased, Rule::ErasureCoversThePerson, describe);
        if let Some(rule) = self.now().prohibition(&message, address) {
            self.violations.push((rule, describe()));
        }
        match message.to {
            Addressee::Person(person) => {
                let rule = if message.class.is_sensitive() { Rule::SensitiveNeverMoves } else { Rule::RightAddress };
                self.require(self.is_right_address(&message, person, address), rule, describe);
            }
            Addressee::Guest { guest, email, .. } => {
                let own_address = if message.channel == Channel::Email { email } else { guest_phone(guest) };
                self.require(address == own_address && is_greeted_as(guest), Rule::GuestGetsTheirOwn, describe);
            }
        }
    }

    fn must_arrive(&self, message: &Message) -> bool {
        let since_request = &self.history[message.requested_at..];
        match message.to {
            _ if message.is_erased => false,
            Addressee::Guest { has_phone, .. } if message.channel == Channel::Sms => has_phone,
            Addressee::Guest { email, .. } => self.now().address_opt_out(message, email).is_none(),
            Addressee::Person(person) => {
                let was_removed = self.now().of(person).removal_count > since_request[0].of(person).removal_count;
                let address = self.now().address(person, message.channel);
                !was_removed
                    && since_request.iter().all(|facts| facts.allows(message, person))
                    && (message.follows() || address.is_some_and(|address| self.has_kept(message, person, address)))
            }
        }
    }

    /// Call this when a message no longer waits, and its copies have been judged.
    pub fn check_release(&mut self, index: usize) {
        self.messages[index].released_at = Some(self.history.len() - 1);
        let message = self.messages[index].clone();
        let rule =
            if matches!(message.to, Addressee::Guest { .. }) { Rule::GuestGetsTheirOwn } else { Rule::NothingIsLost };
        self.require(!message.copies.is_empty() || !self.must_arrive(&message), rule, || format!("lost {message:?}"));
    }
}

/// Guests' phone numbers come after those that Ann and Bob can have.
pub const fn guest_phone(guest: usize) -> usize {
    super::life::PHONE_COUNT + guest
}
