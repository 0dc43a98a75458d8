//! Fits the HTTP listener's limits within the process's limit on open files.

use belfry_api::server::ServerLimits;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::config::{ConfigWarning, HttpConfig};

/// Files kept for the stores, providers, brokers and the SMTP listener. At most a quarter of the limit is kept.
const OTHER_FILES: usize = 2_048;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SocketBudget {
    pub connections: usize,
    pub spare_connections: usize,
    pub streams: usize,
}

impl SocketBudget {
    /// Raises the soft limit on open files as far as `config` needs and the hard limit allows, and returns what fits.
    pub fn reserve(config: &HttpConfig) -> Self {
        let wanted = Self::configured(config);
        wanted.within(raise_file_limit(wanted.needed_files()))
    }

    /// Returns a warning if this is less than `config` asks for.
    pub fn warning(self, config: &HttpConfig) -> Option<ConfigWarning> {
        let wanted = Self::configured(config);
        (self.streams < wanted.streams || self.connections < wanted.connections).then(|| ConfigWarning {
            key: if self.streams < wanted.streams { "http.max_streams" } else { "http.max_connections" }.to_owned(),
            message: format!(
                "exceeds the limit on open files, which allows {} streams and {} other connections; raise the limit \
                 (ulimit -n, LimitNOFILE) to {}",
                self.streams,
                self.connections,
                wanted.needed_files()
            ),
            is_serious: false,
        })
    }

    fn configured(config: &HttpConfig) -> Self {
        Self {
            connections: config.max_connections as usize,
            spare_connections: ServerLimits::default().spare_connections,
            streams: config.max_streams as usize,
        }
    }

    pub const fn needed_files(self) -> usize {
        self.connections + self.spare_connections + self.streams + OTHER_FILES
    }

    /// If both cannot have what they ask for, streams and other connections may each take half.
    pub fn within(self, file_limit: usize) -> Self {
        let spare_connections = self.spare_connections.min(file_limit / 8);
        let available = file_limit - OTHER_FILES.min(file_limit / 4) - spare_connections;
        let connections = self.connections.min(available - self.streams.min(available / 2));
        Self { connections, spare_connections, streams: self.streams.min(available - connections) }
    }
}

/// Returns the soft limit that is in effect afterwards.
fn raise_file_limit(needed: usize) -> usize {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let current = current.unwrap_or(u64::MAX);
    let target = maximum.unwrap_or(u64::MAX).min(needed as u64);
    let is_raised = target > current && setrlimit(Resource::Nofile, Rlimit { current: Some(target), maximum }).is_ok();
    usize::try_from(if is_raised { target } else { current }).unwrap_or(usize::MAX)
}
