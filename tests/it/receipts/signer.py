"""Signs events as each provider documents it, and has other people's code verify and read them.

Arguments: the kind, its secret, a JSON array of bodies. Prints {"calls": [{headers, body, read}], "certificate"}.
"""
import base64, datetime, hashlib, hmac, json, sys, time

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa

kind, secret, bodies = sys.argv[1], sys.argv[2], json.loads(sys.argv[3])
now = datetime.datetime.now(datetime.timezone.utc)
certificate = None


def b64(raw):
    return base64.b64encode(raw).decode()


def anymail(view, settings, headers, body):
    """What Anymail makes of a call that it has verified."""
    import importlib
    import django.conf

    if not django.conf.settings.configured:
        django.conf.settings.configure(ANYMAIL=settings)
    from django.test import RequestFactory

    request = RequestFactory().post("/", body, content_type="application/json", headers=headers)
    view = getattr(importlib.import_module("anymail.webhooks." + kind), view + "TrackingWebhookView")()
    view.run_validators(request)
    return [str(getattr(event.event_type, "value", event.event_type)) for event in view.parse_events(request)][0]


def sendgrid(event, _):
    from sendgrid.helpers.eventwebhook import EventWebhook

    body, at = json.dumps(event) + "\r\n", str(int(time.time()))
    signature = b64(ec.derive_private_key(46, ec.SECP256R1()).sign((at + body).encode(), ec.ECDSA(hashes.SHA256())))
    assert EventWebhook(secret).verify_signature(body, signature, at)
    headers = {"X-Twilio-Email-Event-Webhook-Signature": signature, "X-Twilio-Email-Event-Webhook-Timestamp": at}
    return headers, body, anymail("SendGrid", {"SENDGRID_TRACKING_WEBHOOK_VERIFICATION_KEY": secret}, headers, body)


def postmark(event, _):
    headers, body = {"Authorization": "Basic " + b64(secret.encode())}, json.dumps(event)
    return headers, body, anymail("Postmark", {"WEBHOOK_SECRET": secret}, headers, body)


def mailgun(event, number):
    at, token = str(int(time.time()) - event.pop("age", 0)), f"{number:050x}"
    signature = hmac.new(secret.encode(), (at + token).encode(), hashlib.sha256).hexdigest()
    body = json.dumps({"signature": {"timestamp": at, "token": token, "signature": signature}, "event-data": event})
    return {}, body, anymail("Mailgun", {"MAILGUN_WEBHOOK_SIGNING_KEY": secret}, {}, body)


def signed(event, number):
    from standardwebhooks import Webhook

    at, body = now - datetime.timedelta(seconds=event.pop("age", 0)), json.dumps(event)
    signature = "v1,b2xk " + Webhook(secret).sign(f"evt_{number}", at, body)
    return {"webhook-id": f"evt_{number}", "webhook-timestamp": str(int(at.timestamp())), "webhook-signature": signature}, body, None


def ses(given, number):
    envelope = {
        "Type": "Notification",
        "MessageId": f"00000000-0000-4000-8000-{number:012}",
        "TopicArn": secret,
        "Timestamp": now.strftime("%Y-%m-%dT%H:%M:%S.000Z"),
        "SignatureVersion": "12"[number % 2],
        "SigningCertURL": "https://sns.eu-west-1.amazonaws.com/SimpleNotificationService-0123abcd.pem",
    }
    envelope |= given if "Message" in given else {"Subject": "Amazon SES Email Event Notification", "Message": json.dumps(given)}
    text = "".join(f"{name}\n{value}\n" for name, value in sorted(envelope.items()) if not name.startswith("Sign"))
    digest = hashes.SHA1() if envelope["SignatureVersion"] == "1" else hashes.SHA256()
    envelope["Signature"] = b64(key.sign(text.encode(), padding.PKCS1v15(), digest))
    return {"Content-Type": "text/plain; charset=UTF-8"}, json.dumps(envelope), None


if kind == "ses":
    key = rsa.generate_private_key(65537, 2048)
    name = x509.Name.from_rfc4514_string("CN=sns.amazonaws.com")
    made = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now + datetime.timedelta(days=1))
    certificate = made.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()

calls = [dict(zip(["headers", "body", "read"], globals()[kind](body, number))) for number, body in enumerate(bodies)]
print(json.dumps({"calls": calls, "certificate": certificate}))
