//! Finds the rows of an imported provider export that should not become permanent suppressions: contacts who have not
//! opted out, and temporary failures.

use belfry_core::text::column_name;
use belfry_domain::ChannelKind;
use belfry_domain::suppression::SuppressionKind;
use belfry_imports::ANSWER_HINT;
use belfry_tables::values::time;
use belfry_tables::{ColumnFacts, Consent, ConsentColumn, ConsentSurvey, Effect, Header, Options, Row};

use super::kinds;
use super::rows::SuppressionRequest;

/// The label under which the import report lists a column that is used to filter rows.
pub const STATUS_LABEL: &str = "status";
/// Names of the columns, other than `kind` and `reason`, in which providers classify a failure.
const FAILURE_COLUMNS: &[&str] = &["status", "statuscode", "code", "smtpcode", "bouncetype", "severity"];
/// Values of the `kind` column that clearly mean a permanent suppression, unlike `bounce` or `blocked`.
const PERMANENT_KIND_NAMES: &[&str] = &["manual", "hardbounce", "hard", "permanent"];

const NOT_OPTED_OUT_WARNING: &str = "says that the contact has not opted out, so the row was skipped";
const UNCONFIRMED_WARNING: &str =
    "suggests that the contact has not opted out, but the address is suppressed; `suppressions remove` undoes that";
const TEMPORARY_SKIPPED_WARNING: &str = "reports a temporary failure and the row has no end, so it was skipped";
const TEMPORARY_IMPORTED_WARNING: &str = "reports a temporary failure, but the row's kind suppresses it without an end";
const IGNORED_EXPIRY_WARNING: &str =
    "looks like an expiry date but is ignored, so the address is suppressed without an end; use --map COLUMN=until";

/// What to do with a row. Each warning begins with a column's name.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    Import {
        warnings: Vec<String>,
    },
    Skip {
        warning: String,
    },
    /// Skips a row that may be an opt-out, because its consent value is not understood.
    Undecided {
        warning: String,
    },
}

/// The suppression that a consent column asks for.
#[derive(Clone, Copy)]
pub struct ImpliedSuppression {
    pub kind: SuppressionKind,
    pub is_marketing_only: bool,
}

impl ImpliedSuppression {
    fn strictness(&self) -> u8 {
        match self.kind {
            SuppressionKind::Unsubscribe => u8::from(!self.is_marketing_only),
            SuppressionKind::Complaint => 2,
            _ => 3,
        }
    }
}

/// What one column says about a row.
struct Reading<'c> {
    column: &'c ConsentColumn,
    consent: Consent,
}

impl Reading<'_> {
    fn implied(&self, kind: SuppressionKind) -> ImpliedSuppression {
        let is_marketing_only = kind == SuppressionKind::Unsubscribe && self.column.is_marketing_only();
        ImpliedSuppression { kind, is_marketing_only }
    }
}

/// Returns what becomes of a row with this consent, unless it names a cause such as a bounce.
pub fn consent_effect(survey: &ConsentSurvey, column: ColumnFacts, consent: Consent) -> Effect {
    let is_skipped = match consent {
        Consent::Subscribed => true,
        Consent::Unknown if column.is_about_consent => true,
        Consent::Unanswered if column.is_certain && !column.is_uniform => true,
        Consent::Unknown | Consent::Neutral if column.has_exclusions && survey.is_contact_list() => true,
        // In a list of suppressions, `unsubscribed` may be one cause among others.
        _ if column.is_found_by_values && !column.has_subscribers => false,
        Consent::Neutral | Consent::Unanswered => {
            !column.is_uniform || (column.is_about_consent && survey.are_neutral_rows_subscribed())
        }
        Consent::Unknown => !column.is_uniform,
        Consent::Unsubscribed | Consent::Bounced | Consent::Complained => false,
    };
    if is_skipped { Effect::Skip } else { Effect::Suppress }
}

/// Decides which rows under one header are skipped or get a warning.
pub struct RowScreener {
    consent_columns: Vec<ConsentColumn>,
    /// The indexes of the columns that may report a temporary failure.
    failure_columns: Vec<usize>,
    /// The indexes of the ignored columns whose name suggests an expiry date.
    ignored_expiry_columns: Vec<usize>,
}

impl RowScreener {
    /// Finds the consent, failure and expiry columns. Labels the consent and failure columns in `header`, so that they
    /// are not reported as ignored.
    pub fn new(header: &mut Header, options: &Options) -> Self {
        let consent_columns = ConsentColumn::find_all(header, options);
        let (mut failure_columns, mut ignored_expiry_columns) = (Vec::new(), Vec::new());
        for (index, column) in header.columns.iter_mut().enumerate() {
            match column.field {
                Some("kind" | "reason") => failure_columns.push(index),
                Some(_) => {}
                None if column.is_dropped(options) => {}
                None if FAILURE_COLUMNS.contains(&column_name::comparison_key(&column.name).as_str()) => {
                    failure_columns.push(index);
                    column.field = Some(STATUS_LABEL);
                }
                None if suggests_expiry(&column.name) => ignored_expiry_columns.push(index),
                None if consent_columns.iter().any(|consent| consent.index == index && !consent.needs_evidence()) => {
                    column.field = Some(STATUS_LABEL)
                }
                None => {}
            }
        }
        Self { consent_columns, failure_columns, ignored_expiry_columns }
    }

    pub const fn has_consent_columns(&self) -> bool {
        !self.consent_columns.is_empty()
    }

    /// Whether the cell is a provider's status such as `5.1.1` or `blocked`, and not a consent that nobody understands.
    fn is_failure_status(&self, column: &ConsentColumn, row: &Row) -> bool {
        let cell = row.cell(column.index);
        self.failure_columns.contains(&column.index)
            && !column.needs_evidence()
            && column.read(cell) == Consent::Unknown
            && (kinds::parse(cell).is_some() || kinds::is_temporary(cell))
    }

    /// Returns the row's consent on `channel`, by column.
    fn readings(&self, row: &Row, channel: ChannelKind) -> Vec<Reading<'_>> {
        let columns = self
            .consent_columns
            .iter()
            .filter(|column| column.applies_to(channel) && !self.is_failure_status(column, row));
        columns.map(|column| Reading { column, consent: column.read(row.cell(column.index)) }).collect()
    }

    /// As [`Self::readings`], in view of the whole file.
    fn surveyed_readings(&self, row: &Row, channel: ChannelKind, survey: &ConsentSurvey) -> Vec<Reading<'_>> {
        let columns = self.readings(row, channel).into_iter().map(|reading| reading.column);
        columns
            .filter_map(|column| Some(Reading { column, consent: survey.read(column, row.cell(column.index))? }))
            .collect()
    }

    /// Returns the strictest suppression that the row's consent columns ask for.
    pub fn opt_out(&self, row: &Row, channel: ChannelKind) -> Option<ImpliedSuppression> {
        let readings = self.readings(row, channel);
        let implied =
            readings.iter().filter_map(|reading| Some(reading.implied(reading.consent.suppression_kind(channel)?)));
        implied.max_by_key(ImpliedSuppression::strictness)
    }

    /// Whether the row names a cause of its own. An address that bounced or complained is suppressed even if its owner
    /// never opted out.
    fn has_other_cause(&self, row: &Row, request: &SuppressionRequest) -> bool {
        request.has_stated_cause || self.consent_columns.iter().any(|column| self.is_failure_status(column, row))
    }

    /// Counts the row's consent values, if they decide what becomes of it.
    pub fn observe(&self, row: &Row, request: &SuppressionRequest, survey: &mut ConsentSurvey) {
        let has_other_cause = self.has_other_cause(row, request);
        for Reading { column, consent } in self.readings(row, request.channel) {
            if consent.is_opt_out() || !has_other_cause {
                survey.observe(column, row);
            }
        }
    }

    /// Decides about a row in which no column states an opt-out or another cause.
    fn check_consent(&self, row: &Row, channel: ChannelKind, survey: &ConsentSurvey) -> Verdict {
        let readings = self.surveyed_readings(row, channel, survey);
        let skips = |reading: &&Reading<'_>| {
            consent_effect(survey, survey.facts(reading.column), reading.consent) == Effect::Skip
        };
        let may_be_opt_out = |reading: &&Reading<'_>| {
            reading.consent == Consent::Unknown
                && survey.facts(reading.column).may_be_opt_out(reading.consent)
                && skips(reading)
        };
        let deciding = (readings.iter().find(may_be_opt_out))
            .or_else(|| readings.iter().find(|reading| reading.consent == Consent::Subscribed))
            .or_else(|| readings.iter().find(skips))
            .or(readings.first());
        let Some(reading) = deciding else { return Verdict::Import { warnings: Vec::new() } };
        let is_skipped = skips(&reading);
        let Reading { column, consent } = reading;
        let name = &column.name;
        let warning = match (consent, is_skipped) {
            (Consent::Unknown, true) => {
                format!("{name} {}, so the row was skipped; {ANSWER_HINT}", ConsentColumn::UNRECOGNIZED)
            }
            (Consent::Unknown, false) => {
                format!("{name} {}, and the address is suppressed; {ANSWER_HINT}", ConsentColumn::UNRECOGNIZED)
            }
            (Consent::Unanswered, true) => {
                format!("{name} {}, but the row was skipped; {ANSWER_HINT}", ConsentColumn::UNANSWERED)
            }
            (_, true) => format!("{name} {NOT_OPTED_OUT_WARNING}"),
            (_, false) => format!("{name} {UNCONFIRMED_WARNING}"),
        };
        match (consent, is_skipped) {
            (Consent::Unknown, true) => Verdict::Undecided { warning },
            (_, true) => Verdict::Skip { warning },
            (_, false) => Verdict::Import { warnings: vec![warning] },
        }
    }

    /// Decides whether to import or skip a row, and with which warnings.
    pub fn check(&self, header: &Header, row: &Row, request: &SuppressionRequest, survey: &ConsentSurvey) -> Verdict {
        let format_warning = |index: usize, detail: &str| format!("{} {detail}", header.columns[index].name);
        let cell = |field: &str| header.column_index(field).map_or("", |index| row.cell(index));
        let has_opted_out = self.opt_out(row, request.channel).is_some();
        let mut warnings = Vec::new();
        if !has_opted_out && !self.has_other_cause(row, request) {
            match self.check_consent(row, request.channel, survey) {
                Verdict::Import { warnings: consent_warnings } => warnings = consent_warnings,
                skip @ (Verdict::Skip { .. } | Verdict::Undecided { .. }) => return skip,
            }
        }
        if request.until.is_some() {
            return Verdict::Import { warnings };
        }
        if let Some(index) = self.failure_columns.iter().copied().find(|index| kinds::is_temporary(row.cell(*index))) {
            let is_permanent = has_opted_out
                || matches!(request.kind, SuppressionKind::Unsubscribe | SuppressionKind::Complaint)
                || PERMANENT_KIND_NAMES.contains(&column_name::comparison_key(cell("kind")).as_str());
            if !is_permanent {
                return Verdict::Skip { warning: format_warning(index, TEMPORARY_SKIPPED_WARNING) };
            }
            warnings.push(format_warning(index, TEMPORARY_IMPORTED_WARNING));
        }
        let expiries =
            self.ignored_expiry_columns.iter().copied().filter(|index| time::read(row.cell(*index)).is_some());
        warnings.extend(expiries.map(|index| format_warning(index, IGNORED_EXPIRY_WARNING)));
        Verdict::Import { warnings }
    }
}

fn suggests_expiry(name: &str) -> bool {
    let name = column_name::to_snake_case(name);
    let is_expiry_word = |word: &str| {
        matches!(word, "until" | "till" | "end" | "ends" | "bis" | "ende")
            || word.starts_with("expir")
            || word.starts_with("ablauf")
    };
    name == "valid_to" || name.split('_').any(is_expiry_word)
}

#[cfg(test)]
mod tests {
    use belfry_tables::{Item, Items};

    use super::super::rows::{RowParser, SCHEMA};
    use super::*;

    /// Screens a file with an email column, the given further columns and one row.
    fn screen_with(options: &Options, columns: &str, cells: &str) -> Verdict {
        let file = format!("email,{columns}\nmia@example.org,{cells}\n");
        let items: Vec<Item> = Items::new(file.as_bytes(), &SCHEMA, options).map(Result::unwrap).collect();
        let [Item::Header(header), Item::Row(row)] = &items[..] else { panic!("{items:?}") };
        let parser = RowParser::new(header.clone(), options, None);
        let mut survey = ConsentSurvey::default();
        parser.observe(row, &mut survey);
        parser.screen(row, &parser.parse(row).unwrap(), &survey)
    }

    fn screen(columns: &str, cells: &str) -> Verdict {
        screen_with(&Options::default(), columns, cells)
    }

    fn import_verdict(warnings: &[String]) -> Verdict {
        Verdict::Import { warnings: warnings.to_vec() }
    }

    #[test]
    fn an_active_member_without_an_opt_out_date_is_skipped() {
        let columns = "status,unsubscribed_at";
        assert_eq!(screen(columns, "active,"), Verdict::Skip { warning: format!("status {NOT_OPTED_OUT_WARNING}") });
        for cells in ["inactive,2026-03-13 11:33:53 UTC", "active,2026-03-13", "unsubscribed,"] {
            assert_eq!(screen(columns, cells), import_verdict(&[]), "{cells}");
        }
        for (column, cell) in [("status", "Active"), ("unsubscribed_at", "NULL")] {
            assert_eq!(screen(column, cell), import_verdict(&[format!("{column} {UNCONFIRMED_WARNING}")]));
        }
    }

    #[test]
    fn a_contact_who_has_not_opted_out_is_skipped() {
        for (column, cell) in
            [("Unsubscribed from all email", "false"), ("Email Opt Out", ""), ("Status", "subscribed")]
        {
            assert_eq!(screen(column, cell), Verdict::Skip { warning: format!("{column} {NOT_OPTED_OUT_WARNING}") });
        }
        for (columns, cells) in [
            ("Unsubscribed from all email", "true"),
            ("Unsubscribed,Do not email", "false,true"),
            ("Unsubscribed,Reason", "false,550 no such user"),
            ("SMS Opt Out", "false"),
        ] {
            assert_eq!(screen(columns, cells), import_verdict(&[]), "{columns}");
        }
        let mut options = Options::default();
        options.set("map", "Unsubscribed=ignore").unwrap();
        assert_eq!(screen_with(&options, "Unsubscribed", "false"), import_verdict(&[]));
    }

    #[test]
    fn an_exclusion_is_a_question_in_a_contact_list_and_loses_no_row_of_another_list() {
        let warning = |outcome| format!("Deceased {}, {outcome}; {ANSWER_HINT}", ConsentColumn::UNRECOGNIZED);
        let skipped = Verdict::Undecided { warning: warning("so the row was skipped") };
        for cells in ["no,yes", ",yes"] {
            assert_eq!(screen("Unsubscribed,Deceased", cells), skipped);
        }
        assert_eq!(screen("Deceased", "yes"), import_verdict(&[warning("and the address is suppressed")]));

        let mut options = Options::default();
        options.set("consent", "Deceased:*=unsubscribed").unwrap();
        let unmarked = Verdict::Skip { warning: format!("Deceased {NOT_OPTED_OUT_WARNING}") };
        assert_eq!(screen_with(&options, "Deceased", ""), unmarked);
        assert_eq!(screen_with(&options, "Deceased", "March 2020"), import_verdict(&[]));
    }

    #[test]
    fn a_temporary_failure_is_never_made_permanent_silently() {
        for (columns, cells, column) in [
            ("reason", "452 4.2.2 mailbox full", "reason"),
            ("status,reason", "4.2.2,over quota", "status"),
            ("Type", "SoftBounce", "Type"),
            ("Reason,Bounce Type", "BOUNCE,Transient", "Bounce Type"),
        ] {
            let warning = format!("{column} {TEMPORARY_SKIPPED_WARNING}");
            assert_eq!(screen(columns, cells), Verdict::Skip { warning });
        }
        assert_eq!(
            screen("kind,reason", "manual,452 full"),
            import_verdict(&[format!("reason {TEMPORARY_IMPORTED_WARNING}")])
        );
        assert_eq!(screen("reason,until", "452 full,2098-01-01"), import_verdict(&[]));
        for reason in ["550 no such user", "Microsoft complaint", "temporary opt-out", "40300"] {
            assert_eq!(screen("reason", reason), import_verdict(&[]), "{reason}");
        }
    }

    #[test]
    fn an_ignored_expiry_date_is_a_warning() {
        for column in ["Expiration Date", "Blocked until", "Ablaufdatum"] {
            assert_eq!(screen(column, "2098-01-01"), import_verdict(&[format!("{column} {IGNORED_EXPIRY_WARNING}")]));
            assert_eq!(screen(column, ""), import_verdict(&[]));
        }
        assert_eq!(screen("Created", "2027-01-01"), import_verdict(&[]));
    }
}
