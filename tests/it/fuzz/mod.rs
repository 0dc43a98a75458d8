//! Mutation fuzzing of the parsers of untrusted input. Runs are seeded and bounded by a case count, so they are
//! reproducible. There is no coverage guidance, so no separate build is needed.
//!
//! To add a target, write a test that calls [`fuzz`] and put its seeds in `corpus/`: either a folder with one seed per
//! file, or a `.txt` file with one seed per line, in which `␊` stands for a line feed and `␍` for a carriage return.
//!
//! `BELFRY_FUZZ_TIMES=1000 BELFRY_FUZZ_SEED=7 cargo test --test it fuzz::` runs 1,000 times as many cases, on different
//! inputs.

mod callbacks;
mod integrations;
mod logs;
mod mutate;
mod requests;
mod responses;
mod tables;
mod texts;

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Duration;

use belfry_domain::UnixMs;
use belfry_test_support::rng::SplitMix64;

/// 2023-11-14T22:13:20Z.
const NOW: UnixMs = UnixMs(1_700_000_000_000);
/// Time limit for one input.
const INPUT_TIMEOUT: Duration = Duration::from_secs(120);

fn env_number(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().unwrap_or_else(|_| panic!("{name} must be a whole number")))
}

fn load_seeds(name: &str) -> Vec<Vec<u8>> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/fuzz/corpus").join(name);
    if let Ok(lines) = std::fs::read_to_string(path.with_extension("txt")) {
        return lines.lines().map(|line| line.replace('␊', "\n").replace('␍', "\r").into_bytes()).collect();
    }
    let mut files: Vec<_> = std::fs::read_dir(path).unwrap().map(|file| file.unwrap().path()).collect();
    files.sort();
    files.iter().map(|file| std::fs::read(file).unwrap()).collect()
}

/// Returns the input for a case: first the unchanged seeds, then mutations of them.
fn case_input(seeds: &[Vec<u8>], rng_seed: u64, case_index: u64) -> Vec<u8> {
    let unmutated_seed = seeds.get(usize::try_from(case_index).unwrap()).cloned();
    unmutated_seed
        .unwrap_or_else(|| mutate::mutate_seed(seeds, &mut SplitMix64(SplitMix64(rng_seed).next_u64() ^ case_index)))
}

/// Runs `target` on the seeds and on `mutation_count` mutations. `target` panics on wrong behaviour and returns whether
/// the input parsed. Every seed and some mutations must parse; otherwise the run has exercised only the parser's first
/// check.
fn fuzz(corpus: &str, mutation_count: u64, mut target: impl FnMut(&[u8]) -> bool + Send + 'static) {
    let (seeds, rng_seed) = (Arc::new(load_seeds(corpus)), env_number("BELFRY_FUZZ_SEED", 1));
    let (seed_count, mutation_count) = (seeds.len() as u64, mutation_count * env_number("BELFRY_FUZZ_TIMES", 1));
    let ((case_sender, case_receiver), thread_seeds) = (sync_channel(1024), seeds.clone());
    // Runs on a separate thread, so that an input that hangs the target can be reported too.
    let runner = std::thread::spawn(move || {
        let parsed_cases = (0..seed_count + mutation_count).filter(|case| {
            case_sender.send(*case).unwrap();
            let is_parsed = target(&case_input(&thread_seeds, rng_seed, *case));
            assert!(is_parsed || *case >= seed_count, "a seed does not parse");
            is_parsed
        });
        parsed_cases.count() as u64 - seed_count
    });
    let mut last_case = 0;
    let result = loop {
        match case_receiver.recv_timeout(INPUT_TIMEOUT) {
            Ok(case) => last_case = case,
            Err(RecvTimeoutError::Disconnected) => break runner.join().map_err(|_| "fails"),
            Err(RecvTimeoutError::Timeout) => break Err("hangs"),
        }
    };
    let parsed_count = result.unwrap_or_else(|failure| {
        let escaped_input = case_input(&seeds, rng_seed, last_case).escape_ascii().to_string();
        panic!("{corpus} {failure} at case {last_case} of BELFRY_FUZZ_SEED={rng_seed}: b\"{escaped_input:.4000}\"")
    });
    assert!(parsed_count * 50 >= mutation_count, "{corpus}: only {parsed_count} of {mutation_count} mutations parsed");
}

/// Like [`fuzz`], but converts each input to text, replacing invalid UTF-8.
fn fuzz_text(corpus: &str, mutation_count: u64, mut target: impl FnMut(&str) -> bool + Send + 'static) {
    fuzz(corpus, mutation_count, move |bytes| target(&String::from_utf8_lossy(bytes)));
}

#[test]
#[should_panic(expected = "cron fails at case")]
fn a_planted_bug_is_found_and_its_input_reported() {
    // Slices the text at an offset that may not be a character boundary.
    fuzz_text("cron", 2_000, |text| text.len() < 2 || !text[1..].is_empty());
}
