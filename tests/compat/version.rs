//! A store format is named after the first release that reads it, so the package's version must have reached it.
//! Otherwise, nodes that support different formats report the same version.

use belfry_core::store_format::StoreFormat;

fn major_and_minor(version: &str) -> [u32; 2] {
    let mut numbers = version.split('.').map(|number| number.parse().unwrap());
    [numbers.next().unwrap(), numbers.next().unwrap()]
}

fn is_ahead(format: &str, version: &str) -> bool {
    major_and_minor(format) > major_and_minor(version)
}

#[test]
fn no_store_format_is_ahead_of_the_package_version() {
    let version = env!("CARGO_PKG_VERSION");
    for format in StoreFormat::ALL.into_iter().chain([StoreFormat::CURRENT]).map(StoreFormat::name) {
        assert!(
            !is_ahead(format, version),
            "store format {format} is ahead of version {version}: raise the version in Cargo.toml"
        );
    }
}

#[test]
fn formats_and_versions_are_compared_as_numbers() {
    for version in ["0.4.0", "0.4.12"] {
        assert!(is_ahead("0.5", version), "{version}");
    }
    for version in ["0.5.0-rc.1", "0.5.0", "0.6.0", "0.10.0", "1.0.0"] {
        assert!(!is_ahead("0.5", version), "{version}");
    }
}
