from http import HTTPStatus
from typing import Any
from urllib.parse import quote

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.new_topic_notification import NewTopicNotification
from ...models.problem import Problem
from ...models.trigger_receipt import TriggerReceipt
from ...types import UNSET, Response, Unset


def _get_kwargs(
    topic: str,
    *,
    body: NewTopicNotification,
    idempotency_key: str,
    traceparent: None | str | Unset = UNSET,
) -> dict[str, Any]:
    headers: dict[str, Any] = {}
    headers["Idempotency-Key"] = idempotency_key

    if not isinstance(traceparent, Unset):
        headers["traceparent"] = traceparent

    _kwargs: dict[str, Any] = {
        "method": "post",
        "url": "/v1/topics/{topic}/notifications".format(
            topic=quote(str(topic), safe=""),
        ),
    }

    _kwargs["json"] = body.to_dict()

    headers["Content-Type"] = "application/json"

    _kwargs["headers"] = headers
    return _kwargs


def _parse_response(
    *, client: AuthenticatedClient | Client, response: httpx.Response
) -> Problem | TriggerReceipt | None:
    if response.status_code == 202:
        response_202 = TriggerReceipt.from_dict(response.json())

        return response_202

    if response.status_code == 400:
        response_400 = Problem.from_dict(response.json())

        return response_400

    if response.status_code == 401:
        response_401 = Problem.from_dict(response.json())

        return response_401

    if response.status_code == 403:
        response_403 = Problem.from_dict(response.json())

        return response_403

    if response.status_code == 405:
        response_405 = Problem.from_dict(response.json())

        return response_405

    if response.status_code == 406:
        response_406 = Problem.from_dict(response.json())

        return response_406

    if response.status_code == 408:
        response_408 = Problem.from_dict(response.json())

        return response_408

    if response.status_code == 409:
        response_409 = Problem.from_dict(response.json())

        return response_409

    if response.status_code == 413:
        response_413 = Problem.from_dict(response.json())

        return response_413

    if response.status_code == 415:
        response_415 = Problem.from_dict(response.json())

        return response_415

    if response.status_code == 421:
        response_421 = Problem.from_dict(response.json())

        return response_421

    if response.status_code == 422:
        response_422 = Problem.from_dict(response.json())

        return response_422

    if response.status_code == 429:
        response_429 = Problem.from_dict(response.json())

        return response_429

    if response.status_code == 500:
        response_500 = Problem.from_dict(response.json())

        return response_500

    if response.status_code == 503:
        response_503 = Problem.from_dict(response.json())

        return response_503

    if client.raise_on_unexpected_status:
        raise errors.UnexpectedStatus(response.status_code, response.content)
    else:
        return None


def _build_response(
    *, client: AuthenticatedClient | Client, response: httpx.Response
) -> Response[Problem | TriggerReceipt]:
    return Response(
        status_code=HTTPStatus(response.status_code),
        content=response.content,
        headers=response.headers,
        parsed=_parse_response(client=client, response=response),
    )


def sync_detailed(
    topic: str,
    *,
    client: AuthenticatedClient,
    body: NewTopicNotification,
    idempotency_key: str,
    traceparent: None | str | Unset = UNSET,
) -> Response[Problem | TriggerReceipt]:
    """Notify a topic's subscribers

     Sends one notification to each subscriber, except `actor`, `exclude` and, unless the class is
    required, those who
    have muted the topic. This is a trigger with a single `send` step, and is deduplicated and read like
    any other.
    `content` can have 128 KiB of JSON, including its attachments.

    Args:
        topic (str):
        idempotency_key (str):
        traceparent (None | str | Unset):
        body (NewTopicNotification): The body of `POST /v1/notifications` without `to`, `unique`
            and `intent_at`, and with `app`, `actor` and `exclude`. `data` and `content` can have at
            most 128 KiB.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | TriggerReceipt]
    """

    kwargs = _get_kwargs(
        topic=topic,
        body=body,
        idempotency_key=idempotency_key,
        traceparent=traceparent,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    topic: str,
    *,
    client: AuthenticatedClient,
    body: NewTopicNotification,
    idempotency_key: str,
    traceparent: None | str | Unset = UNSET,
) -> Problem | TriggerReceipt | None:
    """Notify a topic's subscribers

     Sends one notification to each subscriber, except `actor`, `exclude` and, unless the class is
    required, those who
    have muted the topic. This is a trigger with a single `send` step, and is deduplicated and read like
    any other.
    `content` can have 128 KiB of JSON, including its attachments.

    Args:
        topic (str):
        idempotency_key (str):
        traceparent (None | str | Unset):
        body (NewTopicNotification): The body of `POST /v1/notifications` without `to`, `unique`
            and `intent_at`, and with `app`, `actor` and `exclude`. `data` and `content` can have at
            most 128 KiB.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | TriggerReceipt
    """

    return sync_detailed(
        topic=topic,
        client=client,
        body=body,
        idempotency_key=idempotency_key,
        traceparent=traceparent,
    ).parsed


async def asyncio_detailed(
    topic: str,
    *,
    client: AuthenticatedClient,
    body: NewTopicNotification,
    idempotency_key: str,
    traceparent: None | str | Unset = UNSET,
) -> Response[Problem | TriggerReceipt]:
    """Notify a topic's subscribers

     Sends one notification to each subscriber, except `actor`, `exclude` and, unless the class is
    required, those who
    have muted the topic. This is a trigger with a single `send` step, and is deduplicated and read like
    any other.
    `content` can have 128 KiB of JSON, including its attachments.

    Args:
        topic (str):
        idempotency_key (str):
        traceparent (None | str | Unset):
        body (NewTopicNotification): The body of `POST /v1/notifications` without `to`, `unique`
            and `intent_at`, and with `app`, `actor` and `exclude`. `data` and `content` can have at
            most 128 KiB.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | TriggerReceipt]
    """

    kwargs = _get_kwargs(
        topic=topic,
        body=body,
        idempotency_key=idempotency_key,
        traceparent=traceparent,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    topic: str,
    *,
    client: AuthenticatedClient,
    body: NewTopicNotification,
    idempotency_key: str,
    traceparent: None | str | Unset = UNSET,
) -> Problem | TriggerReceipt | None:
    """Notify a topic's subscribers

     Sends one notification to each subscriber, except `actor`, `exclude` and, unless the class is
    required, those who
    have muted the topic. This is a trigger with a single `send` step, and is deduplicated and read like
    any other.
    `content` can have 128 KiB of JSON, including its attachments.

    Args:
        topic (str):
        idempotency_key (str):
        traceparent (None | str | Unset):
        body (NewTopicNotification): The body of `POST /v1/notifications` without `to`, `unique`
            and `intent_at`, and with `app`, `actor` and `exclude`. `data` and `content` can have at
            most 128 KiB.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | TriggerReceipt
    """

    return (
        await asyncio_detailed(
            topic=topic,
            client=client,
            body=body,
            idempotency_key=idempotency_key,
            traceparent=traceparent,
        )
    ).parsed
