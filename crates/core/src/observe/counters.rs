//! Dashboard counters that a node has accumulated since they were last collected.

use std::collections::BTreeMap;

use belfry_domain::UnixMs;
use belfry_domain::ending::MissCause;
use belfry_domain::outcome::OutcomeKind;
use serde::{Deserialize, Serialize};

/// What is counted. Its texts come from fixed sets, the configuration, and the names of API keys and templates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Counter<'a> {
    Accepted {
        class: &'a str,
    },
    AcceptedInTest {
        class: &'a str,
    },
    Calls {
        provider: &'a str,
        outcome: OutcomeKind,
    },
    TemplateUses {
        template: &'a str,
        state: &'a str,
    },
    RouteEvents {
        route: &'a str,
    },
    RouteMisses {
        route: &'a str,
        cause: MissCause,
    },
    WorkflowTriggers,
    WorkflowRuns,
    /// A counter that only the dashboard's pages read: a kind, such as `sender`, and what it is about.
    Chart(&'a str, &'a str),
    /// A name of one segment, such as a class in a map that counts by class.
    Plain(&'a str),
}

impl<'a> Counter<'a> {
    /// Returns the stored name, such as `call/main/accepted`. The dashboard's pages read these names too.
    fn name(self) -> String {
        let segments: &[&str] = match self {
            Self::Accepted { class } => &["in", class],
            Self::AcceptedInTest { class } => &["test_in", class],
            Self::Calls { provider, outcome } => &["call", provider, outcome.name()],
            Self::TemplateUses { template, state } => &["template", template, state],
            Self::RouteEvents { route } => &["route", route],
            Self::RouteMisses { route, cause } => &["route", route, cause.name()],
            Self::WorkflowTriggers => &["workflow", "triggers"],
            Self::WorkflowRuns => &["workflow", "runs"],
            Self::Chart(kind, subject) => &[kind, subject],
            Self::Plain(name) => &[name],
        };
        segments.join("/")
    }

    fn from_name(name: &'a str) -> Self {
        let Some((kind, rest)) = name.split_once('/') else { return Self::Plain(name) };
        match (kind, rest.rsplit_once('/')) {
            ("in", _) => Self::Accepted { class: rest },
            ("test_in", _) => Self::AcceptedInTest { class: rest },
            ("call", Some((provider, last))) if let Ok(outcome) = last.parse() => Self::Calls { provider, outcome },
            ("template", Some((template, state))) => Self::TemplateUses { template, state },
            ("route", Some((route, last))) if let Ok(cause) = last.parse() => Self::RouteMisses { route, cause },
            ("route", _) => Self::RouteEvents { route: rest },
            ("workflow", _) if rest == "triggers" => Self::WorkflowTriggers,
            ("workflow", _) if rest == "runs" => Self::WorkflowRuns,
            _ => Self::Chart(kind, rest),
        }
    }

    /// Returns how many counters may exist before no new one of this kind is created. Templates and routes have lower
    /// limits, so that they cannot crowd out the others.
    const fn limit(self) -> usize {
        match self {
            Self::TemplateUses { .. } => 1_000,
            Self::RouteEvents { .. } | Self::RouteMisses { .. } => 300,
            _ => 2_000,
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters(BTreeMap<String, u64>);

impl Counters {
    /// Receives the amounts for which no counter could be created.
    pub const OVERFLOW: Counter<'static> = Counter::Plain("overflow");

    pub fn add(&mut self, counter: Counter<'_>, amount: u64) {
        let name = counter.name();
        let has_room = self.0.len() < counter.limit() || self.0.contains_key(&name);
        *self.0.entry(if has_room { name } else { Self::OVERFLOW.name() }).or_default() += amount;
    }

    pub fn add_all(&mut self, other: &Self) {
        other.iter().for_each(|(counter, amount)| self.add(counter, amount));
    }

    #[must_use]
    pub fn get(&self, counter: Counter<'_>) -> u64 {
        self.0.get(&counter.name()).copied().unwrap_or(0)
    }

    pub fn iter(&self) -> impl Iterator<Item = (Counter<'_>, u64)> {
        self.0.iter().map(|(name, count)| (Counter::from_name(name), *count))
    }

    pub fn retain(&mut self, keep: impl Fn(Counter<'_>) -> bool) {
        self.0.retain(|name, _| keep(Counter::from_name(name)));
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The kind and description of the placeholder annotation that replaces annotations beyond the limit.
pub const OMITTED_ANNOTATIONS: (&str, &str) = ("omitted", "More events happened than are listed here; see the log.");

/// The dashboard statistics that one node has accumulated since they were last collected.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    pub counters: Counters,
    /// Events that explain a change in a chart, as (kind, description).
    pub annotations: Vec<(&'static str, String)>,
    pub gauges: TallyGauges,
}

/// Values that persist until they are next updated.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TallyGauges {
    /// Certificate expiry time by provider.
    #[serde(rename = "certificates")]
    pub certificate_expiries: BTreeMap<String, UnixMs>,
    /// Send rate limit by provider, in calls per second.
    #[serde(rename = "paces")]
    pub rate_limits: BTreeMap<String, f64>,
    /// Offset of the store's clock from the node's, as last reported.
    pub skew_ms: i64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_names_are_those_of_earlier_releases() {
        for (name, counter) in [
            ("in/receipt", Counter::Accepted { class: "receipt" }),
            ("test_in/receipt", Counter::AcceptedInTest { class: "receipt" }),
            ("call/main/not_accepted", Counter::Calls { provider: "main", outcome: OutcomeKind::NotAccepted }),
            ("template/welcome/asked", Counter::TemplateUses { template: "welcome", state: "asked" }),
            ("route/paid", Counter::RouteEvents { route: "paid" }),
            ("route/paid/no_address", Counter::RouteMisses { route: "paid", cause: MissCause::NoAddress }),
            ("workflow/triggers", Counter::WorkflowTriggers),
            ("workflow/runs", Counter::WorkflowRuns),
            ("event/orders/accepted", Counter::Chart("event", "orders/accepted")),
            ("refused", Counter::Plain("refused")),
        ] {
            assert_eq!((counter.name().as_str(), Counter::from_name(name)), (name, counter));
        }
    }
}
