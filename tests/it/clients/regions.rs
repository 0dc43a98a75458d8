//! Tests the Rust client with two running regions.

use belfry_client::Error;

use super::{TestRegion, email_intent, fast_retry_builder};
use crate::server::KEY;

#[test]
fn the_client_follows_region_redirects_and_duplicates_are_detected() {
    let [eu, us] = TestRegion::start_pair();
    let client = eu.client_builder().home(&us.url, &us.api_key).build().unwrap();
    let us_intent = email_intent("us@example.com").recipient("us-1");
    eu.server.runtime.block_on(async {
        let accepted = client.send("abroad", &us_intent).await.unwrap();
        assert_eq!((&accepted.home, accepted.replayed), (&us.url, false));
        let home_client = client.at(&accepted.home).unwrap();
        assert_eq!(home_client.read(&accepted.id).await.unwrap().more["recipient"], "us-1");
        assert!(home_client.send("abroad", &us_intent).await.unwrap().replayed);
        // With an API key that is valid in both regions, the client needs no list of home regions.
        assert_eq!(
            fast_retry_builder(&eu.url, KEY).build().unwrap().send("both", &us_intent).await.unwrap().home,
            us.url
        );

        let allowlist_client = eu.client_builder().home("https://ap.example", "key").build().unwrap();
        let error = allowlist_client.send("other", &us_intent).await.unwrap_err();
        assert!(matches!(&error, Error::NotFollowed { home, .. } if *home == us.url), "{error}");
    });
    assert_eq!([eu.notification_count(), us.notification_count()], [0, 2]);
}

#[test]
fn each_item_of_a_batch_goes_to_its_own_home_region() {
    let [eu, us] = TestRegion::start_pair();
    let items = [
        ("abroad", email_intent("us@example.com").recipient("us-1")),
        ("here", email_intent("eu@example.com").recipient("eu-1")),
        ("bad", email_intent("no address").recipient("us-2")),
    ];
    let send_batch_with = |us_key: &str| -> Vec<String> {
        let client = eu.client_builder().home(&us.url, us_key).build().unwrap();
        let error = eu.server.runtime.block_on(client.send_batch(&items)).unwrap_err();
        assert!(error.to_string().contains(" of 3 notifications in a batch failed; the first: "), "{error}");
        let Error::BatchFailed(results) = error else { panic!("{error}") };
        let error_code = |error: Error| error.code().unwrap().to_owned();
        results
            .into_iter()
            .map(|result| result.map_or_else(error_code, |accepted| format!("{} {}", accepted.home, accepted.replayed)))
            .collect()
    };
    assert_eq!(send_batch_with(&eu.api_key), ["unauthenticated", &format!("{} false", eu.url), "unauthenticated"]);
    assert_eq!(send_batch_with(&us.api_key), [&format!("{} false", us.url), &format!("{} true", eu.url), "invalid"]);
    assert_eq!([eu.notification_count(), us.notification_count()], [1, 1]);
}
