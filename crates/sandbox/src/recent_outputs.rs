//! Keeps a job's output from when a message is accepted until it is delivered, which is usually moments later.

use std::collections::HashMap;

/// Maximum size of each of the two generations.
const GENERATION_BYTES: usize = 8 * 1024 * 1024;
/// Larger outputs are not kept, so that a few of them cannot evict all others.
const MAX_ENTRY_BYTES: usize = 256 * 1024;

#[derive(Default)]
pub struct RecentOutputs {
    newer: HashMap<Vec<u8>, Vec<u8>>,
    older: HashMap<Vec<u8>, Vec<u8>>,
    /// The bytes inserted into `newer`, including entries that have been taken since.
    inserted_bytes: usize,
}

impl RecentOutputs {
    pub fn insert(&mut self, key: Vec<u8>, output: Vec<u8>) {
        let bytes = key.capacity() + output.capacity();
        if bytes > MAX_ENTRY_BYTES {
            return;
        }
        if self.inserted_bytes + bytes > GENERATION_BYTES {
            self.evict_older();
        }
        self.inserted_bytes += bytes;
        self.newer.insert(key, output);
    }

    pub fn take(&mut self, key: &[u8]) -> Option<Vec<u8>> {
        self.newer.remove(key).or_else(|| self.older.remove(key))
    }

    pub fn evict_older(&mut self) {
        self.older = std::mem::take(&mut self.newer);
        self.inserted_bytes = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_only_the_newest_outputs_and_returns_each_once() {
        let mut outputs = RecentOutputs::default();
        for number in 0..96 {
            outputs.insert(vec![number], vec![number; MAX_ENTRY_BYTES - 1]);
        }
        outputs.insert(vec![96], vec![96; MAX_ENTRY_BYTES]);
        let kept: Vec<u8> = (0..=96).filter_map(|number| Some(outputs.take(&[number])?[0])).collect();
        assert_eq!(kept, Vec::from_iter(32..96));
        assert_eq!(outputs.take(&[95]), None);
    }
}
