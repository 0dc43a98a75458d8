"""Decides which items of a batch are sent where, and when again. It neither sends nor sleeps."""

from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from http import HTTPStatus
from typing import Any

import httpx

from ._calls import Call, Id, checked_key, receipt_as
from ._json import encode, json_body
from ._operations import Intent
from .errors import BatchFailed, BelfryError, NotFollowed, Refused
from .results import Accepted
from .transport import Homes, Retry

MAX_ITEMS = 1000
#: The server's limit for a batch, less the JSON around its items.
MAX_ITEM_BYTES = 8 * 1024 * 1024 - len('{"items": []}')


@dataclass
class Item:
    position: int
    body: dict[str, Any]
    hops: int = 0
    failures: int = 0

    @cached_property
    def size(self) -> int:
        """Its size in a request, with a comma."""
        return len(encode(self.body)) + 1


#: The region that answered, and its result for each item.
Outcome = tuple[str, list[Accepted | Refused]]


def split(items: list[Item]) -> list[list[Item]]:
    """Splits items into parts that each fit in one request, keeping their order."""
    parts: list[list[Item]] = []
    part_bytes = 0
    for item in items:
        if not parts or len(parts[-1]) == MAX_ITEMS or part_bytes + item.size > MAX_ITEM_BYTES:
            parts.append([])
            part_bytes = 0
        parts[-1].append(item)
        part_bytes += item.size
    return parts


def single_call(item: Item) -> Call[Outcome]:
    """Sends an item that is too large for a batch. A single send has a higher limit."""

    def parse(response: httpx.Response) -> Outcome:
        accepted = receipt_as(Accepted.parse)(response)
        return accepted.home, [accepted]

    intent = {name: value for name, value in item.body.items() if name != "key"}
    return Call("POST", "/v1/notifications", parse, intent, item.body["key"])


class Batch:
    def __init__(self, items: Iterable[tuple[Id, Intent]], home: str, homes: Homes, retry: Retry) -> None:
        bodies = (json_body({"key": checked_key(key)}, intent) for key, intent in items)
        pending = [Item(position, body) for position, body in enumerate(bodies)]
        self._due = {home: pending} if pending else {}
        self._parts: deque[list[Item]] = deque()
        self._homes, self._retry = homes, retry
        self._results: dict[int, Accepted | BelfryError] = {}
        #: Seconds to wait before the next round.
        self.wait = 0.0

    def next_round(self) -> dict[str, list[Item]]:
        """Returns the items to send now, by region. Empty when every item has its final result."""
        due, self._due, self.wait = self._due, {}, 0.0
        return due

    def requests(self, due: dict[str, list[Item]]) -> Iterator[tuple[str, list[Item]]]:
        """Yields each request's region and items. Pass its outcome to `record` or `fail` before taking the next."""
        for home, items in due.items():
            self._parts.extend(split(items))
            while self._parts:
                yield home, self._parts.popleft()

    @staticmethod
    def call(items: list[Item]) -> Call[Outcome]:
        if items[0].size > MAX_ITEM_BYTES:
            return single_call(items[0])

        def parse(response: httpx.Response) -> Outcome:
            results, home = response.json()["data"], response.extensions["belfry_home"]
            if [result["key"] for result in results] != [item.body["key"] for item in items]:
                raise ValueError("the batch results do not match the items that were sent")
            return home, [
                Accepted.parse(result["notification"], result["replayed"], home)
                if "notification" in result
                else Refused(result["status"], result.get("problem", {}))
                for result in results
            ]

        return Call("POST", "/v1/notifications/batch", parse, {"items": [item.body for item in items]})

    def record(self, items: list[Item], outcome: Outcome) -> None:
        home, results = outcome
        for item, result in zip(items, results, strict=True):
            self._results[item.position] = result
            if isinstance(result, Refused):
                self._reschedule(item, result, home)

    def fail(self, items: list[Item], error: BelfryError) -> None:
        is_too_large = isinstance(error, Refused) and error.status == HTTPStatus.REQUEST_ENTITY_TOO_LARGE
        if is_too_large and len(items) > 1:
            # A proxy may have a lower limit than the server. Both halves are sent before the later parts.
            middle = (len(items) + 1) // 2
            self._parts.extendleft([items[middle:], items[:middle]])
        else:
            self._results |= {item.position: error for item in items}

    def results(self) -> list[Accepted]:
        """Raises `BatchFailed` unless every item was accepted."""
        results = [self._results[position] for position in range(len(self._results))]
        accepted = [result for result in results if isinstance(result, Accepted)]
        if len(accepted) < len(results):
            raise BatchFailed(results)
        return accepted

    def _reschedule(self, item: Item, refused: Refused, home: str) -> None:
        if refused.elsewhere is not None:
            try:
                home = self._homes.follow(refused.elsewhere, item.hops)
            except NotFollowed as error:
                self.fail([item], error)
                return
            item.hops += 1
        else:
            item.failures += 1
            wait = self._retry.wait(item.failures, refused, True)
            if wait is None:
                return
            self.wait = max(self.wait, wait)
        self._due.setdefault(home, []).append(item)
