//! Runs the examples in the README and the guides against the built binary, and loads every TOML example as
//! configuration. docs/contributing/examples.md describes how to write an example.

mod config;
pub(crate) mod markdown;
mod output;
mod session;

use markdown::{Block, read_page};
use session::{ServerStart, Session};

/// Runs a page's examples in order, in an empty folder.
fn run_page(page: &str, server_start: ServerStart) -> Session {
    let text = read_page(page);
    let mut session = Session::new(server_start, text.contains(session::REDIS_ADDRESS));
    let mut commands_run = 0;
    for block in markdown::blocks(page, &text).into_iter().filter(|block| !block.is_skipped()) {
        commands_run += run_block(&mut session, block);
    }
    assert!(commands_run > 0, "{page} has no example that runs");
    session
}

/// Applies the block's directives, runs it, and returns the number of its commands.
fn run_block(session: &mut Session, mut block: Block) -> usize {
    let mut should_check_output = true;
    for (name, argument) in &block.directives {
        match name.as_str() {
            "run" => session.run(&block.location, argument, ""),
            "file" => session.write_file(argument, &block.text),
            "ignore-output" => should_check_output = false,
            "replace" => {
                let (old, new) = argument.split_once(" with ").unwrap();
                assert!(block.text.contains(old), "{}: the example does not contain {old}", block.location);
                block.text = block.text.replace(old, new);
            }
            _ => panic!("{}: unknown directive `{name}`", block.location),
        }
    }
    let commands = block.commands();
    for (command, expected) in &commands {
        session.run(&block.location, command, if should_check_output { expected.as_str() } else { "" });
    }
    commands.len()
}

#[test]
fn the_readme_sends_one_email_for_two_requests_without_a_warning() {
    let mut session = run_page("README.md", ServerStart::Explicit);
    session.run("README.md", "", "ntf_");
    let outbox = "curl 'http://127.0.0.1:8090/v1/outbox?wait=30' -H \"Authorization: Bearer $(cat .belfry/api-key)\"";
    session.run(
        "README.md",
        &format!("{outbox} | grep -o '\"subject\":[^,]*' | grep -c 'Order 41 has shipped' | grep -x 1"),
        "1",
    );
    assert_eq!(session.warnings(), [""; 0]);
}

#[test]
fn quickstart() {
    let session = run_page("docs/quickstart.md", ServerStart::Explicit);
    assert_eq!(session.subjects_sent_to("you@example.com", 1), ["Test from Belfry"]);
    assert_eq!(session.subjects_sent_to("ada@example.com", 1), ["Order 42 has shipped"]);
    assert_eq!(session.subjects_sent_to("cy@example.com", 3), ["Welcome, Cy"; 3]);
    assert_eq!(session.warnings(), [""; 0]);
}

#[test]
fn email() {
    let session = run_page("docs/email.md", ServerStart::Implicit);
    assert_eq!(session.subjects_sent_to("ann@example.com", 1), ["Order 42 has shipped"]);
}

macro_rules! guides {
    ($($test:ident: $page:literal,)*) => {
        // A group heading in the summary has an empty link. `scripts/check-recipes` runs testing.md, and
        // `scripts/check-languages` runs go-and-java.md.
        const GUIDES: &[&str] = &["", "quickstart.md", "email.md", "testing.md", "go-and-java.md", $($page),*];
        $(
            #[test]
            fn $test() {
                run_page(concat!("docs/", $page), ServerStart::Implicit);
            }
        )*
    };
}

guides! {
    brands: "brands.md",
    broadcasts: "broadcasts.md",
    delivery_rules: "delivery-rules.md",
    deploy: "deploy.md",
    engagement: "engagement.md",
    events: "events.md",
    inbox: "inbox.md",
    integrations: "integrations.md",
    migrate: "migrate.md",
    mobile: "mobile.md",
    otp: "otp.md",
    outbox: "outbox.md",
    preferences: "preferences.md",
    preferences_reference: "preferences-reference.md",
    push: "push.md",
    recipient_tokens: "recipient-tokens.md",
    recipients: "recipients.md",
    destinations: "destinations.md",
    reminders: "reminders.md",
    scheduling: "scheduling.md",
    sending: "sending.md",
    settings: "settings.md",
    slack: "slack.md",
    sms: "sms.md",
    stopping: "stopping.md",
    stored_templates: "stored-templates.md",
    templates: "templates.md",
    topics: "topics.md",
    upgrades: "upgrades.md",
    webhooks: "webhooks.md",
    whatsapp: "whatsapp.md",
    workflow_authoring: "workflow-authoring.md",
    workflow_reference: "workflow-reference.md",
    workflow_steps: "workflow-steps.md",
    workflows: "workflows.md",
}

#[test]
fn every_guide_has_a_test() {
    let summary = read_page("docs/SUMMARY.md");
    for heading in ["Start here", "Guides"] {
        let (_, section) = summary.split_once(&format!("\n# {heading}\n")).unwrap();
        let lines = section.lines().take_while(|line| !line.starts_with('#'));
        let mut pages: Vec<&str> =
            lines.filter_map(|line| Some(line.rsplit_once("](")?.1.trim_end_matches(')'))).collect();
        assert!(!pages.is_empty(), "the section {heading} has no pages");
        pages.retain(|page| !GUIDES.contains(page) && !page.starts_with("recipes/"));
        assert!(pages.is_empty(), "add {pages:?} to `guides!`");
    }
}
