"""The client for asyncio."""

import asyncio
import copy
import math
import time
from collections.abc import Iterable, Mapping
from typing import Any, Self

import httpx

from . import _operations as operations
from ._batch import Batch
from ._calls import Call, Id, json_as, no_content
from ._methods import async_iterator, async_method, run_async
from .errors import BelfryError
from .generated import AuthenticatedClient
from .generated.models import OutboxMessage
from .results import Accepted
from .transport import AsyncTransport, Homes, Retry

_DEFAULT_RETRY = Retry()


class AsyncBelfry:
    """Has the methods and options of `Belfry`. Await its calls, and read its lists with `async for`."""

    #: For the `asyncio` functions of `belfry_client.generated.api`.
    api: AuthenticatedClient
    #: For untyped requests. Both retry and follow requests to other regions.
    http: httpx.AsyncClient

    def __init__(
        self,
        url: str,
        api_key: str,
        *,
        homes: Mapping[str, str] | None = None,
        retry: Retry = _DEFAULT_RETRY,
        timeout: float = 30,
        transport: httpx.AsyncBaseTransport | None = None,
    ) -> None:
        self._homes = Homes(url, api_key, homes or {})
        self._retry, self._timeout = retry, timeout
        self._transport = transport or httpx.AsyncHTTPTransport()
        self._start_at(self._homes.first)

    def _start_at(self, home: str) -> None:
        self._home = home
        transport = AsyncTransport(self._transport, self._homes, self._retry, home)
        self.http = httpx.AsyncClient(base_url=home, timeout=self._timeout, transport=transport)
        # The transport adds each region's API key.
        self.api = AuthenticatedClient(home, token="", raise_on_unexpected_status=True)
        self.api.set_async_httpx_client(self.http)

    def at(self, home: str) -> Self:
        """Returns a client that shares this one's connections and starts at the region in `Accepted.home`."""
        other = copy.copy(self)
        other._start_at(self._homes.follow(home))
        return other

    async def aclose(self) -> None:
        await self._transport.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    send = async_method(operations.send)
    read = async_method(operations.read)
    cancel = async_method(operations.cancel)
    search = async_iterator(operations.search)
    paginate = async_iterator(operations.paginate)
    reset_test_environment = async_method(operations.reset_test_environment)
    put_brand = async_method(operations.put_brand)
    put_category = async_method(operations.put_category)
    read_category = async_method(operations.read_category)
    delete_category = async_method(operations.delete_category)
    categories = async_iterator(operations.categories)
    trigger = async_method(operations.trigger)
    send_workflow_event = async_method(operations.send_workflow_event)
    cancel_workflow = async_method(operations.cancel_workflow)
    withdraw = async_method(operations.withdraw)
    read_trigger = async_method(operations.read_trigger)
    triggers = async_iterator(operations.triggers)
    runs = async_iterator(operations.runs)
    read_run = async_method(operations.read_run)
    subscribe = async_method(operations.subscribe)
    unsubscribe = async_method(operations.unsubscribe)
    put_topic = async_method(operations.put_topic)
    read_topic = async_method(operations.read_topic)
    topics = async_iterator(operations.topics)
    subscribers = async_iterator(operations.subscribers)
    notify_topic = async_method(operations.notify_topic)
    recipient_topics = async_iterator(operations.recipient_topics)
    mute_topic = async_method(operations.mute_topic)
    unmute_topic = async_method(operations.unmute_topic)
    put_recipient = async_method(operations.put_recipient)
    update_recipient = async_method(operations.update_recipient)
    update_recipients = async_method(operations.update_recipients)
    recipients = async_iterator(operations.recipients)
    read_recipient = async_method(operations.read_recipient)
    delete_recipient = async_method(operations.delete_recipient)
    block_recipient = async_method(operations.block_recipient)
    unblock_recipient = async_method(operations.unblock_recipient)
    recipient_block = async_method(operations.recipient_block)
    register_device = async_method(operations.register_device)
    remove_device = async_method(operations.remove_device)
    put_destination = async_method(operations.put_destination)
    remove_destination = async_method(operations.remove_destination)
    destinations = async_iterator(operations.destinations)
    recipient_token = async_method(operations.recipient_token)
    read_preferences = async_method(operations.read_preferences)
    put_preferences = async_method(operations.put_preferences)
    update_preferences = async_method(operations.update_preferences)
    reset_preferences = async_method(operations.reset_preferences)
    resubscribe = async_method(operations.resubscribe)
    preferences_link = async_method(operations.preferences_link)
    send_code = async_method(operations.send_code)
    check_code = async_method(operations.check_code)

    async def send_batch(self, items: Iterable[tuple[Id, operations.Intent]]) -> list[Accepted]:
        """Sends pairs of key and notification, and returns their results in the same order.

        It makes as many requests as their number and size need. Items of other regions are sent there, and items that
        failed temporarily are retried without the rest. If any item failed, it raises `BatchFailed` once all have been
        tried. If a request fails as a whole, each of its items has that error.
        """
        batch = Batch(items, self._home, self._homes, self._retry)
        while due := batch.next_round():
            for home, part in batch.requests(due):
                try:
                    batch.record(part, await run_async(self.at(home), batch.call(part)))
                except BelfryError as error:
                    batch.fail(part, error)
            await asyncio.sleep(batch.wait)
        return batch.results()

    def mailbox(self, to: str) -> AsyncMailbox:
        """For your own tests: reads what would have been sent to one address."""
        return AsyncMailbox(self.http, to, self._timeout)


class AsyncMailbox:
    """The outbox's messages for one address. All messages sent with a key of the `test` environment go there."""

    def __init__(self, http: httpx.AsyncClient, to: str, timeout: float) -> None:
        self._http, self._to, self._timeout, self._seen = http, to, timeout, 0

    async def next(self, within: float = 10) -> OutboxMessage:
        """Waits for the next message that it has not returned yet. Raises TimeoutError after `within` seconds."""
        end = time.monotonic() + within
        while not (messages := await self._read(self._seen, min(30, max(0, math.ceil(end - time.monotonic()))))):
            if time.monotonic() >= end:
                raise TimeoutError(f"timed out after {within} s waiting for a message in the outbox")
        self._seen = messages[0].seq
        return messages[0]

    async def all(self) -> list[OutboxMessage]:
        """Lists all messages, oldest first."""
        return await self._read(0, 0)

    async def clear(self) -> None:
        """Deletes the messages of this address only."""
        Call("DELETE", "/v1/outbox", no_content).result(await self._http.delete("/v1/outbox", params={"to": self._to}))

    async def _read(self, after: int, wait: int) -> list[OutboxMessage]:
        call: Call[dict[str, Any]] = Call("GET", "/v1/outbox", json_as(dict))
        query: dict[str, str | int] = {"to": self._to, "after": after, "wait": wait}
        messages: list[OutboxMessage] = []
        while True:
            page = call.result(await self._http.get(call.path, params=query, timeout=self._timeout + wait))
            messages += map(OutboxMessage.from_dict, page["messages"])
            if not page.get("next_cursor"):
                return sorted(messages, key=lambda message: message.seq)
            query |= {"cursor": page["next_cursor"], "wait": 0}
