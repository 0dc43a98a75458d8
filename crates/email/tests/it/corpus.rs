//! A deterministic corpus of a thousand subjects, 1 to 500 characters long: accents, CJK, right-to-left scripts, emoji
//! joined by ZWJ, combining marks, and mixtures of these.

const ACCENTS: &[&str] = &["é", "à", "ç", "ü", "ñ", "Ø", "œ", "ß", "ž", "Ł", "e", "t", "r", "n", " "];
const CJK: &[&str] = &["订", "单", "已", "发", "货", "注", "文", "の", "確", "認", "メ", "ー", "ル", "주", "문", "、"];
const RTL: &[&str] = &["ש", "ל", "ו", "ם", " ", "م", "ر", "ح", "ب", "ا", "ً", "؟", "\u{200f}", "1", "2"];
const EMOJI: &[&str] = &["👩‍👩‍👧‍👦", "🏳️‍🌈", "👍🏽", "🇸🇪", "❤️‍🔥", "🧑🏿‍🚀", "😀", " ", "a"];
const COMBINING_MARKS: &[&str] =
    &["e\u{301}", "a\u{308}\u{304}", "Z\u{351}\u{36b}\u{343}", "ก็", "क्षि", "n\u{303}", " ", "o"];
const ASCII: &[&str] =
    &["order ", "42", "=", "?", "=?", "?=", "_", ".", ",", "\"", "<x@y>", "word", " ", "a", ":", "  "];

pub struct XorShiftRng(pub u64);

impl XorShiftRng {
    /// Returns the next number of the xorshift64* generator.
    pub fn next_u64(&mut self) -> u64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        self.0.wrapping_mul(0x2545_f491_4f6c_dd1d)
    }

    pub fn next_below(&mut self, limit: usize) -> usize {
        usize::try_from(self.next_u64() % u64::try_from(limit).unwrap()).unwrap()
    }
}

pub fn subjects() -> Vec<String> {
    let mut rng = XorShiftRng(0x5eed_0032_0034);
    (0..1000).map(|subject_index| random_subject(&mut rng, subject_index)).collect()
}

fn random_subject(rng: &mut XorShiftRng, subject_index: usize) -> String {
    let alphabets = [ACCENTS, CJK, RTL, EMOJI, COMBINING_MARKS, ASCII];
    // Cover every length around the points where an encoder folds lines, then longer random ones.
    let length = if subject_index < 300 { 1 + subject_index / 2 } else { 1 + rng.next_below(500) };
    let mixes_alphabets = subject_index % 7 == 6;
    let mut out = String::new();
    while out.chars().count() < length {
        let alphabet = if mixes_alphabets {
            alphabets[rng.next_below(alphabets.len())]
        } else {
            alphabets[subject_index % 7 % alphabets.len()]
        };
        out.push_str(alphabet[rng.next_below(alphabet.len())]);
    }
    out.chars().take(length).collect()
}

#[test]
fn the_corpus_is_deterministic_and_varied() {
    let corpus = subjects();
    assert_eq!(corpus.len(), 1000);
    assert_eq!(corpus, subjects());
    let lengths: Vec<usize> = corpus.iter().map(|subject| subject.chars().count()).collect();
    assert_eq!(lengths.iter().min(), Some(&1));
    assert!(lengths.iter().all(|length| *length <= 500) && lengths.iter().any(|length| *length > 490));
    for expected_substring in ["é", "確", "ש", "\u{200d}", "\u{301}", "=?", "  "] {
        assert!(corpus.iter().any(|subject| subject.contains(expected_substring)), "{expected_substring:?}");
    }
}
