//! Golden files: generated text that is checked in. Tests compare against it, or rewrite it when `UPDATE_DOCS=1`.

use std::fs;
use std::path::Path;

/// Compares `generated` with the file at `path`, relative to the workspace root.
#[track_caller]
pub fn assert_file(path: &str, generated: &str) {
    let full_path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path);
    if std::env::var_os("UPDATE_DOCS").is_some() {
        fs::write(&full_path, generated).unwrap();
        return;
    }
    let stored = fs::read_to_string(&full_path).unwrap_or_default();
    if stored == generated {
        return;
    }
    let first_difference = stored.lines().zip(generated.lines()).find(|(stored, generated)| stored != generated);
    panic!(
        "{path} is out of date; review the difference and rerun with UPDATE_DOCS=1\n{} lines stored, {} generated; \
         first difference: {first_difference:?}",
        stored.lines().count(),
        generated.lines().count(),
    );
}

/// Compares or updates the section between two marker lines in the file at `path`.
#[track_caller]
pub fn assert_section(path: &str, name: &str, generated: &str) {
    let full_path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path);
    let text = fs::read_to_string(&full_path).unwrap();
    let (begin, end) = (format!("<!-- {name}: made from the code -->\n"), format!("<!-- {name}: end -->\n"));
    let (before, after_begin_marker) = text.split_once(&begin).expect("missing section start marker");
    let (_, after) = after_begin_marker.split_once(&end).expect("missing section end marker");
    assert_file(path, &format!("{before}{begin}{generated}{end}{after}"));
}
