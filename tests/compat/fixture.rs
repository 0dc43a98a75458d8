//! Reads and writes a release's fixture: its recorded stores, expected responses and the names of stored fields.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::process::Command;

use belfry_test_support::programs::stdout_of;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::Value;

use crate::installation::{Installation, Store};
use crate::program::repository_root;

pub const DUMP: &str = "postgres.sql";

pub type Names = BTreeSet<String>;

pub struct Fixture {
    pub directory: PathBuf,
    /// Whether the first start on its stores is killed.
    is_interrupted: bool,
}

impl Fixture {
    fn root() -> PathBuf {
        repository_root().join("tests/compat/fixtures")
    }

    pub fn for_version(version: &str) -> Self {
        Self { directory: Self::root().join(version), is_interrupted: false }
    }

    pub fn interrupted(self) -> Self {
        Self { is_interrupted: true, ..self }
    }

    pub fn last_release() -> Self {
        Self::for_version("0.8.0")
    }

    pub fn fixtures() -> Vec<Self> {
        let entries = fs::read_dir(Self::root()).unwrap();
        let all: Vec<Self> =
            entries.map(|entry| Self { directory: entry.unwrap().path(), is_interrupted: false }).collect();
        assert!(!all.is_empty(), "there are no fixtures");
        all
    }

    /// The stores of a further scenario, which have their own directory.
    pub fn part(&self, directory: &str) -> Self {
        Self { directory: self.directory.join(directory), ..*self }
    }

    /// The configuration and templates that the stores were recorded with.
    pub fn inputs(&self) -> PathBuf {
        self.directory.join("inputs")
    }

    pub fn path(&self, store: Store, file: &str) -> PathBuf {
        self.directory.join(store.name()).join(file)
    }

    /// A stopped installation with a copy of the recorded store.
    pub fn open(&self, store: Store) -> Installation {
        let mut installation = Installation::new(store, &self.inputs());
        installation.kills_first_start = self.is_interrupted;
        let mut decoder = GzDecoder::new(File::open(self.path(store, "store.gz")).unwrap());
        io::copy(&mut decoder, &mut File::create(installation.store_file()).unwrap()).unwrap();
        if let Some(postgres) = &installation.postgres {
            // A dump can be too large for an argument.
            postgres.sql(&format!("\\i '{}'", self.path(store, DUMP).display()));
        }
        installation
    }

    pub fn write_store(&self, installation: &Installation) {
        let store = installation.store;
        fs::create_dir_all(self.directory.join(store.name())).unwrap();
        let mut encoder = GzEncoder::new(File::create(self.path(store, "store.gz")).unwrap(), Compression::best());
        io::copy(&mut File::open(installation.store_file()).unwrap(), &mut encoder).unwrap();
        encoder.finish().unwrap();
        let Some(postgres) = &installation.postgres else { return };
        let dump = stdout_of(Command::new("pg_dump").args(["--inserts", "--no-owner", &postgres.url()]));
        // Session settings and psql commands depend on the version of Postgres.
        let is_statement =
            |line: &&str| !line.is_empty() && !["--", "SET ", "\\"].iter().any(|start| line.starts_with(start));
        let statements: Vec<&str> = dump.lines().filter(is_statement).collect();
        fs::write(self.path(store, DUMP), statements.join("\n") + "\n").unwrap();
    }

    pub fn read_json(&self, store: Store, name: &str) -> Value {
        serde_json::from_slice(&fs::read(self.path(store, &format!("{name}.json"))).unwrap()).unwrap()
    }

    /// Writes an object with one member on each line.
    pub fn write_json(&self, store: Store, name: &str, object: &Value) {
        let members = object.as_object().unwrap().iter();
        let lines: Vec<String> = members.map(|(key, value)| format!("{}: {value}", Value::from(&**key))).collect();
        fs::write(self.path(store, &format!("{name}.json")), format!("{{\n{}\n}}\n", lines.join(",\n"))).unwrap();
    }

    pub fn read_names(&self, file: &str) -> Names {
        fs::read_to_string(self.directory.join(file)).unwrap().lines().map(str::to_owned).collect()
    }

    pub fn write_names(&self, file: &str, names: &Names) {
        assert!(!names.is_empty(), "found nothing for {file}");
        fs::write(self.directory.join(file), names.iter().map(|name| format!("{name}\n")).collect::<String>()).unwrap();
    }
}
