"""Against two real regions, which the server's `tests/it/clients` starts. Recipients named `us-…` live in the second."""

import asyncio
import json
import os
import time
import unittest
from datetime import UTC, datetime, timedelta

import httpx

from belfry_client import BatchFailed, Belfry, NoAnswer, NotFollowed, Refused, Retry
from belfry_client.generated.api.notifications import search, send
from belfry_client.generated.models import Content, NewNotification, Notification, Recipient, Search

URL, API_KEY, OTHER, OTHER_KEY = (os.environ[f"BELFRY_TEST_{name}"] for name in ("URL", "API_KEY", "OTHER_URL", "OTHER_API_KEY"))
TAKEN = {"id": "ntf_1", "state": "queued", "remembered_until": "2030-01-01T00:00:00.000Z"}


def mail(email="a@example.com", **to):
    return {"class": "receipt", "to": {"email": email, **to}, "content": {"subject": "Shipped", "text": "On its way."}}


def answer(status, body, **headers):
    return lambda: httpx.Response(status, json=body, headers={name.replace("_", "-"): it for name, it in headers.items()})


def cut():
    raise httpx.ReadError("cut")


class Client(unittest.TestCase):
    def client(self, url=URL, **more):
        return self.enterContext(Belfry(url, API_KEY, retry=Retry(base=0.001), timeout=60, **more))

    def scripted(self, *answers, **more):
        """A client whose calls are answered in turn, and the calls."""
        calls = []
        transport = httpx.MockTransport(lambda call: calls.append(call) or answers[min(len(calls), len(answers)) - 1]())
        return self.client("https://eu.example/notify/", transport=transport, async_transport=transport, **more), calls

    def test_it_sends_repeats_and_reads_back(self):
        belfry = self.client()
        first, again = (belfry.send("order-1", mail("ann+1@example.com")) for _ in range(2))
        self.assertEqual((first.replayed, again.replayed, again.id, again.home), (False, True, first.id, URL))
        with self.assertRaisesRegex(Refused, "422 key_reused"):
            belfry.send("order-1", mail("bob@example.com"))

        mailbox = belfry.mailbox("ann+1@example.com")
        got = mailbox.next(60)
        self.assertEqual((got.notification, got.message.subject), (first.id, "Shipped"))
        read = belfry.read(first.id)
        self.assertEqual(read.deliveries[0].channel, "email")
        self.assertEqual(Notification.from_dict(read.to_dict() | {"state": "of a newer server"}).state, "of a newer server")
        self.assertRaises(TimeoutError, mailbox.next, 0)
        self.assertEqual(len(mailbox.all()), 1)
        mailbox.clear()
        self.assertEqual(mailbox.all(), [])

    def test_generated_models_and_calls(self):
        belfry = self.client()
        to, content = Recipient(email="later@example.com"), Content(subject="Later", text="Not yet.")
        later = datetime.now(UTC) + timedelta(hours=1)
        notification = NewNotification(class_="receipt", to=to, content=content, send_at=later, reference="r")
        id = belfry.send("later", notification).id
        found = search.sync(client=belfry.api, body=Search(reference="r"))
        self.assertEqual([(one.id, one.state) for one in found.data], [(id, "scheduled")])
        self.assertEqual(len(belfry.cancel(id, "a test").cancelled), 1)

    def test_a_lost_answer_is_asked_for_again_under_the_same_key(self):
        calls = []

        class Lossy(httpx.HTTPTransport):
            def handle_request(self, request):
                response = super().handle_request(request)
                calls.append(response.read())
                return response if len(calls) > 1 else cut()

        self.assertTrue(self.client(transport=Lossy()).send("lost", mail("lost@example.com")).replayed)
        self.assertEqual(calls, [calls[0]] * 2)

    def test_it_follows_to_the_other_region_with_that_regions_key(self):
        belfry = self.client(homes={OTHER: OTHER_KEY})
        abroad = mail(recipient="us-1")
        accepted = belfry.send("abroad", abroad)
        self.assertEqual((accepted.home, accepted.replayed), (OTHER, False))
        self.assertEqual(belfry.at(accepted.home).read(accepted.id).recipient, "us-1")
        self.assertRaisesRegex(Refused, "not_found", belfry.read, accepted.id)

        items = [("abroad", abroad), ("here", mail(recipient="eu-1")), ("bad", mail("no address", recipient="us-2"))]
        with self.assertRaises(BatchFailed) as raised:
            belfry.send_batch(items)
        told = [one.code if isinstance(one, Refused) else (one.home, one.replayed) for one in raised.exception.results]
        self.assertEqual(told, [(OTHER, True), (URL, False), "invalid"])

        async def generated():
            again = await send.asyncio(client=belfry.api, idempotency_key="abroad", body=NewNotification.from_dict(abroad))
            await belfry.aclose()
            return again.id

        self.assertEqual(asyncio.run(generated()), accepted.id)

    def test_the_api_key_goes_only_where_it_may_and_not_for_ever(self):
        def to(home):
            return answer(421, {"code": "misdirected", "home": home}, location="https://evil.example/")

        belfry, calls = self.scripted(to("https://us.example/n"), answer(202, TAKEN))
        belfry.send("k", mail())
        self.assertEqual(calls[1].url, "https://us.example/n/v1/notifications")
        self.assertEqual([calls[1].headers[name] for name in ("host", "idempotency-key")], ["us.example", "k"])
        self.assertEqual(calls[1].content, calls[0].content)
        self.assertNotIn(API_KEY, repr(vars(belfry)))

        for home, homes, count in [
            ("http://us.example", {}, 1),
            ("http://127.0.0.1:1", {}, 1),
            ("https://user@us.example", {}, 1),
            ("https://us.example", {"https://ap.example": "key"}, 1),
            ("https://us.example", {}, 4),
        ]:
            belfry, calls = self.scripted(to(home), homes=homes)
            self.assertRaises(NotFollowed, belfry.send, "k", mail())
            self.assertEqual(len(calls), count, home)

    def test_retry_after_is_waited_for_or_handed_to_the_caller(self):
        belfry, _ = self.scripted(answer(429, {"code": "rate_limited"}, retry_after="1"), answer(202, TAKEN))
        began = time.monotonic()
        belfry.send("k", mail())
        self.assertGreaterEqual(time.monotonic() - began, 1)

        belfry, calls = self.scripted(lambda: httpx.Response(503, text="<html>", headers={"retry-after": "3600"}))
        with self.assertRaises(Refused) as caught:
            belfry.send("k", mail())
        self.assertEqual((caught.exception.code, caught.exception.retry_after, len(calls)), ("", 3600, 1))

    def test_only_what_is_safe_is_tried_again_and_only_so_often(self):
        belfry, calls = self.scripted(cut)
        self.assertRaises(NoAnswer, belfry.send, "k", mail())
        self.assertEqual(len(calls), 6)
        self.assertRaises(NoAnswer, belfry.http.post, "/v1/keys", json={"name": "shop"})
        self.assertRaises(ValueError, belfry.send, "a key", mail())
        self.assertRaises(ValueError, belfry.http.get, "https://evil.example/")
        self.assertEqual(len(calls), 7)

    def test_a_list_is_followed_past_empty_pages(self):
        belfry, calls = self.scripted(answer(200, {"data": [], "next_cursor": "c1"}), answer(200, {"data": [{"id": "a"}]}))
        self.assertEqual(list(belfry.paginate("/v1/suppressions", {"limit": 1})), [{"id": "a"}])
        self.assertEqual(dict(calls[1].url.params), {"limit": "1", "cursor": "c1"})

        belfry, calls = self.scripted(answer(200, {"data": [], "next_cursor": "c1"}), answer(200, {"data": []}))
        self.assertEqual(list(belfry.search({"class": "receipt"})), [])
        self.assertEqual(json.loads(calls[1].content), {"class": "receipt", "cursor": "c1"})

    def test_of_a_batch_only_what_the_store_could_not_take_is_sent_again(self):
        a, b = ({"key": key, "status": 202, "replayed": False, "notification": TAKEN | {"id": key}} for key in "ab")
        away = {"key": "b", "status": 503, "replayed": False, "problem": {"code": "store_unavailable"}}
        belfry, calls = self.scripted(answer(200, {"data": [a, away]}), answer(200, {"data": [b]}))
        self.assertEqual([one.id for one in belfry.send_batch((key, mail()) for key in "ab")], ["a", "b"])
        self.assertEqual([item["key"] for item in json.loads(calls[1].content)["items"]], ["b"])

    def test_it_subscribes_triggers_a_workflow_reads_its_run_and_cancels_it(self):
        belfry = self.client()
        self.assertEqual((belfry.subscribe("buyers", ["ann", "bob", "cat"]), belfry.unsubscribe("buyers", ["cat"])), (3, 1))
        self.assertEqual([(topic.name, topic.subscribers) for topic in belfry.topics()], [("buyers", 2)])
        self.assertEqual([subscriber.recipient for subscriber in belfry.subscribers("buyers")], ["ann", "bob"])

        trigger = {"to": {"topics": ["buyers"]}, "actor": "bob", "data": {"order": 42}, "cancel_key": "42"}
        first, again = (belfry.trigger("reminder", "order-42", trigger) for _ in range(2))
        self.assertEqual((first.replayed, again.replayed, again.id, again.home), (False, True, first.id, URL))
        deadline = time.monotonic() + 60
        while "waiting" not in belfry.read_trigger(first.id).runs:
            self.assertLess(time.monotonic(), deadline, "the run did not start")
        self.assertEqual(belfry.cancel_workflow("reminder", "42", ["ann"]).runs_cancelled, 1)
        runs = [belfry.read_run(run.id) for run in belfry.runs(first.id)]
        self.assertEqual([(run.recipient, run.state) for run in runs], [("ann", "cancelled")])

        notification = {"class": "receipt", "content": {"subject": "News", "text": "Hello"}, "exclude": ["ann", "bob"]}
        self.assertEqual(belfry.notify_topic("buyers", "news", notification).workflow, "@topic")

    def test_subscribing_is_retried(self):
        belfry, calls = self.scripted(answer(503, {"code": "store_unavailable"}), answer(200, {"added": 1, "removed": 0}))
        self.assertEqual((belfry.subscribe("t", ["ann"]), len(calls)), (1, 2))
