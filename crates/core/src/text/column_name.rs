//! Compares the column names of imported files, which people write in any case and spacing.

/// Data columns that exported files name in several ways: the comparison key of the canonical name, and the keys of its
/// synonyms.
const DATA_SYNONYMS: &[(&str, &[&str])] = &[
    ("firstname", &["fname", "givenname", "forename", "vorname", "prénom", "prenom", "förnamn"]),
    ("lastname", &["lname", "familyname", "surname", "nachname", "efternamn"]),
];

/// Returns a name's letters and digits in lower case, so that `First Name`, `FIRST_NAME` and `firstName` are equal.
#[must_use]
pub fn comparison_key(name: &str) -> String {
    name.chars().filter(|character| character.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Maps a synonym's comparison key to the canonical one, and returns other keys unchanged:
/// `firstname` for `givenname`.
#[must_use]
pub fn canonical_key(key: &str) -> &str {
    DATA_SYNONYMS.iter().find(|(_, synonyms)| synonyms.contains(&key)).map_or(key, |(canonical, _)| *canonical)
}

/// Returns the name as a template variable: `first_name` for `First Name` and `firstName`.
#[must_use]
pub fn to_snake_case(name: &str) -> String {
    let mut snake = String::with_capacity(name.len());
    let mut previous = ' ';
    for character in name.chars() {
        if character.is_alphanumeric() {
            let starts_word = !previous.is_alphanumeric() || (previous.is_lowercase() && character.is_uppercase());
            if starts_word && !snake.is_empty() {
                snake.push('_');
            }
            snake.extend(character.to_lowercase());
        }
        previous = character;
    }
    snake
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_spacing_and_punctuation_are_ignored() {
        for name in ["first_name", "First Name", "FIRST_NAME", "firstName", " First-Name: "] {
            assert_eq!(
                (comparison_key(name).as_str(), to_snake_case(name).as_str()),
                ("firstname", "first_name"),
                "{name}"
            );
        }
        assert_eq!(to_snake_case("Straße (Nr.)"), "straße_nr");
        assert_eq!((canonical_key("surname"), canonical_key("city")), ("lastname", "city"));
    }
}
