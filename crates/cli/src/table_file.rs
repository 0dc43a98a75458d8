//! Table files named on the command line, and the flags that say how to read them.

use std::fs::File;
use std::io::{Read, Seek as _};
use std::path::Path;

use belfry_tables::{Fingerprint, Item, Items, Options, RowQuestion, Schema};
use clap::Args;
use flate2::read::MultiGzDecoder;

use super::client::shell_quote;
use super::exit::{CommandError, Exit};

pub const ROW_CHOICES: [&str; 2] = ["include", "skip"];
const GZIP_SIGNATURE: [u8; 2] = [0x1f, 0x8b];

#[derive(Args, Clone, Default)]
pub struct TableArgs {
    /// Use a column as this field, such as Contact=email, or skip it with COLUMN=ignore; repeat for several
    #[arg(long, value_name = "COLUMN=FIELD")]
    map: Vec<String>,
    /// The file's encoding, such as windows-1250, if it is not UTF-8 and has no byte order mark
    #[arg(long)]
    pub(crate) encoding: Option<String>,
    /// The sheet of a workbook; defaults to the first visible one that has a header
    #[arg(long)]
    sheet: Option<String>,
    /// The country of phone numbers without a country code, such as SE, or international
    #[arg(long, value_name = "CODE")]
    country: Option<String>,
    /// The decimal mark of numbers such as 1.200: point or comma
    #[arg(long, value_name = "MARK")]
    decimal: Option<String>,
    /// The order of dates such as 03/04/2027: dmy or mdy
    #[arg(long, value_name = "ORDER")]
    date_order: Option<String>,
    /// What a value of a consent column means, such as status:cancelled=unsubscribed or 'status:*=subscribed' for all
    /// that are not understood; COLUMN alone marks a column as consent; repeat for several
    #[arg(long, value_name = "COLUMN:VALUE=MEANING")]
    pub consent: Vec<String>,
    /// Include or skip the rows that a workbook hides; by default, a terminal asks and a script includes them
    #[arg(long, value_name = "CHOICE", value_parser = ROW_CHOICES)]
    hidden_rows: Option<String>,
    /// The choices that come from a command's own flags, or from the user's answers.
    #[arg(skip)]
    pub row_choices: Vec<(RowQuestion, String)>,
}

impl TableArgs {
    /// Returns the flags that were set, as (option name, value) pairs for the table reader.
    fn option_pairs(&self) -> Vec<(&'static str, String)> {
        // Commas separate the mappings, so remove them from column names. This is safe because column names are matched
        // without punctuation.
        let mappings: Vec<String> = self.map.iter().map(|mapping| remove_commas_from_mapping(mapping)).collect();
        let answers: Vec<String> = self.consent.iter().map(|answer| remove_commas_from_mapping(answer)).collect();
        let flag_values = [
            ("map", (!mappings.is_empty()).then(|| mappings.join(","))),
            ("encoding", self.encoding.clone()),
            ("sheet", self.sheet.clone()),
            ("country", self.country.clone()),
            ("decimal", self.decimal.clone()),
            ("date_order", self.date_order.clone()),
            ("consent", (!answers.is_empty()).then(|| answers.join(","))),
            ("hidden_rows", self.hidden_rows.clone()),
        ];
        let row_choices = self.row_choices.iter().map(|(question, choice)| (question.option(), choice.clone()));
        flag_values.into_iter().filter_map(|(name, value)| Some((name, value?))).chain(row_choices).collect()
    }

    /// # Errors
    /// A flag has an invalid value.
    pub fn to_options(&self) -> Result<Options, CommandError> {
        let mut options = Options::default();
        for (name, value) in self.option_pairs() {
            let usage_error =
                |detail| CommandError::new(Exit::Usage, format!("--{}: {detail}", name.replace('_', "-")));
            options.set(name, &value).map_err(usage_error)?;
        }
        Ok(options)
    }

    /// Returns the flags as a shell takes them, each after a space.
    pub fn to_flags(&self) -> String {
        let pairs = self.option_pairs().into_iter();
        pairs.map(|(name, value)| format!(" --{} {}", name.replace('_', "-"), shell_quote(&value))).collect()
    }

    /// Returns the flags as a query string with a leading `?`, or an empty string if none is set.
    ///
    /// # Errors
    /// As [`Self::to_options`].
    pub fn to_query(&self) -> Result<String, CommandError> {
        self.to_options()?;
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(self.option_pairs()).finish();
        Ok(if query.is_empty() { query } else { format!("?{query}") })
    }
}

/// Replaces the commas in a single mapping with spaces. A value with several equals signs is already a comma-separated
/// list of mappings, and is returned unchanged.
fn remove_commas_from_mapping(mapping: &str) -> String {
    if mapping.matches('=').count() > 1 { mapping.to_owned() } else { mapping.replace(',', " ") }
}

/// An open table file, positioned at its start.
pub struct TableFile {
    pub file: File,
    pub length: u64,
    pub is_gzip: bool,
    /// Whether the file name's extension indicates JSON.
    pub is_json: bool,
}

pub fn file_error(path: &Path, reason: impl std::fmt::Display) -> CommandError {
    CommandError::new(Exit::Usage, format!("{}: {reason}", path.display()))
}

impl TableFile {
    /// # Errors
    /// The path is not a readable regular file.
    pub fn open(path: &Path) -> Result<Self, CommandError> {
        let map_io_error = |error: std::io::Error| file_error(path, error);
        // Checked before opening, because opening a pipe blocks until it has a writer.
        let metadata = path.metadata().map_err(map_io_error)?;
        if !metadata.is_file() {
            return Err(file_error(path, "is not a regular file"));
        }
        let (mut file, mut signature) = (File::open(path).map_err(map_io_error)?, [0; 2]);
        let is_gzip = file.read_exact(&mut signature).is_ok() && signature == GZIP_SIGNATURE;
        file.rewind().map_err(map_io_error)?;
        let name = path.to_string_lossy().to_ascii_lowercase();
        let name = name.strip_suffix(".gz").unwrap_or(&name);
        let is_json = [".ndjson", ".jsonl", ".json"].iter().any(|extension| name.ends_with(extension));
        Ok(Self { file, length: metadata.len(), is_gzip, is_json })
    }
}

/// Reads the table at `path`. The iterator ends after its first error.
///
/// # Errors
/// As [`TableFile::open`].
pub fn read_table<'p>(
    path: &'p Path,
    schema: &'static Schema,
    options: &Options,
) -> Result<impl Iterator<Item = Result<Item, CommandError>> + use<'p>, CommandError> {
    let (source, options) = open_decompressed(path, options)?;
    Ok(Items::new(source, schema, &options).map(move |item| item.map_err(|error| file_error(path, error))))
}

/// # Errors
/// The file is unreadable.
pub fn fingerprint(path: &Path, schema: &'static Schema, options: &Options) -> Result<Fingerprint, CommandError> {
    let (source, options) = open_decompressed(path, options)?;
    Fingerprint::of_file(source, schema, options).map_err(|error| file_error(path, error))
}

/// Returns the file's content, and `options` with the format that its name implies.
fn open_decompressed(path: &Path, options: &Options) -> Result<(Box<dyn Read + Send>, Options), CommandError> {
    let TableFile { file, is_gzip, is_json, .. } = TableFile::open(path)?;
    let source: Box<dyn Read + Send> = if is_gzip { Box::new(MultiGzDecoder::new(file)) } else { Box::new(file) };
    let mut options = options.clone();
    options.is_json = is_json;
    Ok((source, options))
}
