//! The result of playing a scenario.

use belfry_domain::workflow::{RunId, RunState, SendStep};
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::instant::rfc3339;
use belfry_templates::people::People;
use belfry_templates::preview::{PreviewError, PreviewOptions, preview_on};
use belfry_templates::{RenderError, RenderErrorKind, TemplateCatalog};
use serde_json::Value;

use super::format::ExpectedMessage;

#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The messages, in chronological order.
    pub messages: Vec<PlayedMessage>,
    /// The runs, in the order in which they started.
    pub runs: Vec<PlayedRun>,
    /// Refused triggers, failed runs, messages that do not render and unmet expectations.
    pub problems: Vec<String>,
    /// Remarks that are not errors, such as that a trigger was a duplicate.
    pub notes: Vec<String>,
    /// The templates of all the workflow's steps.
    pub(super) templates: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct PlayedMessage {
    pub at: UnixMs,
    pub recipient: String,
    pub locale: Option<String>,
    pub time_zone: Option<String>,
    pub step: String,
    pub send: SendStep,
    /// The number of items, after a batch.
    pub count: Option<usize>,
    /// The template data.
    pub data: Value,
    pub people: People,
    pub brand: Option<String>,
    /// The message on each of the step's channels, once [`Report::render`] has run.
    pub rendered: Option<String>,
}

#[derive(Clone, Debug)]
pub struct PlayedRun {
    pub id: RunId,
    pub recipient: String,
    pub time_zone: Option<String>,
    /// The trigger's key. `None` for a run that continues a batch.
    pub trigger: Option<String>,
    pub state: RunState,
}

impl PlayedMessage {
    /// Returns the inputs with which a server would render the message.
    #[must_use]
    pub fn preview_options(&self) -> PreviewOptions {
        PreviewOptions {
            people: Some(self.people.clone()),
            locale: self.locale.clone(),
            time_zone: self.time_zone.clone(),
            data: serde_json::value::to_raw_value(&self.data).ok(),
            omits_unsubscribe: false,
        }
    }
}

impl Report {
    /// Call before rendering. Like a server, keeps nameless actors only if one of the workflow's templates needs them.
    pub fn drop_unused_actors<'a>(&mut self, catalog_of: impl Fn(&str) -> Option<&'a TemplateCatalog>) {
        let mut used = self.templates.iter().filter_map(|name| {
            let catalog = catalog_of(name)?;
            Some(catalog.people_used(&catalog.freeze(name, None).ok()?.version))
        });
        if !used.any(|used| used.nameless_actors) {
            self.messages.iter_mut().for_each(|message| message.people.drop_nameless_actors());
        }
    }

    /// Renders each message. A template missing from `catalog` gives a note, not a problem, because it may be a stored
    /// template. `class_channels` gives the channels of a step that names none.
    pub fn render(&mut self, catalog: &TemplateCatalog, class_channels: impl Fn(&str) -> Vec<ChannelKind>) {
        self.drop_unused_actors(|_| Some(catalog));
        let mut messages = std::mem::take(&mut self.messages);
        for message in &mut messages {
            let options = message.preview_options();
            let step = &message.step;
            let send = &message.send;
            let channels = if send.channels.is_empty() { class_channels(&send.class) } else { send.channel_kinds() };
            if channels.is_empty() && send.class.is_empty() {
                self.add_note(format!("step `{step}` was not rendered: it names neither `channels` nor a `class`"));
                continue;
            }
            match preview_on(catalog, &send.template, &channels, &options, None) {
                Ok(preview) => {
                    for problem in &preview.problems {
                        self.add_render_error(message, problem);
                    }
                    message.rendered = Some(preview.terminal_output);
                }
                Err(PreviewError::UnknownTemplate(name)) => self.add_note(format!(
                    "step `{step}` was not rendered: template `{name}` is not in the templates folder"
                )),
                Err(error) => self.add_problem(format!("step `{step}` does not render: {error}")),
            }
        }
        self.messages = messages;
    }

    pub fn add_render_error(&mut self, PlayedMessage { step, count, .. }: &PlayedMessage, error: &RenderError) {
        if error.kind == RenderErrorKind::TooLarge && *count > Some(1) {
            self.add_note(format!("step `{step}` would split its batch: {error}"));
        } else {
            self.add_problem(format!("step `{step}` does not render: {error}"));
        }
    }

    pub fn add_note(&mut self, note: String) {
        push_unique(&mut self.notes, note);
    }

    pub fn add_problem(&mut self, problem: String) {
        push_unique(&mut self.problems, problem);
    }

    /// Adds a problem for each expected message that was not sent, and for each other message that was.
    pub(super) fn compare(&mut self, expected: &[(UnixMs, ExpectedMessage)]) {
        let mut unmatched: Vec<&PlayedMessage> = self.messages.iter().collect();
        for (at, ExpectedMessage { recipient, step, count, .. }) in expected {
            let position = unmatched.iter().position(|message| {
                (message.at, &message.recipient, &message.step) == (*at, recipient, step)
                    && (count.is_none() || message.count == *count)
            });
            if let Some(position) = position {
                unmatched.remove(position);
            } else {
                self.problems
                    .push(format!("expected but not sent: {}", describe_message(*at, recipient, step, *count)));
            }
        }
        for PlayedMessage { at, recipient, step, count, .. } in unmatched {
            self.problems.push(format!("sent but not expected: {}", describe_message(*at, recipient, step, *count)));
        }
    }
}

fn describe_message(at: UnixMs, recipient: &str, step: &str, count: Option<usize>) -> String {
    let count = count.map(|count| format!(" with count {count}")).unwrap_or_default();
    format!("`{step}` to {recipient} at {}{count}", rfc3339(at))
}

pub(super) fn push_unique(lines: &mut Vec<String>, line: String) {
    if !lines.contains(&line) {
        lines.push(line);
    }
}
