//! Tests pending sends, which are stored so that they survive a crash of the caller.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::{fs, io};

use belfry_client::{Builder, Error, Fate, FileStore, SendStore, Sender, Sent};
use belfry_test_support::http_stub::HttpStub;
use serde_json::json;
use tokio::runtime::Runtime;

use super::{TestRegion, email_intent, fast_retry_builder};

fn file_sender(client_builder: Builder, folder: &Path) -> Sender<FileStore> {
    Sender::new(client_builder.build().unwrap(), FileStore::open(folder).unwrap())
}

fn resume_pending(region: &TestRegion, folder: &Path) -> Vec<Result<Sent, Error>> {
    region.server.runtime.block_on(file_sender(region.client_builder(), folder).resume()).unwrap()
}

#[test]
fn a_caller_that_crashes_before_the_response_resumes_with_the_same_key() {
    let (region, folder) = (TestRegion::start(""), tempfile::tempdir().unwrap());
    let proxy = HttpStub::start(&region.server.runtime);
    let (caller_runtime, crashing_sender) =
        (Runtime::new().unwrap(), file_sender(fast_retry_builder(&proxy.url, "key"), folder.path()));
    caller_runtime.spawn(async move { crashing_sender.send(&email_intent("ann@example.com")).await });
    let request = proxy.next_request();
    let key = request.headers["idempotency-key"].to_str().unwrap();
    let id = region.server.send(key, &request.json());
    assert!(request.json()["intent_at"].is_string());
    drop(caller_runtime);

    let [Ok(Sent { key: resumed_key, fate: Fate::Accepted(accepted) })] = &resume_pending(&region, folder.path())[..]
    else {
        panic!("not accepted")
    };
    assert_eq!((&**resumed_key, &accepted.id, accepted.replayed), (key, &id, true));
    assert!(resume_pending(&region, folder.path()).is_empty());
    assert_eq!((region.notification_count(), fs::read_dir(folder.path()).unwrap().count()), (1, 0));
}

#[test]
fn a_send_stays_stored_until_the_server_gives_a_final_response() {
    let (region, folder) = (TestRegion::start(""), tempfile::tempdir().unwrap());
    let unauthorized_sender = file_sender(fast_retry_builder(&region.url, "a-revoked-key"), folder.path());
    let too_old_intent = email_intent("bob@example.com").with("intent_at", json!("2001-01-01T00:00:00Z"));
    region.server.runtime.block_on(async {
        for (key, intent) in
            [("good", email_intent("ann@example.com")), ("old", too_old_intent), ("wrong", email_intent("no address"))]
        {
            assert!(matches!(unauthorized_sender.send_as(key, &intent).await.unwrap().fate, Fate::Pending(_)));
        }
        assert!(matches!(
            unauthorized_sender.send_as("good", &email_intent("eve@example.com")).await,
            Err(Error::Usage(_))
        ));
    });
    fs::write(folder.path().join("0.send"), b"\xff damaged").unwrap();

    let describe_outcome = |result: Result<Sent, Error>| match result {
        Ok(Sent { key, fate: Fate::Accepted(_) }) => format!("{key} accepted"),
        Ok(Sent { key, fate: Fate::Refused(problem) }) => format!("{key} {}", problem.code),
        Ok(Sent { key, fate: Fate::Pending(_) }) => format!("{key} pending"),
        Err(_) => "damaged".to_owned(),
    };
    let mut outcomes: Vec<String> = resume_pending(&region, folder.path()).into_iter().map(describe_outcome).collect();
    outcomes.sort();
    assert_eq!(outcomes, ["damaged", "good accepted", "old too_old_to_know", "wrong invalid"]);
    assert_eq!(
        resume_pending(&region, folder.path()).into_iter().map(describe_outcome).collect::<Vec<_>>(),
        ["damaged"]
    );
}

#[test]
fn an_intent_that_cannot_be_stored_is_not_sent() {
    let (region, folder) = (TestRegion::start(""), tempfile::tempdir().unwrap());
    let sender = file_sender(region.client_builder(), folder.path());
    drop(folder);
    assert!(matches!(
        region.server.runtime.block_on(sender.send(&email_intent("ann@example.com"))),
        Err(Error::Store(_))
    ));
    assert_eq!(region.notification_count(), 0);
}

/// A store that saves the send but reports a failure.
struct LostReplyStore {
    files: FileStore,
    delete_succeeds: bool,
}

#[async_trait::async_trait]
impl SendStore for LostReplyStore {
    async fn keep(&self, key: &str, body: &str) -> io::Result<String> {
        self.files.keep(key, body).await?;
        Err(io::Error::other("the response was lost"))
    }

    async fn body(&self, key: &str) -> io::Result<Option<String>> {
        self.files.body(key).await
    }

    async fn forget(&self, key: &str) -> io::Result<()> {
        if self.delete_succeeds { self.files.forget(key).await } else { Err(io::Error::other("unavailable")) }
    }

    async fn keys(&self) -> io::Result<Vec<io::Result<String>>> {
        self.files.keys().await
    }
}

#[test]
fn after_a_store_error_the_send_is_deleted_or_its_key_is_reported() {
    let (region, folder) = (TestRegion::start(""), tempfile::tempdir().unwrap());
    let send = |delete_succeeds| {
        let store = LostReplyStore { files: FileStore::open(folder.path()).unwrap(), delete_succeeds };
        let sender = Sender::new(region.client_builder().build().unwrap(), store);
        region.server.runtime.block_on(sender.send(&email_intent("ann@example.com")))
    };
    assert!(matches!(send(true), Err(Error::Store(_))));
    assert!(resume_pending(&region, folder.path()).is_empty());
    let Err(Error::MaybeKept { key, .. }) = send(false) else { panic!("the error does not include the key") };
    let [Ok(sent)] = &resume_pending(&region, folder.path())[..] else { panic!("not resumed") };
    assert_eq!((&sent.key, region.notification_count()), (&key, 1));
}

#[tokio::test]
async fn concurrent_saves_of_one_key_agree_and_the_file_is_private() {
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("new/pending");
    let (store, key) = (FileStore::open(&folder).unwrap(), "../".repeat(85));
    let bodies: Vec<String> = (0..8).map(|index| format!("{index}\nmore")).collect();
    let stored_bodies = futures::future::try_join_all(bodies.iter().map(|body| store.keep(&key, body))).await.unwrap();
    assert!(
        bodies.contains(&stored_bodies[0]) && stored_bodies.iter().all(|stored_body| *stored_body == stored_bodies[0])
    );
    assert_eq!(store.keys().await.unwrap().into_iter().map(Result::unwrap).collect::<Vec<_>>(), [key.as_str()]);

    let files = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path());
    let modes = [folder].into_iter().chain(files).map(|path| fs::metadata(path).unwrap().permissions().mode() & 0o777);
    assert_eq!(modes.collect::<Vec<_>>(), [0o700, 0o600]);
    for _ in 0..2 {
        store.forget(&key).await.unwrap();
    }
    assert_eq!(store.body(&key).await.unwrap(), None);
}
