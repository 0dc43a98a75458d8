//! Parsing of individual cell values.

use belfry_tables::values::number::{self, DecimalMark};
use belfry_tables::values::phone::{self, Country};
use belfry_tables::values::time::{self, DateOrder};
use belfry_tables::values::{email, locale, words, zone};

#[test]
fn number_formats_are_normalised_without_losing_digits() {
    for (text, expected) in [
        ("5", "5"),
        ("01234", "1234"),
        ("19.90", "19.90"),
        ("12,50", "12.50"),
        ("0,125", "0.125"),
        ("1,234.5", "1234.5"),
        ("1.234.567", "1234567"),
        ("1\u{a0}234,50 €", "1234.50"),
        ("12,34,567", "1234567"),
        ("1'234.5", "1234.5"),
        ("-$5", "-5"),
        ("\u{2212}5", "-5"),
        ("(5.5)", "-5.5"),
        ("5-", "-5"),
        ("1.25E+02", "1.25e+02"),
        ("￥１，２３４．５０", "1234.50"),
    ] {
        assert_eq!(
            number::read(text).and_then(|interpretation| interpretation.resolve(None)).as_deref(),
            Some(expected),
            "{text}"
        );
    }
    for text in ["", "-", ".", "1.", "12E5", "1.2.3", "1,2,3", "12 34", "5%", "about 5", "NaN", "2027-03-04"] {
        assert_eq!(number::read(text), None, "{text}");
    }
    let marks = [None, Some(DecimalMark::Point), Some(DecimalMark::Comma)];
    let resolved_numbers = marks.map(|mark| number::read("1.200").unwrap().resolve(mark));
    assert_eq!(resolved_numbers, [None, Some("1.200".into()), Some("1200".into())]);
}

#[test]
fn common_date_formats_are_parsed() {
    let parse_to_iso = |text: &str, order| Some(time::read(text)?.resolve(order)?.to_string());
    for (texts, expected) in [
        (&["2027-05-06", "2027/5/6", "06.05.2027", "6 May 2027", "Thu, May 6th, 2027", "06-May-27"][..], "2027-05-06"),
        (&["13/05/2027", "5/13/27", "２０２７／５／１３"], "2027-05-13"),
        (&["2027-05-06 14:40", "2027-05-06T14:40:00", "6.5.2027 2:40 PM"], "2027-05-06T14:40:00"),
        (
            &[
                "2027-05-06 14:40:00+00",
                "2027-05-06T20:10:00.000+0530",
                "2027-05-06 14:40:00 UTC",
                "1809614400",
                "1809614400000",
            ],
            "2027-05-06T14:40:00Z",
        ),
    ] {
        texts.iter().for_each(|text| assert_eq!(parse_to_iso(text, None).as_deref(), Some(expected), "{text}"));
    }
    let orders = [None, Some(DateOrder::DayFirst), Some(DateOrder::MonthFirst)];
    assert_eq!(
        orders.map(|order| parse_to_iso("06/05/2027", order)),
        [None, Some("2027-05-06".into()), Some("2027-06-05".into())]
    );
    for text in ["", "46450", "2027-02-30", "1.2.10", "14:40", "2027-05-06 25:00", "1 2 2027", "soon"] {
        assert_eq!(time::read(text), None, "{text}");
    }
}

#[test]
fn punctuation_is_removed_from_phone_numbers() {
    for text in
        ["+46 70 123 45 67", "'+46701234567", "+46 (0)70-123 45 67", "\u{202a}(+46) 70.123.45.67", "=\"+46701234567\""]
    {
        assert_eq!(phone::parse(text, None).as_deref(), Ok("+46701234567"), "{text}");
    }
    assert_eq!(phone::parse("＋８１ ９０－１２３４－５６７８", None).as_deref(), Ok("+819012345678"));
    for text in ["070-123 45 67", "0046701234567", "46701234567", "701234567.0"] {
        assert_eq!(phone::parse(text, Country::parse("se")).as_deref(), Ok("+46701234567"), "{text}");
    }
    for (text, expected_message) in [
        ("070-123 45 67", "no country code"),
        ("4,67012E+10", "Excel has lost digits"),
        ("+46 8 123 456 x12", "extension"),
    ] {
        assert!(phone::parse(text, None).unwrap_err().contains(expected_message), "{text}");
    }
    assert_eq!(Country::parse("Sweden"), None);
}

#[test]
fn prefixes_and_separators_are_removed_from_email_addresses() {
    for text in [
        "'mia+1@example.org",
        "MAILTO:mia%2B1@example.org?subject=Hi",
        "mia+1@example.org;",
        "\u{200b}mia+1@example.org",
    ] {
        assert_eq!(email::clean(text), "mia+1@example.org", "{text}");
    }
    for text in ["o'neil@example.org", "'t Hart <mia@example.org>"] {
        assert_eq!(email::clean(text), text);
    }
}

#[test]
fn locales_and_time_zones_are_converted_to_standard_names() {
    for (text, expected_tag) in [
        ("pt_BR", Some("pt_BR")),
        ("sv_SE.UTF-8", Some("sv-SE")),
        ("fr_FR@euro", Some("fr-FR")),
        ("German", Some("de")),
        ("English - United States", Some("en")),
        ("NULL", None),
        ("C.UTF-8", None),
    ] {
        assert_eq!(locale::parse(text).as_deref(), expected_tag, "{text}");
    }
    for (text, expected_name) in [
        ("europe/oslo", Some("europe/oslo")),
        ("Tokyo Standard Time", Some("Asia/Tokyo")),
        ("America/Los Angeles", Some("America/Los_Angeles")),
        ("UTC+02:00", Some("Etc/GMT-2")),
        ("PST", Some("America/Los_Angeles")),
        ("UTC+05:30", None),
        ("IST", None),
    ] {
        assert_eq!(zone::parse(text).as_deref(), expected_name, "{text}");
    }
}

#[test]
fn booleans_and_placeholders_are_recognised() {
    assert_eq!(
        ["TRUE", "False", "FALSCH", "no"].map(words::parse_boolean),
        [Some(true), Some(false), Some(false), None]
    );
    assert_eq!(["NULL", "Null", "#N/A"].map(words::is_missing), [true, false, true]);
    assert_eq!(["RenÃ©e", "Ren\u{fffd}e", "SÃO PAULO"].map(words::is_garbled), [true, true, false]);
}
