//! Extracts code blocks, their directives and their commands from a page.

use std::path::Path;

pub const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// A fenced code block.
pub struct Block {
    /// The page and line, for messages.
    pub location: String,
    pub language: String,
    pub text: String,
    /// The name and argument of each `<!-- test: … -->` comment before the block.
    pub directives: Vec<(String, String)>,
}

pub fn read_page(page: &str) -> String {
    std::fs::read_to_string(Path::new(ROOT).join(page)).unwrap()
}

/// Parses the fenced code blocks in `text`. `page` is the file name used in their locations.
pub fn blocks(page: &str, text: &str) -> Vec<Block> {
    let (mut blocks, mut directives) = (Vec::new(), Vec::new());
    let mut lines = text.lines().zip(1_usize..);
    while let Some((line, line_number)) = lines.next() {
        if let Some(comment) = line.trim().strip_prefix("<!-- test: ").and_then(|rest| rest.strip_suffix(" -->")) {
            let (name, argument) = comment
                .split_once(' ')
                .unwrap_or_else(|| panic!("{page}:{line_number}: needs an argument or a reason"));
            directives.push((name.to_owned(), argument.to_owned()));
        } else if let Some(language) = line.trim().strip_prefix("```") {
            let indent = &line[..line.len() - line.trim_start().len()];
            let body = lines.by_ref().map(|(line, _)| line).take_while(|line| line.trim() != "```");
            blocks.push(Block {
                location: format!("{page}:{line_number}"),
                language: language.to_owned(),
                text: body.flat_map(|line| [line.strip_prefix(indent).unwrap_or(line), "\n"]).collect(),
                directives: std::mem::take(&mut directives),
            });
        }
    }
    blocks
}

impl Block {
    pub fn is_skipped(&self) -> bool {
        self.directives.iter().any(|(name, _)| name == "skip")
    }

    /// Returns (command, expected output) pairs. An empty command means that the previous command is run again.
    pub fn commands(&self) -> Vec<(String, String)> {
        match self.language.as_str() {
            "sh" => split_script(&self.text).into_iter().map(|script| (script, String::new())).collect(),
            "console" => split_transcript(&self.text),
            _ => Vec::new(),
        }
    }
}

/// Whether this command starts the server, and so does not exit on its own.
pub fn is_serve_command(command: &str) -> bool {
    command.starts_with("belfry serve")
}

/// Splits a script into chunks, so that each line that starts the server is a chunk of its own.
fn split_script(text: &str) -> Vec<String> {
    let lines: Vec<&str> = text.lines().collect();
    lines
        .chunk_by(|line, next_line| !is_serve_command(line) && !is_serve_command(next_line))
        .map(|chunk| chunk.join("\n"))
        .collect()
}

fn split_transcript(text: &str) -> Vec<(String, String)> {
    let mut commands: Vec<(String, String)> = Vec::new();
    for line in text.lines() {
        match (commands.last_mut(), line.strip_prefix("$ ")) {
            (Some((command, _)), _) if continues_on_next_line(command) => *command += &format!("\n{line}"),
            (_, Some(command)) => commands.push((command.to_owned(), String::new())),
            (Some((_, output)), None) => *output += &format!("{line}\n"),
            (None, None) => commands.push((String::new(), format!("{line}\n"))),
        }
    }
    commands
}

/// Whether the command ends in a backslash or inside quotes.
fn continues_on_next_line(command: &str) -> bool {
    let (mut open_quote, mut previous_char) = (None, ' ');
    let mut chars = command.chars();
    while let Some(ch) = chars.next() {
        match (open_quote, ch) {
            (None | Some('"'), '\\') => {
                let Some(_escaped) = chars.next() else { return true };
            }
            (None, '#') if previous_char == ' ' => return false,
            (None, '\'' | '"') => open_quote = Some(ch),
            (Some(quote_char), _) if quote_char == ch => open_quote = None,
            _ => {}
        }
        previous_char = ch;
    }
    open_quote.is_some()
}

#[test]
fn a_transcript_is_split_into_commands_and_their_output() {
    let text = "<!-- test: run true -->\n```console\n$ a \\\n  -d '{\n}'\none\n$ b   # Ann's\ntwo\n```\n";
    let block = blocks("page.md", text).remove(0);
    assert_eq!(block.directives, [("run".to_owned(), "true".to_owned())]);
    let expected = [("a \\\n  -d '{\n}'", "one\n"), ("b   # Ann's", "two\n")];
    assert_eq!(block.commands(), expected.map(|(command, output)| (command.to_owned(), output.to_owned())));
}
