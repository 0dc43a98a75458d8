//! Tests parsing and validation of `[caps.<name>]`.

use std::time::Duration;

use belfry_domain::ChannelKind;
use belfry_domain::caps::{Cap, CapDimension, CapUnit, OverCapAction};

use super::{Config, ConfigDir, ConfigSources};

const RECEIPTS_CAP_TOML: &str =
    "[caps.receipts_per_order]\nper = \"scope\"\nlimit = 3\nwindow = \"1h\"\non_limit = \"suppress\"\n";

#[test]
fn caps_are_linked_to_the_classes_that_reference_them() {
    let text = format!(
        "{RECEIPTS_CAP_TOML}channels = [\"email\"]\ntemplates = [\"receipt\"]\n\
         [caps.texts]\nper = \"prefix\"\ndigits = 4\nlimit = 100\nwindow = \"1d\"\non_limit = \"defer\"\n\
         [classes.receipt]\ncaps = [\"receipts_per_order\", \"texts\"]\n[classes.code]\ncaps = [\"texts\"]\n"
    );
    let config = ConfigDir::new().load(&text).unwrap();
    let receipts_cap = Cap {
        name: "receipts_per_order".into(),
        dimension: CapDimension::Scope,
        limit: 3,
        window: Duration::from_secs(3_600),
        count: CapUnit::Messages,
        when_full: OverCapAction::Suppress,
        classes: vec!["receipt".into()],
        channels: vec![ChannelKind::Email],
        templates: vec!["receipt".into()],
    };
    let texts_cap = Cap {
        name: "texts".into(),
        dimension: CapDimension::Prefix { digits: 4 },
        limit: 100,
        window: Duration::from_secs(24 * 3_600),
        count: CapUnit::Messages,
        when_full: OverCapAction::Defer,
        classes: vec!["code".into(), "receipt".into()],
        channels: vec![],
        templates: vec![],
    };
    let expected =
        [("code".to_owned(), vec![texts_cap.clone()]), ("receipt".to_owned(), vec![receipts_cap, texts_cap])];
    assert_eq!(config.policy_parts().caps, expected.into());
    let setting_lines: Vec<String> = config
        .effective_settings()
        .iter()
        .filter(|setting| setting.key.starts_with("caps.texts.") || setting.key == "classes.code.caps")
        .map(|setting| format!("{} = {}", setting.key, setting.value))
        .collect();
    assert_eq!(
        setting_lines,
        [
            "caps.texts.channels = []",
            "caps.texts.digits = 4",
            "caps.texts.limit = 100",
            "caps.texts.on_limit = \"defer\"",
            "caps.texts.per = \"prefix\"",
            "caps.texts.templates = []",
            "caps.texts.window = \"1d\"",
            "classes.code.caps = [\"texts\"]",
        ]
    );
}

#[test]
fn there_are_no_caps_by_default() {
    assert!(Config::load(&ConfigSources::default()).unwrap().policy_parts().caps.is_empty());
}

/// Body of `[caps.x]`, which the `receipt` class references, and the single expected problem.
const INVALID_CAPS: &[(&str, &str)] = &[
    ("per = \"scope\"\nlimit = 0", "caps.x.limit: must be from 1 to 10000"),
    ("per = \"scope\"\nlimit = 10001", "caps.x.limit: must be from 1 to 10000"),
    ("per = \"scope\"\nlimit = -1", "caps.x.limit: expected a whole number"),
    ("per = \"scope\"\nlimit = 1\nwindow = \"999ms\"", "caps.x.window: must be from 1s to 31d"),
    ("per = \"scope\"\nlimit = 1\nwindow = \"32d\"", "caps.x.window: must be from 1s to 31d"),
    ("per = \"scope\"\nlimit = 1\nwindow = 60", "caps.x.window: expected a quoted duration"),
    ("per = \"order\"\nlimit = 1", "caps.x.per: expected one of \"recipient\", \"address\", \"scope\", \"prefix\""),
    ("per = \"prefix\"\nlimit = 1", "caps.x: missing key \"digits\""),
    ("per = \"prefix\"\nlimit = 1\ndigits = 7", "caps.x.digits: must be from 1 to 6"),
    ("per = \"prefix\"\nlimit = 1\ndigits = 0", "caps.x.digits: must be from 1 to 6"),
    ("per = \"scope\"\nlimit = 1\ndigits = 4", "caps.x.digits: is only valid with per = \"prefix\""),
    ("per = \"prefix\"\nlimit = 1\ndigits = 4\nchannels = [\"email\"]", "caps.x.channels: must include sms"),
    ("per = \"scope\"\nlimit = 1\nchannels = [\"emial\"]", "did you mean \"email\"?"),
    ("per = \"scope\"", "caps.x: missing key \"limit\""),
    ("per = \"scope\"\nlimit = 1\nlimt = 2", "caps.x.limt: unknown key; did you mean \"limit\"?"),
    ("per = \"scope\"\nlimit = 1\non_limit = \"drop\"", "caps.x.on_limit: expected one of \"defer\", \"suppress\""),
];

#[test]
fn invalid_cap_reports_exactly_one_problem() {
    for (cap_body, expected) in INVALID_CAPS {
        let default_lines = [("window", "window = \"1h\"\n"), ("on_limit", "on_limit = \"defer\"\n")];
        let default_lines: String =
            default_lines.iter().filter(|(key, _)| !cap_body.contains(key)).map(|(_, line)| *line).collect();
        let text = format!("[caps.x]\n{cap_body}\n{default_lines}[classes.receipt]\ncaps = [\"x\"]\n");
        let errors = ConfigDir::new().load(&text).map(|_| ()).expect_err(cap_body);
        assert_eq!(errors.problems.len(), 1, "{errors}");
        assert!(errors.to_string().contains(expected), "{cap_body}\ngave\n{errors}");
    }
}

#[test]
fn invalid_cap_references_and_unused_caps_are_rejected() {
    let cap_names: Vec<String> = (0..17).map(|index| format!("\"c{index}\"")).collect();
    let cap_sections: String =
        (0..17).map(|index| RECEIPTS_CAP_TOML.replace("receipts_per_order", &format!("c{index}"))).collect();
    for (text, expected) in [
        (RECEIPTS_CAP_TOML.to_owned(), "caps.receipts_per_order: is not used by any class"),
        ("[classes.code]\ncaps = [\"x\"]\n".into(), "classes.code.caps: unknown cap \"x\"; define [caps.x]"),
        (
            format!("{RECEIPTS_CAP_TOML}[classes.receipt]\ncaps = [\"receipts_per_order\", \"receipt_per_order\"]\n"),
            "classes.receipt.caps: unknown cap \"receipt_per_order\"; did you mean \"receipts_per_order\"?",
        ),
        (
            format!("{RECEIPTS_CAP_TOML}[classes.receipt]\ncaps = [\"receipts_per_order\", \"receipts_per_order\"]\n"),
            "classes.receipt.caps: lists \"receipts_per_order\" twice",
        ),
        (
            format!("{cap_sections}[classes.receipt]\ncaps = [{}]\n", cap_names.join(", ")),
            "classes.receipt.caps: lists 17 caps; at most 16 can apply to one message",
        ),
        (
            format!("{RECEIPTS_CAP_TOML}[caps.Odd]\nlimit = 1\n[classes.receipt]\ncaps = [\"receipts_per_order\"]\n"),
            "caps.Odd: is not a valid name",
        ),
    ] {
        let errors = ConfigDir::new().load(&text).map(|_| ()).expect_err(&text);
        assert_eq!(errors.problems.len(), 1, "{errors}");
        assert!(errors.to_string().contains(expected), "{text}\ngave\n{errors}");
    }
}

#[test]
fn only_caps_that_span_addresses_count_notifications() {
    let text = format!("{RECEIPTS_CAP_TOML}count = 'notifications'\n[classes.receipt]\ncaps = ['receipts_per_order']");
    assert_eq!(ConfigDir::new().load(&text).unwrap().policy_parts().caps["receipt"][0].count, CapUnit::Notifications);
    let error = ConfigDir::new().load(&text.replace("scope", "address")).unwrap_err().to_string();
    assert!(error.contains("caps.receipts_per_order.count: can be"), "{error}");
}

#[test]
fn the_starter_cap_spares_alerts_and_a_capped_target_gets_a_warning() {
    let starter = include_str!("../../../config/starter.toml.in").replace("{provider}", "");
    for (target, class, has_warning) in [
        ("to = ['mailto:ops@example.com']", "alert", false),
        ("to = ['mailto:ops@example.com']\nclass = 'transactional'", "transactional", true),
        ("to = ['webhook:endpoint:pager']\nclass = 'transactional'", "transactional", false),
    ] {
        let config = ConfigDir::new().load(&format!("{starter}[integrations.targets.ops]\n{target}")).unwrap();
        assert_eq!(config.integrations.targets["ops"].class, class);
        assert_eq!(config.policy_parts().caps.contains_key(class), class != "alert");
        assert_eq!(
            config.warnings().iter().any(|warning| warning.key == "integrations.targets.ops.class"),
            has_warning,
            "{target}"
        );
    }
}
