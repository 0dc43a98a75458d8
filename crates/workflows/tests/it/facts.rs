//! How long the live store keeps facts.

use std::sync::Arc;

use belfry_core::facts::{Fact, FactList, FactLog};
use belfry_core::history_mark::HistoryMark;
use belfry_core::ports::clock::Clock as _;
use belfry_core::system::SystemRng;
use belfry_domain::UnixMs;
use belfry_test_support::policy::DAY;

use crate::harness::{Harness, MINUTE, send};

#[tokio::test(start_paused = true)]
async fn facts_age_with_the_mark_and_so_outlast_an_outage() {
    let harness = Harness::new(&[send("mail", "email", "welcome")]).await;
    let log = FactLog::new(harness.services.platform.vault.clone(), Arc::new(SystemRng), 2 * DAY);
    log.append(Fact::Withdrawal { key: HistoryMark::key(), through: UnixMs(0), sequence: None }).await.unwrap();
    log.append(Fact::NotificationsErased(Vec::new())).await.unwrap();
    for (elapsed, is_marked, expected) in [
        (59 * MINUTE, true, [true, true]),
        (120 * MINUTE, false, [true, true]),
        (MINUTE, true, [false, true]),
        (2 * DAY, true, [false, false]),
    ] {
        tokio::time::advance(elapsed).await;
        if is_marked {
            let mark = HistoryMark { database: String::new(), at: harness.clock.now(), loss: None };
            log.vault.update(HistoryMark::key().into(), |stored| *stored = Some(mark.clone())).await.unwrap();
            log.refresh_mark().await.unwrap();
        }
        for (list, is_kept) in FactList::ALL.into_iter().zip(expected) {
            log.trim(list).await.unwrap();
            let page = log.next_page(list, &mut list.cursor_at(UnixMs(0))).await.unwrap();
            assert_eq!(page.is_some(), is_kept, "{list:?} after {elapsed:?}");
        }
    }
}
