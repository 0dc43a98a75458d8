//! Real Postgres and PgBouncer servers on loopback ports. Each exits with the process that started it, however that
//! process ends.

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use tempfile::{NamedTempFile, TempDir};

use crate::ports::free_ports;
use crate::programs::shared_build_file;
use crate::wait::wait_until;

const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Settings that make a server fast and small. Without `fsync`, a commit still survives a crash of the server, though
/// not of the machine.
const TEST_SETTINGS: &str = "
fsync = off
autovacuum = off
shared_buffers = 16MB
dynamic_shared_memory_type = mmap
";

/// Runs a command as an unprivileged user who owns the current folder, because both servers refuse to run as root.
const RUN_UNPRIVILEGED_SCRIPT: &str = r#"
export PATH="$PATH:/usr/sbin"
if [ "$(id -u)" -eq 0 ]; then
  chown -R nobody .
  set -- setpriv --reuid nobody --regid nogroup --clear-groups "$@"
fi
"#;

/// Runs a command until standard input is closed, and then sends it the signal `$0`.
const WATCHDOG_SCRIPT: &str = r#"
"$@" >>log 2>&1 </dev/null &
read -r _
kill "-$0" "$!"
wait
"#;

/// Returns the path of a program of the newest Postgres that is installed.
fn postgres_program_path(name: &str) -> PathBuf {
    let versions = fs::read_dir("/usr/lib/postgresql").expect("Postgres is not installed: run scripts/prepare");
    let paths = versions.map(|version| version.unwrap().path().join("bin").join(name));
    paths.filter(|path| path.exists()).max().expect("Postgres is not installed: run scripts/prepare")
}

/// Builds a command that runs `script` in `folder`, with `"$@"` set up to run unprivileged. `script_name` becomes `$0`.
fn unprivileged_command(folder: &Path, script: &str, script_name: &str) -> Command {
    let mut command = Command::new("bash");
    command
        .arg("-c")
        .arg(format!("{RUN_UNPRIVILEGED_SCRIPT}{script}"))
        .arg(script_name)
        .current_dir(folder)
        .env("LC_ALL", "C");
    command
}

fn run_to_success(command: &mut Command) {
    let output = command.output().expect("failed to run a command");
    assert!(output.status.success(), "{command:?} failed: {output:?}");
}

/// Creates the folder `data` for a new server. The first such folder is cached as an archive in the build folder,
/// because `initdb` costs five times as much as unpacking it.
fn create_data_folder(parent: &Path) {
    let initdb = postgres_program_path("initdb");
    let version = initdb.ancestors().nth(2).and_then(Path::file_name).unwrap().to_string_lossy();
    let archive = shared_build_file(&format!("postgres-{version}-data.tar"));
    if archive.exists() {
        return run_to_success(Command::new("tar").arg("-xpf").arg(&archive).current_dir(parent));
    }
    let args = ["-D", "data", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-sync", "--wal-segsize=1"];
    run_to_success(unprivileged_command(parent, r#"exec "$@""#, "initdb").arg(&initdb).args(args));
    let new_archive = NamedTempFile::new_in(archive.parent().unwrap()).unwrap();
    run_to_success(Command::new("tar").arg("-cf").arg(new_archive.path()).arg("data").current_dir(parent));
    new_archive.persist(&archive).unwrap();
}

/// A running server, which is stopped on drop.
struct ServerProcess(Child);

impl ServerProcess {
    fn start(folder: &Path, stop_signal: &str, server: &Path, args: &[&str]) -> Self {
        let mut command = unprivileged_command(folder, WATCHDOG_SCRIPT, stop_signal);
        command.arg(server).args(args).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        Self(command.spawn().expect("failed to run bash"))
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        // `wait` closes the watchdog script's standard input, which makes the script stop the server.
        self.0.wait().ok();
    }
}

/// A server whose superuser is `postgres`.
pub struct PostgresServer {
    process: Option<ServerProcess>,
    folder: TempDir,
    port: u16,
    database_count: AtomicU32,
}

impl PostgresServer {
    /// Starts a server that trusts every connection.
    pub fn start() -> Self {
        Self::start_with("", &[])
    }

    /// Starts a server with more lines of `postgresql.conf`, and with files in its data folder, given by name and
    /// content. A `pg_hba.conf` must trust the user `postgres`.
    pub fn start_with(settings: &str, files: &[(&str, &str)]) -> Self {
        let (folder, [port]) = (tempfile::tempdir().unwrap(), free_ports());
        create_data_folder(folder.path());
        let data = folder.path().join("data");
        let listen = format!("listen_addresses = '127.0.0.1'\nport = {port}\nunix_socket_directories = ''");
        fs::write(data.join("postgresql.conf"), format!("{listen}{TEST_SETTINGS}{settings}\n")).unwrap();
        for (name, content) in files {
            fs::write(data.join(name), content).unwrap();
            fs::set_permissions(data.join(name), fs::Permissions::from_mode(0o600)).unwrap();
        }
        let mut server = Self { process: None, folder, port, database_count: AtomicU32::new(0) };
        server.restart();
        server
    }

    /// Stops the server as a crash would: without a checkpoint, and without finishing any transaction.
    pub fn stop(&mut self) {
        self.process = None;
    }

    /// Stops the server if it is running, and starts it with the same data and port.
    pub fn restart(&mut self) {
        self.stop();
        self.process =
            Some(ServerProcess::start(self.folder.path(), "QUIT", &postgres_program_path("postgres"), &["-D", "data"]));
        let description = format!("Postgres starts in {}", self.folder.path().display());
        wait_until(&description, START_TIMEOUT, || self.psql("postgres", "SELECT 1").status.success().then_some(()));
    }

    /// Starts a streaming standby of this server.
    pub fn start_standby(&self) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut backup = Command::new(postgres_program_path("pg_basebackup"));
        backup.args(["-D", "data", "-R", "--no-sync", "--checkpoint=fast", "-d", &self.url()]);
        run_to_success(backup.current_dir(folder.path()));
        let mut standby = Self { process: None, folder, port: 0, database_count: AtomicU32::new(0) };
        let [port] = free_ports();
        standby.restart_on(port);
        standby
    }

    pub fn restart_on(&mut self, port: u16) {
        let path = self.folder.path().join("data/postgresql.conf");
        fs::write(&path, format!("{}port = {port}\n", fs::read_to_string(&path).unwrap())).unwrap();
        self.port = port;
        self.restart();
    }

    /// Waits until this standby has everything that `primary` has written, and then disconnects it.
    pub fn cut_replication(&self, primary: &Self) {
        let wait_for = |query: &str| wait_until(query, START_TIMEOUT, || (self.sql(query) == "t").then_some(()));
        wait_for(&format!("SELECT pg_last_wal_replay_lsn() >= '{}'", primary.sql("SELECT pg_current_wal_lsn()")));
        self.sql("ALTER SYSTEM SET primary_conninfo = ''");
        self.sql("SELECT pg_reload_conf()");
        wait_for("SELECT count(*) = 0 FROM pg_stat_wal_receiver");
    }

    pub const fn port(&self) -> u16 {
        self.port
    }

    /// Returns the URL of the database `postgres`.
    pub fn url(&self) -> String {
        self.url_of("postgres")
    }

    pub fn url_of(&self, database: &str) -> String {
        format!("postgres://postgres@127.0.0.1:{}/{database}", self.port)
    }

    /// Creates an empty database and returns its name.
    pub fn create_database(&self) -> String {
        let name = format!("test_{}", self.database_count.fetch_add(1, Ordering::Relaxed));
        self.sql(&format!("CREATE DATABASE {name}"));
        name
    }

    /// Deletes all history from the database `postgres`, which is much cheaper than creating another database.
    pub fn clear_history(&self) {
        self.sql(
            "DO $$ DECLARE name text; BEGIN
                FOR name IN SELECT relname FROM pg_class
                    WHERE relkind = 'r' AND relname LIKE 'belfry%'
                        AND relname NOT IN ('belfry_migrations', 'belfry_identity', 'belfry_mirror')
                LOOP EXECUTE format('DELETE FROM %I', name); END LOOP;
            END $$",
        );
    }

    /// Runs statements in the database `postgres`. Returns one line per row, with `|` between columns.
    pub fn sql(&self, statements: &str) -> String {
        self.sql_in("postgres", statements)
    }

    pub fn sql_in(&self, database: &str, statements: &str) -> String {
        let output = self.psql(database, statements);
        assert!(output.status.success(), "{statements}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    fn psql(&self, database: &str, statements: &str) -> Output {
        let mut command = Command::new(postgres_program_path("psql"));
        command.args(["-qAtXw", "-v", "ON_ERROR_STOP=1", "-c", statements]).arg(self.url_of(database));
        command.output().expect("failed to run psql")
    }
}

/// PgBouncer in transaction mode. It resets a server connection after every transaction, so a client that relies on
/// session state fails every time.
pub struct PgBouncer {
    _process: ServerProcess,
    _folder: TempDir,
    port: u16,
}

impl PgBouncer {
    pub fn start(server: &PostgresServer) -> Self {
        Self::start_with(server, "")
    }

    /// Starts PgBouncer with more lines of configuration, which override the others.
    pub fn start_with(server: &PostgresServer, settings: &str) -> Self {
        let (folder, [port]) = (tempfile::tempdir().unwrap(), free_ports());
        let config = format!(
            "[databases]\n* = host=127.0.0.1 port={} user=postgres\n\
             [pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\nauth_type = any\n\
             pool_mode = transaction\ndefault_pool_size = 2\nserver_reset_query_always = 1\nserver_login_retry = 1\n\
             {settings}\n",
            server.port
        );
        fs::write(folder.path().join("pgbouncer.ini"), config).unwrap();
        let process = ServerProcess::start(folder.path(), "KILL", Path::new("pgbouncer"), &["pgbouncer.ini"]);
        let description = "PgBouncer starts (scripts/prepare installs it)";
        wait_until(description, START_TIMEOUT, || TcpStream::connect(("127.0.0.1", port)).ok());
        Self { _process: process, _folder: folder, port }
    }

    pub fn url_of(&self, database: &str) -> String {
        format!("postgres://postgres@127.0.0.1:{}/{database}", self.port)
    }
}
