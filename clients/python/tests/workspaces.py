"""Tests of people, workspaces and categories, which `test_helpers` runs on both clients."""

import base64

from belfry_client import Refused, attachment
from belfry_client.generated.api.recipients import recipient
from belfry_client.generated.types import UNSET

ID = "auth0|64f/x+y='#å"


class WorkspaceTests:
    def new_tenant(self):
        body = {"tenant": self.name[:64], "environment": "test", "can": ["send", "read", "templates"]}
        key = self.result(self.belfry.http.post("/v1/keys", json=body)).json()["key"]
        belfry = self.connect(str(self.belfry.http.base_url), key, timeout=60)
        self.result(belfry.put_brand("acme", name="Acme", workspace=True))
        self.result(belfry.put_category("comments", class_="marketing", frequencies=["instant", "daily"]))
        return belfry

    def test_an_id_with_reserved_characters_names_a_recipient_a_device_and_a_topic(self):
        belfry = self.new_tenant()
        result = self.result
        result(belfry.put_recipient(ID, name="Mia", locale="sv", attributes={"plan": "pro", "team": "a"}))
        result(belfry.update_recipient(ID, locale=None, attributes={"plan": None}))
        stored = result(belfry.read_recipient(ID))
        self.assertEqual((stored.name, stored.locale, stored.attributes.to_dict()), ("Mia", UNSET, {"team": "a"}))
        generated_call = recipient.sync if hasattr(belfry, "close") else recipient.asyncio
        self.assertEqual(result(generated_call(ID, client=belfry.api)), stored)
        self.assertEqual(result(belfry.register_device(ID, ID, kind="fcm", token="a" * 64)).id, ID)
        result(belfry.remove_device(ID, ID))
        destination = result(belfry.put_destination(ID, ID, brand="acme", slack={"channel": "C10000001"}))
        self.assertEqual((destination.id, result(belfry.destinations(ID))), (ID, [destination]))
        result(belfry.remove_destination(ID, ID))
        self.assertEqual(result(belfry.destinations(ID)), [])
        self.assertEqual(result(belfry.update_recipients([{"id": "bo", "name": "Bo"}])).created, 1)
        self.assertEqual([found.id for found in result(belfry.recipients())], [ID, "bo"])

        result(belfry.put_topic(ID, title="Budget", brand="acme"))
        result(belfry.subscribe(ID, [ID]))
        result(belfry.mute_topic(ID, ID))
        (topic,) = result(belfry.recipient_topics(ID))
        self.assertEqual((topic.topic, topic.title, topic.muted), (ID, "Budget", True))
        result(belfry.unmute_topic(ID, ID))
        self.assertEqual(result(belfry.read_topic(ID)).brand, "acme")
        result(belfry.delete_recipient(ID))
        self.assertRaisesRegex(Refused, "404", lambda: result(belfry.read_recipient(ID)))

    def test_preferences_resubscribing_and_tokens_are_scoped_to_a_workspace(self):
        belfry = self.new_tenant()
        result = self.result
        night = {"start": "22:00", "end": "07:00"}
        result(belfry.put_preferences(ID, brand="acme", frequency={"comments": "daily"}, quiet_hours=night))
        self.assertEqual(result(belfry.read_preferences(ID, brand="acme")).frequency["comments"], "daily")
        changed = result(belfry.update_preferences(ID, brand="acme", frequency={"comments": None}))
        self.assertEqual((changed.frequency.to_dict(), changed.quiet_hours.to_dict()), ({}, night))
        self.assertIs(result(belfry.update_preferences(ID, brand="acme", quiet_hours=None)).quiet_hours, UNSET)
        self.assertIn("/u/", result(belfry.preferences_link(ID, brand="acme")).url)
        self.assertEqual(result(belfry.recipient_token(ID, ["preferences"], brand="acme")).brand, "acme")

        result(belfry.update_recipient(ID, email=self.email))
        consent = {"category": "comments", "channel": "email", "brand": "acme"}
        unsubscribe = {**consent, "address": self.email, "kind": "unsubscribe"}
        result(belfry.http.post("/v1/suppressions", json=unsubscribe)).raise_for_status()
        resubscribed = result(belfry.resubscribe(ID, **consent))
        self.assertEqual([record.brand for record in resubscribed.consents], ["acme"])
        flaky, _ = self.scripted((503, {}), (200, resubscribed.to_dict()))
        self.assertEqual(result(flaky.resubscribe(ID, **consent)), resubscribed)

        result(belfry.update_preferences(ID, every={"sms": False}))
        result(belfry.reset_preferences(ID, brand="acme"))
        general = result(belfry.read_preferences(ID))
        self.assertEqual((general.every.sms, general.workspaces), (False, []))
        self.assertEqual(result(belfry.categories()), [result(belfry.read_category("comments"))])
        result(belfry.delete_category("comments"))
        self.assertEqual(result(belfry.categories()), [])

    def test_one_trigger_carries_its_people_and_a_file_and_sends_again_after_a_reset(self):
        belfry = self.new_tenant()
        result = self.result
        steps = [{"name": "mail", "send": {"template": "welcome"}}]
        workflow = {"class": "marketing", "category": "comments", "steps": steps}
        result(belfry.http.put("/v1/workflows/invite", json=workflow)).raise_for_status()
        fields = {
            "to": {"recipients": [{"id": ID, "name": "Mia", "email": self.email}]},
            "actor": {"id": "bo", "name": "Bo"},
            "attachments": [attachment("terms.txt", "text/plain", "Grüße")],
        }
        result(belfry.trigger("invite", "invite-1", **fields))
        (file,) = result(belfry.mailbox(self.email).next(60)).message.attachments
        self.assertEqual(base64.b64decode(file.base64).decode(), "Grüße")
        self.assertTrue(result(belfry.trigger("invite", "invite-1", **fields)).replayed)
        result(belfry.reset_test_environment())
        self.assertFalse(result(belfry.trigger("invite", "invite-1", **fields)).replayed)
