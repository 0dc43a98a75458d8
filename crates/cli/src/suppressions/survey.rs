//! The first pass over an import file. It counts the rows and the values of consent columns, and infers whether dates
//! are day-first or month-first, which one date alone can leave ambiguous.

use belfry_domain::suppression::SuppressionKind;
use belfry_tables::values::ConventionEvidence;
use belfry_tables::values::time::{self, DateOrder};
use belfry_tables::{Consent, ConsentSurvey, ConsentValue, Effect, Item, Options};

use super::rows::RowParser;
use super::screening::consent_effect;

pub struct FileSummary {
    pub rows: usize,
    pub hidden_rows: u64,
    /// The order of day and month in the `until` column, if at least one date is unambiguous and no date contradicts
    /// it.
    pub date_order: Option<DateOrder>,
    pub consent: ConsentSurvey,
}

impl FileSummary {
    /// # Errors
    /// The file is unreadable.
    pub fn from_items<E>(
        items: impl Iterator<Item = Result<Item, E>>,
        options: &Options,
        default_kind: Option<SuppressionKind>,
    ) -> Result<Self, E> {
        let mut rows = 0;
        let mut hidden_rows = 0;
        let mut parser = None;
        let mut date_order = ConventionEvidence::default();
        let mut consent = ConsentSurvey::default();
        for item in items {
            match item? {
                Item::Header(header) => parser = Some(RowParser::new(header, options, default_kind)),
                Item::Row(row) => {
                    rows += 1;
                    hidden_rows += u64::from(row.is_hidden);
                    let Some(parser) = &parser else { continue };
                    if let Some(until) =
                        parser.header().column_index("until").and_then(|index| time::read(row.cell(index)))
                    {
                        date_order.observe(row.line, &until);
                    }
                    parser.observe(&row, &mut consent);
                }
                Item::BadRow(_) => rows += 1,
                Item::Note(_) | Item::Json { .. } => {}
            }
        }
        Ok(Self { rows, hidden_rows, date_order: date_order.convention(), consent })
    }

    /// Lists the consent values. Suppressing a row that shows no sign of an opt-out is a guess too.
    pub fn consent_values(&self) -> Vec<ConsentValue> {
        let mut values = self.consent.values(|column, consent| consent_effect(&self.consent, column, consent));
        for value in &mut values {
            value.undecided |= value.meaning == Consent::Neutral && value.effect == Effect::Suppress;
        }
        values
    }
}

#[cfg(test)]
mod tests {
    use belfry_tables::Items;

    use super::super::rows::SCHEMA;
    use super::super::screening::Verdict;
    use super::*;

    #[test]
    fn date_order_is_inferred_from_unambiguous_dates_in_the_column() {
        for (second_row, date_order) in [
            ("25/04/2098,", Some(DateOrder::DayFirst)),
            ("04/25/2098 14:40,", Some(DateOrder::MonthFirst)),
            ("2098-04-25,25/04/2098", None),
            ("25/04/2098,\numa@example.org,04/25/2098,", None),
        ] {
            let file = format!("email,expires,created\nmia@example.org,03/04/2098,\nole@example.org,{second_row}\n");
            let summary = summarize(&file, &Options::default());
            assert_eq!((summary.rows, summary.date_order), (file.lines().count() - 1, date_order), "{second_row}");
        }
    }

    fn summarize(file: &str, options: &Options) -> FileSummary {
        FileSummary::from_items(Items::new(file.as_bytes(), &SCHEMA, options), options, None).unwrap()
    }

    /// Returns what becomes of each row of a file that has an email column and these columns.
    fn outcomes(columns: &str, rows: &[&str], options: &Options) -> String {
        let file =
            rows.iter().fold(format!("email,{columns}\n"), |file, cells| format!("{file}mia@example.org,{cells}\n"));
        let survey = summarize(&file, options).consent;
        let mut items = Items::new(file.as_bytes(), &SCHEMA, options).map(Result::unwrap);
        let Some(Item::Header(header)) = items.next() else { panic!("{file}") };
        let parser = RowParser::new(header, options, None);
        let outcomes = items.map(|item| {
            let Item::Row(row) = item else { panic!("{item:?}") };
            let request = parser.parse(&row).unwrap();
            match parser.screen(&row, &request, &survey) {
                Verdict::Skip { .. } | Verdict::Undecided { .. } => "skip",
                Verdict::Import { .. } if request.is_marketing_only => "marketing",
                Verdict::Import { .. } => request.kind.name(),
            }
        });
        Vec::from_iter(outcomes).join(" ")
    }

    #[test]
    fn a_contact_list_suppresses_only_its_opt_outs_and_with_their_own_kind() {
        for (columns, rows, expected) in [
            (
                "status",
                &["active", "unsubscribed", "complained", "cleaned"][..],
                "skip unsubscribe complaint hard_bounce",
            ),
            ("unsubscribed", &["f", "t"], "skip unsubscribe"),
            ("subscribed_to_emails", &["true", "false"], "skip unsubscribe"),
            ("Email Marketing Consent", &["SUBSCRIBED", "UNSUBSCRIBED"], "skip marketing"),
            ("Accepts Marketing,Unsubscribed", &["no,no", "no,yes"], "marketing unsubscribe"),
            ("unsubscribed_at", &["", "2027-01-05"], "skip unsubscribe"),
            ("unsubscribed,bounced_at", &["no,", "no,2027-01-05"], "skip hard_bounce"),
            ("status", &["cancelled", "active"], "skip skip"),
            ("Emails paused", &["yes", "no", ""], "skip skip skip"),
            ("status", &["Mitglied", "abgemeldet"], "skip unsubscribe"),
            ("Marketing contact status", &["Marketing contact", "Non-marketing contact"], "skip skip"),
            ("GDPR", &["given", "", "withdrawn"], "skip skip skip"),
            ("Werbung erlaubt", &["ja"], "skip"),
            ("subscriber_type", &["regular"], "skip"),
            ("status", &["gold", "silver"], "skip skip"),
            ("state", &["subscribed", "unsubscribed"], "skip unsubscribe"),
            ("Consent", &["x", "", "no"], "skip skip unsubscribe"),
            ("Allow Marketing,city", &["yes,Oslo", "no,Rome"], "skip marketing"),
            // Lists of suppressions, which have no subscribers.
            ("status", &["active", "active"], "manual manual"),
            ("origin", &["unsubscribed", "api"], "unsubscribe manual"),
            ("city,order", &["Oslo,pending", "Rome,"], "manual manual"),
            ("status", &["blocked", "on hold"], "manual manual"),
            ("status,reason", &["active,550 no such user", "unsubscribed,"], "hard_bounce unsubscribe"),
        ] {
            assert_eq!(outcomes(columns, rows, &Options::default()), expected, "{columns} {rows:?}");
        }
        let mut options = Options::default();
        options.set("consent", "status:weg=unsubscribed,status:*=subscribed").unwrap();
        assert_eq!(outcomes("status", &["weg", "Mitglied"], &options), "unsubscribe skip");
    }
}
