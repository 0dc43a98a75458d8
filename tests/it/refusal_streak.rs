//! Checks the rule for unrecognised refusals, which is the same on every channel: the first nine refused deliveries end
//! as usual, and the tenth opens the circuit and waits until the provider recovers.

use std::time::Duration;

use belfry_test_support::wait::wait_until;

use crate::server::LiveServer;
use crate::sms::expect_final_state;

/// What is expected of a provider that keeps refusing messages.
pub struct StreakCheck<'a> {
    pub server: &'a LiveServer,
    pub provider: &'a str,
    /// The final state of a refused delivery before the circuit opens, and the number of calls that it takes.
    pub normal_outcome: (&'a str, usize),
    /// Whether the streak raises an alert. False for a host that anyone could operate, such as an unknown push service.
    pub expects_alert: bool,
}

impl StreakCheck<'_> {
    /// Runs the check. `send_refused(recipient, call_count)` sends a message and makes the mock provider refuse that
    /// many calls. `accept_next_call` makes it accept the next one.
    pub fn run(&self, send_refused: impl Fn(u8, usize) -> String, accept_next_call: impl FnOnce()) {
        let Self { server, provider, normal_outcome: (state, call_count), expects_alert } = *self;
        let was_counted_once = |name: &str, reason: &str| {
            server.metrics().contains(&format!("belfry_{name}_total{{provider=\"{provider}\",why=\"{reason}\"}} 1"))
        };
        for recipient in 0..9 {
            expect_final_state(server, &send_refused(recipient, call_count), state);
        }
        assert!(!was_counted_once("circuits_opened", "refusals"), "{provider}");
        let held_id = send_refused(9, 1);
        wait_until("the circuit opens", Duration::from_secs(60), || {
            was_counted_once("circuits_opened", "refusals").then_some(())
        });
        accept_next_call();
        assert_eq!(expect_final_state(server, &held_id, "accepted")["attempts"], 1, "{provider}");
        assert_eq!(was_counted_once("setup_refusals", "account_refused"), expects_alert, "{provider}");
        assert!(!server.get("/readyz?verbose").to_string().contains("unrecognised refusal"), "{provider}");
    }
}
