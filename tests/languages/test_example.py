"""Runs examples/go or examples/java against a real Belfry, through a proxy that injects faults.

BELFRY_PROGRAM=PATH EXAMPLE_LANGUAGE=go|java python3 test_example.py COMMAND…
"""

import base64
import http.client
import json
import os
import queue
import re
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
GUIDE = (ROOT / "docs/go-and-java.md").read_text("utf-8")
BELFRY = os.environ["BELFRY_PROGRAM"]
LANGUAGE = os.environ["EXAMPLE_LANGUAGE"]
EXAMPLE = sys.argv[1:]
TIMEOUT = 60

# Faults that happen after the request has been forwarded. Any other fault is a Reply, which is sent instead.
LOSE, TRUNCATE, STALL = "lose", "truncate", "stall"


@dataclass
class Reply:
    status: int
    headers: dict[str, str]
    body: bytes = b"<h1>An error page</h1>"


@dataclass
class Exchange:
    time: float
    headers: dict[str, str]
    body: bytes
    status: int


def guide_blocks(language):
    return re.findall(rf"^```{language}\n(.*?)^```", GUIDE, re.MULTILINE | re.DOTALL)


def request(address, method, path, headers, body):
    connection = http.client.HTTPConnection(address, timeout=TIMEOUT)
    try:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        kept = {name: value for name, value in response.getheaders() if name.lower() in ("content-type", "retry-after")}
        return Reply(response.status, kept, response.read())
    finally:
        connection.close()


def problem(status, code, retry_after):
    return Reply(status, {"Retry-After": str(retry_after)}, json.dumps({"code": code}).encode())


class Proxy(ThreadingHTTPServer):
    """Forwards requests to `upstream`, applies one of `faults` to each while they last, and records them."""

    def __init__(self, upstream):
        super().__init__(("127.0.0.1", 0), ProxyHandler)
        self.upstream = upstream
        self.address = f"127.0.0.1:{self.server_port}"
        self.faults = []
        self.exchanges = queue.Queue()


class ProxyHandler(BaseHTTPRequestHandler):
    def do_POST(self):
        arrived = time.monotonic()
        headers = {name.lower(): value for name, value in self.headers.items()}
        body = self.rfile.read(int(headers.pop("content-length", 0)))
        reply = fault = self.server.faults.pop(0) if self.server.faults else None
        if not isinstance(fault, Reply):
            reply = request(self.server.upstream, self.command, self.path, headers, body)
        self.server.exchanges.put(Exchange(arrived, headers, body, reply.status))
        if fault == LOSE:
            return
        self.send_response(reply.status)
        for name, value in {**reply.headers, "Content-Length": len(reply.body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(reply.body[:5] if fault in (TRUNCATE, STALL) else reply.body)
        if fault == STALL:
            self.rfile.read()  # Returns when the client gives up.

    def log_message(self, *_):
        pass


class GuideTest(unittest.TestCase):
    def test_each_snippet_is_in_the_example(self):
        def unindent(code):
            return "\n".join(line.strip() for line in code.splitlines())

        files = (ROOT / "examples" / LANGUAGE).rglob(f"*.{LANGUAGE}")
        source = unindent("".join(file.read_text("utf-8") for file in files))
        excerpts = [excerpt for block in guide_blocks(LANGUAGE) for excerpt in block.strip().split("\n\n")]
        self.assertGreaterEqual(len(excerpts), 4)
        for excerpt in excerpts:
            self.assertTrue(unindent(excerpt) in source, f"not in examples/{LANGUAGE}:\n{excerpt}")


class ServerTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, command, env):
        """Starts a process for the length of the test, and returns a function that waits for its next line."""
        process = subprocess.Popen(command, env=env, cwd=self.folder, stdout=subprocess.PIPE, text=True)
        lines = queue.Queue()

        def read_lines():
            with process.stdout:
                for line in process.stdout:
                    lines.put(line.strip())
            lines.put("the process has ended")

        threading.Thread(target=read_lines, daemon=True).start()
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return lambda: lines.get(timeout=TIMEOUT)

    def start_proxy(self, upstream):
        proxy = self.enterContext(Proxy(upstream))
        threading.Thread(target=proxy.serve_forever, args=[0.02], daemon=True).start()
        self.addCleanup(proxy.shutdown)
        return proxy

    def start_belfry(self, *options):
        # The caller's settings must not give the server a real provider.
        command = [BELFRY, "serve", "--ephemeral", "--port", "0", "--output", "json", *options]
        started = json.loads(self.start(command, {"BELFRY__LOG__LEVEL": "error"})())
        self.address, self.api_key = started["address"], started["api_key"]
        self.proxy = self.start_proxy(self.address)
        self.api("PUT", "/v1/recipients/ann", {"email": "ann@example.com"})
        workflow = {"class": "transactional", "steps": [{"name": "mail", "send": {"template": "comment"}}]}
        self.api("PUT", "/v1/workflows/comment", workflow)

    def api(self, method, path, body=None):
        headers = {"Authorization": f"Bearer {self.api_key}", "Content-Type": "application/json"}
        reply = request(self.address, method, path, headers, body and json.dumps(body))
        self.assertLess(reply.status, 300, reply.body)
        return json.loads(reply.body or "null")

    def run_example(self, *arguments, faults=(), fails_with=None):
        """Returns the example's output, and leaves its requests in `self.attempts`."""
        self.proxy.faults = list(faults)
        env = {**os.environ, "BELFRY_SERVER": f"http://{self.proxy.address}", "BELFRY_API_KEY": self.api_key}
        result = subprocess.run([*EXAMPLE, *arguments], env=env, capture_output=True, text=True, timeout=TIMEOUT)
        self.assertEqual(result.returncode, 1 if fails_with else 0, result.stderr)
        if fails_with:
            self.assertRegex(result.stderr, fails_with)
        self.attempts = [self.proxy.exchanges.get() for _ in range(self.proxy.exchanges.qsize())]
        return result.stdout.strip()

    def assert_identical_attempts(self, count):
        self.assertEqual(len(self.attempts), count)
        self.assertEqual(len({(attempt.headers["idempotency-key"], attempt.body) for attempt in self.attempts}), 1)


class ClientTest(ServerTest):
    def setUp(self):
        super().setUp()
        self.start_belfry()

    def only_email(self):
        [email] = self.api("GET", "/v1/outbox?to=ann%40example.com&wait=30")["messages"]
        return email

    def test_one_email_is_sent_despite_a_lost_response_and_a_503(self):
        sent = self.run_example("send", "42", faults=[LOSE, problem(503, "store_unavailable", 2), TRUNCATE])
        self.assert_identical_attempts(4)
        self.assertEqual(self.attempts[0].headers["idempotency-key"], "order-42/shipped")
        self.assertGreaterEqual(self.attempts[2].time - self.attempts[1].time, 2)
        email = self.only_email()
        self.assertEqual(email["notification"], sent)
        self.assertIn("42", email["message"]["subject"])

    def test_an_attempt_times_out_in_the_middle_of_a_response(self):
        self.run_example("send", "42", faults=[STALL])
        self.assert_identical_attempts(2)

    def test_each_temporary_status_is_retried_until_the_sixth_attempt(self):
        faults = [Reply(status, {}) for status in (408, 429, 500, 502, 504, 503)]
        self.run_example("send", "42", faults=faults, fails_with="belfry: 503")
        self.assert_identical_attempts(6)

    def test_a_refusal_is_not_retried_and_names_the_field(self):
        self.run_example("check-code", "1" * 65, fails_with=r"belfry: 422 invalid: .*\n/code: ")
        self.assert_identical_attempts(1)

    def test_limits_on_codes_long_waits_and_redirects_end_the_call(self):
        for fault, message in [
            (problem(429, "too_many_codes", 1), "429 too_many_codes"),
            (problem(429, "codes_locked", 1), "429 codes_locked"),
            (problem(429, "rate_limited", 61), "429 rate_limited"),
            (Reply(307, {"Location": "/v1/codes"}), "307"),
        ]:
            with self.subTest(message):
                self.run_example("send-code", "1", faults=[fault], fails_with=f"belfry: {message}")
                self.assert_identical_attempts(1)

    def test_a_workflow_runs_once(self):
        trigger = self.run_example("trigger", "7", faults=[LOSE])
        self.assert_identical_attempts(2)
        self.assertIn("Budget", self.only_email()["message"]["subject"])
        self.assertEqual(len(self.api("GET", f"/v1/triggers/{trigger}/runs")["data"]), 1)

    def test_only_the_right_code_is_valid_and_only_once(self):
        self.run_example("send-code", "1")
        code = re.search(r"\d{6}", self.only_email()["message"]["subject"])[0]
        self.assertEqual(self.run_example("check-code", f"{(int(code) + 1) % 10**6:06}"), "valid: false")
        # The lost attempt uses the code up, so the retry is valid only if it has the same key.
        self.assertEqual(self.run_example("check-code", code, faults=[LOSE]), "valid: true")
        self.assert_identical_attempts(2)
        self.assertEqual(self.run_example("check-code", code), "valid: false")

    def test_a_suppressed_address_is_reported(self):
        env = {"BELFRY_SERVER": f"http://{self.address}", "BELFRY_API_KEY": self.api_key}
        command = [BELFRY, "suppressions", "add", "ann@example.com", "--kind", "manual"]
        subprocess.run(command, env=env, cwd=self.folder, check=True, stdout=subprocess.DEVNULL)
        self.run_example("send-code", "1", fails_with="cannot receive codes")


class WebhookTest(ServerTest):
    def start_sink(self, more_config=""):
        """Connects the guide's sink to the example, through a proxy that records the events."""
        key = "whsec_" + base64.b64encode(os.urandom(32)).decode()
        (self.folder / "event-key").write_text(key + "\n")
        self.next_line = self.start([*EXAMPLE, "listen", "0"], {**os.environ, "BELFRY_EVENT_KEY": key})
        self.sink = self.start_proxy(self.next_line().removeprefix("listening on "))
        [config] = guide_blocks("toml")
        self.assertIn("127.0.0.1:8080", config)
        (self.folder / "belfry.toml").write_text(config.replace("127.0.0.1:8080", self.sink.address) + more_config)
        self.start_belfry("--config", "belfry.toml")

    def post(self, headers, body):
        return request(self.sink.upstream, "POST", "/belfry-events", headers, body).status

    def test_a_signed_event_is_accepted_and_a_tampered_one_is_refused(self):
        self.start_sink()
        sent = self.run_example("send", "42")
        events = [self.sink.exchanges.get(timeout=TIMEOUT) for _ in range(2)]
        self.assertEqual([event.status for event in events], [204, 204])
        ids = {body["data"]["state"]: body["id"] for body in (json.loads(event.body) for event in events)}
        expected = [f"{ids[state]} {sent} {state}" for state in ("queued", "accepted")]
        self.assertCountEqual([self.next_line(), self.next_line()], expected)

        headers, body = events[0].headers, events[0].body
        self.assertEqual(self.post(headers, body.replace(sent.encode(), b"ntf_forged")), 401)
        self.assertEqual(self.post(headers, body + b" "), 401)
        self.assertEqual(self.post({}, body), 401)
        self.assertEqual(self.post(headers, body.ljust(2**20 + 1)), 413)
        # The next line is that of this repeat, so no refused request reached the application.
        self.assertEqual(self.post(events[1].headers, events[1].body), 204)
        self.assertTrue(self.next_line().startswith(json.loads(events[1].body)["id"] + " "))

    def test_an_event_of_another_type_gets_a_2xx(self):
        self.start_sink('events = ["run"]\n')
        self.run_example("trigger", "7")
        event = self.sink.exchanges.get(timeout=TIMEOUT)
        self.assertEqual((json.loads(event.body)["type"], event.status), ("belfry.run.ended", 204))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
