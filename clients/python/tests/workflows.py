"""Tests of authoring and running a workflow, which `test_helpers` runs on both clients."""

from belfry_client.generated import models
from belfry_client.generated.api.notifications import engagement
from belfry_client.generated.api.workflows import (
    list_workflow_versions,
    play_workflow,
    promote,
    publish_workflow,
    put_workflow_draft,
)

MAIL = {"name": "mail", "send": {"template": "welcome"}}
DEFINITION = {
    "class": "transactional",
    "steps": [
        {"name": "wait", "wait_for": {"event": "activated", "timeout": "3d"}},
        {"name": "route", "branch": [{"if": "steps.wait.matched", "steps": [MAIL]}]},
    ],
}
EVENT = {"event": "activated", "recipient": "mia"}


class WorkflowTests:
    def call(self, belfry, operation, *path, **arguments):
        function = operation.sync if hasattr(belfry, "close") else operation.asyncio
        result = self.result(function(*path, client=belfry.api, **arguments))
        self.assertNotIsInstance(result, models.Problem)
        return result

    def test_an_event_wakes_a_run_and_its_repeat_is_recognised(self):
        belfry = self.new_tenant()
        result = self.result
        result(belfry.http.put("/v1/workflows/activation", json=DEFINITION)).raise_for_status()
        triggered = result(
            belfry.trigger("activation", "signup", to={"recipients": [{"id": "mia", "email": self.email}]})
        )
        for replayed in (False, True):
            sent = result(belfry.send_workflow_event("activation", "activated", **EVENT))
            self.assertEqual((sent.triggers, sent.replayed), (1, replayed))
        result(belfry.mailbox(self.email).next(60))
        (run,) = result(belfry.runs(triggered.id))
        self.assertEqual([step.outcome for step in run.steps[:2]], ["matched", "branched"])

    def test_the_people_whom_a_trigger_has_not_reached_are_listed(self):
        belfry = self.new_tenant()
        result = self.result
        result(belfry.http.put("/v1/workflows/activation", json=DEFINITION)).raise_for_status()
        triggered = result(belfry.trigger("activation", "signup", to={"recipients": ["mia"]}))
        while result(belfry.read_trigger(triggered.id)).state == "fanning_out":
            pass
        (run,) = result(belfry.runs(triggered.id, reached=False))
        self.assertEqual((run.recipient, run.unreached.kind), ("mia", "pending"))
        self.assertEqual(result(belfry.runs(triggered.id, reached=True)), [])

    def test_the_highest_sequence_wins_in_any_order(self):
        belfry = self.new_tenant()
        result = self.result
        result(belfry.http.put("/v1/workflows/dunning", json=DEFINITION)).raise_for_status()
        trigger = {"to": {"recipients": ["mia"]}, "cancel_key": "invoice-7", "replace": True, "reference": "invoice-7"}
        result(belfry.cancel_workflow("dunning", "invoice-7", sequence=2))
        stale = result(belfry.trigger("dunning", "failed", **trigger, sequence=1))
        current = result(belfry.trigger("dunning", "failed-again", **trigger, sequence=3))
        self.assertEqual((stale.superseded, current.superseded), (True, False))
        self.assertEqual(
            [found.id for found in result(belfry.triggers("dunning", cancel_key="invoice-7"))], [current.id]
        )

    def test_a_repeated_write_with_its_key_does_not_undo_a_later_one(self):
        belfry = self.new_tenant()
        self.result(belfry.put_recipient("mia", locale="de", key="signup"))
        self.result(belfry.update_recipient("mia", locale="sv"))
        self.result(belfry.put_recipient("mia", locale="de", key="signup"))
        self.assertEqual(self.result(belfry.read_recipient("mia")).locale, "sv")

    def test_a_draft_is_played_published_and_promoted(self):
        belfry = self.belfry
        name = f"draft_{type(self).__name__.lower()}"
        body = models.NewWorkflowDraft.from_dict({"definition": DEFINITION, "expected": None})
        draft = self.call(belfry, put_workflow_draft, name, body=body)
        events = [{"trigger": {"key": "signup", "to": {"recipients": ["mia"]}}}, {"at": "1d", "event": EVENT}]
        body = models.NewWorkflowPlay.from_dict({"scenario": {"start": "2026-01-05T10:00:00Z", "events": events}})
        (message,) = self.call(belfry, play_workflow, name, body=body).messages
        self.assertEqual(message.step, "mail")
        body = models.NewWorkflowPublication(revision=draft.revision)
        published = self.call(belfry, publish_workflow, name, body=body)
        self.assertEqual(published.definition.steps[1].branch[0].steps[0].to_dict(), MAIL)
        self.assertEqual(self.call(belfry, list_workflow_versions, name).data[0].version, published.version)
        body = models.NewPromotion(from_="live", to="test", workflows=[name])
        (change,) = self.call(belfry, promote, body=body).changes
        self.assertEqual((change.name, change.applied), (name, True))
        self.assertEqual(self.call(belfry, engagement, workflow=name).totals.sent, 0)
