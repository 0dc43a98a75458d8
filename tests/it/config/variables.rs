//! Environment variables whose names resemble Belfry's.

use belfry::config::variables::{VariableKind, classify_variable};

#[test]
fn mistyped_variables_are_distinguished_from_unrelated_ones() {
    for (name, suggestion) in [
        ("BELFRY_HTTP__LISTEN", "BELFRY__HTTP__LISTEN"),
        ("BELFRY_HTTP_LISTEN", "BELFRY__HTTP__LISTEN"),
        ("BELFRY_LOG_FORMAT", "BELFRY__LOG__FORMAT"),
        ("BELFRY_RETENTION_RECORD", "BELFRY__RETENTION__RECORD"),
        ("BELFRY_APIKEY", "BELFRY_API_KEY"),
        ("BELFRY_SERVR", "BELFRY_SERVER"),
        ("BELFRY_BOOTSTRAPKEY", "BELFRY_BOOTSTRAP_KEY"),
    ] {
        assert_eq!(
            classify_variable(name),
            VariableKind::Mistyped(format!("unknown variable; did you mean {suggestion}?")),
            "{name}"
        );
    }
    for name in ["BELFRY_SERVER", "BELFRY_SERVICE_PORT_HTTP", "BELFRY_PORT_8090_TCP_ADDR", "PATH", "BELFRY_"] {
        assert_eq!(classify_variable(name), VariableKind::Ignored, "{name}");
    }
    for name in ["BELFRY_KEY", "BELFRY_TEST_VENV", "BELFRY_HOME"] {
        assert_eq!(classify_variable(name), VariableKind::Unknown, "{name}");
    }
}
