//! Generates the delivery state diagram from the same fixtures as the state and event table test, so that the
//! documentation cannot diverge from the code.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use belfry_domain::delivery::StateName;
use belfry_domain::{SendOrder, step};

use super::fixtures::{class, deliveries_in_each_state, events, step_context};
use super::golden;

#[test]
fn architecture_state_diagrams_match_the_code() {
    let at_least_once = find_edges(SendOrder::SendThenRecord);
    let differences = render_differences(&at_least_once, &find_edges(SendOrder::RecordThenSend));
    golden::assert_section("docs/ARCHITECTURE.md", "states of send_then_record", &render_diagram(&at_least_once));
    golden::assert_section("docs/ARCHITECTURE.md", "states of record_then_send", &differences);
}

/// The events that lead from one state to another.
type Edges = BTreeMap<(StateName, StateName), Vec<String>>;

/// The states from which a claim leads to `sending`. The store makes these transitions, not `step`.
const CLAIMABLE_STATES: [StateName; 3] = [StateName::Scheduled, StateName::Queued, StateName::Deferred];

fn find_edges(order: SendOrder) -> Edges {
    let mut edge_labels = Edges::new();
    for expects_receipts in [false, true] {
        for (_, delivery) in deliveries_in_each_state(&class(order)) {
            for (name, event) in events() {
                let Ok(transition) = step(&delivery, &class(order), event, step_context(expects_receipts)) else {
                    continue;
                };
                let label = name.split([':', ',']).next().unwrap_or_default().to_owned();
                let label = label.split(" by ").next().unwrap_or_default().to_owned();
                let labels = edge_labels.entry((delivery.state.name(), transition.next.state.name())).or_default();
                if !labels.contains(&label) {
                    labels.push(label);
                }
            }
        }
    }
    edge_labels.retain(|(from, to), _| from != to);
    edge_labels
}

fn render_diagram(edges: &Edges) -> String {
    let mut diagram = String::from("```mermaid\nstateDiagram-v2\n    [*] --> queued\n    [*] --> scheduled\n");
    for from in CLAIMABLE_STATES {
        writeln!(diagram, "    {from} --> sending: claim").unwrap();
    }
    for ((from, to), labels) in edges {
        writeln!(diagram, "    {from} --> {to}: {}", labels.join(", ")).unwrap();
    }
    diagram.push_str("```\n");
    diagram
}

fn render_differences(base: &Edges, edges: &Edges) -> String {
    let mut list = String::new();
    for edge @ (from, to) in BTreeSet::from_iter(base.keys().chain(edges.keys())) {
        if base.get(edge) != edges.get(edge) {
            let events = edges.get(edge).map_or_else(|| "never".to_owned(), |labels| labels.join(", "));
            writeln!(list, "- `{from}` to `{to}`: {events}").unwrap();
        }
    }
    list
}
