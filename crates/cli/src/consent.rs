//! Shows the values of a file's consent columns, and asks about those that are not understood.

use std::io::{IsTerminal as _, stderr, stdin};

use belfry_api::broadcasts::view::ConsentValueView;
use belfry_domain::plural;
use belfry_tables::{ConsentValue, Options};
use serde_json::json;

use crate::exit::{CommandError, Exit};
use crate::terminal::{Format, print, print_json};

pub fn to_views(values: Vec<ConsentValue>) -> Vec<ConsentValueView> {
    values.into_iter().map(ConsentValueView::from).collect()
}

pub fn format_values(values: &[ConsentValueView]) -> String {
    let mut text = String::new();
    for column in values.chunk_by(|first, second| first.column == second.column) {
        text.push_str(&format!("Column {} may hold opt-outs:\n", column[0].column));
        for ConsentValueView { value, rows, meaning, effect, .. } in column {
            let meaning = match meaning.as_str() {
                "unknown" => "not understood",
                "neutral" => "no opt-out",
                other => other,
            };
            text.push_str(&format!("  {value}: {}, {meaning}, {effect}\n", plural(rows, "row", "rows")));
        }
    }
    if let Some(ConsentValueView { key, .. }) = values.iter().find(|value| value.undecided) {
        // The command is meant to be copied into a shell.
        let key = key.replace('\'', r"'\''");
        text.push_str(&format!(
            "To decide a value, add --consent '{key}=subscribed' or --consent '{key}=unsubscribed'.\n"
        ));
    }
    text
}

/// Asks what each undecided value means, and returns the answers as the `consent` option takes them. Returns `None` if
/// there is nothing to ask, or no terminal to ask on.
///
/// # Errors
/// The input ends before the last answer.
pub fn ask(values: &[ConsentValueView]) -> Result<Option<String>, CommandError> {
    if values.iter().all(|value| !value.undecided) || !can_ask() {
        return Ok(None);
    }
    eprint!("{}", format_values(values));
    let mut answers = Vec::new();
    for ConsentValueView { column, value, key, rows, .. } in values.iter().filter(|value| value.undecided) {
        let question = format!("{column} is {value} in {}. Is that an opt-out?", plural(rows, "row", "rows"));
        let meaning = if ask_without_default(&question, "--consent")? { "unsubscribed" } else { "subscribed" };
        answers.push(format!("{key}={meaning}"));
    }
    Ok(Some(answers.join(",")))
}

/// As [`ask`], and adds the answers to `options`. Returns whether there were new ones, which can raise further questions.
///
/// # Errors
/// As [`ask`].
pub fn ask_and_apply(values: &[ConsentValueView], options: &mut Options) -> Result<bool, CommandError> {
    let Some(answers) = ask(values)? else { return Ok(false) };
    if options.settings().iter().any(|(_, earlier)| *earlier == answers) {
        // The same answers again would decide nothing more.
        return Ok(false);
    }
    options
        .set("consent", &answers)
        .map_err(|detail| CommandError::new(Exit::Usage, format!("--consent: {detail}")))?;
    Ok(true)
}

pub(crate) fn can_ask() -> bool {
    stdin().is_terminal() && stderr().is_terminal()
}

/// Either answer can be harmful, so Enter alone chooses neither. `flag` answers the question in a script.
pub(crate) fn ask_without_default(question: &str, flag: &str) -> Result<bool, CommandError> {
    loop {
        eprint!("{question} [y/n] ");
        let mut line = String::new();
        if !matches!(stdin().read_line(&mut line), Ok(1..)) {
            let message = format!("the question was not answered; answer it, or use {flag}");
            return Err(CommandError::new(Exit::Usage, message));
        }
        match line.trim().to_lowercase().as_str() {
            "y" | "yes" => return Ok(true),
            "n" | "no" => return Ok(false),
            _ => {}
        }
    }
}

/// Prints the result of an import's `--dry-run`.
pub fn print_dry_run(format: Format, row_count: usize, values: &[ConsentValueView]) -> anyhow::Result<Exit> {
    match format {
        Format::Json => print_json(&json!({"rows": row_count, "consent": values}))?,
        Format::Table => {
            let listing =
                if values.is_empty() { "No consent column was used.\n".into() } else { format_values(values) };
            print(&format!("{listing}{}; nothing was stored.\n", plural(row_count, "row", "rows")))?;
        }
    }
    Ok(Exit::Ok)
}
