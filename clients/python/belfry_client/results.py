"""The results of requests that carry an idempotency key."""

from dataclasses import dataclass
from datetime import datetime
from typing import Any, Self

from .generated import models


@dataclass(frozen=True)
class Accepted:
    """A notification that the server has stored durably."""

    id: str
    #: The state in the first response. `read` returns the current state.
    state: str
    remembered_until: datetime
    #: The server had already accepted it, perhaps from an earlier attempt of this call.
    replayed: bool
    #: The URL of the region that holds it, for `at`.
    home: str

    @classmethod
    def parse(cls, body: dict[str, Any], replayed: bool, home: str) -> Self:
        return cls(body["id"], body["state"], datetime.fromisoformat(body["remembered_until"]), replayed, home)


@dataclass(frozen=True)
class Triggered:
    """A trigger that the server has stored durably. `replayed` and `home` are as in `Accepted`."""

    id: str
    workflow: str
    version: str
    replayed: bool
    home: str
    #: A request with a higher `sequence`, or a cancellation with the same one, came first. The trigger sends nothing.
    superseded: bool = False

    @classmethod
    def parse(cls, body: dict[str, Any], replayed: bool, home: str) -> Self:
        return cls(body["id"], body["workflow"], body["version"], replayed, home, body.get("superseded", False))


@dataclass(frozen=True)
class WorkflowEventSent:
    """An event that the server has stored durably. `replayed` and `home` are as in `Accepted`."""

    #: The number of unfinished triggers that it counts for.
    triggers: int
    replayed: bool
    home: str

    @classmethod
    def parse(cls, body: dict[str, Any], replayed: bool, home: str) -> Self:
        return cls(body["triggers"], replayed, home)


@dataclass(frozen=True)
class CodeSent:
    """A one-time code that is on its way."""

    notification: Accepted
    expires_at: datetime | None

    @classmethod
    def parse(cls, body: dict[str, Any], replayed: bool, home: str) -> Self:
        expires_at = datetime.fromisoformat(body["expires_at"]) if "expires_at" in body else None
        return cls(Accepted.parse(body["notification"], replayed, home), expires_at)


class CodeChecked(models.CodeChecked):
    """The result of checking a code. It is false unless the code is valid, so that `if check_code(…)` is safe."""

    def __bool__(self) -> bool:
        return self.valid
