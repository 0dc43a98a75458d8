//! Rewrites numbers such as `1.25E7`, which JSON encoders write without the caller choosing it, as decimals.

use std::borrow::Cow;

use fixed_decimal::Decimal;

/// A larger exponent is left as it is. Nobody reads that many zeros, and they would multiply the data's size.
const MAX_EXPONENT: u8 = 30;

/// Returns valid JSON with the same values, and without exponents.
pub fn expand(json: &str) -> Cow<'_, str> {
    let bytes = json.as_bytes();
    let mut expanded = String::new();
    let mut copied_until = 0;
    let mut index = 0;
    while let Some(byte) = bytes.get(index) {
        let start = index;
        index += 1;
        match byte {
            b'"' => {
                while let Some(byte) = bytes.get(index).filter(|byte| **byte != b'"') {
                    index += if *byte == b'\\' { 2 } else { 1 };
                }
                index += 1;
            }
            b'0'..=b'9' => {
                index +=
                    bytes[index..].iter().take_while(|byte| byte.is_ascii_digit() || b".eE+-".contains(byte)).count();
                if let Some(decimal) = to_decimal(&json[start..index]) {
                    expanded.extend([&json[copied_until..start], &decimal]);
                    copied_until = index;
                }
            }
            _ => {}
        }
    }
    if copied_until == 0 { json.into() } else { (expanded + &json[copied_until..]).into() }
}

fn to_decimal(number: &str) -> Option<String> {
    let (digits, exponent) = number.split_once(['e', 'E'])?;
    let exponent = exponent.parse::<i8>().ok().filter(|exponent| exponent.unsigned_abs() <= MAX_EXPONENT)?;
    let mut decimal: Decimal = digits.parse().ok()?;
    decimal.multiply_pow10(exponent.into());
    decimal.trim_start();
    // The zero of `1.0E-7` is the encoder's.
    decimal.trim_end();
    Some(decimal.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_numbers_with_an_exponent_change() {
        for (json, expected) in [
            ("[1.2345678E7,1E+1, 1e-07,-2.5e-3]", "[12345678,10, 0.0000001,-0.0025]"),
            ("[1.0E-7,0e5,0.5e1,19.90,1e400]", "[0.0000001,0,5,19.90,1e400]"),
            (r#"{"1e1":"\"2e2\\","b":3e1,"é":true}"#, r#"{"1e1":"\"2e2\\","b":30,"é":true}"#),
        ] {
            assert_eq!(expand(json), expected);
        }
    }
}
