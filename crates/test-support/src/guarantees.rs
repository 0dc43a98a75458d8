//! Access to `docs/guarantees.md`. The simulation sweep generates its first half, and the tests with real processes
//! generate the second. Each compares its half with the file, or rewrites it if `INSTA_UPDATE=always`.

use std::fs::{self, File};

const GUARANTEES_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/guarantees.md");

/// The heading of the second half.
pub const SECOND_HALF_HEADING: &str = "## With real processes\n";

fn read_halves() -> [String; 2] {
    let text = fs::read_to_string(GUARANTEES_PATH).unwrap();
    let (first, second) = text.split_at(text.find(SECOND_HALF_HEADING).unwrap_or(text.len()));
    [first.to_owned(), second.to_owned()]
}

/// Whether generated text should be written to the file, which shows only full-size runs.
pub fn is_updating() -> bool {
    crate::golden::is_updating() && crate::size::is_full_size()
}

/// Returns the first half, after regenerating it with `generate` if [`is_updating`].
pub fn first_half(generate: impl FnOnce() -> String) -> String {
    update_and_read(|[first, _]| *first = generate())[0].clone()
}

/// Returns the second half, after applying `edit` to it if [`is_updating`].
pub fn second_half(edit: impl FnOnce(&str) -> String) -> String {
    update_and_read(|[_, second]| *second = edit(second))[1].clone()
}

fn update_and_read(edit: impl FnOnce(&mut [String; 2])) -> [String; 2] {
    // Tests run in parallel processes, and each reads the file before writing it. `fs::write` keeps the inode, so the
    // lock stays valid until `lock_file` is dropped.
    let lock_file = File::open(GUARANTEES_PATH).unwrap();
    lock_file.lock().unwrap();
    if is_updating() {
        let mut halves = read_halves();
        edit(&mut halves);
        fs::write(GUARANTEES_PATH, halves.concat()).unwrap();
    }
    read_halves()
}
