//! Two nodes whose configurations differ.

use std::fs;
use std::sync::LazyLock;
use std::time::Duration;

use belfry_test_support::ports::closed_address;
use belfry_test_support::wait::wait_until;
use serde_json::json;

use crate::server::{LiveServer, on_two_nodes};

const SENDERS_CONFIG: &str = "[senders.acme]\ntenants = ['default']\ndomain = 'acme.example'\n";
static PROVIDER_ADDRESS: LazyLock<String> = LazyLock::new(closed_address);

fn reported_difference(node: &LiveServer) -> Option<String> {
    let readiness = node.get("/readyz?verbose");
    let check = readiness["checks"].as_array().unwrap().iter().find(|check| check["name"] == "configuration")?;
    Some(check["detail"].as_str().unwrap().replace("the nodes' configurations differ in: ", ""))
}

/// Reloads the node with a class, a sender, a folder template, and a provider that has this password.
fn roll_out(node: &LiveServer, password: &str) {
    fs::create_dir_all(node.dir.path().join("templates/note")).unwrap();
    for (path, text) in [
        ("templates/note/meta.toml", "description = 'A note'\nchannels = ['email']\nlocale = 'en'\n"),
        ("templates/note/subject.txt", "Note"),
        ("templates/note/text.txt", "Hello"),
        ("password", password),
    ] {
        fs::write(node.dir.path().join(path), text).unwrap();
    }
    let address = &*PROVIDER_ADDRESS;
    node.reload(&format!(
        "{SENDERS_CONFIG}[templates]\npath = '{{dir}}/templates'\n[classes.news]\nguarantee = 'at_least_once'\n\
         [providers.main]\nkind = 'smtp'\nurl = 'smtp://user@{address}'\nfrom = 'a@example.com'\n\
         password_file = '{{dir}}/password'\n[channels.email]\nproviders = ['outbox']\n"
    ));
}

#[test]
fn both_nodes_name_the_sections_that_differ_and_ignore_secrets_and_paths() {
    on_two_nodes("", |first, second| {
        assert_eq!(reported_difference(&first), None);
        roll_out(&first, "one password");
        for node in [&first, &second] {
            assert_eq!(reported_difference(node).unwrap(), "channels, classes, providers, senders, templates");
        }
        roll_out(&second, "another password");
        assert_eq!(reported_difference(&first), None);
    });
}

#[test]
fn slow_runs_and_broadcasts_wait_for_the_configuration_to_reach_the_worker() {
    on_two_nodes("", |mut api, worker| {
        api.restart_with_roles("", "api");
        roll_out(&api, "a password");
        api.put("/v1/recipients/ann", &json!({"email": "ann@example.com"}));
        api.put("/v1/brands/acme", &json!({"name": "Acme", "from": "a@acme.example"}));
        api.put("/v1/brands/plain", &json!({"name": "Plain"}));
        // The worker needs nothing new for the last workflow and the last broadcast.
        for (name, class, template, brand) in [
            ("class", "news", "welcome", "plain"),
            ("template", "transactional", "note", "plain"),
            ("sender", "transactional", "welcome", "acme"),
            ("known", "transactional", "welcome", "plain"),
        ] {
            let steps = json!([{"name": "mail", "send": {"channels": ["email"], "template": template}}]);
            api.put(&format!("/v1/workflows/{name}"), &json!({"class": class, "steps": steps}));
            api.post(
                &format!("/v1/workflows/{name}/trigger"),
                name,
                &json!({"to": {"recipients": ["ann"]}, "brand": brand}),
            );
            let notification = json!({"class": class, "template": template, "brand": brand});
            let broadcast = api.post("/v1/broadcasts", name, &json!({"name": name, "notification": notification}));
            let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
            let upload = api
                .request("PUT", &format!("{path}/audience"))
                .header("content-type", "text/csv")
                .body("email\nbob@example.com\n");
            api.runtime.block_on(async { upload.send().await.unwrap().error_for_status().unwrap() });
            api.post(&format!("{path}/start"), name, &json!({}));
        }
        let wait_for_messages = |count: usize| {
            wait_until(&format!("{count} messages are sent"), Duration::from_secs(60), || {
                (api.get("/v1/outbox")["messages"].as_array().unwrap().len() == count).then_some(())
            });
        };
        wait_for_messages(2);
        roll_out(&worker, "a password");
        wait_for_messages(8);
    });
}
