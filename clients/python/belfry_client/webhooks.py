"""Verifies Standard Webhooks 1.0 signatures: HMAC-SHA256 (`v1`) and Ed25519 (`v1a`)."""

import base64
import hmac
import json
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, Literal, Protocol

from .errors import BelfryError

# Each signature costs a pass over the body, and anyone can send a long list.
_MAX_SIGNATURES = 16

#: Takes a signature and the signed content.
_Check = Callable[[bytes, bytes], bool]


class Headers(Protocol):
    """A dictionary, or the request headers of Django, Flask, Starlette or `http.server`."""

    def items(self) -> Iterable[tuple[str, str]]: ...


@dataclass(frozen=True)
class Webhook:
    #: The same on every attempt. Use it to drop duplicates.
    id: str
    #: When this attempt was signed.
    timestamp: datetime
    #: The parsed body.
    payload: Any


class InvalidWebhook(BelfryError):
    """The request cannot be trusted. Respond with 400 and do not process it."""

    def __init__(self, reason: Literal["header", "timestamp", "signature", "body"], message: str) -> None:
        super().__init__(reason, message)
        self.reason = reason

    def __str__(self) -> str:
        return str(self.args[1])


class WebhookVerifier:
    """Takes an endpoint's secret (`whsec_…`) or public key (`whpk_…`), or several during a rotation.

    `tolerance` is how far a timestamp may differ from the current time.
    """

    def __init__(self, keys: str | Iterable[str], *, tolerance: timedelta = timedelta(minutes=5)) -> None:
        self._keys = [_parse_key(key) for key in ([keys] if isinstance(keys, str) else keys)]
        self._tolerance = tolerance.total_seconds()
        if not self._keys:
            raise ValueError("at least one webhook key is required")
        if self._tolerance < 0:
            raise ValueError("tolerance must be zero or more")

    def verify(self, body: bytes | str, headers: Headers, *, now: datetime | None = None) -> Webhook:
        """Returns the webhook, or raises `InvalidWebhook`. `body` must be exactly as received."""
        if not isinstance(body, bytes | bytearray | str):
            raise TypeError("body must be the raw request body, as bytes or a string, not parsed JSON")
        by_name = {name.lower(): value for name, value in headers.items()}
        id = _header(by_name, "webhook-id", r"[ -~]+")
        seconds = _header(by_name, "webhook-timestamp", r"[0-9]{1,11}")
        signatures = _header(by_name, "webhook-signature", r".+")
        if abs((now or datetime.now(UTC)).timestamp() - int(seconds)) > self._tolerance:
            message = "webhook-timestamp is outside the tolerance; this indicates a replay or clock skew"
            raise InvalidWebhook("timestamp", message)

        content = f"{id}.{seconds}.".encode() + (body.encode() if isinstance(body, str) else body)
        entries = (entry.partition(",") for entry in signatures.split(" ")[:_MAX_SIGNATURES])
        # The key determines the algorithm, never the message: a public key must not be usable as an HMAC secret.
        if not any(
            version == key_version and is_valid(_from_base64(signature), content)
            for version, _, signature in entries
            for key_version, is_valid in self._keys
        ):
            raise InvalidWebhook("signature", "no signature matches any of the keys")
        try:
            return Webhook(id, datetime.fromtimestamp(int(seconds), UTC), json.loads(body))
        except ValueError:
            raise InvalidWebhook("body", "the body is not JSON") from None


def _header(headers: dict[str, str], name: str, pattern: str) -> str:
    if not re.fullmatch(pattern, headers.get(name, "")):
        raise InvalidWebhook("header", f"the header {name} is missing or invalid")
    return headers[name]


def _parse_key(text: str) -> tuple[str, _Check]:
    kind, _, encoded = text.strip().partition("_")
    key = _from_base64(encoded)
    if kind == "whsec" and 24 <= len(key) <= 64:
        return "v1", lambda signature, content: hmac.compare_digest(signature, hmac.digest(key, content, "sha256"))
    if kind == "whpk" and len(key) == 32:
        return "v1a", _ed25519_check(key)
    raise ValueError(
        "a webhook key must be whsec_ followed by 24 to 64 bytes in base64, or whpk_ followed by 32 bytes in base64"
    )


def _ed25519_check(key: bytes) -> _Check:
    try:
        from cryptography.exceptions import InvalidSignature
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
    except ImportError as cause:
        raise ImportError("a whpk_ key needs the cryptography package: install belfry-client[ed25519]") from cause
    public_key = Ed25519PublicKey.from_public_bytes(key)

    def is_valid(signature: bytes, content: bytes) -> bool:
        try:
            public_key.verify(signature, content)
        except InvalidSignature:
            return False
        return True

    return is_valid


def _from_base64(text: str) -> bytes:
    """Returns no bytes if `text` is not base64."""
    try:
        return base64.b64decode(text, validate=True)
    except ValueError:
        return b""
