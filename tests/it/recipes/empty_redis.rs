//! An empty Redis is restored from Postgres: after a loss, and as a rehearsal on a copy.

use std::process::Stdio;

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::{Deployment, Node, TIMEOUT};
use crate::cli::belfry_command;
use crate::cli::startup::ChildGuard;

const CONFIRMED: (&str, &str) = ("BELFRY_RESTORE_IF_EMPTY", "true");

impl Node {
    /// Creates the user if `is_first`, and returns whether she is signed in.
    fn sign_in(&self, is_first: bool) -> bool {
        let mut body = json!({"name": "ada", "password": "a long enough password"});
        if is_first {
            body["first"] = "-".into();
        }
        wait_until("the store answers", TIMEOUT, || {
            let response = self.request("POST", "/admin/login").json(&body).send().unwrap();
            (response.status() != 503).then(|| response.headers().contains_key("set-cookie"))
        })
    }

    /// Starts a run that sends a mail once its recipient has paid.
    fn invoice(&self, name: &str) {
        let person = json!({"id": name, "email": format!("{name}@example.com")});
        self.call("POST", "/v1/workflows/invoice/trigger", name, &json!({"to": {"recipients": [person]}}));
        wait_until("the run waits", TIMEOUT, || {
            let response = self.request("GET", &format!("/v1/recipients/{name}/runs")).send().unwrap();
            (response.json::<Value>().unwrap()["data"][0]["state"] == "waiting").then_some(())
        });
    }

    fn pay(&self, name: &str) {
        self.call("POST", "/v1/workflows/invoice/events", name, &json!({"event": "paid", "recipient": name}));
    }

    fn define_invoices(&self) {
        let meta = "description = 'Thanks'\nchannels = ['email']\nlocale = 'en'\n";
        let files = json!({"meta.toml": meta, "subject.txt": "Thanks", "text.txt": "Paid", "sample.json": "{}"});
        let draft = self.call("PUT", "/v1/templates/thanks", "-", &json!({"files": files}));
        self.call("POST", "/v1/templates/thanks/publish", "publish", &json!({"version": draft["version"]}));
        let steps = json!([
            {"name": "pay", "wait_for": {"event": "paid", "timeout": "1d"}},
            {"name": "thanks", "send": {"channels": ["email"], "template": "thanks"}},
        ]);
        self.call("PUT", "/v1/workflows/invoice", "-", &json!({"class": "receipt", "steps": steps}));
    }
}

impl Deployment {
    fn set_up_with_a_user_and_an_opt_out(&self) -> Node {
        let node = self.set_up();
        assert!(node.sign_in(true));
        node.suppress("gone");
        self.wait_until_mirrored();
        node
    }

    fn assert_user_opt_out_and_provider_are_back(&self, node: &Node) {
        assert!(node.sign_in(false));
        node.wait_for_state(&node.mail("marketing", "gone"), "suppressed");
        node.mail("marketing", "ann");
        self.wait_for_mail_to("ann");
        assert_eq!(self.mailed(), ["ann"]);
    }

    fn release(&self) {
        assert!(self.run(&["restored", "release", "--yes"]).status.success());
    }
}

#[test]
fn with_the_recipe_s_key_an_empty_redis_gets_back_opt_outs_providers_and_users() {
    for deployment in [Deployment::paas(), Deployment::compose()] {
        drop(deployment.set_up_with_a_user_and_an_opt_out());
        deployment.redis.query::<()>(&["FLUSHALL"]);
        let [node, other_node] = deployment.start_two_nodes(&[CONFIRMED]);
        drop(other_node);
        deployment.assert_user_opt_out_and_provider_are_back(&node);

        // The variable can stay set.
        deployment.release();
        drop(node);
        assert_eq!(deployment.start_node(&[CONFIRMED]).get("/v1/restore").get("restored_at"), None);
    }
}

#[test]
fn a_running_node_puts_the_secret_back_even_after_a_node_that_starts_first() {
    let deployment = Deployment::paas();
    let node = deployment.set_up_with_a_user_and_an_opt_out();
    let install_key: String = deployment.redis.query::<Vec<String>>(&["KEYS", "*:install"]).remove(0);
    let read_secret = || deployment.redis.query::<Option<Vec<u8>>>(&["HGET", &install_key, "secret"]);
    let secret = read_secret();

    node.0.signal(rustix::process::Signal::STOP);
    deployment.redis.query::<()>(&["FLUSHALL"]);
    let mut command = belfry_command(deployment.dir.path(), &["serve"], &deployment.environment(&[]));
    let early_node = ChildGuard(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    assert_ne!(Some(wait_until("the starting node has generated a secret", TIMEOUT, read_secret)), secret);
    node.0.signal(rustix::process::Signal::CONT);
    wait_until("the secret is back", TIMEOUT, || (read_secret() == secret).then_some(()));
    drop((node, early_node));

    deployment.assert_user_opt_out_and_provider_are_back(&deployment.start_node(&[CONFIRMED]));
}

#[test]
fn a_rehearsal_sends_nothing_through_the_stored_provider() {
    let mut deployment = Deployment::paas();
    let production = deployment.set_up();
    production.define_invoices();
    production.invoice("customer");
    deployment.wait_until_mirrored();
    production.stop();
    deployment.postgres.sql_in("template1", "CREATE DATABASE rehearsal TEMPLATE postgres");
    deployment.database = "rehearsal";
    deployment.set("DATABASE_URL", &deployment.postgres.url_of(deployment.database));
    deployment.redis.query::<()>(&["FLUSHALL"]);

    // The hold alone stops the restored run, although it becomes due after the restore. A later run passes it.
    let node = deployment.start_node(&[CONFIRMED]);
    node.pay("customer");
    node.invoice("tester");
    node.pay("tester");
    deployment.wait_for_mail_to("tester");
    deployment.wait_until_postgres_has_everything();
    assert_eq!(deployment.mailed(), ["tester"]);
    assert_eq!(node.get("/v1/restore")["holds_runs_and_schedules"], true);
    let status = deployment.output_of(&["restored"]);
    assert!(status.contains("Workflow runs and schedules are held") && !status.contains("0 deliveries"), "{status}");
    node.stop();

    // As documented, with a pause too: now not even the release or a security alert sends anything.
    let node = deployment.start_node(&[CONFIRMED, ("BELFRY_PAUSED", "true")]);
    node.mail("security", "alert");
    deployment.release();
    wait_until("the run's mail and the alert are paused", TIMEOUT, || {
        (node.get("/v1/pauses")["data"][0]["held"] == 2).then_some(())
    });
    assert_eq!(deployment.mailed(), ["tester"]);
    let pause = node.get("/v1/pauses")["data"][0]["id"].as_str().unwrap().to_owned();
    node.call("DELETE", &format!("/v1/pauses/{pause}"), "resume", &Value::Null);
    deployment.runtime.block_on(deployment.smtp.wait_for_messages(3));
    assert_eq!(deployment.mailed(), ["alert", "customer", "tester"]);
}
