//! The first pass over a file, and what its consent columns mean for a row.

use std::collections::HashMap;
use std::pin::pin;

use belfry_domain::ChannelKind;
use belfry_tables::{
    Column, ColumnFacts, Consent, ConsentColumn, ConsentSurvey, ConsentValue, Effect, Item, MAX_COLUMNS, Options, Row,
};
use futures::{Stream, TryStreamExt as _};

use crate::Target;
use crate::ids::IdParser;

/// Ends a warning about a value that nobody has decided.
pub const ANSWER_HINT: &str = "say what it means with --consent";

/// The result of the first pass over the file.
pub struct FileCheck<T: Target> {
    pub row_count: usize,
    pub hidden_row_count: u64,
    /// Each column once. The records of a JSON file can differ in their columns.
    pub columns: Vec<Column>,
    /// The recipients to skip, each with the name of the column in which they have opted out.
    pub(crate) skipped_ids: HashMap<String, String>,
    pub(crate) consent: ConsentSurvey,
    pub(crate) survey: T::Survey,
}

impl<T: Target> FileCheck<T> {
    /// Returns the values of the file's consent columns, with their effects.
    #[must_use]
    pub fn consent_values(&self) -> Vec<ConsentValue> {
        self.consent.values(consent_effect::<T>)
    }

    fn add_columns(&mut self, columns: &[Column]) {
        for column in columns {
            if self.columns.len() < MAX_COLUMNS && self.columns.iter().all(|known| known.name != column.name) {
                self.columns.push(column.clone());
            }
        }
    }
}

/// Checks that the file is readable and its id column is unambiguous. `file_error` converts the reason if it is not.
///
/// # Errors
/// The first error of `items`, or that of `file_error`.
pub async fn check_file<T: Target, E>(
    target: &T,
    items: impl Stream<Item = Result<Item, E>>,
    options: &Options,
    file_error: impl Fn(String) -> E,
) -> Result<FileCheck<T>, E> {
    let mut check = FileCheck::<T> {
        row_count: 0,
        hidden_row_count: 0,
        columns: Vec::new(),
        skipped_ids: HashMap::new(),
        consent: ConsentSurvey::default(),
        survey: T::Survey::default(),
    };
    let mut parser = None;
    let mut items = pin!(items);
    while let Some(item) = items.try_next().await? {
        check.row_count += usize::from(matches!(item, Item::Row(_) | Item::BadRow(_)));
        if let Item::Header(header) = item {
            check.add_columns(&header.columns);
            parser = IdParser::new(header, options);
        } else if let Item::Row(row) = item
            && let Some(parser) = &parser
        {
            parser.check_unambiguous(&row).map_err(&file_error)?;
            check.hidden_row_count += u64::from(row.is_hidden);
            target.observe(&parser.header, &row, &mut check.survey);
            for column in deciding_columns::<T>(parser, &row) {
                check.consent.observe(column, &row);
            }
            if !T::STORES_OPT_OUTS
                && let Some(column) = deciding_columns::<T>(parser, &row).find(|column| column.opts_out(&row))
                && let Ok(Some(id)) = parser.parse(&row, drop)
            {
                check.skipped_ids.insert(id.to_owned(), column.name.clone());
            }
        }
    }
    Ok(check)
}

/// Returns what becomes of a row with this consent. Leaving a person out of a topic costs them its messages, but without
/// a profile they get no login codes either. So a profile is left out only if the column's name says what it is about.
fn consent_effect<T: Target>(column: ColumnFacts, consent: Consent) -> Effect {
    let may_be_opt_out = if T::STORES_OPT_OUTS { column.is_certain } else { column.may_be_opt_out(Consent::Unknown) };
    match consent {
        Consent::Subscribed | Consent::Neutral => Effect::Import,
        Consent::Unanswered if T::STORES_OPT_OUTS || !column.may_be_opt_out(consent) => Effect::Import,
        Consent::Unknown if !may_be_opt_out => Effect::Import,
        _ if consent.is_opt_out() && T::STORES_OPT_OUTS => Effect::Suppress,
        _ => Effect::Skip,
    }
}

/// Returns the consent columns that decide about a row. A topic has no channel, so someone who has agreed to email
/// joins it although they have not agreed to texts.
fn deciding_columns<'p, T: Target>(
    parser: &'p IdParser,
    row: &Row,
) -> impl Iterator<Item = &'p ConsentColumn> + use<'p, T> {
    let agrees_to_email = |column: &ConsentColumn| {
        column.is_opt_in()
            && column.applies_to(ChannelKind::Email)
            && column.read(row.cell(column.index)) == Consent::Subscribed
    };
    let email_decides = !T::STORES_OPT_OUTS && parser.consent_columns.iter().any(agrees_to_email);
    parser
        .consent_columns
        .iter()
        .filter(move |column| !email_decides || !column.is_opt_in() || column.applies_to(ChannelKind::Email))
}

/// Warns of the row's consent values that are not understood, and returns whether one of them leaves it out.
pub(crate) fn is_undecided<T: Target>(
    parser: &IdParser,
    row: &Row,
    survey: &ConsentSurvey,
    mut warn: impl FnMut(String),
) -> bool {
    let mut is_skipped = false;
    for column in deciding_columns::<T>(parser, row) {
        let Some(consent) = survey.read(column, row.cell(column.index)).filter(|consent| consent.is_undecided()) else {
            continue;
        };
        let finding = if consent == Consent::Unknown { ConsentColumn::UNRECOGNIZED } else { ConsentColumn::UNANSWERED };
        let skips = consent_effect::<T>(survey.facts(column), consent) == Effect::Skip;
        let outcome = if skips { "so the row was skipped" } else { "which does not count as an opt-out" };
        warn(format!("{} {finding}, {outcome}; {ANSWER_HINT}", column.name));
        is_skipped |= skips;
    }
    is_skipped
}
