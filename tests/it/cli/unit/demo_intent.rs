//! The request bodies that `belfry demo` sends.

use belfry::cli::demo::intent::DemoIntent;

#[test]
fn all_body_variants_are_equivalent_json() {
    let intent = DemoIntent::new("login_code", "{\"code\": \"1\", \"n\": 1.50}\n");
    let parse = |text: &str| serde_json::from_str::<serde_json::Value>(text).unwrap();
    assert_eq!(parse(&intent.body()), parse(&intent.reordered_body()));
    assert_ne!(intent.body(), intent.reordered_body());
    let batch = parse(&intent.batch_body(&["a", "b"]));
    let mut expected_item = parse(&intent.body());
    expected_item["key"] = "b".into();
    assert_eq!(batch["items"][1], expected_item);
}
