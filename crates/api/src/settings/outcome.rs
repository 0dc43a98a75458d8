//! What a change did to an entry, for the response and the audit log.

use std::collections::BTreeSet;

use axum::http::StatusCode;
use belfry_admin::settings::Values;
use serde_json::Value;

pub struct ChangeOutcome {
    is_new: bool,
    /// The dotted keys that were added, changed or removed.
    changed_keys: BTreeSet<String>,
}

impl ChangeOutcome {
    pub fn new(before: Option<&Values>, after: Option<&Values>) -> Self {
        let mut changed_keys = BTreeSet::new();
        collect_changed_keys("", before, after, &mut changed_keys);
        Self { is_new: before.is_none(), changed_keys }
    }

    pub const fn put_status(&self) -> StatusCode {
        if self.is_new { StatusCode::CREATED } else { StatusCode::OK }
    }

    /// Names the keys but never their values, which may be secrets.
    pub fn summary(&self) -> String {
        format!("changed={}", Vec::from_iter(self.changed_keys.iter().map(String::as_str)).join(","))
    }
}

fn collect_changed_keys(prefix: &str, before: Option<&Values>, after: Option<&Values>, keys: &mut BTreeSet<String>) {
    let names: BTreeSet<&String> = before.into_iter().chain(after).flat_map(Values::keys).collect();
    for name in names {
        let [old, new] = [before, after].map(|values| values?.get(name));
        if old == new {
            continue;
        }
        let key = format!("{prefix}{name}");
        let count = keys.len();
        let [old_table, new_table] = [old, new].map(|value| value.and_then(Value::as_object));
        collect_changed_keys(&format!("{key}."), old_table, new_table, keys);
        if keys.len() == count {
            keys.insert(key);
        }
    }
}
