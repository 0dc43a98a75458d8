"""The API methods of `Belfry`."""

import time
from abc import ABC, abstractmethod
from collections.abc import Iterable
from typing import Self

import httpx

from . import _operations as operations
from ._batch import Batch
from ._calls import Id
from ._methods import iterator, method, run
from .errors import BelfryError
from .results import Accepted
from .transport import Homes, Retry


class SyncMethods(ABC):
    http: httpx.Client
    _home: str
    _homes: Homes
    _retry: Retry

    @abstractmethod
    def at(self, home: str) -> Self: ...

    send = method(operations.send)
    read = method(operations.read)
    cancel = method(operations.cancel)
    search = iterator(operations.search)
    paginate = iterator(operations.paginate)
    reset_test_environment = method(operations.reset_test_environment)
    put_brand = method(operations.put_brand)
    put_category = method(operations.put_category)
    read_category = method(operations.read_category)
    delete_category = method(operations.delete_category)
    categories = iterator(operations.categories)
    trigger = method(operations.trigger)
    send_workflow_event = method(operations.send_workflow_event)
    cancel_workflow = method(operations.cancel_workflow)
    withdraw = method(operations.withdraw)
    read_trigger = method(operations.read_trigger)
    triggers = iterator(operations.triggers)
    runs = iterator(operations.runs)
    read_run = method(operations.read_run)
    subscribe = method(operations.subscribe)
    unsubscribe = method(operations.unsubscribe)
    put_topic = method(operations.put_topic)
    read_topic = method(operations.read_topic)
    topics = iterator(operations.topics)
    subscribers = iterator(operations.subscribers)
    notify_topic = method(operations.notify_topic)
    recipient_topics = iterator(operations.recipient_topics)
    mute_topic = method(operations.mute_topic)
    unmute_topic = method(operations.unmute_topic)
    put_recipient = method(operations.put_recipient)
    update_recipient = method(operations.update_recipient)
    update_recipients = method(operations.update_recipients)
    recipients = iterator(operations.recipients)
    read_recipient = method(operations.read_recipient)
    delete_recipient = method(operations.delete_recipient)
    block_recipient = method(operations.block_recipient)
    unblock_recipient = method(operations.unblock_recipient)
    recipient_block = method(operations.recipient_block)
    register_device = method(operations.register_device)
    remove_device = method(operations.remove_device)
    put_destination = method(operations.put_destination)
    remove_destination = method(operations.remove_destination)
    destinations = iterator(operations.destinations)
    recipient_token = method(operations.recipient_token)
    read_preferences = method(operations.read_preferences)
    put_preferences = method(operations.put_preferences)
    update_preferences = method(operations.update_preferences)
    reset_preferences = method(operations.reset_preferences)
    resubscribe = method(operations.resubscribe)
    preferences_link = method(operations.preferences_link)
    send_code = method(operations.send_code)
    check_code = method(operations.check_code)

    def send_batch(self, items: Iterable[tuple[Id, operations.Intent]]) -> list[Accepted]:
        """Sends pairs of key and notification, and returns their results in the same order.

        It makes as many requests as their number and size need. Items of other regions are sent there, and items that
        failed temporarily are retried without the rest. If any item failed, it raises `BatchFailed` once all have been
        tried. If a request fails as a whole, each of its items has that error.
        """
        batch = Batch(items, self._home, self._homes, self._retry)
        while due := batch.next_round():
            for home, part in batch.requests(due):
                try:
                    batch.record(part, run(self.at(home), batch.call(part)))
                except BelfryError as error:
                    batch.fail(part, error)
            time.sleep(batch.wait)
        return batch.results()
