import copy
import math
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Self

import httpx

from ._sync_methods import SyncMethods
from .errors import NoAnswer, Refused
from .generated import AuthenticatedClient
from .generated.models import OutboxMessage
from .transport import AsyncTransport, Homes, Retry, Transport


class Belfry(SyncMethods):
    """
    `homes`: the API key for each other region, by its address. Once one is named, the client goes to no region that is
    not. Without any it goes wherever the server says that is https, with `api_key`.
    `timeout`: seconds for each wait of one attempt.
    `transport`, `async_transport`: httpx's, for a proxy or roots of your own.
    """

    #: For the functions of `belfry_client.generated.api`, `sync` and `asyncio` alike.
    api: AuthenticatedClient
    #: The same without types. Both have the retries and the way to other regions.
    http: httpx.Client

    def __init__(
        self,
        url: str,
        api_key: str,
        *,
        homes: Mapping[str, str] | None = None,
        retry: Retry = Retry(),
        timeout: float = 30,
        transport: httpx.BaseTransport | None = None,
        async_transport: httpx.AsyncBaseTransport | None = None,
    ):
        self._homes = Homes(url, api_key, homes or {})
        self._retry, self._timeout = retry, timeout
        self._inner = transport or httpx.HTTPTransport()
        self._async_inner = async_transport or httpx.AsyncHTTPTransport()
        self._begin_at(self._homes.first)

    def _begin_at(self, home: str) -> None:
        self._home = home
        way = (self._homes, self._retry, home)
        self.http = httpx.Client(base_url=home, timeout=self._timeout, transport=Transport(self._inner, *way))
        other = httpx.AsyncClient(base_url=home, timeout=self._timeout, transport=AsyncTransport(self._async_inner, *way))
        # No token: the transport gives each region its own.
        api = AuthenticatedClient(home, token="", raise_on_unexpected_status=True)
        self.api = api.set_httpx_client(self.http).set_async_httpx_client(other)

    def at(self, home: str) -> Self:
        """The same client, with the same connections, beginning where `Accepted.home` says that a notification is."""
        other = copy.copy(self)
        other._begin_at(self._homes.follow(home))
        return other

    def close(self) -> None:
        self._inner.close()

    async def aclose(self) -> None:
        self.close()
        await self._async_inner.aclose()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def mailbox(self, to: str) -> "Mailbox":
        """For your own tests: what would have been sent to one address."""
        return Mailbox(self.http, to, self._timeout)


class Mailbox:
    """What the outbox has for one address. All messages of a key of the environment `test` go there."""

    def __init__(self, http: httpx.Client, to: str, timeout: float):
        self._http, self._to, self._timeout, self._seen = http, to, timeout, 0

    def next(self, within: float = 10) -> OutboxMessage:
        """The next that this has not returned yet, as soon as it is there; TimeoutError after `within` seconds."""
        end = time.monotonic() + within
        while not (page := self._page(self._seen, min(30, max(0, math.ceil(end - time.monotonic()))))):
            if time.monotonic() >= end:
                raise TimeoutError(f"timed out after {within} s waiting for a message in the outbox")
        self._seen = page[0].seq
        return page[0]

    def all(self) -> list[OutboxMessage]:
        """All that are there now, the oldest first."""
        return self._page(0, 0)

    def clear(self) -> None:
        """Leaves what went to other addresses, so that tests can run side by side."""
        _body(self._http.delete("/v1/outbox", params={"to": self._to}))

    def _page(self, after: int, wait: int) -> list[OutboxMessage]:
        def fetch(cursor: dict[str, str]) -> httpx.Response:
            params = {"to": self._to, "after": after, "wait": 0 if cursor else wait, **cursor}
            return self._http.get("/v1/outbox", params=params, timeout=self._timeout + wait)

        return sorted(map(OutboxMessage.from_dict, _paginate(fetch, "messages")), key=lambda message: message.seq)


def _paginate(fetch: Callable[[dict[str, str]], httpx.Response], member: str = "data") -> Iterator[dict[str, Any]]:
    """Follows `next_cursor` to the end. A page may be empty although later ones are not."""
    cursor: dict[str, str] = {}
    while True:
        page = _body(fetch(cursor))
        yield from page[member]
        if not page.get("next_cursor"):
            return
        cursor = {"cursor": page["next_cursor"]}


def _body(response: httpx.Response) -> dict[str, Any]:
    if not response.is_success:
        raise Refused.of(response)
    try:
        return response.json()
    except ValueError as cause:
        raise NoAnswer from cause
