//! The banner that `belfry serve` prints.

use belfry::app::Roles;
use belfry::cli::serve::StartupInfo;
use belfry_cli::terminal::{Format, OutputStyle};

const PLAIN_OUTPUT: OutputStyle = OutputStyle { format: Format::Table, colour: false, width: None };

#[test]
fn curl_example_contains_the_key_or_its_location() {
    let url = "http://127.0.0.1:8090";
    let render = |key, is_first_start, key_file: Option<&str>, has_bootstrap_key| {
        let key_file = key_file.map(str::to_owned);
        StartupInfo {
            url,
            is_first_start,
            key,
            setup_token: None,
            key_file,
            has_bootstrap_key,
            can_send_email: true,
            roles: Roles::ALL,
        }
        .format_banner(&PLAIN_OUTPUT)
    };
    let with_printed_key = render(Some("blf_live_x"), true, Some(".belfry/api-key"), false);
    assert!(
        with_printed_key.contains("Bearer blf_live_x\"") && with_printed_key.contains(".belfry/api-key"),
        "{with_printed_key}"
    );
    for is_first_start in [true, false] {
        let with_saved_key = render(None, is_first_start, Some(".belfry/api-key"), false);
        assert!(
            with_saved_key.contains("Bearer $(cat .belfry/api-key)\"") && !with_saved_key.contains("blf_"),
            "{with_saved_key}"
        );
    }
    let with_bootstrap_key = render(None, false, None, true);
    assert!(with_bootstrap_key.contains("Bearer $BELFRY_BOOTSTRAP_KEY\""), "{with_bootstrap_key}");
    assert!(render(None, false, None, false).contains("with your key in BELFRY_API_KEY"));
}

#[test]
fn no_example_is_shown_that_would_be_refused() {
    let info = StartupInfo {
        url: "http://127.0.0.1:8090",
        is_first_start: true,
        key: None,
        setup_token: None,
        key_file: None,
        has_bootstrap_key: true,
        can_send_email: false,
        roles: Roles::ALL,
    };
    let banner = info.format_banner(&PLAIN_OUTPUT);
    assert!(banner.contains("Email has no provider") && !banner.contains("curl"), "{banner}");
}
