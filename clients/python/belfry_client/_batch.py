"""Decides which items of a batch are sent where, and when again. It neither sends nor sleeps."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import httpx

from ._calls import Call, checked_key, json_body
from ._operations import Intent
from .errors import BelfryError, NotFollowed, Refused
from .results import Accepted
from .transport import Homes, Retry


@dataclass
class Item:
    position: int
    body: dict[str, Any]
    hops: int = 0
    failures: int = 0


#: The region that answered, and its result for each item.
Outcome = tuple[str, list[Accepted | Refused]]


class Batch:
    def __init__(self, items: Iterable[tuple[str, Intent]], home: str, homes: Homes, retry: Retry) -> None:
        bodies = (json_body({"key": checked_key(key)}, intent) for key, intent in items)
        pending = [Item(position, body) for position, body in enumerate(bodies)]
        self._due = {home: pending} if pending else {}
        self._homes, self._retry = homes, retry
        self._results: dict[int, Accepted | BelfryError] = {}
        #: Seconds to wait before the next round.
        self.wait = 0.0

    def next_round(self) -> dict[str, list[Item]]:
        """Returns the items to send now, by region. Empty when every item has its final result."""
        due, self._due, self.wait = self._due, {}, 0.0
        return due

    @staticmethod
    def call(items: list[Item]) -> Call[Outcome]:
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
        self._results |= {item.position: error for item in items}

    def results(self) -> list[Accepted | BelfryError]:
        return [self._results[position] for position in range(len(self._results))]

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
