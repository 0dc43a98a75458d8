//! Records and opens the stores of a scenario for one store format.

use belfry_core::ports::markers::Marker;
use serde_json::Value;

use crate::api::{Api, expect_str};
use crate::fixture::Fixture;
use crate::installation::{Installation, Store};
use crate::json::{differences, stable_part};
use crate::program::copy_directory;

pub struct FormatScenario<Services> {
    pub directory: &'static str,
    /// The marker of the format that the recorded stores must have.
    pub marker: Marker,
    /// Two times soon after the recording. Only the values that are equal at both are compared in a replay.
    pub replay_times: [&'static str; 2],
    /// Space-separated paths below `/v1`, which are read back along with those in the manifest.
    pub resource_paths: &'static str,
    /// Completes the configuration, and returns the services that it names.
    pub configure: fn(&mut Installation) -> Services,
    /// Fills an empty store, stops the server and returns the manifest, which holds the paths of the created resources,
    /// and any secrets that a replay needs.
    pub fill: fn(&mut Installation, &Services) -> Value,
}

/// A server that runs on a copy of a recorded store.
pub struct OpenedStore<Services> {
    pub installation: Installation,
    pub services: Services,
    pub api: Api,
    pub manifest: Value,
}

impl<Services> FormatScenario<Services> {
    pub fn record(&self, release: &Fixture) {
        let fixture = release.part(self.directory);
        copy_directory(&release.inputs(), &fixture.inputs());
        for store in Store::ALL {
            let mut installation = Installation::new(store, &fixture.inputs());
            let services = self.prepare(&mut installation);
            let manifest = (self.fill)(&mut installation, &services);
            fixture.write_store(&installation);
            fixture.write_json(store, "manifest", &manifest);
            let [first, second] = self.replay_times.map(|time| {
                let mut installation = fixture.open(store);
                let _services = self.prepare(&mut installation);
                self.read(&installation.start(time), &manifest)
            });
            fixture.write_json(store, "read", &stable_part(&first, &second));
        }
    }

    /// Starts a server on the recorded store, and asserts that everything reads back.
    pub fn open(&self, release: &Fixture, store: Store) -> OpenedStore<Services> {
        let fixture = release.part(self.directory);
        let mut installation = fixture.open(store);
        self.assert_has_format(&installation);
        let services = self.prepare(&mut installation);
        let manifest = fixture.read_json(store, "manifest");
        let api = installation.start(self.replay_times[0]);
        assert_eq!(differences("", &fixture.read_json(store, "read"), &self.read(&api, &manifest)), [""; 0]);
        OpenedStore { installation, services, api, manifest }
    }

    fn prepare(&self, installation: &mut Installation) -> Services {
        installation.has_records_in_postgres = installation.store == Store::History;
        (self.configure)(installation)
    }

    fn read(&self, api: &Api, manifest: &Value) -> Value {
        let paths = self.resource_paths.split(' ');
        let mut results: Value = paths.map(|path| (path, api.get(&format!("/v1/{path}")))).collect();
        for (name, path) in manifest.as_object().unwrap() {
            if expect_str(path).starts_with('/') {
                results[name] = api.get(expect_str(path));
            }
        }
        results
    }

    /// Checks the recorded format and Postgres schema, before a server can raise them.
    fn assert_has_format(&self, installation: &Installation) {
        let marker = self.marker.name();
        let stored = std::fs::read(installation.store_file()).unwrap();
        assert!(stored.windows(marker.len()).any(|bytes| bytes == marker.as_bytes()), "the store lacks {marker}");
        if let Some(postgres) = &installation.postgres {
            assert!(!postgres.sql("SELECT 1 FROM belfry_migrations WHERE version = 8").is_empty());
            assert!(!postgres.sql("SELECT 1 FROM belfry_records").is_empty());
        }
    }
}
