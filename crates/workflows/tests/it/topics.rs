//! Parsing of changes to a topic's subscribers.

use belfry_core::policy::regions::Regions;
use belfry_core::ports::topics::SubscriberChanges;
use belfry_request::fields::FieldProblem;
use belfry_request::json::parse;
use belfry_workflows::topics::read_subscriber_changes;

#[test]
fn a_recipient_of_another_region_can_be_removed_but_not_added() {
    let regions = Regions {
        name: Some("us".into()),
        urls: [("eu".to_owned(), "https://eu.example.com".to_owned())].into(),
        recipients: [("eu".to_owned(), vec!["eu-".to_owned()])].into(),
        ..Regions::default()
    };
    let read = |body: &str| read_subscriber_changes(&parse(body.as_bytes()).unwrap(), "acme", &regions);
    let detail = "belongs to region eu; subscribe this recipient at https://eu.example.com";
    assert_eq!(read(r#"{"add": ["ann", "eu-bob"]}"#), Err(vec![FieldProblem::new("/add/1", detail)]));
    assert_eq!(
        read(r#"{"add": ["ann", "ann"], "remove": ["eu-bob"]}"#),
        Ok(SubscriberChanges { add: vec!["ann".into()], remove: vec!["eu-bob".into()] })
    );
}
