"""The helper methods against the standalone server that `tests/it/clients` starts. Each test runs on both clients."""

import asyncio
import inspect
import json
import os
import re
import unittest
from collections.abc import AsyncIterator, Iterator
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from uuid import uuid4
from zoneinfo import ZoneInfo

import httpx
from batches import BatchTests
from belfry_client import AsyncBelfry, Belfry, NoAnswer, Refused, Retry
from workflows import WorkflowTests
from workspaces import WorkspaceTests

URL, API_KEY = (os.environ[f"BELFRY_TEST_STANDALONE_{name}"] for name in ("URL", "API_KEY"))
TAKEN = {"id": "ntf_1", "state": "queued", "remembered_until": "2030-01-01T00:00:00.000Z"}


class HelperTests:
    """Subclasses provide `connect`, and `result`, which finishes a call of their client."""

    def setUp(self):
        self.belfry = self.connect(URL, API_KEY, timeout=60)
        self.name = f"{type(self).__name__}-{self._testMethodName}".lower()
        self.email = f"{self.name[:60]}@example.com"

    def scripted(self, *responses):
        requests = []

        def respond(request):
            requests.append(request)
            status, body = responses[len(requests) - 1]
            return httpx.Response(status, json=body)

        transport = httpx.MockTransport(respond)
        return self.connect("https://eu.example", "key", retry=Retry(base=0.001), transport=transport), requests

    def test_each_warning_code_is_logged_once(self):
        prefix = type(self).__name__.lower()
        lines = [rf'{prefix}_a; message="One, x; message=\"two\" \\"', f'{prefix}_b;message="100%s"']
        headers = [("Belfry-Warning", line) for line in [*lines, "not a warning"]]
        transport = httpx.MockTransport(lambda _: httpx.Response(202, json=TAKEN, headers=headers))
        with self.assertLogs("belfry_client") as logs:
            for key in ("first", "second"):
                belfry = self.connect("https://eu.example", "key", transport=transport)
                self.result(belfry.send(key, class_="receipt", to={"email": self.email}, template="welcome"))
        expected = [f'Belfry warning {prefix}_a: One, x; message="two" \\', f"Belfry warning {prefix}_b: 100%s"]
        self.assertEqual([record.getMessage() for record in logs.records], expected)

    def test_keyword_arguments_and_a_dictionary_make_the_same_request(self):
        belfry, result, later = self.belfry, self.result, datetime.now(UTC) + timedelta(hours=1)
        shared = {"to": {"email": self.email}, "content": {"subject": "Hi", "text": "Hi"}, "reference": self.name}
        first = result(belfry.send(self.name, class_="receipt", send_at=later, brand=None, **shared))
        again = result(belfry.send(self.name, {"class": "receipt", "send_at": later.isoformat(), **shared}))
        self.assertEqual((first.replayed, again.replayed, again.id), (False, True, first.id))
        self.assertEqual(result(belfry.at(first.home).read(first.id)).state, "scheduled")
        self.assertEqual([found.id for found in result(belfry.search({"reference": self.name}))], [first.id])
        self.assertEqual(len(result(belfry.cancel(first.id, "a test")).cancelled), 1)
        with self.assertRaisesRegex(ValueError, "send_at must be a datetime with a time zone"):
            result(belfry.send("naive", class_="receipt", send_at=datetime(2030, 1, 1), **shared))

    def test_the_values_of_an_orm_are_sent(self):
        belfry, result, person = self.belfry, self.result, uuid4()
        profile = {"time_zone": ZoneInfo("Europe/Berlin"), "attributes": {"renews": date(2027, 3, 4)}}
        result(belfry.update_recipient(person, email=self.email, **profile))
        stored = result(belfry.read_recipient(person)).to_dict()
        self.assertEqual((stored["time_zone"], stored["attributes"]), ("Europe/Berlin", {"renews": "2027-03-04"}))
        self.assertEqual(result(belfry.subscribe(str(person), [person])), 1)

        plan = Enum("Plan", {"PRO": "pro"}).PRO
        orders = {"19.90": Decimal("19.90"), "100": Decimal("1E+2"), "pro": plan, "08:30:00": time(8, 30)}
        orders[str(person)] = person
        shipped = {"class": "receipt", "to": {"recipient": person}, "template": "order_shipped"}
        mailbox = belfry.mailbox(self.email)
        for text, order in orders.items():
            result(belfry.send_batch([(uuid4(), {**shipped, "data": {"order": order}})]))
            self.assertIn(f" {text} ", result(mailbox.next(60)).to_dict()["message"]["subject"])

    def test_a_decimal_is_a_number_and_a_value_without_a_json_form_is_named(self):
        belfry, requests = self.scripted((202, TAKEN))
        self.result(belfry.send(uuid4(), data={"due": Decimal("-0.50"), "text": "0.50"}))
        self.assertEqual(requests[0].content, b'{"data":{"due":-0.50,"text":"0.50"}}')
        for value, error in [({1, 2}, "data.tags is a set"), (Decimal("NaN"), "data.tags must be a finite number")]:
            with self.assertRaisesRegex((TypeError, ValueError), error):
                self.result(belfry.send("key", data={"tags": value}))

    def test_a_brand_applies_to_a_notification_a_batch_item_and_a_code(self):
        belfry, result, to = self.belfry, self.result, {"email": self.email}
        result(belfry.http.put("/v1/brands/acme", json={"name": "Acme Rockets"})).raise_for_status()
        result(belfry.send(self.name, class_="transactional", to=to, template="welcome", brand="acme"))
        welcome = {"class": "transactional", "to": to, "template": "welcome"}
        items = [(f"{self.name}-{brand}", {**welcome, "brand": brand}) for brand in ("acme", "missing")]
        item, unknown = self.failed_batch(belfry, items)
        self.assertFalse(item.replayed)
        self.assertRegex(str(unknown), "422.*/brand")
        result(belfry.send_code(f"{self.name}-code", recipient=self.name, purpose="login", to=to, brand="acme"))

        mailbox = belfry.mailbox(self.email)
        for _ in range(3):
            self.assertIn("Acme Rockets", json.dumps(result(mailbox.next(60)).message.to_dict()))
        self.assertEqual(len(result(mailbox.all())), 3)
        result(mailbox.clear())
        self.assertRaises(TimeoutError, lambda: result(belfry.mailbox(self.email).next(0)))

    def test_devices_and_preferences_are_imported(self):
        devices = [{"id": "phone", "kind": "fcm", "token": self.name}]
        person = {"id": self.name, "devices": devices, "preferences": {"every": {"sms": False}}}
        self.assertEqual(self.result(self.belfry.update_recipients([person])).devices.added, 1)
        self.assertEqual(self.result(self.belfry.read_preferences(self.name)).every.to_dict(), {"sms": False})

    def test_a_trigger_replaces_the_earlier_one(self):
        fields = {"to": {"recipients": [self.name]}, "data": {"order": 42}, "cancel_key": self.name, "replace": True}
        ids = [self.result(self.belfry.trigger("reminder", self.name + key, **fields)).id for key in ("-1", "-2")]
        self.assertEqual([self.result(self.belfry.read_trigger(id)).state == "cancelled" for id in ids], [True, False])

    def test_a_workflow_is_triggered_read_and_cancelled(self):
        belfry, result = self.belfry, self.result
        fields = {"to": {"recipients": [self.name]}, "data": {"order": 42}, "cancel_key": self.name}
        with self.assertRaisesRegex(Refused, "/brand"):
            result(belfry.trigger("reminder", self.name, brand="missing", **fields))
        triggered = result(belfry.trigger("reminder", self.name, **fields))
        deadline = datetime.now(UTC) + timedelta(minutes=1)
        while "waiting" not in result(belfry.read_trigger(triggered.id)).runs:
            self.assertLess(datetime.now(UTC), deadline, "the run did not start")
        self.assertEqual(result(belfry.cancel_workflow("reminder", self.name)).runs_cancelled, 1)
        self.assertTrue(result(belfry.withdraw(workflow="reminder", cancel_key=self.name)).done)
        (run,) = result(belfry.runs(triggered.id))
        self.assertEqual(result(belfry.read_run(run.id)).state, "cancelled")

    def test_a_code_is_sent_once_and_is_valid_once(self):
        belfry, result, holder = self.belfry, self.result, {"recipient": self.name, "purpose": "login"}
        sent, again = (result(belfry.send_code(self.name, to={"email": self.email}, **holder)) for _ in range(2))
        self.assertEqual((again.notification.id, again.notification.replayed), (sent.notification.id, True))
        self.assertIsInstance(sent.expires_at, datetime)
        code = re.search(r"\d{6}", result(belfry.mailbox(self.email).next(60)).message.subject)[0]
        wrong = "111111" if code == "000000" else "000000"
        self.assertEqual([result(belfry.check_code(code=wrong, **holder)).tries_left for _ in range(2)], [4, 3])
        checks = [result(belfry.check_code(code=code, key=key, **holder)) for key in ("submit", "submit", None)]
        self.assertEqual([check.valid for check in checks], [True, True, False])
        self.assertEqual([bool(check) for check in checks], [True, True, False])

    def test_a_code_with_a_binding_is_valid_only_with_it(self):
        belfry, result, holder = self.belfry, self.result, {"recipient": self.name, "purpose": "payment"}
        result(belfry.send_code(self.name, to={"email": self.email}, binding="5 EUR", **holder))
        code = re.search(r"\d{6}", result(belfry.mailbox(self.email).next(60)).message.subject)[0]
        checks = [result(belfry.check_code(code=code, binding=text, **holder)) for text in (None, "9 EUR", "5 EUR")]
        self.assertEqual([check.valid for check in checks], [False, False, True])

    def test_a_recipient_and_their_devices_are_stored_read_and_deleted(self):
        belfry, result, id = self.belfry, self.result, f"org:{self.email}"
        result(belfry.put_recipient(id, email=self.email, phone=None, locale="sv", attributes={"plan": "pro"}))
        self.assertEqual(result(belfry.register_device(id, "phone", kind="fcm", token=self.name)).standing, "live")
        stored = result(belfry.read_recipient(id))
        self.assertEqual((stored.id, stored.locale, [device.id for device in stored.devices]), (id, "sv", ["phone"]))
        self.assertRaisesRegex(ValueError, "device_id", lambda: result(belfry.remove_device(id, "..")))
        result(belfry.remove_device(id, "phone"))
        self.assertEqual(result(belfry.read_recipient(id)).devices, [])
        result(belfry.delete_recipient(id))
        self.assertRaisesRegex(Refused, "not_found", lambda: result(belfry.read_recipient(id)))

    def test_a_recipient_is_blocked_and_unblocked(self):
        belfry, result, id = self.belfry, self.result, f"org:{self.email}"
        block = result(belfry.block_recipient(id, "deceased"))
        self.assertEqual((block.blocked, block.reason), (True, "deceased"))
        self.assertEqual(result(belfry.recipient_block(id)), block)
        result(belfry.unblock_recipient(id))
        self.assertEqual(result(belfry.recipient_block(id)).to_dict(), {"blocked": False})

    def test_a_numeric_id_and_a_missing_api_key_are_named_in_the_error(self):
        with self.assertRaisesRegex(TypeError, "recipient must be a string, not int"):
            self.result(self.belfry.recipient_token(42, ["inbox"]))
        self.assertRaisesRegex(ValueError, "API key must be non-empty", self.connect, URL, None)

    def test_preferences_are_replaced_read_and_reset(self):
        belfry, result = self.belfry, self.result
        result(belfry.put_preferences(self.name, categories={"marketing": {"email": False}}))
        self.assertIs(result(belfry.read_preferences(self.name)).categories["marketing"].email, False)
        self.assertRegex(result(belfry.preferences_link(self.name, locale="de")).url, "/u/.+")
        result(belfry.reset_preferences(self.name))
        self.assertEqual(result(belfry.read_preferences(self.name)).categories.to_dict(), {})

    def test_updating_preferences_keeps_the_other_choices(self):
        self.result(self.belfry.put_preferences(self.name, categories={"marketing": {"email": False}}))
        stored = self.result(self.belfry.update_preferences(self.name, every={"sms": False}))
        self.assertEqual((stored.categories["marketing"].email, stored.every.sms), (False, False))

    def test_topics_are_listed_across_pages_muted_and_notified(self):
        belfry, result, topic = self.belfry, self.result, self.name
        readers = [f"{topic}-{number}" for number in range(100, 350)]
        self.assertEqual(result(belfry.subscribe(topic, readers)), 250)
        self.assertEqual([found.recipient for found in result(belfry.subscribers(topic))], readers)
        self.assertEqual(result(belfry.unsubscribe(topic, readers[1:])), 249)
        self.assertIn(topic, [found.name for found in result(belfry.topics())])
        for change, muted in ((belfry.mute_topic, True), (belfry.unmute_topic, False)):
            result(change(readers[0], topic))
            listed = result(belfry.recipient_topics(readers[0]))
            self.assertEqual([(found.topic, found.muted) for found in listed], [(topic, muted)])
        sent = belfry.notify_topic(topic, topic, class_="transactional", template="welcome", exclude=readers[:1])
        self.assertEqual(result(sent).workflow, "@topic")

    def test_a_recipient_token_reaches_only_what_it_was_created_for(self):
        token = self.result(self.belfry.recipient_token(self.name, ["topics"], lasts=timedelta(hours=1)))
        self.assertEqual((token.recipient, token.can), (self.name, ["topics"]))
        browser = self.connect(URL, token.token, timeout=60)
        self.assertEqual(self.result(browser.recipient_topics(self.name)), [])
        self.assertRaisesRegex(Refused, "403", lambda: self.result(browser.read_preferences(self.name)))

    def test_an_action_keeps_a_random_or_given_key_across_retries(self):
        belfry, requests = self.scripted(*[(503, {}), (200, {"done": True})] * 3)
        for key in (None, None, "task-7"):
            self.result(belfry.withdraw(workflow="reminder", cancel_key="b2", key=key))
        keys = [request.headers["idempotency-key"] for request in requests]
        self.assertEqual(keys, [keys[0], keys[0], keys[2], keys[2], "task-7", "task-7"])
        self.assertNotEqual(keys[0], keys[2])
        self.assertRegex(keys[0], "^belfry-retry-")

    def test_a_token_and_a_code_check_are_retried(self):
        token = {"recipient": "ann", "token": "t", "can": ["inbox"], "expires_at": TAKEN["remembered_until"]}
        checked = {"valid": True, "reason": "ok", "tries_left": 5}
        belfry, requests = self.scripted((503, {}), (200, checked), (503, {}), (200, token), (200, []))
        self.assertTrue(self.result(belfry.check_code(recipient="ann", purpose="login", code="123456")).valid)
        self.assertEqual(requests[0].headers["idempotency-key"], requests[1].headers["idempotency-key"])
        self.assertEqual(self.result(belfry.recipient_token("ann", ["inbox"], lasts=timedelta(minutes=5))).token, "t")
        self.assertEqual(json.loads(requests[3].content), {"can": ["inbox"], "lasts": "300s"})
        self.assertRaises(NoAnswer, lambda: self.result(belfry.read_recipient("ann")))

    def test_batch_items_are_retried_and_redirected_one_by_one(self):
        def accepted(key):
            return {"key": key, "replayed": False, "notification": TAKEN}

        def moved(key, home):
            return {"key": key, "status": 421, "problem": {"code": "misdirected", "home": home}}

        first = [{"key": "a", "status": 503}, moved("b", "https://us.example"), moved("c", "http://us.example")]
        pages = [[*first, accepted("d")], [accepted("a")], [accepted("b")]]
        belfry, _ = self.scripted(*((200, {"data": page}) for page in pages))
        a, b, c, d = self.failed_batch(belfry, ((key, {}) for key in "abcd"))
        self.assertEqual([a.home, b.home, d.home], ["https://eu.example", "https://us.example", "https://eu.example"])
        self.assertIn("not https", str(c))


class Sync(HelperTests, BatchTests, WorkflowTests, WorkspaceTests, unittest.TestCase):
    def connect(self, *arguments, **options):
        return self.enterContext(Belfry(*arguments, **options))

    def result(self, value):
        self.assertFalse(inspect.isawaitable(value))
        return list(value) if isinstance(value, Iterator) else value


class Async(HelperTests, BatchTests, WorkflowTests, WorkspaceTests, unittest.TestCase):
    def setUp(self):
        self.runner = self.enterContext(asyncio.Runner())
        super().setUp()

    def connect(self, *arguments, **options):
        belfry = self.result(AsyncBelfry(*arguments, **options).__aenter__())
        self.addCleanup(lambda: self.result(belfry.__aexit__()))
        return belfry

    def result(self, value):
        async def finish():
            return [item async for item in value] if isinstance(value, AsyncIterator) else await value

        return self.runner.run(finish())
