//! The `plural` filter, which chooses a wording by CLDR's rules for the file's language.

use icu_plurals::{PluralCategory, PluralRules};
use minijinja::value::{Kwargs, Value};
use minijinja::{Error, State};

use super::{charge_and_get_region, decimals, parse_locale};
use crate::language::data_free_error;
use crate::strict_filters::ensure_defined;

const CATEGORIES: [(&str, PluralCategory); 6] = [
    ("zero", PluralCategory::Zero),
    ("one", PluralCategory::One),
    ("two", PluralCategory::Two),
    ("few", PluralCategory::Few),
    ("many", PluralCategory::Many),
    ("other", PluralCategory::Other),
];

/// Takes the wordings by category, or `one` and `other` by position. `zero` applies to 0 in every language, and `#`
/// stands for the number.
pub fn plural(
    state: &State,
    count: Value,
    one: Option<String>,
    other: Option<String>,
    kwargs: Kwargs,
) -> Result<String, Error> {
    let region = charge_and_get_region(state)?;
    let mut wordings = vec![(PluralCategory::One, one), (PluralCategory::Other, other)];
    for (name, category) in CATEGORIES {
        wordings.push((category, kwargs.get(name)?));
    }
    kwargs.assert_all_used().map_err(|_| data_free_error("`plural` takes zero, one, two, few, many and other"))?;
    let wording_for =
        |wanted| wordings.iter().find_map(|(category, text)| text.as_ref().filter(|_| *category == wanted));
    let other =
        wording_for(PluralCategory::Other).ok_or_else(|| data_free_error("`plural` needs a wording for `other`"))?;
    ensure_defined(state, &count)?;
    let count = decimals::parse(&count).map_err(data_free_error)?;
    let rules = PluralRules::try_new_cardinal((&parse_locale(&region.language)).into());
    let category = rules.map_or(PluralCategory::Other, |rules| rules.category_for(&count));
    let zero = wording_for(PluralCategory::Zero).filter(|_| count.absolute.is_zero());
    let wording = zero.or_else(|| wording_for(category)).unwrap_or(other);
    let number = decimals::format_number(count, None, &region.language).map_err(data_free_error)?;
    let number = region.adapt_to_channel(number);
    state.consume_fuel(((wording.len() + wording.matches('#').count() * number.len()) / 64) as u64)?;
    Ok(wording.replace('#', &number))
}
