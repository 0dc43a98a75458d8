"""Changes planted in the real document: scripts/check/api-diff finds those that break callers, and no others."""

import json
import runpy
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SCRIPT = runpy.run_path(str(ROOT / "scripts/check/api-diff"))
DOCUMENT = json.loads((ROOT / "docs/openapi.json").read_text(encoding="utf-8"))
# Three calls are enough to plant in, and quick.
DOCUMENT["paths"] = {path: DOCUMENT["paths"][path] for path in ("/v1/notifications", "/v1/outbox", "/livez")}
BASELINE = json.loads(SCRIPT["baseline_of"](DOCUMENT))

GONE = object()
SEND, LIST, S = "paths /v1/notifications post", "paths /v1/notifications get", "components schemas"
QUERY = {"name": "new", "in": "query", "schema": {"type": "string"}}

# Where, what is put there (`+` appends), and what has to be said of it.
BREAKING = [
    ("paths /v1/outbox", GONE, "GET /v1/outbox: was removed"),
    (f"{SEND} operationId", "post", "a different operationId"),
    (f"{SEND} security", [{"other": []}], "different credentials"),
    (f"{SEND} responses 202", GONE, "202: was removed"),
    (f"{SEND} responses 202 headers Location", GONE, "header Location: was removed"),
    (f"{SEND} requestBody content application/json", GONE, "request application/json: was removed"),
    (f"{SEND} parameters 0 schema maxLength", 64, "header idempotency-key: maxLength"),
    (f"{LIST} parameters +", QUERY | {"required": True}, "query new: is now required"),
    (f"{LIST} parameters 0", GONE, "was removed"),
    (f"{S} NewNotification properties unique", GONE, "request /unique: was removed"),
    (f"{S} NewNotification required +", "scope", "request /scope: is now required"),
    (f"{S} NewNotification properties version type", "string", "/version: is no longer integer"),
    (f"{S} NewNotification properties scope pattern", "^a", "/scope: pattern"),
    (f"{S} NewNotification properties scope minLength", 2, "/scope: minLength"),
    (f"{S} NewNotification properties scope not", {"const": "a"}, "/scope: not"),
    (f"{S} NewNotification properties class enum", ["code"], "/class: enum"),
    (f"{S} NewNotification properties metadata additionalProperties", False, "/metadata: rejects fields"),
    (f"{S} NewNotification properties send_at oneOf 0", GONE, "/send_at: is no longer string"),
    (f"{S} NewNotification properties send_at allOf", [{"type": "object"}], "/send_at: is no longer string"),
    (f"{S} ChannelAsked enum 0", GONE, "/channels/*: enum"),
    (f"{S} Push properties title", GONE, "/content/push/title: was removed"),
    (f"{S} Delivery properties due_at", GONE, "/deliveries/*/due_at: was removed"),
    (f"{S} Delivery required", ["id"], "/reason: may now be absent"),
    (f"{S} Delivery properties reason type", ["string", "null"], "/reason: may now be null"),
    (f"{S} Delivery properties attempts type", "number", "/attempts: may now be number"),
    (f"{S} Delivery properties attempts format", "int64", "/attempts: format"),
    (f"{S} Email properties subject", GONE, "/message/"),
    (f"{S} State enum 0", GONE, "lost a value"),
    (f"{S} Problem properties code", GONE, "422 /code: was removed"),
    (f"{S} Alive", GONE, "schema Alive: was removed"),
]
GROWING = [
    ("paths /livez", GONE),
    ("paths /v1/new", DOCUMENT["paths"]["/v1/outbox"]),
    (f"{SEND} description", "Other words."),
    (f"{SEND} responses 418", {"description": "New."}),
    (f"{SEND} responses 408", GONE),
    (f"{LIST} parameters +", QUERY),
    (f"{S} NewNotification properties new", {"type": "string"}),
    (f"{S} NewNotification required", []),
    (f"{S} NewNotification properties scope maxLength", 9999),
    (f"{S} NewNotification properties scope pattern", GONE),
    (f"{S} NewNotification properties version type", ["number", "null"]),
    (f"{S} Delivery properties new", {"type": "string"}),
    (f"{S} Delivery required +", "due_at"),
    (f"{S} State enum +", "new"),
    (f"{S} Message oneOf +", {"type": "object", "properties": {"kind": {"type": "string", "enum": ["fax"]}}}),
]


def planted(where, what):
    part = document = json.loads(json.dumps(DOCUMENT))
    *way, last = (int(step) if len(step) == 1 and step.isdigit() else step for step in where.split())
    for step in way:
        part = part[step]
    if what is GONE:
        del part[last]
    elif last == "+":
        part.append(what)
    else:
        part[last] = what
    return document


class Planted(unittest.TestCase):
    def test_what_breaks_is_found(self):
        for where, what, said in BREAKING:
            with self.subTest(where):
                self.assertIn(said, "\n".join(SCRIPT["Diff"](BASELINE, planted(where, what)).findings()))

    def test_what_grows_is_not(self):
        for where, what in GROWING:
            with self.subTest(where):
                self.assertEqual(list(SCRIPT["Diff"](BASELINE, planted(where, what)).findings()), [])

    def test_a_finding_fails_the_command(self):
        with tempfile.NamedTemporaryFile("w") as file:
            json.dump(planted("paths /v1/outbox", GONE), file)
            file.flush()
            done = subprocess.run([ROOT / "scripts/check/api-diff", ROOT / "tests/api/baseline.json", file.name], capture_output=True)
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"GET /v1/outbox: was removed", done.stderr)


if __name__ == "__main__":
    unittest.main()
