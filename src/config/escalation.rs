//! The `escalation` setting of a class.

use std::time::Duration;

use belfry_core::text::duration::ConfigDuration;
use belfry_domain::ChannelKind;
use belfry_domain::escalation::{Escalation, EscalationStep, SkipCondition};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct EscalationConfig {
    /// The channel tried first, or `push` for all push channels.
    pub first: String,
    pub then: Vec<EscalationStepConfig>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct EscalationStepConfig {
    pub after: ConfigDuration,
    pub unless: SkipCondition,
    pub channel: String,
}

impl EscalationConfig {
    /// Builds the escalation for a class with the given `expiry`. The error message says what is expected.
    pub(super) fn parse(&self, expiry: ConfigDuration) -> Result<Escalation, String> {
        let mut escalation =
            Escalation { initial_channels: parse_channel_or_push(&self.first)?, later_steps: Vec::new() };
        for EscalationStepConfig { after, unless, channel } in &self.then {
            let channels = parse_channel_or_push(channel)?;
            if escalation.channels().any(|earlier_channel| channels.contains(&earlier_channel)) {
                return Err(format!("lists {channel} twice; each channel can be used only once"));
            }
            if !escalation.channels().any(|earlier_channel| unless.is_observable_on(earlier_channel)) {
                return Err(format!(
                    "no channel before {channel} can report \"{unless}\": \"seen\" is reported by push and inbox, \
                     \"delivered\" by sms and email, and \"accepted\" by all channels"
                ));
            }
            escalation.later_steps.push(EscalationStep { delay: after.0, skip_if: *unless, channels });
        }
        let step_delays = || escalation.later_steps.iter().map(|step| step.delay);
        if step_delays().min().is_none_or(|shortest_delay| shortest_delay < Duration::from_secs(1))
            || step_delays().sum::<Duration>() >= expiry.0
        {
            return Err(format!(
                "needs at least one `then` step; each wait must be at least 1s, and their total must be less than \
                 the expiry ({expiry})"
            ));
        }
        Ok(escalation)
    }
}

fn parse_channel_or_push(name: &str) -> Result<Vec<ChannelKind>, String> {
    match name.parse() {
        Ok(channel) => Ok(vec![channel]),
        Err(_) if name == "push" => Ok(ChannelKind::PUSH.to_vec()),
        Err(_) => {
            let channel_names: Vec<_> = ChannelKind::ALL.iter().map(|kind| kind.name()).collect();
            Err(format!("unknown channel \"{name}\"; expected one of push, {}", channel_names.join(", ")))
        }
    }
}
