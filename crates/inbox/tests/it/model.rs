//! Random operations on two nodes, compared with a list of messages. Calls fail and replies are lost, and each operation
//! is repeated until it succeeds. The inbox starts as a document.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::raw::Collection;
use belfry_core::records::Result;
use belfry_domain::inbox::MessageState;
use belfry_domain::{Key, UnixMs};
use belfry_inbox::{
    Event, Filter, Folder, Inboxes, MarkAllRequest, Message, NewMessage, PageQuery, StreamPosition, WithdrawalScope,
};
use belfry_test_support::rng::SplitMix64;
use belfry_test_support::size::sized;

use crate::document::InboxDocument;
use crate::harness::{HOUR, Harness, ann, id, query};

const CAPACITY: usize = 10;
const DOCUMENT_STEPS: u64 = 10;

#[derive(Clone, Debug)]
enum Operation {
    Deliver(Box<NewMessage>),
    Mark(Key, MessageState),
    MarkAll(Filter, MessageState, Key),
    Delete(Key),
    Withdraw(Key),
    Snooze(Key, UnixMs),
    Clear,
    Wait,
}

impl Operation {
    async fn run(self, node: &Inboxes, harness: &Harness) -> Result<()> {
        match self {
            Self::Deliver(new) => node.add(&ann(), &new, CAPACITY as u32, &|| true).await.map(drop),
            Self::Mark(id, state) => node.set_state(&ann(), &[id], state, harness).await.map(drop),
            Self::MarkAll(filter, state, id) => node
                .mark_all(
                    &ann(),
                    MarkAllRequest { as_of: None, filter, state, up_to: Some(id), scope: Filter::default() },
                    harness,
                )
                .await
                .map(drop),
            Self::Delete(id) => node.delete(&ann(), &[id], harness).await.map(drop),
            Self::Withdraw(id) => node.withdraw(&ann().owner, id, WithdrawalScope::OneRequest).await.map(drop),
            Self::Snooze(id, until) => node.snooze(&ann(), &[id], until, harness).await.map(drop),
            Self::Clear => node.clear(&ann()).await,
            Self::Wait => {
                harness.clock.advance(HOUR / 2);
                Ok(())
            }
        }
    }
}

#[derive(Default)]
struct Model {
    /// Oldest first.
    messages: Vec<Message>,
    /// Everything that was delivered or withdrawn.
    known: BTreeSet<Key>,
}

impl Model {
    fn apply(&mut self, operation: Operation) {
        let messages = &mut self.messages;
        match operation {
            Operation::Deliver(new) if self.known.insert(new.message.id) => {
                let rank = |index: &usize| [1, 0, 0, 2][messages[*index].folder() as usize];
                if messages.len() == CAPACITY {
                    let evicted = (0..CAPACITY).min_by_key(rank).unwrap();
                    messages.remove(evicted);
                }
                messages.push(new.message);
            }
            Operation::Mark(id, state) => messages.iter_mut().filter(|message| message.id == id).for_each(|message| {
                message.state = state;
                message.snoozed_until.take_if(|_| state == MessageState::Archived);
            }),
            Operation::MarkAll(filter, state, id) => {
                for message in messages.iter_mut().rev().skip_while(|message| message.id != id) {
                    if filter.matches(&message.group) && matches!(message.folder(), Folder::Unread | Folder::Read) {
                        message.state = state;
                    }
                }
            }
            Operation::Delete(id) => messages.retain(|message| message.id != id),
            Operation::Withdraw(id) => {
                self.known.insert(id);
                messages.retain(|message| message.id != id);
            }
            Operation::Snooze(id, until) => {
                messages
                    .iter_mut()
                    .filter(|message| message.id == id)
                    .for_each(|message| message.snoozed_until = Some(until));
            }
            Operation::Clear => messages.clear(),
            Operation::Deliver(_) | Operation::Wait => {}
        }
    }

    fn pass_time(&mut self, now: UnixMs) {
        self.messages.retain(|message| now < message.expires_at);
        if let Some(index) =
            self.messages.iter().position(|message| message.snoozed_until.is_some_and(|until| until <= now))
        {
            let message = self.messages.remove(index);
            self.messages.push(Message { state: MessageState::Unread, snoozed_until: None, ..message });
        }
    }

    fn visible(&self) -> BTreeMap<Key, MessageState> {
        self.messages
            .iter()
            .filter(|message| message.snoozed_until.is_none())
            .map(|message| (message.id, message.state))
            .collect()
    }
}

/// A browser that knows only what its stream has sent.
struct Browser {
    position: StreamPosition,
    shown: BTreeMap<Key, MessageState>,
}

impl Browser {
    /// Applies at most `limit` events, as if the connection broke then.
    async fn follow(&mut self, node: &Inboxes, model: &Model, limit: usize) {
        let changes = node.changes(&ann(), Some(self.position), &Filter::default()).await.unwrap();
        if changes.is_reset {
            self.shown = model.visible();
        }
        for (version, event) in changes.events.iter().take(limit) {
            self.position = (*version).into();
            match event {
                Event::Message(message) => self.shown.insert(message.id, message.state),
                Event::Removed { id, .. } => self.shown.remove(id),
            };
        }
        if changes.events.len() <= limit {
            self.position = changes.position;
            assert_eq!(self.shown, model.visible());
        }
    }
}

struct Simulation {
    rng: SplitMix64,
    harness: Arc<Harness>,
    model: Model,
    sent: Vec<NewMessage>,
}

impl Simulation {
    fn filter(&mut self) -> Filter {
        let [brands, classes, categories] = ["b", "c", "c"]
            .map(|prefix| (0..2).filter(|_| self.rng.chance(20)).map(|number| format!("{prefix}{number}")).collect());
        Filter { brands, classes, categories, app: None }
    }

    fn operation(&mut self, step: u64) -> Operation {
        let now = self.harness.clock.now();
        let present = self.model.messages.get(self.rng.below(self.model.messages.len() as u64) as usize);
        let target = present.map_or(id(u64::MAX), |message| message.id);
        self.sent.retain(|new| now < new.retry_until);
        match self.rng.below(if step < DOCUMENT_STEPS { 27 } else { 44 }) {
            0..6 if !self.sent.is_empty() => {
                Operation::Deliver(self.sent[self.rng.below(self.sent.len() as u64) as usize].clone().into())
            }
            0..20 => {
                let mut new = self.harness.message(step);
                new.message.group.brand.take_if(|_| step < DOCUMENT_STEPS);
                self.sent.push(new.clone());
                Operation::Deliver(new.into())
            }
            20..27 => Operation::Mark(target, MessageState::ALL[self.rng.below(3) as usize]),
            27..30 => Operation::MarkAll(self.filter(), MessageState::ALL[1 + self.rng.below(2) as usize], target),
            30..32 => Operation::Delete(target),
            32..34 => Operation::Withdraw(target),
            34 => Operation::Withdraw(id(step + 1)),
            35 => Operation::Clear,
            // One at a time, because messages that return together have no defined order.
            36..39 if self.model.visible().len() == self.model.messages.len() => {
                Operation::Snooze(target, now.plus(HOUR / 3))
            }
            _ => Operation::Wait,
        }
    }

    async fn write_document(&mut self) {
        let mut document = InboxDocument::new(&self.harness);
        for step in 0..DOCUMENT_STEPS {
            let operation = self.operation(step);
            match &operation {
                Operation::Deliver(new) => document.add(new.message.clone()),
                Operation::Mark(id, state) => {
                    document.set_state(*id, *state);
                    self.harness.state().seen.insert(*id);
                }
                other => panic!("a document has no {other:?}"),
            }
            self.model.apply(operation);
        }
        document.store("key").await;
    }

    async fn step(&mut self, node: &Inboxes, step: u64) {
        let operation = self.operation(step);
        println!("{step}: {operation:?}");
        self.harness.state().faults = Some(SplitMix64(self.rng.next_u64()));
        while operation.clone().run(node, &self.harness).await.is_err() {}
        node.process_due(&*self.harness).await.ok();
        self.harness.state().faults = None;
        self.harness.work_after(node, Duration::from_secs(20)).await;
        self.model.apply(operation);
        self.model.pass_time(self.harness.clock.now());
    }

    async fn check_pages(&self, node: &Inboxes, mut query: PageQuery) {
        let mut expected = Vec::from_iter(
            self.model.messages.iter().rev().filter(|message| query.filter.matches(&message.group)).cloned(),
        );
        let unread = expected.iter().filter(|message| message.folder() == Folder::Unread).count();
        expected.retain(|message| query.folders.contains(&message.folder()));
        let mut listed = Vec::new();
        loop {
            let page = node.page(&ann(), &query).await.unwrap();
            assert_eq!(page.unread as usize, unread);
            listed.extend(page.messages.into_iter().map(|message| Message { version: 0, ..message }));
            query.cursor = page.next_cursor;
            if query.cursor.is_none() {
                break;
            }
        }
        assert_eq!(listed, expected);
        assert!(
            listed
                .iter()
                .all(|message| message.folder() == Folder::Unread || self.harness.state().seen.contains(&message.id))
        );
    }
}

#[tokio::test]
async fn slow_pages_counts_and_streams_match_the_model_and_nothing_stays() {
    for seed in 0..sized(16, 200) {
        println!("seed {seed}");
        let harness = Harness::new();
        let nodes = [harness.node(), harness.node()];
        let mut simulation =
            Simulation { rng: SplitMix64(seed), harness: harness.clone(), model: Model::default(), sent: Vec::new() };
        let [mut open, mut resuming] = [(); 2].map(|()| Browser { position: 0.into(), shown: BTreeMap::new() });
        simulation.write_document().await;
        for step in DOCUMENT_STEPS..120 {
            let node = &nodes[usize::from(step % 2 == 0)];
            simulation.step(node, step).await;
            simulation.check_pages(node, query(6)).await;
            let filter = simulation.filter();
            let folders = Folder::ALL.into_iter().filter(|_| simulation.rng.chance(50)).collect();
            simulation.check_pages(node, PageQuery { filter, folders, ..query(2) }).await;
            open.follow(node, &simulation.model, usize::MAX).await;
            if simulation.rng.chance(25) {
                resuming.position = resuming.position.version.into();
                resuming.follow(node, &simulation.model, simulation.rng.below(8) as usize).await;
            }
        }
        harness.work_after(&nodes[0], 100 * 24 * HOUR).await;
        harness.work_after(&nodes[0], HOUR).await;
        assert!(
            harness.stored(Collection::Records).await.is_empty()
                && harness.stored(Collection::Documents).await.is_empty()
        );
    }
}
