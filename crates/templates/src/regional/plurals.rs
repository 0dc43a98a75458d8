//! The `plural` filter, which chooses a wording by CLDR's rules for the file's language.

use icu_plurals::{PluralCategory, PluralRules};
use minijinja::value::{Kwargs, Value};
use minijinja::{Error, State};

use super::{charge_and_get_region, decimals, parse_locale};
use crate::RenderRules;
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

/// CLDR has rules for the languages on the right, but the library leaves them out. Each uses those of the language on
/// the left, which are the same, except that the languages of the last row have more forms.
const SUBSTITUTES: [(&str, &str); 11] = [
    (
        "af",
        "an asa bal bem bez ce cgg dv fur gsw haw jgo jmc kaj kcg kkj kl ksb lg mas mgo nah nd nnh nr ny nyn os pap rof \
         rwk saq sdh seh sn ss ssy teo tig ts ve vo vun wae xog",
    ),
    ("ak", "guw ln mg wa"),
    ("ar", "ars"),
    ("en", "io ji yi"),
    ("fil", "tl"),
    ("he", "iw"),
    ("hy", "ff kab"),
    ("ro", "mo"),
    ("sat", "iu naq se sma smi smj smn sms"),
    ("sr", "sh"),
    ("af", "gv kw lag sgs shi tzm"),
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
    let mut locale = parse_locale(&region.language);
    let has_language =
        |(_, languages): &&(&str, &str)| languages.split(' ').any(|code| code == locale.id.language.as_str());
    if let Some((substitute, _)) = SUBSTITUTES.iter().filter(|_| region.rules >= RenderRules::V7).find(has_language) {
        locale = parse_locale(substitute);
    }
    let rules = PluralRules::try_new_cardinal((&locale).into());
    let category = rules.map_or(PluralCategory::Other, |rules| rules.category_for(&count));
    let zero = wording_for(PluralCategory::Zero).filter(|_| count.absolute.is_zero());
    let wording = zero.or_else(|| wording_for(category)).unwrap_or(other);
    let number = decimals::format_number(count, None, &region.language).map_err(data_free_error)?;
    let number = region.adapt_to_channel(number);
    state.consume_fuel(((wording.len() + wording.matches('#').count() * number.len()) / 64) as u64)?;
    Ok(wording.replace('#', &number))
}
