"""The client and the helpers that every test uses. `with-belfry` sets the two variables."""

import copy
import itertools
import os
import time
import unittest
from collections.abc import Callable, Iterator, Sequence
from typing import Protocol

import httpx
from belfry_client import Belfry, NoAnswer, Retry

belfry = Belfry(os.environ["BELFRY_SERVER"], os.environ["BELFRY_API_KEY"])

WORKFLOWS = [workflow["name"] for workflow in belfry.paginate("/v1/workflows")]
PHONES = {"ann": "+12025550111", "bob": "+12025550112", "cat": "+12025550113"}
TIMESTAMP = 1_800_000_000_000


class Change(Protocol):
    version: int


def reset() -> None:
    belfry.reset_test_environment()
    belfry.update_recipients([{"id": id, "email": f"{id}@example.com", "phone": phone} for id, phone in PHONES.items()])


class NotificationTest(unittest.TestCase):
    def setUp(self) -> None:
        reset()


def is_busy(states: Sequence[str]) -> bool:
    """Whether a run is between two waits, or a delivery is in one of `states`."""
    for workflow in WORKFLOWS:
        for listed in belfry.triggers(workflow):
            trigger = belfry.read_trigger(listed.id)
            if trigger.state == "fanning_out" or "running" in trigger.runs:
                return True
    return any(delivery.state in states for found in belfry.search({}) for delivery in found.deliveries)


def settle(states: Sequence[str] = ("queued", "sending", "deferred")) -> None:
    """Waits until Belfry has done everything that is due now."""
    deadline = time.monotonic() + 60
    while is_busy(states):
        assert time.monotonic() < deadline, "Belfry is still busy"
        time.sleep(0.1)


def subjects(recipient: str) -> list[str]:
    """The subject of every email to the recipient, oldest first."""
    settle()
    return [email.message.subject for email in belfry.mailbox(f"{recipient}@example.com").all()]


def texts(recipient: str) -> list[str]:
    """The text of every SMS to the recipient, oldest first."""
    settle()
    return [sms.message.text for sms in belfry.mailbox(PHONES[recipient]).all()]


def inbox(recipient: str) -> list[str]:
    """The title and body of each message in the recipient's inbox."""
    settle()
    messages = [message["content"] for message in belfry.paginate(f"/v1/inbox/{recipient}")]
    return [f"{message['title']} | {message['body']}" for message in messages]


def categories(reference: str) -> list[str]:
    """The category, or else the class, of each notification with this reference."""
    settle()
    return sorted(found.category or found.class_ for found in belfry.search({"reference": reference}))


def waiting(workflow: str) -> list[str]:
    """Each run that can still send, with the step at which it waits and the sequence of its trigger."""
    settle()
    return sorted(
        f"{run.recipient} at {run.current_step}, version {trigger.sequence}"
        for trigger in belfry.triggers(workflow)
        for run in belfry.runs(trigger.id)
        if not run.ended_at
    )


def in_every_order[Row: Change](job: Callable[[Belfry, Row], None], changes: Sequence[Row]) -> Iterator[list[Row]]:
    """Runs the job for the changes in each order, and yields those that no newer one had overtaken.

    After the order in which every change took effect, it repeats them all and yields again.
    """
    for order in itertools.permutations(changes):
        reset()
        current: list[Row] = []
        for change in order:
            job(belfry, change)
            settle()
            if not current or change.version > current[-1].version:
                current.append(change)
        yield current
        if len(current) == len(changes):
            for change in order:
                job(belfry, change)
            yield current


def with_one_timestamp[Row: Change](job: Callable[[Belfry, Row], None], changes: Sequence[Row]) -> None:
    """Runs the job for each change in turn, with one timestamp as the version of all, and then repeats the first."""
    for change in map(copy.copy, [*changes, changes[0]]):
        change.version = TIMESTAMP
        job(belfry, change)
        settle()


class FailingTransport(httpx.HTTPTransport):
    """Loses one message. They count from 0: the first request, its response, the second request, and so on."""

    def __init__(self, lost: int) -> None:
        super().__init__()
        self.is_lost = (number == lost for number in itertools.count())

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        if next(self.is_lost):
            raise httpx.ConnectError("the request was lost")
        response = super().handle_request(request)
        if next(self.is_lost):
            response.close()
            raise httpx.ReadError("the response was lost")
        return response


def through_belfry_outage[Row: Change](job: Callable[[Belfry, Row], None], change: Row) -> None:
    """Retries the job as a queue would. Each attempt gets a little further before the connection fails."""
    for lost in itertools.count():
        transport = FailingTransport(lost)
        with Belfry(
            os.environ["BELFRY_SERVER"], os.environ["BELFRY_API_KEY"], retry=Retry(attempts=1), transport=transport
        ) as client:
            try:
                job(client, change)
            except NoAnswer:
                continue
        assert lost > 0, "the job hid an error from its queue"
        return


def through_provider_outage[Row: Change](job: Callable[[Belfry, Row], None], changes: Sequence[Row]) -> None:
    """Runs the job for each change while every call to the outbox fails, and lets each message make a first attempt."""
    belfry.http.put("/v1/outbox/misbehaviour", json={"fail_next": 1000}).raise_for_status()
    try:
        for change in changes:
            job(belfry, change)
            settle(("queued", "sending"))
    finally:
        belfry.http.put("/v1/outbox/misbehaviour", json={"fail_next": 0}).raise_for_status()
