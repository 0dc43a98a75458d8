//! Recognizes files that are not part of a template: those that operating systems, editors and archivers leave behind,
//! and documents such as a README.

/// Names that file managers and archivers create, in lower case.
const SYSTEM_NAMES: [&str; 7] =
    ["thumbs.db", "ehthumbs.db", "desktop.ini", "__macosx", "icon\r", "@eadir", "lost+found"];
/// Endings of backups and temporary files, in lower case.
const BACKUP_SUFFIXES: [&str; 10] =
    ["~", ".bak", ".old", ".orig", ".rej", ".save", ".swo", ".swp", ".tmp", ":zone.identifier"];
/// Names of documents other than a README, without an extension. They are matched in upper case only, because a
/// lower-case name is more likely a shared file.
const DOCUMENT_STEMS: [&str; 3] = ["CHANGELOG", "LICENCE", "LICENSE"];

/// Whether an entry with this name is not meant as part of a template.
pub fn is_clutter(name: &str, is_dir: bool) -> bool {
    let stem = name.split('.').next().unwrap_or_default();
    // A folder named `readme` is a template.
    let is_document = !is_dir && (stem.eq_ignore_ascii_case("readme") || DOCUMENT_STEMS.contains(&stem));
    let name = name.to_ascii_lowercase();
    // Microsoft Office (`~$name`) and Emacs (`#name#`) create these temporary files beside an open file.
    let is_editor_file = name.starts_with("~$") || (name.starts_with('#') && name.ends_with('#'));
    is_editor_file
        || is_document
        || SYSTEM_NAMES.contains(&name.as_str())
        || BACKUP_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
}
