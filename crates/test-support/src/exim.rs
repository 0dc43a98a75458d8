//! A real Exim with its default limits, which delivers every email to one Maildir. It uses a private directory and a
//! free loopback port. `scripts/prepare` unpacks it, because its Debian package cannot be installed beside Postfix.

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::ports::free_ports;
use crate::smtp_stub::TIMEOUT;
use crate::wait::wait_until;

pub struct Exim {
    folder: tempfile::TempDir,
    daemon: Child,
    port: u16,
}

impl Exim {
    /// Starts Exim without queue runs, so an email that it holds back is never delivered.
    pub fn start() -> Self {
        let tools = std::env::var("BELFRY_TEST_TOOLS").expect("BELFRY_TEST_TOOLS (scripts/test sets it)");
        let folder = tempfile::tempdir().unwrap();
        let (root, [port]) = (folder.path(), free_ports());
        fs::set_permissions(root, fs::Permissions::from_mode(0o777)).unwrap();
        // Exim runs itself again for each delivery, as a user who may be unable to enter the tools' folder.
        fs::copy(Path::new(&tools).join("exim/usr/sbin/exim4"), root.join("exim4")).expect("Exim (scripts/prepare)");
        fs::write(root.join("exim.conf"), configuration(root)).unwrap();
        let daemon = Command::new(root.join("exim4"))
            .args(["-C", root.join("exim.conf").to_str().unwrap(), "-bdf", "-oX", &format!("127.0.0.1.{port}")])
            .stdin(Stdio::null())
            .spawn()
            .unwrap();
        let exim = Self { folder, daemon, port };
        wait_until("Exim listens", TIMEOUT, || TcpStream::connect(("127.0.0.1", port)).ok());
        exim
    }

    pub fn url(&self) -> String {
        format!("smtp://127.0.0.1:{}", self.port)
    }

    pub fn delivered_count(&self) -> usize {
        fs::read_dir(self.folder.path().join("maildir/new")).map_or(0, Iterator::count)
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("spool/log/mainlog")).unwrap_or_default()
    }
}

impl Drop for Exim {
    fn drop(&mut self) {
        if let Err(error) = self.daemon.kill().and_then(|()| self.daemon.wait()) {
            eprintln!("Exim could not be stopped: {error}");
        }
    }
}

fn configuration(root: &Path) -> String {
    let root = root.display();
    format!(
        "exim_path = {root}/exim4
spool_directory = {root}/spool
log_file_path = {root}/spool/log/%slog
pid_file_path = {root}/pid
primary_hostname = mx.test
keep_environment =
tls_advertise_hosts =
acl_smtp_rcpt = accept
begin routers
everyone:
  driver = accept
  transport = maildir
begin transports
maildir:
  driver = appendfile
  directory = {root}/maildir
  maildir_format
  user = Debian-exim
"
    )
}
