//! Follows the manual's recipe with a real Keycloak. All cases are in one test, because Keycloak starts slowly.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use belfry_test_support::ports::free_ports;
use belfry_test_support::programs::stdout_of;
use belfry_test_support::wait::wait_until;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::browser::{Browser, Page};
use super::node::{Node, assert_mentions, dashboard_url, doctor};

const MANUAL: &str = include_str!("../../../docs/sso.md");
const PASSWORD: &str = "a-test-password";

struct Keycloak {
    process: Child,
    url: String,
    dir: TempDir,
    /// The port of Belfry, which is part of the client's redirect URI.
    belfry_port: u16,
}

fn programs_dir() -> PathBuf {
    let dir = Path::new(&std::env::var("BELFRY_TEST_TOOLS").unwrap_or_default()).join("keycloak/bin");
    assert!(dir.exists(), "Keycloak is missing: run scripts/prepare --network, and source scripts/support/test-env");
    dir
}

/// A realm with users and groups, but without anything that the recipe creates.
fn staff_realm() -> Value {
    let user = |name: &str, is_verified: bool, groups: &[&str], realm_roles: &[&str]| {
        json!({
            "username": name, "firstName": name, "lastName": "Test", "enabled": true,
            "email": format!("{name}@corp.example"), "emailVerified": is_verified,
            "credentials": [{"type": "password", "value": PASSWORD}],
            "groups": groups, "realmRoles": realm_roles,
        })
    };
    json!({
        "realm": "staff",
        "enabled": true,
        "roles": {"realm": [{"name": "belfry-admins"}]},
        "groups": [
            {"name": "engineering", "subGroups": [{"name": "on-call"}]},
            {"name": "sales", "subGroups": [{"name": "belfry-admins"}]},
        ],
        "users": [
            user("ann", true, &[], &[]),
            user("olga", true, &["/engineering/on-call"], &[]),
            user("sam", true, &["/sales/belfry-admins"], &[]),
            user("una", false, &["/engineering/on-call"], &[]),
            user("rita", true, &[], &["belfry-admins"]),
        ],
    })
}

impl Keycloak {
    fn start() -> Self {
        let [port, belfry_port] = free_ports();
        let dir = tempfile::tempdir().unwrap();
        let log_path = dir.path().join("log");
        let log = std::fs::File::create(&log_path).unwrap();
        // setpriv ends Keycloak even if the test is killed. The local cache opens no port for clustering.
        let process = Command::new("setpriv")
            .args(["--pdeathsig", "TERM"])
            .arg(programs_dir().join("kc.sh"))
            .args(["start", "--optimized", "--cache=local", "--hostname-strict=false", "--http-enabled=true"])
            .args(["--http-host=127.0.0.1", &format!("--http-port={port}")])
            .envs([("KC_BOOTSTRAP_ADMIN_USERNAME", "admin"), ("KC_BOOTSTRAP_ADMIN_PASSWORD", PASSWORD)])
            .env("JAVA_OPTS_APPEND", "-Xmx768m -XX:TieredStopAtLevel=1")
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        let mut keycloak = Self { process, url: format!("http://127.0.0.1:{port}"), dir, belfry_port };
        wait_until("Keycloak listens", Duration::from_secs(240), || {
            let log = std::fs::read_to_string(&log_path).unwrap();
            assert_eq!(keycloak.process.try_wait().unwrap(), None, "{log}");
            log.contains("Listening on").then_some(())
        });
        std::fs::write(keycloak.dir.path().join("realm.json"), staff_realm().to_string()).unwrap();
        keycloak.run(&format!(
            "kcadm.sh config credentials --server {} --realm master --user admin --password {PASSWORD}
             kcadm.sh create realms -f realm.json",
            keycloak.url
        ));
        keycloak
    }

    /// Runs a shell script that can call `kcadm.sh`.
    fn run(&self, script: &str) {
        let path = format!("{}:{}", programs_dir().display(), std::env::var("PATH").unwrap());
        let java_options = format!("-Duser.home={} -XX:TieredStopAtLevel=1", self.dir.path().display());
        let mut command = Command::new("bash");
        stdout_of(command.args(["-euc", script]).current_dir(&self.dir).env("PATH", path).env("KC_OPTS", java_options));
    }

    /// Returns the recipe's block in this language, with the test's addresses in place of the examples.
    fn recipe(&self, language: &str) -> String {
        let section = MANUAL.split_once("\n## Keycloak\n").unwrap().1;
        let block = section.split_once(&format!("```{language}\n")).unwrap().1.split_once("```").unwrap().0;
        block
            .replace("https://login.example.com", &self.url)
            .replace("https://belfry.corp.example", &dashboard_url(self.belfry_port))
            .replace("\"oidc-secret\"", &format!("{:?}", self.dir.path().join("oidc-secret")))
    }

    fn start_node(&self, more_keys: &str) -> Node {
        Node::start(self.belfry_port, &(self.recipe("toml") + more_keys))
    }
}

impl Drop for Keycloak {
    fn drop(&mut self) {
        if let Ok(None) = self.process.try_wait() {
            // kc.sh forwards this signal to Java, which SIGKILL would leave running.
            kill_process(Pid::from_child(&self.process), Signal::TERM).ok();
        }
        self.process.wait().ok();
    }
}

/// Returns the URL on the page that contains `path`.
fn find_url(page: &Page, path: &str) -> String {
    let url = page.html.split(['"', '\'']).find(|text| text.contains(path));
    let url = url.unwrap_or_else(|| panic!("{path} is not on {}: {}", page.url, page.html));
    page.url.join(&url.replace("&amp;", "&")).unwrap().into()
}

fn submit_login_form(browser: &mut Browser, page: &Page, name: &str) -> Page {
    let request = browser.client.post(find_url(page, "/login-actions/authenticate"));
    let request = request.header("content-type", "application/x-www-form-urlencoded");
    browser.navigate(request.body(format!("username={name}&password={PASSWORD}")))
}

/// Signs in with a new browser, and returns the role or the error code.
fn sign_in(node: &Node, name: &str) -> String {
    let mut browser = Browser::new();
    let form = browser.open(&node.start_url());
    let page = submit_login_form(&mut browser, &form, name);
    match page.refusal() {
        Some(code) => format!("refused: {code}"),
        None => browser.user(&node.url)["role"].as_str().unwrap_or_else(|| panic!("{}", page.html)).to_owned(),
    }
}

fn groups_grant_roles(keycloak: &Keycloak) {
    let node = keycloak.start_node("");
    let outcomes = ["ann", "olga", "sam", "una", "rita"].map(|name| sign_in(&node, name));
    assert_eq!(outcomes, ["admin", "operator", "refused: role", "refused: name", "refused: role"]);
    let causes = node.stop(&["@corp.example", "eyJ"]);
    assert_mentions(MANUAL, &[&causes[0]]);
    assert_mentions(&causes[1], &["email_verified is false", "oidc.name_claim"]);
    assert_mentions(&causes[2], &["Set oidc.role_claim = \"realm_access.roles\""]);
}

fn other_claims_can_be_chosen(keycloak: &Keycloak) {
    assert_eq!(sign_in(&keycloak.start_node("role_claim = 'realm_access.roles'"), "rita"), "admin");
    assert_eq!(sign_in(&keycloak.start_node("name_claim = 'preferred_username'"), "una"), "operator");
    keycloak.run(
        "client=$(kcadm.sh get clients -r staff -q clientId=belfry --fields id --format csv --noquotes)
         kcadm.sh create clients/$client/roles -r staff -s name=belfry-admins
         kcadm.sh add-roles -r staff --uusername olga --cclientid belfry --rolename belfry-admins",
    );
    assert_eq!(sign_in(&keycloak.start_node("role_claim = 'resource_access.belfry.roles'"), "olga"), "admin");
}

fn signing_out_asks_for_a_password_and_allows_another_account(keycloak: &Keycloak) {
    let node = keycloak.start_node("");
    let mut browser = Browser::new();
    let form = browser.open(&node.start_url());
    submit_login_form(&mut browser, &form, "ann");
    // Until she signs out, Keycloak's session is enough.
    assert_eq!(browser.open(&node.start_url()).url.as_str(), format!("{}/admin", node.url));

    browser.sign_out(&node.url);
    let form = browser.open(&node.start_url());
    assert_mentions(&form.html, &["type=\"password\"", "Restart login"]);
    assert_eq!(browser.user(&node.url), Value::Null);
    let form = browser.open(&find_url(&form, "skip_logout=false"));
    submit_login_form(&mut browser, &form, "olga");
    assert_eq!(browser.user(&node.url)["name"], "olga@corp.example");
}

fn mistakes_are_explained(keycloak: &Keycloak) {
    let config = keycloak.recipe("toml");
    assert_mentions(&doctor(&config), &["ok: "]);
    assert_mentions(&doctor(&config.replace("realms/staff", "realms/staff/")), &["finding: ", "trailing slash"]);

    let node = keycloak.start_node("scopes = ['email', 'groups']");
    assert_eq!(Browser::new().open(&node.start_url()).refusal(), Some("declined"));
    assert_mentions(&node.stop(&[])[0], &["Invalid scopes", "oidc.scopes"]);

    std::fs::write(keycloak.dir.path().join("oidc-secret"), "a-wrong-secret").unwrap();
    let node = keycloak.start_node("");
    assert_eq!(sign_in(&node, "ann"), "refused: provider");
    assert_mentions(&node.stop(&["a-wrong-secret"])[0], &["Invalid client", "oidc.client_secret_file"]);
}

#[test]
fn the_manual_s_recipe_works() {
    let keycloak = Keycloak::start();
    keycloak.run(&keycloak.recipe("sh"));
    keycloak.run(
        "user=$(kcadm.sh get users -r staff -q username=ann --fields id --format csv --noquotes)
         group=$(kcadm.sh get group-by-path/belfry-admins -r staff --fields id --format csv --noquotes)
         kcadm.sh update users/$user/groups/$group -r staff --no-merge --body {}",
    );
    groups_grant_roles(&keycloak);
    other_claims_can_be_chosen(&keycloak);
    signing_out_asks_for_a_password_and_allows_another_account(&keycloak);
    mistakes_are_explained(&keycloak);
}
