"""After any of these it is safe to send the same under the same key again. None holds a key, an address or a body."""

import time
from email.utils import mktime_tz, parsedate_tz
from typing import Any

import httpx

from .results import Accepted


class BelfryError(Exception):
    pass


class Refused(BelfryError):
    """The server, or a proxy before it, said no; to the last attempt, where there were several."""

    def __init__(self, status: int, problem: dict[str, Any], retry_after: float | None = None):
        super().__init__(status, problem, retry_after)
        self.status = status
        self.problem = problem
        #: To branch on; empty where the answer is not Belfry's own.
        self.code: str = problem.get("code", "")
        #: Seconds.
        self.retry_after = retry_after

    def __str__(self) -> str:
        if not self.code:
            return f"status {self.status} from a server or proxy other than Belfry"
        fields = "".join(f"; {one.get('pointer')}: {one.get('detail')}" for one in self.problem.get("errors", []))
        return f"{self.status} {self.code}: {self.problem.get('detail')}{fields}"

    @classmethod
    def of(cls, response: httpx.Response) -> "Refused":
        try:
            body = response.json()
        except ValueError:
            body = None
        own = isinstance(body, dict) and isinstance(body.get("code"), str)
        return cls(response.status_code, body if own else {}, _retry_after(response.headers.get("retry-after", "")))

    @property
    def elsewhere(self) -> str | None:
        """Where the request belongs instead."""
        home = self.problem.get("home")
        return home if self.status == 421 and self.code == "misdirected" and isinstance(home, str) else None


class NoAnswer(BelfryError):
    """The request may have been taken."""

    def __str__(self) -> str:
        return "no response; the request may have been accepted, so retry it with the same idempotency key"


class NotFollowed(BelfryError):
    """It belongs to a region that the client did not go to. Nothing was accepted."""

    def __init__(self, home: str, why: str):
        super().__init__(home, why)
        self.home = home

    def __str__(self) -> str:
        return "the request belongs to {}, {}".format(*self.args)


class BatchFailed(BelfryError):
    """Some items of a batch failed. The others were accepted, and it is safe to send all of them again."""

    def __init__(self, results: list[Accepted | BelfryError]):
        super().__init__(results)
        #: One for each item, in their order.
        self.results = results

    def __str__(self) -> str:
        errors = [result for result in self.results if isinstance(result, BelfryError)]
        return f"{len(errors)} of {len(self.results)} notifications in a batch failed; the first: {errors[0]}"


def _retry_after(text: str) -> float | None:
    """Seconds, or a date as proxies may write it."""
    if text.isascii() and text.isdigit():
        return float(text)
    date = parsedate_tz(text)
    return max(0.0, mktime_tz(date) - time.time()) if date else None
