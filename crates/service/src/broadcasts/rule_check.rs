//! Finds the mistakes in an audience's rule that only the stored recipients reveal, such as an attribute that nobody
//! has. A rule with such a mistake is valid, but `paln != "pro"` selects everybody. No warning quotes a stored value.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::ports::recipients::Profile;
use belfry_core::text::column_name::comparison_key;
use belfry_core::text::suggestions::closest_match;
use belfry_domain::plural;
use belfry_templates::conditions::{AttributeTest, attribute_uses, is_ordered_by_letter, is_same_text};

use super::file::AudienceWarning;
use super::stored_audience::RecipientFilter;

/// Maximum number of different attribute names that are kept for suggestions.
const MAX_KNOWN_NAMES: usize = 512;
const MAX_WARNINGS: usize = 16;

pub(super) struct RuleCheck {
    /// The attributes that the rule reads, by name.
    attributes: BTreeMap<String, AttributeCheck>,
    known_names: BTreeSet<String>,
}

#[derive(Default)]
struct AttributeCheck {
    has_holder: bool,
    /// The name's comparison key, if the condition reads the attribute. It can then be true for someone who lacks it.
    condition_key: Option<String>,
    /// The number of recipients who were left out because they have the attribute in another spelling.
    left_out_count: u64,
    tests: Vec<TestCheck>,
}

struct TestCheck {
    test: AttributeTest,
    has_match: bool,
    /// The number of recipients whose value differs only in case, or is ordered by letter.
    doubtful_count: u64,
    /// The number of recipients whose value is ordered as a number, and may be a version such as `2.11`.
    short_version_count: u64,
}

impl RuleCheck {
    pub fn new(filter: &RecipientFilter) -> Self {
        let mut attributes = BTreeMap::<String, AttributeCheck>::new();
        let mut add = |name: String, test: Option<AttributeTest>| {
            let check =
                test.map(|test| TestCheck { test, has_match: false, doubtful_count: 0, short_version_count: 0 });
            attributes.entry(name).or_default().tests.extend(check);
        };
        for (name, value) in &filter.attributes {
            add(name.clone(), Some(AttributeTest::EqualsText(value.clone())));
        }
        let uses = filter.condition.as_deref().map(attribute_uses).unwrap_or_default();
        for attribute in &uses {
            add(attribute.name.clone(), attribute.test.clone());
        }
        for attribute in uses {
            let key = comparison_key(&attribute.name);
            attributes.entry(attribute.name).or_default().condition_key = Some(key);
        }
        Self { attributes, known_names: BTreeSet::new() }
    }

    pub fn observe(&mut self, profile: &Profile) {
        if self.attributes.is_empty() {
            return;
        }
        for (name, value) in &profile.attributes {
            if self.known_names.len() < MAX_KNOWN_NAMES && !self.known_names.contains(name) {
                self.known_names.insert(name.clone());
            }
            if let Some(attribute) = self.attributes.get_mut(name) {
                attribute.has_holder = true;
                attribute.tests.iter_mut().for_each(|test| test.observe(name, value));
            }
        }
    }

    /// Whether the condition has missed one of this recipient's attributes, because it is spelled differently. If so,
    /// counts them as left out.
    pub fn leaves_out(&mut self, profile: &Profile) -> bool {
        let has_other_spelling = |key: &String| {
            profile.attributes.keys().any(|own| !self.attributes.contains_key(own) && comparison_key(own) == *key)
        };
        let missed = self.attributes.iter().find(|(name, attribute)| {
            !profile.attributes.contains_key(*name) && attribute.condition_key.as_ref().is_some_and(has_other_spelling)
        });
        let Some(name) = missed.map(|(name, _)| name.clone()) else { return false };
        self.attributes.entry(name).or_default().left_out_count += 1;
        true
    }

    /// Describes an attribute of the condition that recipients have only in another spelling.
    pub fn misspelling(&self) -> Option<String> {
        let unknown = self.attributes.iter().filter(|(_, attribute)| !attribute.has_holder);
        unknown.filter(|(_, attribute)| attribute.condition_key.is_some()).find_map(|(name, _)| {
            let other = self.other_spelling(name)?;
            Some(format!("reads the attribute `{name}`, which no recipient has; did you mean `{other}`?"))
        })
    }

    pub fn warnings(&self) -> Vec<AudienceWarning> {
        let mut warnings = Vec::new();
        for (name, attribute) in &self.attributes {
            warnings.extend(self.name_warning(name, attribute).map(|detail| warning(attribute.left_out_count, detail)));
            if attribute.has_holder {
                warnings.extend(attribute.tests.iter().filter_map(|test| test.warning(name)));
            }
        }
        warnings.truncate(MAX_WARNINGS);
        warnings
    }

    fn unread_names(&self) -> impl Iterator<Item = &str> {
        self.known_names.iter().map(String::as_str).filter(|known| !self.attributes.contains_key(*known))
    }

    /// Returns a stored name that differs from `name` only in case or separators, and that the rule does not read.
    fn other_spelling(&self, name: &str) -> Option<&str> {
        let key = comparison_key(name);
        self.unread_names().find(|known| comparison_key(known) == key)
    }

    fn name_warning(&self, name: &str, attribute: &AttributeCheck) -> Option<String> {
        let other_spelling = self.other_spelling(name);
        if attribute.left_out_count > 0 {
            let other = other_spelling.map_or_else(|| "another spelling".to_owned(), |other| format!("`{other}`"));
            let recipients = plural(attribute.left_out_count, "recipient", "recipients");
            return Some(format!("not selected: {recipients} with {other} instead of `{name}`"));
        }
        if attribute.has_holder {
            return other_spelling
                .map(|other| format!("some recipients have `{other}`, which is not the same as `{name}`"));
        }
        let suggestion = other_spelling.or_else(|| closest_match(name, self.unread_names()));
        let suggestion = suggestion.map(|known| format!("; did you mean `{known}`?")).unwrap_or_default();
        Some(format!("no recipient has the attribute `{name}`{suggestion}"))
    }
}

impl TestCheck {
    fn observe(&mut self, name: &str, value: &str) {
        match &self.test {
            AttributeTest::EqualsText(text) => {
                let is_match = is_same_text(value, text);
                self.has_match |= is_match;
                self.doubtful_count += u64::from(!is_match && lower_case(value).eq(lower_case(text)));
            }
            AttributeTest::OrderedWithText(text) => {
                self.doubtful_count += u64::from(is_ordered_by_letter(value, text));
                self.short_version_count += u64::from(is_ordered_otherwise_as_version(value, text));
            }
            AttributeTest::OrderedWithNumber => {
                self.short_version_count += u64::from(is_decimal(value) && is_version_name(name))
            }
        }
    }

    fn warning(&self, name: &str) -> Option<AudienceWarning> {
        let count = if self.doubtful_count > 0 { self.doubtful_count } else { self.short_version_count };
        let recipients = plural(count, "recipient", "recipients");
        let detail = match &self.test {
            AttributeTest::EqualsText(text) if count > 0 => {
                format!(
                    "`{name}` of {recipients} differs from {text:?} only in upper or lower case, and does not equal it"
                )
            }
            AttributeTest::EqualsText(text) if !self.has_match => {
                format!("no recipient has the value {text:?} in `{name}`")
            }
            _ if count == 0 => return None,
            AttributeTest::OrderedWithText(text) if self.doubtful_count > 0 => format!(
                "`{name}` of {recipients} is ordered by letter, because it and {text:?} are not both numbers, dates, \
                 times or versions"
            ),
            _ => format!(
                "`{name}` of {recipients} is ordered as a number, so 2.11 is less than 2.5; to order versions, write \
                 three parts in quotes, such as \"2.5.0\""
            ),
        };
        Some(warning(count, detail))
    }
}

fn warning(row_count: u64, detail: String) -> AudienceWarning {
    AudienceWarning { column: String::new(), line: 0, row_count, detail }
}

fn lower_case(text: &str) -> impl Iterator<Item = char> {
    text.chars().flat_map(char::to_lowercase)
}

fn is_decimal(text: &str) -> bool {
    text.contains('.') && text.parse::<f64>().is_ok()
}

fn is_version_name(name: &str) -> bool {
    let key = comparison_key(name);
    key.contains("version") && !key.contains("conversion") || matches!(key.as_str(), "app" | "os" | "release")
}

/// Whether two numbers such as `2.11` and `2.5` would have another order as versions.
fn is_ordered_otherwise_as_version(left: &str, right: &str) -> bool {
    let as_version = |text: &str| {
        let (major, minor) = text.split_once('.')?;
        Some([major.parse::<u64>().ok()?, minor.parse().ok()?])
    };
    let versions = as_version(left).zip(as_version(right));
    let as_number = |text: &str| text.parse::<f64>().ok();
    versions.is_some_and(|(first, second)| Some(first.cmp(&second)) != as_number(left).partial_cmp(&as_number(right)))
}
