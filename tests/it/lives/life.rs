//! What happens in one life, and the calendar that all lives share.

use belfry_test_support::rng::SplitMix64;

pub const EMAIL_COUNT: usize = 3;
pub const PHONE_COUNT: usize = 3;
pub const GUEST_NAMES: [&str; 2] = ["Gus", "Gwen"];
pub const ACTIONS_PER_PHASE: usize = 5;

/// What holds messages during a phase. Six minutes pass after each phase, which ends every wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Free,
    Paused,
    /// The mail server asks for a retry.
    Greylisted,
    /// Begins after every record has expired.
    WeeksLater,
}

pub const PHASES: [Phase; 6] =
    [Phase::Free, Phase::Paused, Phase::Greylisted, Phase::Free, Phase::WeeksLater, Phase::Paused];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Person {
    Ann,
    Bob,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    Code,
    Security,
    Receipt,
    /// Has `unsubscribe`, as the guide advises.
    Transactional,
    Digest,
    Marketing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Channel {
    Email,
    Sms,
    Push,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    Notification,
    Batch,
    SendAt,
    Schedule,
    Topic,
    Broadcast,
    Workflow,
    DelayedWorkflow,
    Event,
    Smtp,
}

/// What a person or their mail server does with an email that has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reaction {
    OwnLink,
    ProviderLink,
    Complaint,
    HardBounce,
}

/// Addresses are numbers, so that people can share and swap them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Send(Person, Class, Channel, Way),
    /// A trigger for a guest, whose workflow waits, and then sends an email and an SMS.
    Invite {
        guest: usize,
        email: usize,
        has_phone: bool,
    },
    SetEmail(Person, Option<usize>),
    SetPhone(Person, usize),
    ReplaceDevice(Person),
    /// Repeats the person's first write, with its sequence.
    LateWrite(Person),
    /// The number chooses among the emails that have arrived.
    React(Reaction, usize),
    TurnOff(Person, Class),
    Resubscribe(Person, Class),
    Stop(usize),
    Start(usize),
    Block(Person),
    Unblock(Person),
    Delete(Person),
    /// The request may also name an email address.
    Erase(Person, Option<usize>),
}

#[derive(Clone, Debug)]
pub struct Life {
    pub seed: u64,
    /// Whether Bob begins at Ann's email address.
    pub shares_email: bool,
    /// One for each step of the calendar.
    pub actions: Vec<Option<Action>>,
}

fn pick<T: Copy>(rng: &mut SplitMix64, choices: &[T]) -> T {
    choices[rng.below(choices.len() as u64) as usize]
}

fn random_send(rng: &mut SplitMix64, person: Person) -> Action {
    use Way::*;
    let class = {
        use Class::*;
        pick(rng, &[Code, Security, Security, Receipt, Transactional, Transactional, Digest, Marketing, Marketing])
    };
    let channel = pick(rng, &[Channel::Email, Channel::Email, Channel::Email, Channel::Sms, Channel::Push]);
    let ways = [Notification, Batch, Schedule, Topic, Broadcast, Workflow, Event, Smtp];
    let way = if rng.chance(50) { pick(rng, &[SendAt, DelayedWorkflow]) } else { pick(rng, &ways) };
    match (class, way) {
        (Class::Code, _) => Action::Send(person, class, channel, Notification),
        (Class::Digest, _) => Action::Send(person, class, Channel::Email, Notification),
        (_, Smtp) => Action::Send(person, class, Channel::Email, Smtp),
        _ => Action::Send(person, class, channel, way),
    }
}

fn random_action(rng: &mut SplitMix64) -> Action {
    let person = pick(rng, &[Person::Ann, Person::Bob]);
    let email = rng.below(EMAIL_COUNT as u64) as usize;
    let phone = rng.below(PHONE_COUNT as u64) as usize;
    let optional_class = pick(rng, &[Class::Marketing, Class::Marketing, Class::Transactional]);
    match rng.below(100) {
        0..42 => random_send(rng, person),
        42..50 => Action::Invite { guest: pick(rng, &[0, 1]), email: email % 2, has_phone: rng.chance(70) },
        50..61 => Action::SetEmail(person, rng.chance(90).then_some(email)),
        61..65 => Action::SetPhone(person, phone),
        65..69 => Action::ReplaceDevice(person),
        69..72 => Action::LateWrite(person),
        72..83 => {
            use Reaction::*;
            Action::React(pick(rng, &[OwnLink, OwnLink, ProviderLink, Complaint, HardBounce]), rng.below(8) as usize)
        }
        83 => Action::TurnOff(person, optional_class),
        84..90 => Action::Resubscribe(person, optional_class),
        90..92 => Action::Stop(phone),
        92 => Action::Start(phone),
        93 => Action::Block(person),
        94..96 => Action::Unblock(person),
        96 => Action::Delete(person),
        _ => Action::Erase(person, rng.chance(50).then_some(email)),
    }
}

impl Life {
    pub fn random(seed: u64) -> Self {
        let mut rng = SplitMix64(seed);
        let actions = (0..PHASES.len() * ACTIONS_PER_PHASE).map(|_| Some(random_action(&mut rng))).collect();
        Self { seed, shares_email: rng.chance(50), actions }
    }

    /// Returns the steps at which something happens.
    pub fn steps(&self) -> Vec<usize> {
        (0..self.actions.len()).filter(|step| self.actions[*step].is_some()).collect()
    }

    pub fn without(&self, steps: &[usize]) -> Self {
        let mut life = self.clone();
        steps.iter().for_each(|step| life.actions[*step] = None);
        life
    }

    pub fn describe(&self) -> String {
        let mut text = format!("  seed {}: Ann has email 0, and Bob has {}\n", self.seed, u8::from(!self.shares_email));
        for (phase, actions) in PHASES.iter().zip(self.actions.chunks(ACTIONS_PER_PHASE)) {
            let actions = Vec::from_iter(actions.iter().flatten());
            if !actions.is_empty() {
                text += &format!("  {phase:?}: {actions:?}\n");
            }
        }
        text
    }
}

impl Phase {
    pub fn holds(self, channel: Channel) -> bool {
        self == Self::Paused || self == Self::Greylisted && channel == Channel::Email
    }
}

impl Class {
    pub const ALL: [Self; 6] =
        [Self::Code, Self::Security, Self::Receipt, Self::Transactional, Self::Digest, Self::Marketing];

    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    pub const fn is_sensitive(self) -> bool {
        matches!(self, Self::Code | Self::Security)
    }

    pub const fn is_required(self) -> bool {
        matches!(self, Self::Code | Self::Security | Self::Receipt)
    }
}

impl Channel {
    pub const ALL: [Self; 3] = [Self::Email, Self::Sms, Self::Push];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Email => "email",
            Self::Sms => "sms",
            Self::Push => "fcm",
        }
    }
}
