//! Recipient tokens through the Rust client.

use std::time::Duration;

use belfry_client::TokenScope;

use super::TestRegion;

#[test]
fn the_client_creates_a_token_in_the_recipients_region() {
    let [eu, us] = TestRegion::start_pair();
    let client = eu.client_builder().home(&us.url, &us.api_key).build().unwrap();
    let lifetime = Some(Duration::from_secs(3_600));
    let token = eu.server.runtime.block_on(client.recipient_token("us-dan", &[TokenScope::Topics], lifetime)).unwrap();
    assert_eq!((token.recipient.as_str(), token.can.as_slice()), ("us-dan", [TokenScope::Topics].as_slice()));
    assert!(!format!("{token:?}").contains(&token.token));
    let status_of = |path| us.server.call_with_api_key(&token.token, "GET", path, (None, None)).0;
    assert_eq!(["/v1/recipients/us-dan/topics", "/v1/preferences/us-dan"].map(status_of), [200, 403]);
}
