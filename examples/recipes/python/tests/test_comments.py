from dataclasses import replace

from belfry_client import Belfry
from comments import Comment, comment_changed

from .support import (
    TIMESTAMP,
    NotificationTest,
    belfry,
    categories,
    in_every_order,
    inbox,
    settle,
    subjects,
    through_belfry_outage,
    waiting,
    with_one_timestamp,
)

POSTED = Comment("9", 1, "c1", "posted", "7", "Budget", "bob", "Bob", text="Is travel included?", mentioned_ids=["ann"])
EDITED = replace(POSTED, version=2, change_id="c2", text="Are hotels included?")
DELETED = replace(POSTED, version=3, change_id="c3", status="deleted")
RESTORED = replace(EDITED, version=4, change_id="c4")


def watch_and_change(client: Belfry, comment: Comment) -> None:
    belfry.subscribe("doc-7", ["ann", "bob", "cat"])
    comment_changed(client, comment)


class Comments(NotificationTest):
    def assert_notified_of(self, comment: Comment) -> None:
        self.assertEqual(inbox("ann"), [f"Bob mentioned you in Budget | {comment.text}"])
        self.assertEqual(inbox("cat"), [f"Bob commented on Budget | {comment.text}"])
        self.assertEqual(inbox("bob"), [])
        version = f"version {comment.version}"
        self.assertEqual(waiting("comment"), [f"ann at time_to_read, {version}", f"cat at unread, {version}"])

    def assert_nothing_is_left(self) -> None:
        self.assertEqual(inbox("ann") + inbox("cat") + waiting("comment"), [])

    def test_a_watcher_who_is_mentioned_is_told_once(self) -> None:
        watch_and_change(belfry, POSTED)
        self.assert_notified_of(POSTED)
        self.assertEqual(subjects("ann") + subjects("cat"), [])

    def test_a_comment_needs_neither_watchers_nor_mentions(self) -> None:
        comment_changed(belfry, replace(POSTED, mentioned_ids=[]))
        self.assert_nothing_is_left()

    def test_an_edit_replaces_the_text(self) -> None:
        for _ in in_every_order(watch_and_change, [POSTED, EDITED]):
            self.assert_notified_of(EDITED)

    def test_an_edit_with_the_same_timestamp_replaces_the_text(self) -> None:
        with_one_timestamp(watch_and_change, [POSTED, EDITED])
        self.assert_notified_of(replace(EDITED, version=TIMESTAMP))
        self.assertEqual(categories("comment-9"), ["comments"] * 4)

    def test_an_edit_turns_a_comment_into_a_mention(self) -> None:
        for _ in in_every_order(watch_and_change, [replace(POSTED, mentioned_ids=[]), EDITED]):
            self.assert_notified_of(EDITED)

    def test_a_deletion_leaves_nothing_in_every_order(self) -> None:
        for _ in in_every_order(watch_and_change, [POSTED, EDITED, DELETED]):
            self.assert_nothing_is_left()

    def test_a_restored_comment_outlasts_its_deletion_in_every_order(self) -> None:
        for _ in in_every_order(watch_and_change, [POSTED, DELETED, RESTORED]):
            self.assert_notified_of(RESTORED)

    def test_a_deletion_reaches_someone_whose_mention_was_removed(self) -> None:
        comment_changed(belfry, POSTED)
        settle()
        comment_changed(belfry, replace(EDITED, mentioned_ids=["cat"]))
        self.assertEqual(waiting("comment"), ["cat at time_to_read, version 2"])
        self.assertEqual(inbox("ann"), ["Bob mentioned you in Budget | Is travel included?"])
        comment_changed(belfry, DELETED)
        self.assert_nothing_is_left()

    def test_someone_who_loses_access_gets_no_email(self) -> None:
        watch_and_change(belfry, POSTED)
        settle()
        body = {"filter": {"recipient": "ann", "group": "doc-7"}, "runs": True, "why": "access removed"}
        belfry.http.post("/v1/cancellations", json=body).raise_for_status()
        self.assertEqual(waiting("comment"), ["cat at unread, version 1"])

    def test_a_belfry_outage_loses_and_doubles_nothing(self) -> None:
        through_belfry_outage(watch_and_change, POSTED)
        self.assert_notified_of(POSTED)
        through_belfry_outage(watch_and_change, DELETED)
        self.assert_nothing_is_left()
