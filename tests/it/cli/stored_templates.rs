//! Tests `templates push`, `pull` and `diff` against a running server.

use std::fs;

use super::run;
use super::server_process::ServerProcess;

#[test]
fn a_folder_is_pushed_compared_and_pulled() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let utf16_subject: Vec<u8> = "\u{feff}Grüße".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let meta = "\u{feff}description = 'A note'\r\nchannels = ['email']\r\nlocale = 'en'\r\n[[attachments]]\r\nfile = 'a.pdf'\r\n";
    for (path, bytes) in [
        ("note/meta.toml", meta.as_bytes()),
        ("note/subject.txt", &utf16_subject[..]),
        ("note/text.txt", &b"Hello\r\n{% include '_shared/footer.txt' %}"[..]),
        ("note/attachments/a.pdf", &[0, 159, 146, 150][..]),
        ("note/Thumbs.db", &b"clutter"[..]),
        ("_shared/footer.txt", &b"Bye"[..]),
    ] {
        let path = dir.join("git").join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
    let assert_templates_command = |args: &[&str], code: i32, text: &str| {
        let output = run(dir, &[&["templates"], args].concat(), &[]);
        assert!(
            output.code == code && format!("{}{}", output.stdout, output.stderr).contains(text),
            "{args:?}: {output:?}"
        );
    };
    assert_templates_command(&["push", "--folder", "git"], 0, "draft");
    assert_templates_command(&["diff", "--to", "git"], 3, "+Grüße");
    assert_templates_command(&["push", "--folder", "git", "--publish"], 0, "published");
    assert_templates_command(&["diff", "--to", "git"], 0, "no differences");
    assert_templates_command(&["pull", "--folder", "copy"], 0, "note  tpl_");
    assert_eq!(fs::read(dir.join("copy/note/attachments/a.pdf")).unwrap(), [0, 159, 146, 150]);
    assert_templates_command(&["push", "--folder", "copy", "--publish"], 0, "unchanged");

    fs::write(dir.join("git/note/sample.json"), r#"{"order": 7}"#).unwrap();
    fs::write(dir.join("git/note/subject.txt"), "{{ ordr }}").unwrap();
    assert_templates_command(&["push", "--folder", "git", "--publish"], 3, "Nothing was published");
    assert_templates_command(&["diff", "--to", "copy"], 0, "no differences");

    fs::write(dir.join("copy/note/subject.txt"), "{{ a b }}").unwrap();
    assert_templates_command(&["push", "--folder", "copy", "--publish"], 2, "note/subject.txt:1:6: ");
    assert_templates_command(&["pull", "--folder", "copy"], 1, "add --force");
    assert_templates_command(&["pull", "--folder", "copy", "--force"], 0, "note");
    assert_eq!(fs::read_to_string(dir.join("copy/note/subject.txt")).unwrap(), "Grüße");
}
