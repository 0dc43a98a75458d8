"""The verifier against the server's signatures and those of the Standard Webhooks reference library."""

import base64
import os
import unittest
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer

from belfry_client import Belfry, InvalidWebhook, Webhook, WebhookVerifier
from standardwebhooks import Webhook as Reference

URL, API_KEY = (os.environ[f"BELFRY_TEST_STANDALONE_{name}"] for name in ("URL", "API_KEY"))
KEY = base64.b64encode(bytes(range(32))).decode()
BODY = '{"å": 42}'
NOW = datetime.fromtimestamp(1000, UTC)


def signed(body=BODY):
    signature = Reference(f"whsec_{KEY}").sign("msg_1", NOW, body)
    return {"Webhook-Id": "msg_1", "Webhook-Timestamp": "1000", "Webhook-Signature": signature}


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.received = self.rfile.read(int(self.headers["content-length"])), self.headers
        self.send_response_only(204)
        self.end_headers()


class Webhooks(unittest.TestCase):
    def assert_rejected(self, reason, verifier, body, headers, now=None):
        with self.assertRaises(InvalidWebhook) as caught:
            verifier.verify(body, headers, now=now)
        self.assertEqual(caught.exception.reason, reason)

    def test_the_servers_signatures_verify(self):
        belfry = self.enterContext(Belfry(URL, API_KEY, timeout=60))
        for signing in ("hmac", "ed25519"):
            with self.subTest(signing), HTTPServer(("127.0.0.1", 0), Receiver) as receiver:
                receiver.timeout = 60
                endpoint = {"url": f"http://127.0.0.1:{receiver.server_port}/", "signing": signing}
                key = belfry.http.put(f"/v1/endpoints/{signing}", json=endpoint).json()["key"]
                to, content = {"webhook": f"endpoint:{signing}"}, {"webhook": {"å": 42}}
                belfry.send(signing, class_="receipt", to=to, channels=["webhook"], content=content)
                receiver.handle_request()
                body, headers = receiver.received

                verifier = WebhookVerifier([f"whsec_{KEY}", key], tolerance=timedelta(hours=1))
                webhook = verifier.verify(body, headers)
                self.assertEqual((webhook.id, webhook.payload), (headers["webhook-id"], {"å": 42}))
                self.assert_rejected("signature", verifier, b"{}", headers)
                headers.replace_header("webhook-signature", "v1a,AAAA v1,AAAA v1a, v1a")
                self.assert_rejected("signature", verifier, body, headers)

    def test_the_reference_librarys_signature_verifies(self):
        for body in (BODY, BODY.encode()):
            webhook = WebhookVerifier(f"whsec_{KEY}").verify(body, signed(), now=NOW)
            self.assertEqual(webhook, Webhook("msg_1", NOW, {"å": 42}))

    def test_a_changed_stale_or_malformed_webhook_is_rejected_with_its_reason(self):
        verifier, signature = WebhookVerifier(f"whsec_{KEY}"), signed()["Webhook-Signature"]
        for name, value, reason in [
            ("Webhook-Id", "msg_2", "signature"),
            ("Webhook-Id", "", "header"),
            ("Webhook-Timestamp", "1001", "signature"),
            ("Webhook-Timestamp", "1e3", "header"),
            ("Webhook-Signature", "v1,å v1, v1", "signature"),
            ("Webhook-Signature", signature.replace("v1", "v1a", 1), "signature"),
            ("Webhook-Signature", "v1,AAAA " * 16 + signature, "signature"),
        ]:
            self.assert_rejected(reason, verifier, BODY, signed() | {name: value}, NOW)
        for sign in (-1, 1):
            verifier.verify(BODY, signed(), now=NOW + sign * timedelta(seconds=300))
            self.assert_rejected("timestamp", verifier, BODY, signed(), NOW + sign * timedelta(seconds=301))
        self.assert_rejected("body", verifier, "text", signed("text"), NOW)
        self.assert_rejected("signature", WebhookVerifier(f"whpk_{KEY}"), BODY, signed(), NOW)
        self.assertRaisesRegex(TypeError, "raw request body", verifier.verify, {"å": 42}, signed())
        for keys in ([], "whsec_", "whsec_AAAA", KEY):
            self.assertRaises(ValueError, WebhookVerifier, keys)
