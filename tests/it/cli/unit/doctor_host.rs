//! Sizes as `belfry doctor` prints them.

use belfry::cli::doctor::host::format_size;

#[test]
fn sizes_are_human_readable() {
    for (bytes, expected) in [(0, "0.0 KiB"), (1536, "1.5 KiB"), (73_263_603_712, "68.2 GiB"), (1 << 50, "1024.0 TiB")]
    {
        assert_eq!(format_size(bytes), expected);
    }
}
