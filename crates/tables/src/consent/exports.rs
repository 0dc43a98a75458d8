//! The columns of known exports whose names look like consent, but which say something else there.

use belfry_core::text::column_name::comparison_key;

use super::vocabulary::Words;
use crate::columns::Header;
use crate::options::Options;

/// Any of the first columns identifies the export. The second have no effect in it.
const OTHER_COLUMNS: [(Words, Words); 5] = [
    // Firebase: whether the user may sign in.
    (Words("localid"), Words("disabled")),
    // Auth0: the same.
    (Words("userid emailverified loginscount"), Words("blocked")),
    // Supabase: how many of two addresses have confirmed a change.
    (Words("emailchangeconfirmstatus"), Words("emailchangeconfirmstatus")),
    // Mailchimp: whether a bulk opt-out still allows a personal reply, and when the SMS status changed.
    (Words("emailaddress"), Words("consentstoonetoonemessaging smssubscriptionlastupdated")),
    // Intercom: references to its own lists.
    (Words("unsubscribedfromemails"), Words("optedinsubscriptiontypes optedoutsubscriptiontypes")),
];

/// Whether a column with this comparison key says nothing about consent in this file, unless the user says otherwise.
pub(super) fn is_other_column(header: &Header, key: &str, options: &Options) -> bool {
    options.answers.iter().all(|answer| answer.column_key != key)
        && OTHER_COLUMNS.iter().any(|(markers, others)| {
            others.contains(key) && header.columns.iter().any(|column| markers.contains(&comparison_key(&column.name)))
        })
}
