"""One call: sent, sent again, sent on to its region. Every generated call goes through here."""

import asyncio
import ipaddress
import random
import re
import time
from collections.abc import Mapping
from dataclasses import dataclass
from uuid import uuid4

import httpx

from ._warnings import log_warnings
from .errors import NoAnswer, NotFollowed, Refused

MOST_HOPS = 3
# POSTs that are retried even if the caller gives no key.
REPEATABLE = re.compile(r"/v1/(notifications/(batch|search|[^/]+/cancel)|workflows/[^/]+/(cancel|play)|promotions(/preview)?|topics/[^/]+/subscribers|recipients(/[^/]+/token)?|preferences/[^/]+/(link|resubscribe)|test/reset|withdrawals|inbox/[^/]+/(delete|snooze|complete))")


@dataclass(frozen=True)
class Retry:
    """Waits, in seconds, double from `base` to `cap` less up to half as jitter, and are added to any Retry-After."""

    #: The first counts. Going to another region does not.
    attempts: int = 6
    base: float = 0.5
    cap: float = 10
    #: A longer Retry-After is not cut short: the call ends, and its error says how long to wait.
    longest_wait: float = 60

    def wait(self, failures: int, refused: Refused | None, repeatable: bool) -> float | None:
        """How long to wait after `failures` attempts, the last refused or without an answer; None to give up."""
        if refused is None:
            passes = repeatable
        elif refused.status == 429:
            # Nothing was done. Limits on login codes are a person's to wait for: a late code helps nobody.
            passes = refused.code in ("rate_limited", "")
        else:
            passes = repeatable and refused.status in (408, 500, 502, 503, 504)
        asked = (refused and refused.retry_after) or 0
        if not passes or failures >= self.attempts or asked > self.longest_wait:
            return None
        return asked + random.uniform(0.5, 1) * min(self.cap, self.base * 2.0 ** min(failures - 1, 32))


class Homes:
    """Where an API key may be sent."""

    def __init__(self, url: str, api_key: str, listed: Mapping[str, str]):
        self._keys: dict[str, str] = {}
        self._listed = bool(listed)
        for address, key in [(url, api_key), *listed.items()]:
            home = _base(address)
            if home is None:
                raise ValueError("the server URL must be http(s)://host[:port][/path], without a user, a query or a fragment")
            if not key or not re.fullmatch(r"[!-~]+", key.strip()):
                raise ValueError("the API key must be non-empty and contain only visible ASCII characters")
            self._keys[home] = key.strip()
        self.first = next(iter(self._keys))

    def key(self, home: str) -> str:
        return self._keys.get(home, self._keys[self.first])

    def follow(self, home: str, hops: int = 0) -> str:
        """Where a call goes that has been sent on `hops` times before.

        The server that named `home` was shown the key a moment ago; what is left to guard against is a slip in its
        configuration that would send the key in the clear.
        """
        found = _base(home)
        if found is None:
            raise NotFollowed("another region", "whose URL is invalid")
        if found not in self._keys:
            if self._listed:
                raise NotFollowed(found, "which is not one of the client's configured regions")
            if not found.startswith("https:") and not (_is_loopback(found) and _is_loopback(self.first)):
                raise NotFollowed(found, "which is not https; add it to `homes` to send the API key there")
        if hops >= MOST_HOPS:
            raise NotFollowed(found, "but there were too many redirects between regions")
        return found


class Course:
    """The attempts of one call. It decides, and neither sends nor sleeps."""

    def __init__(self, homes: Homes, retry: Retry, home: str, asked: httpx.Request):
        if not str(asked.url).startswith(home + "/"):
            raise ValueError("a request must not set its own base URL; use at()")
        self.homes, self.retry, self.home, self.asked = homes, retry, home, asked
        self.path = str(asked.url).removeprefix(home)
        keyed = "idempotency-key" in asked.headers
        self.repeatable = asked.method != "POST" or keyed or bool(REPEATABLE.fullmatch(self.path.partition("?")[0]))
        needs_key = self.repeatable and not keyed and asked.method not in ("GET", "HEAD")
        # The prefix lets the server forget the key after an hour.
        self.key = f"belfry-retry-{uuid4()}" if needs_key else None
        self.hops = self.failures = 0

    def request(self) -> httpx.Request:
        headers = self.asked.headers.copy()
        for name in ("host", "content-length", "transfer-encoding", "cookie"):
            headers.pop(name, None)
        headers["authorization"] = f"Bearer {self.homes.key(self.home)}"
        if self.key:
            headers["idempotency-key"] = self.key
        asked, url = self.asked, self.home + self.path
        return httpx.Request(asked.method, url, headers=headers, content=asked.content, extensions=asked.extensions)

    def answered(self, response: httpx.Response) -> float | None:
        """How long to wait for the next attempt; None where this answer is the last."""
        response.extensions["belfry_home"] = self.home
        if response.is_success:
            return None
        refused = Refused.of(response)
        if refused.elsewhere is not None:
            self.home = self.homes.follow(refused.elsewhere, self.hops)
            self.hops += 1
            return 0
        self.failures += 1
        return self.retry.wait(self.failures, refused, self.repeatable)

    def unanswered(self, cause: httpx.RequestError) -> float:
        self.failures += 1
        wait = self.retry.wait(self.failures, None, self.repeatable or isinstance(cause, httpx.ConnectError))
        if wait is None:
            raise NoAnswer from cause
        return wait


@dataclass
class Transport(httpx.BaseTransport):
    inner: httpx.BaseTransport
    homes: Homes
    retry: Retry
    home: str

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        request.read()
        course = Course(self.homes, self.retry, self.home, request)
        while True:
            try:
                response = self.inner.handle_request(course.request())
                log_warnings(response.headers)
                # Read here, so that an answer that is cut half way is tried again like one that never came.
                if not _is_stream(response):
                    response.read()
            except httpx.RequestError as cause:
                time.sleep(course.unanswered(cause))
                continue
            if (wait := course.answered(response)) is None:
                return response
            time.sleep(wait)


@dataclass
class AsyncTransport(httpx.AsyncBaseTransport):
    inner: httpx.AsyncBaseTransport
    homes: Homes
    retry: Retry
    home: str

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        await request.aread()
        course = Course(self.homes, self.retry, self.home, request)
        while True:
            try:
                response = await self.inner.handle_async_request(course.request())
                log_warnings(response.headers)
                if not _is_stream(response):
                    await response.aread()
            except httpx.RequestError as cause:
                await asyncio.sleep(course.unanswered(cause))
                continue
            if (wait := course.answered(response)) is None:
                return response
            await asyncio.sleep(wait)


def _is_stream(response: httpx.Response) -> bool:
    return response.is_success and response.headers.get("content-type", "").startswith("text/event-stream")


def _base(text: str) -> str | None:
    try:
        url = httpx.URL(text)
    except httpx.InvalidURL:
        return None
    bare = not url.userinfo and "?" not in text and "#" not in text
    return str(url).rstrip("/") if bare and url.host and url.scheme in ("http", "https") else None


def _is_loopback(home: str) -> bool:
    host = httpx.URL(home).host
    try:
        return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False
