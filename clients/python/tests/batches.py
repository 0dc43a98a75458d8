"""How `send_batch` splits its items. `test_helpers` runs these on both clients."""

import json

import httpx
from belfry_client import BatchFailed, Refused, attachment

MIB = 1024 * 1024


def accepted(key):
    return {"id": key, "state": "queued", "remembered_until": "2030-01-01T00:00:00.000Z"}


class BatchTests:
    def failed_batch(self, belfry, items, message=""):
        with self.assertRaises(BatchFailed) as raised:
            self.result(belfry.send_batch(items))
        self.assertIn(message, str(raised.exception))
        return raised.exception.results

    def limited_to(self, batch_bytes):
        """Returns a client of a mock with the server's limits, and the keys of each request that it accepted."""
        requests = []

        def respond(request):
            is_batch = request.url.path.endswith("/batch")
            if len(request.content) > (batch_bytes if is_batch else 15 * MIB):
                return httpx.Response(413, text="Too large")
            body = json.loads(request.content)
            if not is_batch:
                self.assertNotIn("key", body)
                requests.append(request.headers["idempotency-key"])
                return httpx.Response(202, json=accepted(requests[-1]))
            requests.append([item["key"] for item in body["items"]])
            results = [{"key": key, "replayed": False, "notification": accepted(key)} for key in requests[-1]]
            return httpx.Response(200, json={"data": results})

        return self.connect("https://eu.example", "key", transport=httpx.MockTransport(respond)), requests

    def test_a_batch_is_split_by_count_and_by_size(self):
        pdf = {"content": {"attachments": [attachment("invoice.pdf", "application/pdf", bytes(60_000))]}}
        for count, intent, sizes in [(2001, {}, [1000, 1000, 1]), (110, pdf, [104, 6]), (0, {}, [])]:
            belfry, requests = self.limited_to(8 * MIB)
            keys = [f"item-{number}" for number in range(count)]
            results = self.result(belfry.send_batch((key, intent) for key in keys))
            self.assertEqual([result.id for result in results], keys)
            self.assertEqual([len(request) for request in requests], sizes)

    def test_an_item_too_large_for_a_batch_is_sent_alone(self):
        belfry, requests = self.limited_to(8 * MIB)
        items = [("a", {}), ("large", {"data": "x" * 8 * MIB}), ("b", {}), ("c", {})]
        self.assertEqual([result.id for result in self.result(belfry.send_batch(items))], ["a", "large", "b", "c"])
        self.assertEqual(requests, [["a"], "large", ["b", "c"]])

    def test_a_batch_that_a_proxy_refuses_is_halved_and_a_failure_is_raised_with_all_results(self):
        belfry, requests = self.limited_to(1000)
        items = [(key, {"data": "x" * (2000 if key == "c" else 400)}) for key in "abcde"]
        results = self.failed_batch(belfry, items, "1 of 5 notifications in a batch failed; the first: status 413")
        outcomes = [result.status if isinstance(result, Refused) else result.id for result in results]
        self.assertEqual(outcomes, ["a", "b", 413, "d", "e"])
        self.assertEqual(requests, [["a", "b"], ["d", "e"]])
