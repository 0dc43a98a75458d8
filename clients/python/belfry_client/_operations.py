"""The API calls that `Belfry` and `AsyncBelfry` offer as methods, with the same names and arguments."""

from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import Any, Unpack
from uuid import uuid4

from . import params
from ._calls import Call, Id, Listing, checked_key, json_as, no_content, path, receipt_as
from ._json import json_body
from .generated import models
from .results import Accepted, CodeChecked, CodeSent, Triggered, WorkflowEventSent

Intent = models.NewNotification | Mapping[str, Any]

# Notifications


def send(key: Id, intent: Intent | None = None, **fields: Unpack[params.NewNotification]) -> Call[Accepted]:
    """Sends a notification. `key` identifies it, such as `order-42/shipped`, and must be the same on every retry."""
    return Call("POST", "/v1/notifications", receipt_as(Accepted.parse), json_body(fields, intent), checked_key(key))


def read(id: str) -> Call[models.Notification]:
    """Reads a notification. Also raises `not_found` if it is in another region: see `at`."""
    return Call("GET", path("/v1/notifications/{id}", id=id), json_as(models.Notification.from_dict))


def cancel(id: str, why: str, *, key: Id | None = None) -> Call[models.Cancellation]:
    """Cancels the deliveries of a notification that have not been sent yet."""
    url = path("/v1/notifications/{id}/cancel", id=id)
    return Call("POST", url, json_as(models.Cancellation.from_dict), {"why": why}, key=key)


def search(filters: Mapping[str, Any]) -> Listing[models.Notification]:
    """Every notification that matches, newest first. Pages are fetched as they are read."""
    return Listing("/v1/notifications/search", models.Notification.from_dict, json_body({}, filters), "POST")


def paginate(path: str, params: Mapping[str, Any] | None = None) -> Listing[dict[str, Any]]:
    """Every item of a list that is read with GET, such as `/v1/suppressions`."""
    return Listing(path, dict, params)


def reset_test_environment(*, key: Id | None = None) -> Call[None]:
    """Deletes the messages, idempotency keys and recipients of the `test` environment. Needs one of its keys."""
    return Call("POST", "/v1/test/reset", no_content, key=key)


# Brands and categories


def put_brand(id: str, *, key: Id | None = None, **brand: Unpack[params.NewBrand]) -> Call[models.Brand]:
    """Creates or replaces a brand. `workspace` and `defaults` stay as they are if omitted."""
    return Call("PUT", path("/v1/brands/{id}", id=id), json_as(models.Brand.from_dict), json_body(brand), key=key)


def put_category(name: str, *, key: Id | None = None, **category: Unpack[params.NewCategory]) -> Call[models.Category]:
    """Creates or replaces a category. Its class cannot change."""
    url = path("/v1/categories/{name}", name=name)
    return Call("PUT", url, json_as(models.Category.from_dict), json_body(category), key=key)


def read_category(name: str) -> Call[models.Category]:
    """Reads a category."""
    return Call("GET", path("/v1/categories/{name}", name=name), json_as(models.Category.from_dict))


def delete_category(name: str, *, key: Id | None = None) -> Call[None]:
    """Deletes a category. Recipients' opt-outs are kept."""
    return Call("DELETE", path("/v1/categories/{name}", name=name), no_content, key=key)


def categories() -> Listing[models.Category]:
    """All categories, by name."""
    return Listing("/v1/categories", models.Category.from_dict)


# Workflows


def trigger(
    workflow: str,
    key: Id,
    trigger: models.NewTrigger | Mapping[str, Any] | None = None,
    **fields: Unpack[params.NewTrigger],
) -> Call[Triggered]:
    """Triggers a workflow. `key` identifies the event, such as `comment-9`, and must be the same on every retry."""
    url = path("/v1/workflows/{workflow}/trigger", workflow=workflow)
    return Call("POST", url, receipt_as(Triggered.parse), json_body(fields, trigger), checked_key(key))


def send_workflow_event(workflow: str, key: Id, **fields: Unpack[params.NewWorkflowEvent]) -> Call[WorkflowEventSent]:
    """Ends the `wait_for` steps that name the event, in the recipient's runs. `key` must be the same on every retry."""
    url = path("/v1/workflows/{workflow}/events", workflow=workflow)
    return Call("POST", url, receipt_as(WorkflowEventSent.parse), json_body(fields), checked_key(key))


def cancel_workflow(
    workflow: str,
    cancel_key: str,
    recipients: Sequence[Id] | None = None,
    *,
    sequence: int | None = None,
    key: Id | None = None,
) -> Call[models.WorkflowCancellation]:
    """Cancels the runs of the triggers that have `cancel_key`: all of them, or those of `recipients`.

    With `sequence`, it covers the triggers with the same or a lower one, also those that arrive later.
    """
    url = path("/v1/workflows/{workflow}/cancel", workflow=workflow)
    body = json_body({"cancel_key": cancel_key, "recipients": recipients, "sequence": sequence})
    return Call("POST", url, json_as(models.WorkflowCancellation.from_dict), body, key=key)


def withdraw(
    *,
    notification: str | None = None,
    trigger: str | None = None,
    idempotency_key: str | None = None,
    workflow: str | None = None,
    cancel_key: str | None = None,
    sequence: int | None = None,
    key: Id | None = None,
) -> Call[models.Withdrawal]:
    """Removes one request's messages from every inbox, and cancels its runs and unsent messages.

    With `cancel_key`, `sequence` selects the triggers with the same or a lower one, whenever they arrive.
    """
    ids = {"notification": notification, "trigger": trigger, "idempotency_key": idempotency_key}
    body = json_body({**ids, "workflow": workflow, "cancel_key": cancel_key, "sequence": sequence})
    return Call("POST", "/v1/withdrawals", json_as(models.Withdrawal.from_dict), body, key=key)


def read_trigger(id: str) -> Call[models.Trigger]:
    """Reads a trigger's progress. Also raises `not_found` if it is in another region: see `at`."""
    return Call("GET", path("/v1/triggers/{id}", id=id), json_as(models.Trigger.from_dict))


def triggers(workflow: str, *, cancel_key: str | None = None) -> Listing[models.TriggerReceipt]:
    """A workflow's triggers, newest first. With `cancel_key`, only those that have it and were not replaced."""
    url = path("/v1/workflows/{workflow}/triggers", workflow=workflow)
    return Listing(url, models.TriggerReceipt.from_dict, json_body({"cancel_key": cancel_key}))


def runs(trigger_id: str, *, reached: bool | None = None) -> Listing[models.WorkflowRun]:
    """A trigger's runs. With `reached=False`, those of the people whom it has not reached, each with `unreached`."""
    url = path("/v1/triggers/{trigger_id}/runs", trigger_id=trigger_id)
    return Listing(url, models.WorkflowRun.from_dict, json_body({"reached": reached}))


def read_run(id: str) -> Call[models.WorkflowRun]:
    """Reads a run, step by step."""
    return Call("GET", path("/v1/runs/{id}", id=id), json_as(models.WorkflowRun.from_dict))


# Topics


def subscribe(topic: str, recipients: Sequence[Id], *, key: Id | None = None) -> Call[int]:
    """Subscribes up to 1,000 recipients, and returns how many were not subscribers before."""
    url = path("/v1/topics/{topic}/subscribers", topic=topic)
    return Call("POST", url, json_as(lambda body: int(body["added"])), json_body({"add": recipients}), key=key)


def unsubscribe(topic: str, recipients: Sequence[Id], *, key: Id | None = None) -> Call[int]:
    """Unsubscribes up to 1,000 recipients, and returns how many were subscribers."""
    url = path("/v1/topics/{topic}/subscribers", topic=topic)
    return Call("POST", url, json_as(lambda body: int(body["removed"])), json_body({"remove": recipients}), key=key)


def put_topic(
    topic: str, *, title: str | None = None, brand: str | None = None, key: Id | None = None
) -> Call[models.Topic]:
    """Replaces a topic's title and brand. Its subscribers are kept."""
    url = path("/v1/topics/{topic}", topic=topic)
    return Call("PUT", url, json_as(models.Topic.from_dict), json_body({"title": title, "brand": brand}), key=key)


def read_topic(topic: str) -> Call[models.Topic]:
    """Reads a topic's title, brand and number of subscribers."""
    return Call("GET", path("/v1/topics/{topic}", topic=topic), json_as(models.Topic.from_dict))


def topics() -> Listing[models.Topic]:
    """The topics that have subscribers, by name."""
    return Listing("/v1/topics", models.Topic.from_dict)


def subscribers(topic: str) -> Listing[models.Subscriber]:
    """A topic's subscribers, by id."""
    return Listing(path("/v1/topics/{topic}/subscribers", topic=topic), models.Subscriber.from_dict)


def notify_topic(
    topic: str,
    key: Id,
    notification: models.NewTopicNotification | Mapping[str, Any] | None = None,
    **fields: Unpack[params.NewTopicNotification],
) -> Call[Triggered]:
    """Sends one notification to each subscriber. `key` must be the same on every retry."""
    url = path("/v1/topics/{topic}/notifications", topic=topic)
    return Call("POST", url, receipt_as(Triggered.parse), json_body(fields, notification), checked_key(key))


def recipient_topics(recipient: Id) -> Listing[models.RecipientTopic]:
    """The topics that the recipient subscribes to or has muted."""
    return Listing(path("/v1/recipients/{recipient}/topics", recipient=recipient), models.RecipientTopic.from_dict)


def mute_topic(recipient: Id, topic: str, *, key: Id | None = None) -> Call[None]:
    """Stops a topic's notifications to the recipient, even if they are subscribed again."""
    url = path("/v1/recipients/{recipient}/topics/{topic}/mute", recipient=recipient, topic=topic)
    return Call("PUT", url, no_content, key=key)


def unmute_topic(recipient: Id, topic: str, *, key: Id | None = None) -> Call[None]:
    """Reverses `mute_topic`."""
    url = path("/v1/recipients/{recipient}/topics/{topic}/mute", recipient=recipient, topic=topic)
    return Call("DELETE", url, no_content, key=key)


# Recipients and devices


def put_recipient(id: Id, *, key: Id | None = None, **profile: Unpack[params.Profile]) -> Call[models.StoredRecipient]:
    """Creates a recipient or replaces the whole profile. Registered devices are kept."""
    url = path("/v1/recipients/{id}", id=id)
    return Call("PUT", url, json_as(models.StoredRecipient.from_dict), json_body(profile), key=key)


def update_recipient(
    id: Id, *, key: Id | None = None, **changes: Unpack[params.ProfilePatch]
) -> Call[models.StoredRecipient]:
    """Changes the given fields and attributes, and creates the recipient if needed. `None` removes a value."""
    url = path("/v1/recipients/{id}", id=id)
    return Call("PATCH", url, json_as(models.StoredRecipient.from_dict), json_body({}, changes), key=key)


def update_recipients(
    recipients: Sequence[params.ImportedRecipient] | Sequence[params.InlineRecipient], *, key: Id | None = None
) -> Call[models.MergedRecipients]:
    """As `update_recipient`, for up to 1,000 recipients. Also imports their `devices` and `preferences`."""
    body = json_body({"recipients": recipients})
    return Call("POST", "/v1/recipients", json_as(models.MergedRecipients.from_dict), body, key=key)


def recipients() -> Listing[models.StoredRecipient]:
    """All stored recipients, with addresses masked."""
    return Listing("/v1/recipients", models.StoredRecipient.from_dict)


def read_recipient(id: Id) -> Call[models.StoredRecipient]:
    """Returns the profile and the devices, with addresses masked. Raises `not_found` for an unknown recipient."""
    return Call("GET", path("/v1/recipients/{id}", id=id), json_as(models.StoredRecipient.from_dict))


def delete_recipient(id: Id, *, key: Id | None = None) -> Call[None]:
    """Deletes the profile, devices and subscriptions. This is not an erasure: notifications are kept."""
    return Call("DELETE", path("/v1/recipients/{id}", id=id), no_content, key=key)


def block_recipient(id: Id, reason: str, *, key: Id | None = None) -> Call[models.RecipientBlock]:
    """Stops every message to the recipient, including codes and waiting ones. Others at the address are unaffected."""
    url = path("/v1/recipients/{id}/block", id=id)
    return Call("PUT", url, json_as(models.RecipientBlock.from_dict), {"reason": reason}, key=key)


def unblock_recipient(id: Id, *, key: Id | None = None) -> Call[None]:
    """Allows messages to a blocked recipient again. Those that the block has suppressed are not sent."""
    return Call("DELETE", path("/v1/recipients/{id}/block", id=id), no_content, key=key)


def recipient_block(id: Id) -> Call[models.RecipientBlock]:
    """Returns whether the recipient is `blocked`, and if so `since` when, `by` whom and for which `reason`."""
    return Call("GET", path("/v1/recipients/{id}/block", id=id), json_as(models.RecipientBlock.from_dict))


def register_device(
    recipient: Id, device_id: str, *, key: Id | None = None, **device: Unpack[params.Device]
) -> Call[models.StoredDevice]:
    """Registers a device for push notifications, or replaces the one that has `device_id`."""
    url = path("/v1/recipients/{recipient}/devices/{device_id}", recipient=recipient, device_id=device_id)
    return Call("PUT", url, json_as(models.StoredDevice.from_dict), json_body(device), key=key)


def remove_device(recipient: Id, device_id: str, *, key: Id | None = None) -> Call[None]:
    """Removes a registered device."""
    url = path("/v1/recipients/{recipient}/devices/{device_id}", recipient=recipient, device_id=device_id)
    return Call("DELETE", url, no_content, key=key)


def put_destination(
    recipient: Id, id: str, *, key: Id | None = None, **destination: Unpack[params.NewDestination]
) -> Call[models.Destination]:
    """Stores a chat or webhook destination, or replaces the one that has `id`."""
    url = path("/v1/recipients/{recipient}/destinations/{id}", recipient=recipient, id=id)
    return Call("PUT", url, json_as(models.Destination.from_dict), json_body(destination), key=key)


def remove_destination(recipient: Id, id: str, *, key: Id | None = None) -> Call[None]:
    """Removes a destination."""
    return Call(
        "DELETE", path("/v1/recipients/{recipient}/destinations/{id}", recipient=recipient, id=id), no_content, key=key
    )


def destinations(recipient: Id) -> Listing[models.Destination]:
    """The recipient's destinations, with URLs masked."""
    return Listing(path("/v1/recipients/{recipient}/destinations", recipient=recipient), models.Destination.from_dict)


def recipient_token(
    recipient: Id,
    can: Sequence[params.TokenScope],
    *,
    lasts: timedelta | str | None = None,
    brand: str | None = None,
    app: str | None = None,
) -> Call[models.RecipientToken]:
    """Creates a token for the recipient's browser or app. It lasts at most an hour, by default 15 minutes.

    With `brand`, the token reaches nothing of other brands. The scope `devices` needs `app`.
    """
    url = path("/v1/recipients/{recipient}/token", recipient=recipient)
    duration = f"{int(lasts.total_seconds())}s" if isinstance(lasts, timedelta) else lasts
    body = json_body({"can": can, "lasts": duration, "brand": brand, "app": app})
    return Call("POST", url, json_as(models.RecipientToken.from_dict), body)


# Preferences


def read_preferences(recipient: Id, *, brand: str | None = None) -> Call[models.StoredPreferences]:
    """Returns the general choices or those in the workspace `brand` and, in `effective`, each category's result."""
    return _preferences_call("GET", _preferences_path(recipient), brand)


def put_preferences(
    recipient: Id, *, brand: str | None = None, key: Id | None = None, **choices: Unpack[params.Preferences]
) -> Call[models.StoredPreferences]:
    """Replaces the recipient's general choices, or those in one workspace. Omitted opt-outs are kept."""
    return _preferences_call("PUT", _preferences_path(recipient), brand, _preferences_body(choices), key=key)


def update_preferences(
    recipient: Id, *, brand: str | None = None, key: Id | None = None, **changes: Unpack[params.Preferences]
) -> Call[models.StoredPreferences]:
    """Changes the given choices and keeps the others. `None` removes a category's frequency or the quiet hours."""
    return _preferences_call("PATCH", _preferences_path(recipient), brand, _preferences_body(changes), key=key)


def reset_preferences(recipient: Id, *, brand: str | None = None, key: Id | None = None) -> Call[None]:
    """Deletes the recipient's choices, so that the defaults apply."""
    return Call("DELETE", _preferences_path(recipient), no_content, query=json_body({"brand": brand}), key=key)


def resubscribe(
    recipient: Id, *, category: str, channel: str, brand: str | None = None, key: Id | None = None
) -> Call[models.StoredPreferences]:
    """Undoes an unsubscribe from one category, and records the recipient's consent. Call it only at their request."""
    url = f"{_preferences_path(recipient)}/resubscribe"
    return _preferences_call("POST", url, brand, {"category": category, "channel": channel}, key=key)


def preferences_link(recipient: Id, **options: Unpack[params.NewPreferencesLink]) -> Call[models.PreferencesLink]:
    """Creates a link to the hosted preferences page."""
    url = f"{_preferences_path(recipient)}/link"
    return Call("POST", url, json_as(models.PreferencesLink.from_dict), json_body(options))


def _preferences_path(recipient: Id) -> str:
    return path("/v1/preferences/{recipient}", recipient=recipient)


def _preferences_body(choices: params.Preferences) -> dict[str, Any]:
    return json_body(choices, {"quiet_hours": None} if "quiet_hours" in choices else None)


def _preferences_call(
    method: str, url: str, brand: str | None, body: dict[str, Any] | None = None, *, key: Id | None = None
) -> Call[models.StoredPreferences]:
    return Call(
        method, url, json_as(models.StoredPreferences.from_dict), body, query=json_body({"brand": brand}), key=key
    )


# One-time codes


def send_code(key: Id, **fields: Unpack[params.NewCode]) -> Call[CodeSent]:
    """Sends a one-time code. Use a new `key` each time the user asks for a code: a repeated key sends nothing."""
    return Call("POST", "/v1/codes", receipt_as(CodeSent.parse), json_body(fields), checked_key(key))


def check_code(
    *, recipient: Id, purpose: str, code: str, key: Id | None = None, binding: str | None = None
) -> Call[CodeChecked]:
    """Checks a code that the user entered. A wrong code does not raise, so test `valid`.

    Each call gets a random idempotency key. Pass `key` only to retry the same form submission yourself, and never
    derive it from the code. A code that was sent with a `binding` is valid only with the same text.
    """
    body = json_body({"recipient": recipient, "purpose": purpose, "code": code})
    if binding is not None:
        body["binding"] = binding
    key = str(uuid4()) if key is None else checked_key(key)
    return Call("POST", "/v1/codes/check", json_as(CodeChecked.from_dict), body, key)
