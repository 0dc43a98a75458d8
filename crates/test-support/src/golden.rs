//! Golden files: generated text that is checked in. Tests compare against it, or rewrite it when `INSTA_UPDATE=always`.

use std::fs;
use std::path::Path;

/// Whether tests should rewrite their files. The variable is insta's, so one setting also updates its snapshots.
pub fn is_updating() -> bool {
    matches!(std::env::var("INSTA_UPDATE").as_deref(), Ok("always" | "1" | "force"))
}

/// Compares `generated` with the file at `path`, relative to the workspace root.
#[track_caller]
pub fn assert_file(path: &str, generated: &str) {
    let full_path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path);
    if is_updating() {
        fs::write(&full_path, generated).unwrap();
        return;
    }
    let stored = fs::read_to_string(&full_path).unwrap_or_default();
    if stored == generated {
        return;
    }
    let first_difference = stored.lines().zip(generated.lines()).find(|(stored, generated)| stored != generated);
    panic!(
        "{path} is out of date; review the difference and rerun with INSTA_UPDATE=always\n{} lines stored, \
         {} generated; first difference: {first_difference:?}",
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
