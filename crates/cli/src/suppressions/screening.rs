//! Finds the rows of an imported provider export that should not become permanent suppressions: contacts who have not
//! opted out, and temporary failures.

use belfry_core::text::column_name;
use belfry_domain::suppression::SuppressionKind;
use belfry_tables::values::time;
use belfry_tables::{Header, OptOutColumn, Options, Row};

use super::kinds;
use super::rows::SuppressionRequest;

/// The label under which the import report lists a column that is used to filter rows.
const STATUS_LABEL: &str = "status";
/// Names of the columns, other than `kind` and `reason`, in which providers classify a failure.
const FAILURE_COLUMNS: &[&str] = &["status", "statuscode", "code", "smtpcode", "bouncetype", "severity"];
/// Values of the `kind` column that clearly mean a permanent suppression, unlike `bounce` or `blocked`.
const PERMANENT_KIND_NAMES: &[&str] = &["manual", "hardbounce", "hard", "permanent"];

const NOT_OPTED_OUT_WARNING: &str = "says that the contact has not opted out, so the row was skipped";
const UNCONFIRMED_WARNING: &str = "suggests that the contact has not opted out, but the address is suppressed";
const TEMPORARY_SKIPPED_WARNING: &str = "reports a temporary failure and the row has no end, so it was skipped";
const TEMPORARY_IMPORTED_WARNING: &str = "reports a temporary failure, but the row's kind suppresses it without an end";
const IGNORED_EXPIRY_WARNING: &str =
    "looks like an expiry date but is ignored, so the address is suppressed without an end; use --map COLUMN=until";

/// What to do with a row. Each warning begins with a column's name.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    Import { warnings: Vec<String> },
    Skip { warning: String },
}

/// Decides which rows under one header are skipped or get a warning.
pub struct RowScreener {
    opt_out_columns: Vec<OptOutColumn>,
    /// The indexes of the columns that may report a temporary failure.
    failure_columns: Vec<usize>,
    /// The indexes of the ignored columns whose name suggests an expiry date.
    ignored_expiry_columns: Vec<usize>,
}

impl RowScreener {
    /// Finds the opt-out, failure and expiry columns. Labels the opt-out and failure columns in `header`, so that they
    /// are not reported as ignored.
    pub fn new(header: &mut Header, options: &Options) -> Self {
        let opt_out_columns = OptOutColumn::find_all(header, options);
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
                None if opt_out_columns.iter().any(|opt_out| opt_out.index == index) => {
                    column.field = Some(STATUS_LABEL)
                }
                None if suggests_expiry(&column.name) => ignored_expiry_columns.push(index),
                None => {}
            }
        }
        Self { opt_out_columns, failure_columns, ignored_expiry_columns }
    }

    /// Decides whether to import or skip a row, and with which warnings.
    pub fn check(&self, header: &Header, row: &Row, request: &SuppressionRequest) -> Verdict {
        let format_warning = |index: usize, detail: &str| format!("{} {detail}", header.columns[index].name);
        let cell = |field: &str| header.column_index(field).map_or("", |index| row.cell(index));
        let columns = || self.opt_out_columns.iter().filter(|column| column.applies_to(header, request.channel));
        let opt_out_values = || columns().filter_map(|column| Some((column.index, column.has_opted_out(row)?)));
        let has_opted_out = opt_out_values().any(|(_, has_opted_out)| has_opted_out);
        // An address that bounced or complained is suppressed even if its owner never opted out.
        let has_other_cause = matches!(request.kind, SuppressionKind::HardBounce | SuppressionKind::Complaint)
            || kinds::parse(cell("kind")).or_else(|| kinds::parse(cell("reason"))).is_some();
        let mut warnings = Vec::new();
        if !has_opted_out && !has_other_cause {
            // Either sign alone is inconclusive: a suppression can be active, and an opt-out's date can be unknown.
            let active_column = columns().find(|column| column.is_active(row)).map(|column| column.index);
            let undated_column = columns().find(|column| column.lacks_time(row)).map(|column| column.index);
            if let Some(index) = opt_out_values().next().map(|(index, _)| index).or(undated_column.and(active_column)) {
                return Verdict::Skip { warning: format_warning(index, NOT_OPTED_OUT_WARNING) };
            }
            warnings.extend(active_column.or(undated_column).map(|index| format_warning(index, UNCONFIRMED_WARNING)));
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
        parser.screen(row, &parser.parse(row).unwrap())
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
