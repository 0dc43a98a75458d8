//! A brand's colour, and the variants of it that keep text readable (WCAG 2, contrast ratio 4.5:1).

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

const MIN_TEXT_CONTRAST: f64 = 4.5;
const BLACK: Color = Color([0, 0, 0]);
const WHITE: Color = Color([255, 255, 255]);
/// The background of an email's card in dark mode, which is the lightest dark background that text appears on.
const DARK_BACKGROUND: Color = Color([0x1f, 0x24, 0x2c]);
/// Number of steps in which a colour is blended towards black or white.
const MIX_STEPS: u16 = 20;

/// An sRGB colour. It always prints as `#rrggbb`, so it is safe in CSS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Color([u8; 3]);

impl FromStr for Color {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse_hex_digit = |c: char| u8::try_from(c.to_digit(16)?).ok();
        let digits: Option<Vec<u8>> = text.strip_prefix('#').and_then(|hex| hex.chars().map(parse_hex_digit).collect());
        match digits.as_deref() {
            Some(&[red, green, blue]) => Ok(Self([red * 17, green * 17, blue * 17])),
            Some(nibbles) if nibbles.len() == 6 => {
                Ok(Self([0, 2, 4].map(|index| nibbles[index] * 16 + nibbles[index + 1])))
            }
            _ => Err("must be a hex colour such as #1f4fd8 or #06c"),
        }
    }
}

impl fmt::Display for Color {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [red, green, blue] = self.0;
        write!(f, "#{red:02x}{green:02x}{blue:02x}")
    }
}

impl Color {
    /// Returns white or black, whichever is readable on this colour.
    #[must_use]
    pub fn text_color(self) -> Self {
        if self.contrast_ratio(WHITE) >= MIN_TEXT_CONTRAST { WHITE } else { BLACK }
    }

    /// Returns the colour, darkened until it is readable as text on white.
    #[must_use]
    pub fn on_light(self) -> Self {
        self.mix_until_readable(BLACK, WHITE)
    }

    /// Returns the colour, lightened until it is readable as text in dark mode.
    #[must_use]
    pub fn on_dark(self) -> Self {
        self.mix_until_readable(WHITE, DARK_BACKGROUND)
    }

    fn mix_until_readable(self, target: Self, background: Self) -> Self {
        let mix = |step: u16| {
            Self(std::array::from_fn(|index| {
                let sum = u16::from(self.0[index]) * (MIX_STEPS - step) + u16::from(target.0[index]) * step;
                u8::try_from(sum / MIX_STEPS).unwrap_or(u8::MAX)
            }))
        };
        (0..MIX_STEPS).map(mix).find(|color| color.contrast_ratio(background) >= MIN_TEXT_CONTRAST).unwrap_or(target)
    }

    fn contrast_ratio(self, other: Self) -> f64 {
        let (luminance, other_luminance) = (self.luminance() + 0.05, other.luminance() + 0.05);
        luminance.max(other_luminance) / luminance.min(other_luminance)
    }

    fn luminance(self) -> f64 {
        let [red, green, blue] = self.0.map(|channel| match f64::from(channel) / 255.0 {
            value if value <= 0.04045 => value / 12.92,
            value => ((value + 0.055) / 1.055).powf(2.4),
        });
        0.2126 * red + 0.7152 * green + 0.0722 * blue
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_hex_colours_parse() {
        assert_eq!("#06C".parse::<Color>().unwrap().to_string(), "#0066cc");
        assert_eq!("#1F4fd8".parse::<Color>().unwrap().to_string(), "#1f4fd8");
        for text in ["", "red", "06c", "#12", "#12345", "#+12", "#ééé", "#fff;background:url(x)", "#fff</style>"] {
            assert!(text.parse::<Color>().is_err(), "{text}");
        }
    }

    #[test]
    fn contrast_follows_wcag() {
        // #767676 is the lightest grey that is readable on white.
        assert_eq!(Color([0x76; 3]).text_color(), WHITE);
        assert_eq!(Color([0x77; 3]).text_color(), BLACK);
        assert_eq!(Color([0x76; 3]).on_light(), Color([0x76; 3]));
    }

    proptest! {
        #[test]
        fn every_colour_has_readable_variants(channels: [u8; 3]) {
            let color = Color(channels);
            prop_assert!(color.text_color().contrast_ratio(color) >= MIN_TEXT_CONTRAST);
            prop_assert!(color.on_light().contrast_ratio(WHITE) >= MIN_TEXT_CONTRAST);
            prop_assert!(color.on_dark().contrast_ratio(DARK_BACKGROUND) >= MIN_TEXT_CONTRAST);
        }
    }
}
