//! Reads user-specified files in full, with a size limit and without blocking on pipes or devices.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use rustix::fs::OFlags;

use super::decode;

/// A size limit that is enough for a configuration, a key, a password or a certificate bundle.
pub const MAX_SMALL_FILE_BYTES: u64 = 1024 * 1024;

/// Reads the regular file at `path` as text, up to `max_bytes` bytes: UTF-8, or UTF-16 with a byte order mark. The mark
/// is not part of the result.
///
/// # Errors
/// The file cannot be read, is too large, or is not a regular file (a pipe would block, and `/dev/zero` never ends).
/// [`io::ErrorKind::InvalidData`] if it is not text.
pub fn read(path: &Path, max_bytes: u64) -> io::Result<String> {
    let bytes = read_bytes(path, max_bytes)?;
    let text = decode(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, format!("it is {error}")))?;
    Ok(text.into_owned())
}

/// Removes the white space around a token, key or certificate and around each of its lines. Also removes the byte order
/// marks left inside a file that was concatenated from several files.
#[must_use]
pub fn trim_lines(text: &str) -> String {
    let is_padding = |character: char| character.is_whitespace() || character == '\u{feff}';
    text.trim_matches(is_padding).lines().map(|line| line.trim_matches(is_padding)).collect::<Vec<_>>().join("\n")
}

/// Like [`read`], but for binary files.
///
/// # Errors
/// Same as [`read`].
pub fn read_bytes(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    // Without `NONBLOCK`, opening a pipe would block until it has a writer.
    let flags = OFlags::NONBLOCK | OFlags::NOCTTY;
    let file = OpenOptions::new().read(true).custom_flags(flags.bits().cast_signed()).open(path)?;
    if !file.metadata()?.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "not a regular file"));
    }
    read_limited(file, max_bytes)
}

/// Reads up to `max_bytes`, checked while reading: a file may grow, and files in `/proc` report a size of zero.
fn read_limited(file: File, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if u64::try_from(bytes.len()).unwrap_or(u64::MAX) > max_bytes {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, format!("larger than {max_bytes} bytes")));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use rustix::fs::{CWD, FileType, Mode, mknodat};

    use super::*;

    #[test]
    fn files_with_a_bom_are_decoded_and_other_encodings_are_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let read_back = |bytes: &[u8]| {
            std::fs::write(dir.path().join("file"), bytes).unwrap();
            read(&dir.path().join("file"), 100).map_err(|error| error.to_string())
        };
        for file_bytes in [&b"\xef\xbb\xbfpw\n"[..], b"\xff\xfep\0w\0\n\0", b"\xfe\xff\0p\0w\0\n"] {
            assert_eq!(read_back(file_bytes), Ok("pw\n".to_owned()));
        }
        assert_eq!(read_back(b"caf\xe9"), Err("it is not UTF-8 (line 1); save it as UTF-8".to_owned()));
    }

    #[test]
    fn padding_is_removed_from_every_line() {
        assert_eq!(trim_lines("\r\n new key\t\r\n\u{feff}old key\u{a0}\r\n\r\n"), "new key\nold key");
    }

    #[test]
    fn only_whole_regular_files_of_a_bounded_size_are_read() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        std::fs::write(&path, "12345").unwrap();
        assert_eq!(read(&path, 5).unwrap(), "12345");
        assert_eq!(read(&path, 4).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
        std::fs::write(&path, b"\xff").unwrap();
        assert_eq!(read(&path, 4).unwrap_err().kind(), io::ErrorKind::InvalidData);
        assert_eq!(read_bytes(&path, 1).unwrap(), b"\xff");
        let pipe = dir.path().join("pipe");
        mknodat(CWD, &pipe, FileType::Fifo, Mode::RUSR | Mode::WUSR, 0).unwrap();
        let link = dir.path().join("link");
        std::os::unix::fs::symlink("/dev/zero", &link).unwrap();
        for special_file in [pipe.as_path(), dir.path(), Path::new("/dev/zero"), &link] {
            assert!(read(special_file, 4).is_err(), "{}", special_file.display());
        }
        assert!(read_limited(File::open("/dev/zero").unwrap(), 4).is_err());
    }
}
