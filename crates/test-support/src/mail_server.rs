//! A real mail server: Postfix delivers to Dovecot over LMTP, and the mailbox is read over IMAP. Both use private
//! directories and free loopback ports, and are stopped by process id.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::ports::free_ports;
use crate::smtp_stub::TIMEOUT;
use crate::wait::wait_until;

/// The password of every mailbox.
pub const PASSWORD: &str = "secret";

/// Recipients that Postfix accepts; others are rejected as unknown (550 5.1.1). It also accepts `josé@utf8.test`, whose
/// domain delivers to a Maildir because Dovecot's LMTP does not support SMTPUTF8. Mail to `gone.test` is accepted and
/// then bounces.
const KNOWN_RECIPIENTS: [&str; 2] = ["ann@example.com", "li@example.com"];

pub struct MailServer {
    folder: tempfile::TempDir,
    dovecot: Child,
    smtp_port: u16,
    imap_port: u16,
    imaps_port: u16,
}

impl MailServer {
    /// Starts Postfix and Dovecot and waits until they respond.
    pub fn start() -> Self {
        Self::start_with("")
    }

    /// Like [`Self::start`], with more lines for Postfix's `main.cf`.
    pub fn start_with(postfix_settings: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let [smtp_port, lmtp_port, imap_port, imaps_port] = free_ports();
        let root = folder.path();
        make_world_readable(root);
        for name in ["postfix", "queue", "lib", "dovecot", "mail", "maildir"] {
            fs::create_dir(root.join(name)).unwrap();
            make_world_readable(&root.join(name));
        }
        run_command("chown", &["postfix", &path_string(&root.join("lib"))]);
        run_command("chown", &["mail:mail", &path_string(&root.join("mail"))]);
        run_command("chown", &["mail:mail", &path_string(&root.join("maildir"))]);
        fs::write(root.join("postfix/main.cf"), postfix_main_cf(root, lmtp_port) + postfix_settings).unwrap();
        fs::write(root.join("postfix/master.cf"), postfix_master_cf(smtp_port)).unwrap();
        fs::write(root.join("dovecot/dovecot.conf"), dovecot_conf(root, lmtp_port, [imap_port, imaps_port])).unwrap();
        let certified_key = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        fs::write(root.join("dovecot/cert.pem"), certified_key.cert.pem()).unwrap();
        fs::write(root.join("dovecot/key.pem"), certified_key.signing_key.serialize_pem()).unwrap();
        let dovecot = Command::new("dovecot")
            .args(["-F", "-c", &path_string(&root.join("dovecot/dovecot.conf"))])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(fs::File::create(root.join("dovecot/stderr")).unwrap())
            .spawn()
            .expect("dovecot (Debian: dovecot-core, dovecot-lmtpd, dovecot-imapd)");
        // From here on, any failure drops `server`, which stops both processes.
        let server = Self { folder, dovecot, smtp_port, imap_port, imaps_port };
        run_command("postfix", &["-c", &path_string(&server.folder.path().join("postfix")), "start"]);
        Self::wait_for_greeting(lmtp_port, "220 ");
        Self::wait_for_greeting(imap_port, "* OK");
        // Postfix needs Dovecot for logins. With implicit TLS, it does not greet a plain connection.
        Self::wait_for_greeting(
            smtp_port,
            if postfix_settings.contains("smtpd_tls_wrappermode") { "" } else { "220 " },
        );
        server
    }

    /// Returns the SMTP URL for a provider's `url` setting.
    pub fn url(&self) -> String {
        format!("smtp://127.0.0.1:{}", self.smtp_port)
    }

    /// Returns the IMAP address as `127.0.0.1:port`.
    pub fn imap_address(&self) -> String {
        format!("127.0.0.1:{}", self.imap_port)
    }

    /// Returns the IMAP-over-TLS address as `127.0.0.1:port`, and the path of the certificate that both IMAP ports use.
    pub fn imaps_address_and_certificate(&self) -> (String, String) {
        (format!("127.0.0.1:{}", self.imaps_port), path_string(&self.folder.path().join("dovecot/cert.pem")))
    }

    /// Waits for at least `min_count` emails in the Maildir of `utf8.test` and returns them.
    pub fn wait_for_maildir_emails(&self, min_count: usize) -> Vec<Vec<u8>> {
        let folder = self.folder.path().join("maildir/new");
        let list_files =
            || -> Vec<_> { fs::read_dir(&folder).into_iter().flatten().map(|entry| entry.unwrap().path()).collect() };
        wait_until("emails arrive in the Maildir", TIMEOUT, || (list_files().len() >= min_count).then_some(()));
        list_files().iter().map(|path| fs::read(path).unwrap()).collect()
    }

    fn wait_for_greeting(port: u16, greeting: &str) {
        use std::io::Read as _;
        wait_until("the mail server responds", TIMEOUT, || {
            let mut stream = std::net::TcpStream::connect(("127.0.0.1", port)).ok()?;
            stream.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
            let mut received_prefix = vec![0; greeting.len()];
            stream.read_exact(&mut received_prefix).ok()?;
            (received_prefix == greeting.as_bytes()).then_some(())
        });
    }

    /// Returns the path of Postfix's log.
    pub fn log_file(&self) -> std::path::PathBuf {
        self.folder.path().join("log")
    }

    /// Returns the logs of both servers, for failure messages.
    pub fn logs(&self) -> String {
        let root = self.folder.path();
        let read = |name: &str| fs::read_to_string(root.join(name)).unwrap_or_default();
        format!("postfix: {}\ndovecot: {}{}", read("log"), read("dovecot/log"), read("dovecot/stderr"))
    }

    fn stop(&mut self) -> std::io::Result<()> {
        let pid_file = self.folder.path().join("queue/pid/master.pid");
        if let Ok(pid) = fs::read_to_string(pid_file) {
            Command::new("kill").arg(pid.trim()).status()?;
        }
        Command::new("kill").arg(self.dovecot.id().to_string()).status()?;
        self.dovecot.wait()?;
        Ok(())
    }
}

impl Drop for MailServer {
    fn drop(&mut self) {
        if let Err(error) = self.stop() {
            eprintln!("the mail server could not be stopped: {error}");
        }
    }
}

fn path_string(path: &Path) -> String {
    path.to_str().unwrap().to_owned()
}

fn make_world_readable(path: &Path) {
    use std::os::unix::fs::PermissionsExt as _;
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

fn run_command(program: &str, arguments: &[&str]) {
    let output = Command::new(program).args(arguments).output().unwrap_or_else(|error| panic!("{program}: {error}"));
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{program} {arguments:?}: {stderr} (the tests run as root)");
}

fn postfix_main_cf(root: &Path, lmtp_port: u16) -> String {
    let root = root.display();
    let known_recipients = KNOWN_RECIPIENTS.map(|address| format!("{address}=x")).join(", ");
    format!(
        "compatibility_level = 3.6
queue_directory = {root}/queue
data_directory = {root}/lib
mail_owner = postfix
setgid_group = postdrop
daemon_directory = /usr/lib/postfix/sbin
command_directory = /usr/sbin
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
myhostname = mx.test
mydestination =
alias_maps =
alias_database =
local_recipient_maps =
virtual_mailbox_domains = example.com, utf8.test
virtual_mailbox_maps = inline:{{{known_recipients}, josé@utf8.test=maildir/}}
virtual_mailbox_base = {root}
virtual_mailbox_limit = 0
virtual_minimum_uid = 1
virtual_uid_maps = static:8
virtual_gid_maps = static:8
virtual_transport = lmtp:inet:127.0.0.1:{lmtp_port}
transport_maps = inline:{{utf8.test=virtual:, gone.test=virtual:}}
recipient_delimiter = +
mynetworks = 127.0.0.0/8
smtpd_recipient_restrictions = permit_mynetworks, reject
smtpd_client_connection_rate_limit = 0
smtputf8_enable = yes
smtpd_sasl_type = dovecot
smtpd_sasl_path = {root}/dovecot/sasl
message_size_limit = 30000000
maillog_file = {root}/log
maillog_file_prefixes = {root}
"
    )
}

fn postfix_master_cf(smtp_port: u16) -> String {
    let mut config = format!("127.0.0.1:{smtp_port} inet n - n - - smtpd\n");
    for (name, kind, private, wakeup, max_processes, program) in [
        ("cleanup", "unix", "n", "-", "0", "cleanup"),
        ("qmgr", "unix", "n", "300", "1", "qmgr"),
        ("rewrite", "unix", "-", "-", "-", "trivial-rewrite"),
        ("bounce", "unix", "-", "-", "0", "bounce"),
        ("defer", "unix", "-", "-", "0", "bounce"),
        ("trace", "unix", "-", "-", "0", "bounce"),
        ("verify", "unix", "-", "-", "1", "verify"),
        ("proxymap", "unix", "-", "-", "-", "proxymap"),
        ("error", "unix", "-", "-", "-", "error"),
        ("retry", "unix", "-", "-", "-", "error"),
        ("discard", "unix", "-", "-", "-", "discard"),
        ("lmtp", "unix", "-", "-", "-", "lmtp"),
        ("anvil", "unix", "-", "-", "1", "anvil"),
        ("scache", "unix", "-", "-", "1", "scache"),
        ("tlsmgr", "unix", "-", "1000?", "1", "tlsmgr"),
        ("postlog", "unix-dgram", "n", "-", "1", "postlogd"),
    ] {
        config.push_str(&format!("{name} {kind} {private} - n {wakeup} {max_processes} {program}\n"));
    }
    // Delivers as the mailbox's owner.
    config.push_str("virtual unix - n n - - virtual\n");
    config
}

fn dovecot_conf(root: &Path, lmtp_port: u16, [imap_port, imaps_port]: [u16; 2]) -> String {
    let root = root.display();
    format!(
        "base_dir = {root}/dovecot/run
state_dir = {root}/dovecot/state
log_path = {root}/dovecot/log
protocols = lmtp imap
listen = 127.0.0.1
ssl = yes
ssl_cert = <{root}/dovecot/cert.pem
ssl_key = <{root}/dovecot/key.pem
disable_plaintext_auth = no
auth_mechanisms = plain login xoauth2
first_valid_uid = 1
mail_location = maildir:{root}/mail/%u
passdb {{
  driver = static
  args = password={PASSWORD}
}}
userdb {{
  driver = static
  args = uid=mail gid=mail home={root}/mail/%u allow_all_users=yes
}}
service auth {{
  unix_listener {root}/dovecot/sasl {{
    user = postfix
  }}
}}
service lmtp {{
  inet_listener lmtp {{
    address = 127.0.0.1
    port = {lmtp_port}
  }}
}}
service imap-login {{
  inet_listener imap {{
    port = {imap_port}
  }}
  inet_listener imaps {{
    port = {imaps_port}
  }}
}}
"
    )
}
