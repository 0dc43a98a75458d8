from dataclasses import replace
from datetime import UTC, datetime, timedelta

from incidents import Incident, incident_changed

from .support import (
    TIMESTAMP,
    NotificationTest,
    belfry,
    categories,
    in_every_order,
    inbox,
    subjects,
    texts,
    through_belfry_outage,
    through_provider_outage,
    waiting,
    with_one_timestamp,
)

OPENED = Incident("3", 1, "c1", "open", "Checkout is down", "ann", backup_id="bob", unanswered_since=datetime.now(UTC))
ACKNOWLEDGED = replace(OPENED, version=2, change_id="c2", status="acknowledged")
RESOLVED = replace(OPENED, version=3, change_id="c3", status="resolved")
PAGE = "Incident 3: Checkout is down. Acknowledge: https://app.example/incidents/3"


def status(incident: Incident) -> str:
    return f"{incident.status.capitalize()}: Checkout is down"


class Incidents(NotificationTest):
    def assert_escalating(self, version: int) -> None:
        self.assertEqual([texts("ann"), texts("bob")], [[PAGE], []])
        runs = [f"ann at no_answer, version {version}", f"bob at backup_waits, version {version}"]
        self.assertEqual(waiting("incident"), runs)

    def test_a_late_opening_pages_nobody(self) -> None:
        for current in in_every_order(incident_changed, [OPENED, ACKNOWLEDGED, RESOLVED]):
            self.assertEqual([texts("ann"), texts("bob")], [[PAGE] if OPENED in current else [], []])
            self.assertEqual(subjects("bob"), [status(incident) for incident in current])
            self.assertEqual(inbox("ann"), ["Resolved: Checkout is down | Incident 3"])
            self.assertEqual(waiting("incident"), [])

    def test_an_acknowledgement_stops_the_escalation(self) -> None:
        for _ in in_every_order(incident_changed, [OPENED, ACKNOWLEDGED]):
            self.assertEqual(waiting("incident"), [])

    def test_a_late_resolution_does_not_silence_a_reopened_incident(self) -> None:
        for _ in in_every_order(incident_changed, [RESOLVED, replace(OPENED, version=4, change_id="c4")]):
            self.assert_escalating(version=4)

    def test_an_incident_that_is_reopened_with_the_same_timestamp_pages(self) -> None:
        with_one_timestamp(incident_changed, [RESOLVED, OPENED])
        self.assert_escalating(version=TIMESTAMP)
        self.assertEqual(inbox("ann"), ["Open: Checkout is down | Incident 3"])
        self.assertEqual(categories("incident-3"), ["security"] * 5)

    def test_an_incident_that_has_flapped_for_ten_minutes_pages_the_backup(self) -> None:
        since = datetime.now(UTC) - timedelta(minutes=11)
        incident_changed(belfry, replace(RESOLVED, unanswered_since=since))
        incident_changed(belfry, replace(OPENED, version=4, change_id="c4", unanswered_since=since))
        self.assertEqual([texts("ann"), texts("bob")], [[PAGE], [PAGE]])

    def test_the_page_makes_a_sound(self) -> None:
        token = "ab" * 32
        belfry.register_device("ann", "phone", kind="apns", token=token)
        incident_changed(belfry, OPENED)
        self.assertRegex(str(belfry.mailbox(token).next().message.to_dict()), r"sound\W+default")

    def test_someone_who_is_their_own_backup_is_paged_at_once(self) -> None:
        incident_changed(belfry, replace(OPENED, backup_id="ann"))
        self.assertEqual(texts("ann"), [PAGE])

    def test_a_belfry_outage_loses_and_doubles_nothing(self) -> None:
        through_belfry_outage(incident_changed, OPENED)
        self.assert_escalating(version=1)

    def test_the_page_follows_a_provider_outage(self) -> None:
        through_provider_outage(incident_changed, [OPENED])
        self.assert_escalating(version=1)

    def test_an_incident_that_is_resolved_during_a_provider_outage_pages_nobody(self) -> None:
        through_provider_outage(incident_changed, [OPENED, RESOLVED])
        self.assertEqual([texts("ann"), subjects("ann")], [[], [status(RESOLVED)]])
