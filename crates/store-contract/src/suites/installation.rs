//! Contract tests for [`belfry_core::ports::installation::InstallationStore`].

use std::time::Duration;

use belfry_core::message::attachments::AttachmentBlob;
use belfry_core::ports::deliveries::PurgeRequest;
use belfry_core::ports::installation::TemplateSnapshot;
use belfry_domain::State;

use super::on_every_store;
use crate::fixture::{DEDUP_WINDOW_MS, intent, with_template};
use crate::harness::Harness;

pub fn template_with_files(text: &str) -> TemplateSnapshot {
    TemplateSnapshot { files: text.to_owned(), attachments: Vec::new() }
}

on_every_store!(
    the_first_caller_sets_the_installation_secret,
    a_template_round_trips_by_version,
    a_version_in_use_is_not_purged,
    attachments_shared_by_template_versions_are_stored_once,
);

async fn the_first_caller_sets_the_installation_secret(h: Harness) {
    let (first_result, second_result) =
        tokio::join!(h.store.get_or_init_secret([1; 32]), h.store.get_or_init_secret([2; 32]));
    let secret = first_result.unwrap();
    assert_eq!(second_result.unwrap(), secret);
    assert!(secret == [1; 32] || secret == [2; 32]);
    assert_eq!(h.store.get_or_init_secret([3; 32]).await.unwrap(), secret);
}

async fn a_template_round_trips_by_version(h: Harness) {
    assert_eq!(h.store.get_template("v1").await.unwrap(), None);
    h.store.save_template("v1", &template_with_files("files of one")).await.unwrap();
    h.store.save_template("v2", &template_with_files("files of two")).await.unwrap();
    // The version is derived from the files, so storing it again changes nothing.
    h.store.save_template("v1", &template_with_files("files of one")).await.unwrap();
    assert_eq!(h.store.get_template("v1").await.unwrap(), Some(template_with_files("files of one")));
    assert_eq!(h.store.get_template("v2").await.unwrap(), Some(template_with_files("files of two")));
}

async fn a_version_in_use_is_not_purged(h: Harness) {
    h.store.save_template("v1", &template_with_files("files")).await.unwrap();
    h.create(with_template(intent(&h, "k"), "v1")).await;
    h.claim_and_finish(1, State::Failed).await;
    h.clock.step(DEDUP_WINDOW_MS - 1);
    let request = PurgeRequest { now: h.now(), record_retention: Duration::from_secs(1), limit: 100 };
    h.store.purge(request).await.unwrap();
    assert!(h.claim_batch(crate::fixture::claim_request(2, 1)).await.claims.is_empty());
    assert_eq!(h.store.get_template("v1").await.unwrap(), Some(template_with_files("files")));
}

async fn attachments_shared_by_template_versions_are_stored_once(h: Harness) {
    let attachment_blob = |seed: u8| AttachmentBlob::for_template(vec![seed; 5_000]);
    let first_template =
        TemplateSnapshot { attachments: vec![attachment_blob(1), attachment_blob(2)], ..template_with_files("one") };
    let second_template =
        TemplateSnapshot { attachments: vec![attachment_blob(2), attachment_blob(3)], ..template_with_files("two") };
    for (version, template) in [("v1", &first_template), ("v2", &second_template), ("v1", &first_template)] {
        h.store.save_template(version, template).await.unwrap();
    }
    assert!(h.stored_attachment_sizes().is_none_or(|sizes| sizes == [5_000; 3]));
    for (version, expected) in [("v1", first_template), ("v2", second_template)] {
        let mut stored_template = h.store.get_template(version).await.unwrap().unwrap();
        stored_template.attachments.sort_by_key(|attachment| attachment.content[0]);
        assert_eq!(stored_template, expected);
    }
}
