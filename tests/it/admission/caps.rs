//! Messages that wait for a cap.

use serde_json::json;

use crate::server::on_both_stores;

#[test]
fn raising_a_cap_sends_as_many_waiting_messages_as_it_now_allows() {
    let config = |limit: u8| {
        format!(
            "[caps.hourly]\nper = 'recipient'\nlimit = {limit}\nwindow = '1h'\non_limit = 'defer'\n\
             [classes.transactional]\ncaps = ['hourly']"
        )
    };
    on_both_stores(&config(1), |server| {
        let request = json!({"class": "transactional", "to": {"email": "ann@example.com"}, "template": "welcome"});
        server.wait_until_terminal(&server.send("first", &request));
        let id = server.send("second", &request);
        server.wait_for_deliveries(&id, "the cap defers it", |delivery| delivery["state"] == "deferred");
        server.reload(&config(2));
        assert_eq!(server.wait_until_terminal(&id)["state"], "accepted");
        let id = server.send("third", &request);
        server.wait_for_deliveries(&id, "the new cap defers it", |delivery| delivery["state"] == "deferred");
    });
}
