//! Plays one life on a node, and tells the oracle what it did and what it saw.

use belfry_test_support::smtp_stub::ReceivedEmail;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::life::{Action, Channel, Class, GUEST_NAMES, Life, Person, Phase, Reaction, Way};
use super::oracle::{Addressee, Facts, Message, Oracle, Profile, Rule, guest_phone};
use super::sending::Creation;
use super::world::{Arrival, PUBLIC_URL, TIMEOUT, World};

pub struct Player {
    /// Is part of every id, address and tag, so that lives do not meet.
    number: usize,
    pub oracle: Oracle,
    first_emails: [usize; 2],
    /// Requests that may have yet to create their notifications, each with whether it waits for time to pass.
    creations: Vec<(Creation, bool)>,
    /// The emails and the unchecked codes that have arrived, by the index of their message.
    emails: Vec<(usize, ReceivedEmail)>,
    codes: Vec<(usize, String)>,
}

/// Returns the number of the life and of the address. Each address ends in four digits and one.
pub fn parse_address(address: &str) -> (usize, usize) {
    let digits = address.split('@').next().unwrap();
    let number: usize = digits[digits.len() - 5..].parse().unwrap();
    (number / 10, number % 10)
}

impl Player {
    pub fn start(world: &World, number: usize, life: &Life) -> Self {
        let first_emails = [0, usize::from(!life.shares_email)];
        let mut player = Self {
            number,
            oracle: Oracle::default(),
            first_emails,
            creations: Vec::new(),
            emails: Vec::new(),
            codes: Vec::new(),
        };
        let mut facts = Facts::default();
        for person in [Person::Ann, Person::Bob] {
            player.write_first_profile(world, person);
            player.register_device(world, person, person as usize);
            let addresses = [first_emails[person as usize], person as usize, person as usize].map(Some);
            facts.people[person as usize] = Profile { addresses, has_profile: true, ..Profile::default() };
        }
        player.oracle.history.push(facts);
        player
    }

    fn id(&self, person: Person) -> String {
        format!("{person:?}{}", self.number)
    }

    /// An email address's mask shows its first letter.
    fn email(&self, email: usize) -> String {
        format!("{}{:04}{email}@example.com", ["a", "b", "c"][email], self.number)
    }

    fn phone(&self, phone: usize) -> String {
        format!("+467012{:04}{phone}", self.number)
    }

    fn call(&self, world: &World, method: &str, person: Person, path: &str, body: Option<Value>) {
        let path = path.replace("ID", &self.id(person));
        let key = format!("{}-{}", self.number, self.oracle.history.len());
        let key = (method == "POST").then_some(key.as_str());
        let (status, response) = world.server.call_with_retries(method, &path, key, body.as_ref());
        assert!(status < 300, "{method} {path}: {response}");
    }

    fn write_first_profile(&self, world: &World, person: Person) {
        let email = self.email(self.first_emails[person as usize]);
        let profile = json!({"email": email, "phone": self.phone(person as usize), "sequence": 0});
        self.call(world, "PATCH", person, "/v1/recipients/ID", Some(profile));
    }

    fn patch(&self, world: &World, person: Person, field: &str, value: Option<String>) {
        let patch = json!({field: value, "sequence": self.oracle.history.len()});
        self.call(world, "PATCH", person, "/v1/recipients/ID", Some(patch));
    }

    /// A device's number is not used again for ten registrations, which no life reaches.
    fn register_device(&self, world: &World, person: Person, device: usize) {
        let registration = json!({"kind": "fcm", "token": format!("token-{:04}{device}", self.number)});
        self.call(world, "PUT", person, &format!("/v1/recipients/ID/devices/d{device}"), Some(registration));
    }

    pub fn act(&mut self, world: &World, action: Option<Action>) {
        // After a violation, the node may refuse what the oracle allows.
        let action = action.filter(|_| self.oracle.violations.is_empty());
        let mut facts = self.oracle.now().clone();
        match action {
            None => {}
            Some(Action::Send(person, class, channel, way)) => self.send(world, person, class, channel, way),
            Some(Action::Invite { guest, email, has_phone }) => self.invite(world, guest, email, has_phone),
            Some(Action::React(reaction, choice)) => self.react(world, &mut facts, reaction, choice),
            Some(Action::Stop(phone)) => {
                world.reply(&self.phone(phone), "Please stop");
                facts.stops.push(phone);
            }
            Some(Action::Start(phone)) => {
                world.reply(&self.phone(phone), "START");
                facts.stops.retain(|stopped| *stopped != phone);
            }
            Some(Action::Erase(person, email)) => self.erase(world, &mut facts, person, email),
            Some(action) => self.change_person(world, &mut facts, action),
        }
        self.oracle.history.push(facts);
        match action {
            Some(Action::LateWrite(person)) => self.check_profile(world, person, Rule::LateWriteIsIgnored),
            Some(Action::Erase(person, _)) => self.check_erasure(world, person),
            _ => {}
        }
    }

    fn change_person(&self, world: &World, facts: &mut Facts, action: Action) {
        let people = &mut facts.people;
        let mut set_address = |person: Person, channel: Channel, address| {
            people[person as usize].has_profile |= channel != Channel::Push;
            std::mem::replace(&mut people[person as usize].addresses[channel as usize], address)
        };
        match action {
            Action::SetEmail(person, email) => {
                self.patch(world, person, "email", email.map(|email| self.email(email)));
                set_address(person, Channel::Email, email);
            }
            Action::SetPhone(person, phone) => {
                self.patch(world, person, "phone", Some(self.phone(phone)));
                set_address(person, Channel::Sms, Some(phone));
            }
            Action::ReplaceDevice(person) => {
                let devices = self.oracle.history.iter().flat_map(|facts| &facts.people);
                let device = devices.filter_map(|profile| profile.addresses[Channel::Push as usize]).max().unwrap() + 1;
                self.register_device(world, person, device);
                if let Some(old) = set_address(person, Channel::Push, Some(device)) {
                    self.call(world, "DELETE", person, &format!("/v1/recipients/ID/devices/d{old}"), None);
                }
            }
            Action::LateWrite(person) => self.write_first_profile(world, person),
            Action::TurnOff(person, class) => {
                let preferences = json!({"categories": {class.name(): {"email": false}}});
                self.call(world, "PATCH", person, "/v1/preferences/ID", Some(preferences));
                people[person as usize].refused_classes.push(class);
            }
            Action::Resubscribe(person, class) => {
                let request = json!({"category": class.name(), "channel": "email"});
                self.call(world, "POST", person, "/v1/preferences/ID/resubscribe", Some(request));
                people[person as usize].refused_classes.retain(|refused| *refused != class);
            }
            Action::Block(person) => {
                self.call(world, "PUT", person, "/v1/recipients/ID/block", Some(json!({"reason": "A test"})));
                people[person as usize].is_blocked = true;
            }
            Action::Unblock(person) => {
                self.call(world, "DELETE", person, "/v1/recipients/ID/block", None);
                people[person as usize].is_blocked = false;
            }
            Action::Delete(person) => {
                self.call(world, "DELETE", person, "/v1/recipients/ID", None);
                people[person as usize].remove();
            }
            _ => unreachable!("{action:?} changes no profile"),
        }
    }

    fn add_message(&mut self, to: Addressee, class: Class, channel: Channel, way: Way) -> Message {
        let requested_at = self.oracle.history.len();
        let message = Message {
            tag: format!("m{}x{requested_at}z", self.number),
            to,
            class,
            channel,
            way,
            requested_at,
            released_at: None,
            copies: Vec::new(),
            is_erased: false,
            has_expired: false,
        };
        self.oracle.messages.push(message.clone());
        message
    }

    fn send(&mut self, world: &World, person: Person, class: Class, channel: Channel, way: Way) {
        // Without an address, the other ways refuse the request.
        let address = self.oracle.now().address(person, channel);
        if address.is_some() || way == Way::DelayedWorkflow {
            let message = self.add_message(Addressee::Person(person), class, channel, way);
            let email = address.filter(|_| channel == Channel::Email).map(|email| self.email(email));
            let creation = world.send(&message, &self.id(person), &email.unwrap_or_default());
            self.creations.push((creation, message.waits_for_time()));
        }
    }

    fn invite(&mut self, world: &World, guest: usize, email: usize, has_phone: bool) {
        let mut profile = json!({"email": self.email(email), "name": GUEST_NAMES[guest]});
        if has_phone {
            profile["phone"] = self.phone(guest_phone(guest)).into();
        }
        let to = Addressee::Guest { guest, email, has_phone };
        self.add_message(to, Class::Receipt, Channel::Sms, Way::DelayedWorkflow);
        let tag = self.add_message(to, Class::Receipt, Channel::Email, Way::DelayedWorkflow).tag;
        self.creations.push((world.trigger("invite", &tag, &profile), true));
    }

    fn react(&self, world: &World, facts: &mut Facts, reaction: Reaction, choice: usize) {
        let has_link = |email: &ReceivedEmail| email.header("List-Unsubscribe").is_some();
        let is_for_any_email = matches!(reaction, Reaction::Complaint | Reaction::HardBounce);
        let emails = Vec::from_iter(self.emails.iter().filter(|(_, email)| is_for_any_email || has_link(email)));
        let Some((index, email)) = emails.get(choice % emails.len().max(1)) else { return };
        match reaction {
            Reaction::OwnLink => {
                let link = email.header("List-Unsubscribe").unwrap().replace(' ', "");
                let path = link.split_once(PUBLIC_URL).unwrap().1.split('>').next().unwrap();
                let form = "List-Unsubscribe=One-Click".to_owned();
                assert_eq!(world.server.post_callback(path, ("accept", "*/*"), form), 200);
            }
            Reaction::ProviderLink => {
                let event = json!({"RecordType": "SubscriptionChange", "SuppressSending": true,
                    "SuppressionReason": "ManualSuppression", "Origin": "Recipient", "ChangedAt": world.now().to_string()});
                world.report(email, event);
            }
            Reaction::Complaint => world.report(email, json!({"RecordType": "SpamComplaint"})),
            Reaction::HardBounce => world.report(email, json!({"RecordType": "Bounce", "Type": "HardBounce"})),
        }
        facts.react(reaction, &self.oracle.messages[*index]);
    }

    fn erase(&mut self, world: &World, facts: &mut Facts, person: Person, named_email: Option<usize>) {
        let addresses = Vec::from_iter(named_email.map(|email| self.email(email)));
        let request = json!({"recipient": self.id(person), "addresses": addresses});
        let key = format!("{}-{}", self.number, self.oracle.history.len());
        wait_until("the erasure ends", TIMEOUT, || {
            (world.server.post("/v1/erasures", &key, &request)["done"] == true).then_some(())
        });
        let own_emails = [facts.address(person, Channel::Email), named_email];
        facts.people[person as usize].remove();
        let is_only_theirs = |email| {
            own_emails.contains(&Some(email))
                && facts.people.iter().all(|other| other.addresses[Channel::Email as usize] != Some(email))
        };
        let history = &self.oracle.history;
        let is_at_named_email = |message: &Message| {
            let Addressee::Person(addressee) = message.to else { return false };
            let at_request = history[message.requested_at].address(addressee, Channel::Email);
            let email = message.copies.first().copied().or(at_request);
            message.channel == Channel::Email && email.is_some() && email == named_email
        };
        for message in &mut self.oracle.messages {
            message.is_erased |= match message.to {
                Addressee::Person(addressee) => {
                    addressee == person || is_at_named_email(message) && !facts.of(addressee).is_stored()
                }
                Addressee::Guest { email, .. } => is_only_theirs(email),
            };
        }
    }

    fn check_profile(&mut self, world: &World, person: Person, rule: Rule) {
        let path = format!("/v1/recipients/{}", self.id(person));
        let stored = world.server.call_with_retries("GET", &path, None, None).1;
        let email = self.oracle.now().address(person, Channel::Email).map(|email| self.email(email));
        let holds = stored["email"].as_str().map(|mask| &mask[..1]) == email.as_deref().map(|email| &email[..1]);
        self.oracle.require(holds, rule, || format!("{person:?} has {}, and not {email:?}", stored["email"]));
    }

    fn check_erasure(&mut self, world: &World, person: Person) {
        let other = if person == Person::Ann { Person::Bob } else { Person::Ann };
        self.check_profile(world, person, Rule::ErasureCoversThePerson);
        self.check_profile(world, other, Rule::ErasureCoversNobodyElse);
        for message in self.oracle.messages.clone() {
            // The others have no group to search by.
            let has_group = message.class != Class::Code && message.way != Way::Smtp;
            if has_group && !message.copies.is_empty() && !message.has_expired {
                let is_stored = !world.search(&format!("group={}", message.tag)).is_empty();
                let rule = if message.is_erased { Rule::ErasureCoversThePerson } else { Rule::ErasureCoversNobodyElse };
                self.oracle
                    .require(is_stored != message.is_erased, rule, || format!("stored: {is_stored}, {message:?}"));
            }
        }
    }

    pub fn wait_until_delays_start(&self, world: &World) {
        self.creations.iter().for_each(|(creation, _)| world.wait_until_started(creation));
    }

    pub fn wait_for_creations(&mut self, world: &World, has_time_passed: bool) {
        for (creation, _) in self.creations.extract_if(.., |(_, waits)| has_time_passed || !*waits) {
            world.wait_for(&creation);
        }
    }

    pub fn receive(&mut self, arrival: &Arrival) {
        let Arrival { channel, address, text, email } = arrival;
        let is_in_text = |message: &Message| message.channel == *channel && text.contains(&message.tag);
        let indexes = Vec::from_iter((0..self.oracle.messages.len()).filter(|i| is_in_text(&self.oracle.messages[*i])));
        assert!(!indexes.is_empty(), "nobody asked for {text}");
        for index in &indexes {
            self.oracle.check_arrival(*index, parse_address(address).1, |guest| text.contains(GUEST_NAMES[guest]));
        }
        self.emails.extend(email.clone().map(|email| (indexes[0], email)));
        self.codes.extend(text.split_once(" pin").map(|(_, rest)| (indexes[0], rest[..6].to_owned())));
    }

    /// Judges the messages that no longer wait. `phase` is `None` once time has passed and nothing is held.
    pub fn check_releases(&mut self, phase: Option<Phase>) {
        for index in 0..self.oracle.messages.len() {
            let message = &self.oracle.messages[index];
            let is_waiting = phase.is_some_and(|phase| message.waits_for_time() || phase.holds(message.channel));
            if message.released_at.is_none() && !is_waiting {
                self.oracle.check_release(index);
            }
        }
    }

    pub fn check_codes(&mut self, world: &World) {
        for (index, code) in std::mem::take(&mut self.codes) {
            let message = self.oracle.messages[index].clone();
            let Addressee::Person(person) = message.to else { continue };
            let request = json!({"recipient": self.id(person), "purpose": message.tag, "code": code});
            let is_valid =
                world.server.post("/v1/codes/check", &format!("check-{}", message.tag), &request)["valid"] == true;
            let describe = || format!("valid: {is_valid}, {message:?}");
            let now = self.oracle.now();
            let may_be_valid =
                now.address(person, message.channel) == Some(message.copies[0]) && !now.of(person).is_blocked;
            if may_be_valid && self.oracle.has_kept(&message, person, message.copies[0]) {
                self.oracle.require(is_valid, Rule::NothingIsLost, describe);
            }
            self.oracle.require(may_be_valid || !is_valid, Rule::CodeIsVoidOnceItsAddressLeaves, describe);
        }
    }
}
