//! Removes an erased person's id and addresses from the notes of an upload.

use super::upload_notes::UploadNotes;

const ERASED: &str = "(erased)";

/// Says whether a text is the person's id or one of their addresses.
pub(crate) type NamesPerson<'a> = &'a (dyn Fn(&str) -> bool + Sync);

/// Replaces each quoted text that names the person.
fn redact_quoted(text: &str, names_person: NamesPerson<'_>) -> String {
    ["\"", "'", "`"].into_iter().fold(text.to_owned(), |text, quote| {
        Vec::from_iter(text.split(quote).map(|part| if names_person(part) { ERASED } else { part })).join(quote)
    })
}

/// A condition may also compare `recipient.id` with a number.
fn redact_condition(condition: &str, names_person: NamesPerson<'_>) -> String {
    let condition = redact_quoted(condition, names_person);
    if !condition.contains("recipient.id") {
        return condition;
    }
    let is_separator = |character: char| character.is_whitespace() || "=<>[](),".contains(character);
    let redact_number = |part: &str| {
        let word = part.trim_end_matches(is_separator);
        if word.parse::<u64>().is_ok() && names_person(word) {
            format!("'{ERASED}'{}", &part[word.len()..])
        } else {
            part.to_owned()
        }
    };
    condition.split_inclusive(is_separator).map(redact_number).collect()
}

impl UploadNotes {
    pub(super) fn redact(&mut self, names_person: NamesPerson<'_>) {
        if let Some(filter) = &mut self.filter {
            filter.condition = filter.condition.as_deref().map(|text| redact_condition(text, names_person));
            for value in filter.attributes.values_mut().filter(|value| names_person(value.as_str())) {
                ERASED.clone_into(value);
            }
        }
        for warning in &mut self.warnings {
            warning.detail = redact_quoted(&warning.detail, names_person);
        }
        for listed in self.consent.iter_mut().filter(|listed| names_person(&listed.value)) {
            ERASED.clone_into(&mut listed.value);
            listed.key = format!("{}:*", listed.key.split(':').next().unwrap_or_default());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_numeric_id_is_replaced_only_in_a_condition_about_ids() {
        let redact = |condition: &str| redact_condition(condition, &|text: &str| text == "42");
        assert_eq!(redact("recipient.id in [42, 420, '42']"), "recipient.id in ['(erased)', 420, '(erased)']");
        assert_eq!(redact("recipient.attributes.orders > 42"), "recipient.attributes.orders > 42");
    }
}
