//! The flags that give the texts of a message without a template.

use clap::Args;

use super::request::read_input;
use crate::exit::{CommandError, Exit};

/// A text may begin with `@`, as a mention does, so a file has a flag of its own.
#[derive(Args)]
pub struct TextArgs {
    /// Plain text of an email without a template, or - for standard input
    #[arg(long, allow_hyphen_values = true, value_parser = parse_text)]
    text: Option<String>,
    /// File with that plain text
    #[arg(long, value_name = "FILE", conflicts_with = "text")]
    text_file: Option<String>,
    /// HTML of an email without a template, or - for standard input
    #[arg(long)]
    html: Option<String>,
    /// File with that HTML
    #[arg(long, value_name = "FILE", conflicts_with = "html")]
    html_file: Option<String>,
    /// Text of an SMS without a template, or - for standard input
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, value_parser = parse_text)]
    sms: Option<String>,
}

/// Refuses what looks like the next flag, as after `--text $EMPTY`. A list, such as `- eggs`, is a text.
fn parse_text(text: &str) -> Result<String, &'static str> {
    let is_flag = text.strip_prefix("--").is_some_and(|name| {
        name.starts_with(|first: char| first.is_ascii_lowercase()) && !name.contains(char::is_whitespace)
    });
    if is_flag { Err("it looks like a flag; give such a text on standard input") } else { Ok(text.to_owned()) }
}

impl TextArgs {
    /// Returns each field of `content` with its text and its file.
    fn fields(&self) -> [(&'static str, Option<&str>, Option<&str>); 3] {
        [
            ("text", self.text.as_deref(), self.text_file.as_deref()),
            ("html", self.html.as_deref(), self.html_file.as_deref()),
            ("sms", self.sms.as_deref(), None),
        ]
    }

    /// Returns the flag for a field of `content`, and whether it was given.
    pub(super) fn flag_of(&self, field: &str) -> Option<(String, bool)> {
        let (_, text, file) = self.fields().into_iter().find(|(name, ..)| *name == field)?;
        Some((format!("--{field}{}", if file.is_some() { "-file" } else { "" }), text.or(file).is_some()))
    }

    /// Returns the fields of `content` that were given.
    ///
    /// # Errors
    /// A file or standard input cannot be read, or is empty.
    pub fn read(&self) -> Result<Vec<(&'static str, String)>, CommandError> {
        let mut texts = Vec::new();
        for (field, text, file) in self.fields() {
            let Some(source) = file.or(text.filter(|text| *text == "-")) else {
                texts.extend(text.map(|text| (field, text.to_owned())));
                continue;
            };
            let flag = self.flag_of(field).unwrap_or_default().0;
            // A final line break would cost an SMS a character.
            let text = read_input(&flag, source)?.replace("\r\n", "\n").trim_end_matches('\n').to_owned();
            if text.is_empty() {
                return Err(CommandError::new(Exit::Usage, format!("{flag}: {source} is empty")));
            }
            texts.push((field, text));
        }
        Ok(texts)
    }
}
