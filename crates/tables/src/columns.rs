//! Decides which column holds which field.

use belfry_core::text::column_name;

use crate::item::TableError;
use crate::options::{ColumnMapping, Options};

/// Maximum number of columns.
pub const MAX_COLUMNS: usize = 256;
/// Maximum length of a column name, in bytes.
const MAX_COLUMN_NAME_BYTES: usize = 255;
/// Column name prefix that makes a column ordinary data, even if the rest of its name matches a field.
const DATA_PREFIX: &str = "data.";
/// The mapping target that excludes a column from the import, as in `Mobile=ignore`.
const IGNORE_TARGET: &str = "ignore";

/// Common names of the email column in contact exports.
pub const EMAIL_SYNONYMS: &[&str] = &[
    "emailaddress",
    "emailaddr",
    "primaryemail",
    "primaryemailaddress",
    "contactemail",
    "customeremail",
    "useremail",
    "subscriberemail",
    "recipientemail",
    "email1",
    "email1value",
    "emailadresse",
    "adresseemail",
    "epost",
    "epostadress",
    "courriel",
    "correoelectrónico",
    "mail",
];
/// Common names of the phone column in contact exports. Mobile numbers come first, since they can receive an SMS.
pub const PHONE_SYNONYMS: &[&str] = &[
    "mobile",
    "mobilephone",
    "mobilenumber",
    "mobilephonenumber",
    "cellphone",
    "smsphonenumber",
    "smsnumber",
    "msisdn",
    "mobil",
    "mobilnummer",
    "mobiltelefon",
    "handy",
    "handynummer",
    "phonenumber",
    "phoneno",
    "phone1value",
    "telephone",
    "telephonenumber",
    "téléphone",
    "telefon",
    "telefonnummer",
    "tel",
    "primaryphonenumber",
    "primaryphone",
];

pub const LOCALE_SYNONYMS: &[&str] =
    &["language", "preferredlanguage", "languagecode", "lang", "sprache", "langue", "språk", "idioma"];

pub const TIME_ZONE_SYNONYMS: &[&str] = &["tz", "timezonename", "iptimezone", "zeitzone", "timezoneid"];

/// A column that an import looks for.
#[derive(Debug)]
pub struct Field {
    pub name: &'static str,
    /// Alternative column names in order of preference, normalised by [`column_name::comparison_key`].
    pub synonyms: &'static [&'static str],
    /// Whether a row that contains this field's name is taken to be the header. Rows above the header are titles.
    pub marks_header: bool,
}

/// The columns that an import looks for, and the file layouts and row size that it accepts.
#[derive(Debug)]
pub struct Schema {
    pub fields: &'static [Field],
    /// The field that a bare list of addresses fills, if such a list is allowed. A bare list is a file with one address
    /// on each line and no header.
    pub bare_list_field: Option<&'static str>,
    /// Whether columns that are not fields are used as data.
    pub keeps_other_columns: bool,
    /// Keys under which a JSON object may hold the array of records, as in `{"page": 1, "items": […]}`.
    pub json_envelopes: &'static [&'static str],
    /// Maximum size of a row.
    pub max_row_bytes: usize,
}

/// One column of the header, and the field or data name that it was matched to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// The name in the file; empty if the column has none.
    pub name: String,
    /// The name of the schema field that this column holds, if any.
    pub field: Option<&'static str>,
    /// The column's key in each row's data. `None` if the column is left out of the data, for example because its name
    /// is exactly that of a field.
    pub data_name: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header {
    pub line: u64,
    pub columns: Vec<Column>,
    /// The separator, if the table is delimited text.
    pub separator: Option<u8>,
    /// Whether the file has no header, only one address on each line.
    pub is_bare_list: bool,
}

impl Column {
    /// Whether the column has its field's own name, ignoring case.
    #[must_use]
    pub fn has_exact_field_name(&self) -> bool {
        self.field.is_some_and(|field| field.eq_ignore_ascii_case(&self.name))
    }

    /// Whether a mapping drops the column.
    #[must_use]
    pub fn is_dropped(&self, options: &Options) -> bool {
        let key = column_name::comparison_key(&self.name);
        options.mappings.iter().any(|mapping| mapping.normalized_name == key && mapping.target == IGNORE_TARGET)
    }
}

impl Header {
    /// Matches column names with fields. In order of precedence: an explicit mapping, the field's exact name, its name
    /// with other punctuation or spacing, and a synonym.
    #[must_use]
    pub fn new<'a>(line: u64, names: impl IntoIterator<Item = &'a str>, schema: &Schema, options: &Options) -> Self {
        let names: Vec<String> = names.into_iter().map(to_single_line).collect();
        let normalized_names: Vec<String> = names.iter().map(|name| column_name::comparison_key(name)).collect();
        let mappings: Vec<Option<&ColumnMapping>> = normalized_names
            .iter()
            .map(|key| options.mappings.iter().find(|mapping| mapping.normalized_name == *key))
            .collect();
        let mut columns: Vec<Column> =
            names.into_iter().map(|name| Column { name, field: None, data_name: None }).collect();
        for field in schema.fields {
            let rank_column = |index: usize| {
                Some((field.match_rank(&columns[index].name, &normalized_names[index], mappings[index])?, index))
            };
            let best_match = (0..columns.len()).filter_map(rank_column).min();
            if let Some((_, index)) = best_match {
                columns[index].field = Some(field.name);
            }
        }
        for (column, mapping) in columns.iter_mut().zip(mappings) {
            let name = match mapping {
                Some(mapping) if mapping.target == IGNORE_TARGET => "",
                Some(mapping) if schema.field(&mapping.target).is_none() => mapping.target.as_str(),
                _ if column.has_exact_field_name() => "",
                _ => column.name.as_str(),
            };
            let name = name.strip_prefix(DATA_PREFIX).unwrap_or(name);
            column.data_name = (schema.keeps_other_columns && !name.is_empty()).then(|| name.to_owned());
        }
        Self { line, columns, separator: None, is_bare_list: false }
    }

    /// Returns the header of a bare list whose addresses fill `field`.
    #[must_use]
    pub fn bare_list(line: u64, field: &'static str) -> Self {
        let column = Column { name: String::new(), field: Some(field), data_name: None };
        Self { line, columns: vec![column], separator: None, is_bare_list: true }
    }

    /// Returns the index of the column that holds `field`.
    #[must_use]
    pub fn column_index(&self, field: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.field == Some(field))
    }

    /// Returns the indexes of the unused columns whose names also match `field`, unless a mapping chose its column.
    #[must_use]
    pub fn alternative_columns(&self, field: &Field, options: &Options) -> Vec<usize> {
        if options.mappings.iter().any(|mapping| mapping.target.eq_ignore_ascii_case(field.name)) {
            return Vec::new();
        }
        let is_alternative =
            |column: &Column| column.field.is_none() && !column.is_dropped(options) && field.has_name(&column.name);
        (0..self.columns.len()).filter(|index| is_alternative(&self.columns[*index])).collect()
    }

    /// Checks the column count and name lengths, that no column is a duplicate, and that each option's column exists.
    pub(crate) fn validate(&self, options: &Options) -> Result<(), TableError> {
        let header_error = |reason: String| Err(TableError::Header(format!("on line {} {reason}", self.line)));
        if self.columns.len() > MAX_COLUMNS {
            return header_error(format!("must have at most {MAX_COLUMNS} columns"));
        }
        for (index, column) in self.columns.iter().enumerate() {
            if column.name.len().max(column.data_name.as_ref().map_or(0, String::len)) > MAX_COLUMN_NAME_BYTES {
                return header_error(format!("must have column names of at most {MAX_COLUMN_NAME_BYTES} bytes"));
            }
            let is_duplicate_of = |earlier_column: &Column| {
                (earlier_column.has_exact_field_name() && earlier_column.name.eq_ignore_ascii_case(&column.name))
                    || (earlier_column.data_name.is_some() && earlier_column.data_name == column.data_name)
            };
            if let Some(earlier_index) = self.columns[..index].iter().position(is_duplicate_of) {
                let (name, first_column_number, second_column_number) = (&column.name, earlier_index + 1, index + 1);
                return header_error(format!(
                    "has a duplicate column `{name}`: columns {first_column_number} and {second_column_number}"
                ));
            }
        }
        let is_present = |key: &str| self.columns.iter().any(|column| column_name::comparison_key(&column.name) == key);
        if let Some(answer) =
            options.answers.iter().find(|answer| answer.names_column() && !is_present(&answer.column_key))
        {
            return header_error(format!("has no column `{}`, which the consent option names", answer.column));
        }
        match options.mappings.iter().find(|mapping| !is_present(&mapping.normalized_name)) {
            Some(ColumnMapping { column, .. }) => {
                header_error(format!("has no column `{column}`, which the map option names; its form is COLUMN=FIELD"))
            }
            None => Ok(()),
        }
    }
}

impl Field {
    /// Whether a column with this name would hold the field, without a mapping.
    pub(crate) fn has_name(&self, name: &str) -> bool {
        self.match_rank(name, &column_name::comparison_key(name), None).is_some()
    }

    /// Returns how well a column matches this field, if at all; lower is better.
    fn match_rank(&self, name: &str, normalized_name: &str, mapping: Option<&ColumnMapping>) -> Option<usize> {
        match mapping {
            Some(mapping) => mapping.target.eq_ignore_ascii_case(self.name).then_some(0),
            None if name.eq_ignore_ascii_case(self.name) => Some(1),
            None if normalized_name.bytes().eq(self.name.bytes().filter(|byte| *byte != b'_')) => Some(2),
            None => self.synonyms.iter().position(|synonym| *synonym == normalized_name).map(|position| position + 3),
        }
    }
}

impl Schema {
    pub(crate) fn field(&self, name: &str) -> Option<&Field> {
        self.fields.iter().find(|field| field.name.eq_ignore_ascii_case(name))
    }

    pub(crate) fn marks_header(&self, field_name: &str) -> bool {
        self.field(field_name).is_some_and(|field| field.marks_header)
    }

    /// Returns the field that a JSON string fills when it stands in place of a record.
    pub(crate) fn string_record_field(&self) -> Option<&'static str> {
        match self.fields {
            [only_field] => Some(only_field.name),
            _ => self.bare_list_field,
        }
    }

    /// Checks that every mapping has a target that this import can use.
    pub(crate) fn check_mappings(&self, options: &Options) -> Result<(), TableError> {
        let is_usable =
            |target: &str| self.keeps_other_columns || target == IGNORE_TARGET || self.field(target).is_some();
        let Some(mapping) = options.mappings.iter().find(|mapping| !is_usable(&mapping.target)) else { return Ok(()) };
        let field_names: Vec<&str> = self.fields.iter().map(|field| field.name).collect();
        let (target, field_names) = (&mapping.target, field_names.join(", "));
        Err(TableError::Header(format!("cannot be mapped to `{target}`; the fields are {field_names}")))
    }
}

/// Replaces the line breaks in a column name with spaces. Spreadsheets use line breaks to wrap long names.
fn to_single_line(name: &str) -> String {
    let parts: Vec<&str> = name.split(char::is_control).map(str::trim).filter(|part| !part.is_empty()).collect();
    parts.join(" ")
}
