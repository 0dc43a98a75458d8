//! A command that had no effect says so, and does not exit with 0.

use super::run;
use super::server_process::ServerProcess;

#[test]
fn slow_a_command_that_had_no_effect_fails() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    std::fs::create_dir(dir.join("empty")).unwrap();
    for (command, code, text) in [
        ("categories set orders --class receipt", 0, "orders"),
        ("categories delete order", 3, "No category has this name"),
        ("categories delete orders", 0, "Deleted the category"),
        ("pauses add class marketing --reason test", 0, "marketing"),
        ("pauses resume class marketting", 3, "no matching pause"),
        ("pauses resume pau_000000000000000000000000", 3, "no matching pause"),
        ("pauses resume class marketing", 0, "removed"),
        ("pauses add template nope --reason test", 0, "No template has the name"),
        ("recipients destinations delete ann nope", 3, "no destination"),
        ("topics delete nope", 3, "no topic has this name"),
        ("settings delete providers.nope", 3, "Nothing is stored"),
        ("preferences delete ann --brand nope", 2, "brand"),
        ("cancel --template nope --reason test", 2, "is not the name of a template"),
        ("templates push --folder empty --publish", 2, "has no templates"),
        ("suppressions add bob@example.com --kind manual", 0, ""),
        ("send --class receipt --to bob@example.com --subject Hi --text Hi", 1, "suppressed"),
    ] {
        let output = run(dir, &Vec::from_iter(command.split(' ')), &[]);
        let is_printed = [&output.stdout, &output.stderr].iter().any(|printed| printed.contains(text));
        assert!(output.code == code && is_printed, "{command}: {output:?}");
    }
}
