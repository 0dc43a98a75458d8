//! Random workflows that use every kind of step and every field of a delay.

use std::collections::BTreeMap;

use belfry_domain::workflow::{Definition, DelayDefinition, DelayFields, StepDefinition};
use belfry_test_support::rng::SplitMix64;
use serde_json::{Value, json};

pub const EVENT: &str = "paid";
pub const FETCH_HOST: &str = "app.example";
/// The trigger's data has this many times, `t0` and so on. They are days apart, so that no lateness of less than an hour
/// makes two reminders due at once.
pub const TIME_COUNT: usize = 8;

const LOCAL_TIMES: [&str; 5] = ["09:00", "09:00", "09:30", "02:30", "0 9 * * mon-fri"];

pub fn pick<T: Copy>(rng: &mut SplitMix64, choices: &[T]) -> T {
    choices[usize::try_from(rng.below(choices.len() as u64)).unwrap()]
}

struct Generator<'r> {
    rng: &'r mut SplitMix64,
    step_count: usize,
    time_count: usize,
}

pub fn random_steps(rng: &mut SplitMix64) -> Vec<Value> {
    let mut generator = Generator { rng, step_count: 0, time_count: 0 };
    let mut steps = Vec::new();
    for _ in 0..5 {
        if generator.rng.chance(25) {
            steps.push(generator.instant_step());
        }
        steps.push(generator.waiting_step());
        if generator.rng.chance(75) {
            steps.push(generator.send());
        }
    }
    steps.push(generator.send());
    steps
}

impl Generator<'_> {
    fn step(&mut self, kind: &str, fields: Value) -> Value {
        self.step_count += 1;
        let mut step = json!({"name": format!("{kind}_{}", self.step_count)});
        step[kind] = fields;
        step
    }

    fn time(&mut self) -> String {
        self.time_count = (self.time_count + 1).min(TIME_COUNT);
        format!("{{{{ data.t{} }}}}", self.time_count - 1)
    }

    fn send(&mut self) -> Value {
        let mut step = self.step("send", json!({"channels": ["email"], "template": "welcome"}));
        match self.rng.below(10) {
            0 => step["if"] = pick(self.rng, &["data.yes", "data.no"]).into(),
            1 => step["send"]["expires_at"] = pick(self.rng, &["{{ data.past }}", "{{ data.future }}"]).into(),
            _ => {}
        }
        step
    }

    fn delay(&mut self) -> Value {
        let local_time = pick(self.rng, &LOCAL_TIMES);
        let mut fields = match self.rng.below(9) {
            0 | 1 => json!(pick(self.rng, &["30m", "1d", "2d"])),
            2 | 3 => json!({"local_time": local_time}),
            4..=6 => json!({"duration": pick(self.rng, &["1d", "1d", "3d", "23h"]), "local_time": local_time}),
            7 => json!({"until": self.time(), pick(self.rng, &["before", "after"]): pick(self.rng, &["9h", "1d"])}),
            _ => json!({"until": self.time(), pick(self.rng, &["before", "after"]): "1d", "local_time": local_time}),
        };
        if fields.get("until").is_some() && self.rng.chance(60) {
            fields["if_past"] = "skip".into();
        }
        self.step("delay", fields)
    }

    fn waiting_step(&mut self) -> Value {
        let (kind, fields) = match self.rng.below(12) {
            0 => ("batch", json!({"window": pick(self.rng, &["30m", "1d", "09:00", "09:30"])})),
            1 => ("wait_for", json!({"event": EVENT, "timeout": pick(self.rng, &["30m", "1d"])})),
            2 if self.rng.chance(50) => ("wait_for", json!({"event": EVENT, "until": self.time()})),
            2 => {
                let condition = pick(self.rng, &["data.yes", "data.no"]);
                ("branch", json!([{"if": condition, "steps": [self.delay(), self.send()]}, {"steps": [self.send()]}]))
            }
            _ => return self.delay(),
        };
        self.step(kind, fields)
    }

    fn instant_step(&mut self) -> Value {
        let (kind, fields) = match self.rng.below(3) {
            0 => ("throttle", json!({"window": "1d", "on_limit": pick(self.rng, &["stop", "continue"])})),
            1 => ("stop_if", json!(pick(self.rng, &["data.no", "data.no", "data.no", "data.yes"]))),
            _ => ("fetch", json!({"url": format!("https://{FETCH_HOST}/user")})),
        };
        self.step(kind, fields)
    }
}

/// Records which kinds of step and fields of a delay the definition uses. The patterns are exhaustive, so a new one
/// does not compile until it is listed here, and then fails the test until the generator makes it.
pub fn record_usage(definition: &Definition, usage: &mut BTreeMap<&'static str, bool>) {
    for flat in definition.flat_steps() {
        let StepDefinition { name: _, condition, send, delay, batch, throttle, stop_if, branch, wait_for, fetch } =
            flat.step;
        let DelayFields { duration, local_time, until, before, after, if_past } = match delay {
            Some(DelayDefinition::Fields(fields)) => fields.clone(),
            Some(DelayDefinition::Duration(_)) | None => DelayFields::default(),
        };
        for (name, is_used) in [
            ("if", condition.is_some()),
            ("send", send.is_some()),
            ("batch", batch.is_some()),
            ("throttle", throttle.is_some()),
            ("stop_if", stop_if.is_some()),
            ("branch", branch.is_some()),
            ("wait_for", wait_for.is_some()),
            ("fetch", fetch.is_some()),
            ("plain delay", matches!(delay, Some(DelayDefinition::Duration(_)))),
            ("duration", duration.is_some()),
            ("local_time", local_time.is_some()),
            ("until", until.is_some()),
            ("local_time beside until", local_time.is_some() && until.is_some()),
            ("before", before.is_some()),
            ("after", after.is_some()),
            ("if_past", if_past.is_some()),
        ] {
            *usage.entry(name).or_default() |= is_used;
        }
    }
}
