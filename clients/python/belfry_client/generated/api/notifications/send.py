from http import HTTPStatus
from typing import Any

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.new_notification import NewNotification
from ...models.problem import Problem
from ...models.receipt import Receipt
from ...models.remembered import Remembered
from ...types import UNSET, Response, Unset


def _get_kwargs(
    *,
    body: NewNotification,
    idempotency_key: str,
    traceparent: None | str | Unset = UNSET,
) -> dict[str, Any]:
    headers: dict[str, Any] = {}
    headers["Idempotency-Key"] = idempotency_key

    if not isinstance(traceparent, Unset):
        headers["traceparent"] = traceparent

    _kwargs: dict[str, Any] = {
        "method": "post",
        "url": "/v1/notifications",
    }

    _kwargs["json"] = body.to_dict()

    headers["Content-Type"] = "application/json"

    _kwargs["headers"] = headers
    return _kwargs


def _parse_response(
    *, client: AuthenticatedClient | Client, response: httpx.Response
) -> Problem | Receipt | Remembered | None:
    if response.status_code == 202:

        def _parse_response_202(data: object) -> Receipt | Remembered:
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_taken_type_0 = Receipt.from_dict(data)

                return componentsschemas_taken_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            if not isinstance(data, dict):
                raise TypeError()
            componentsschemas_taken_type_1 = Remembered.from_dict(data)

            return componentsschemas_taken_type_1

        response_202 = _parse_response_202(response.json())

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
) -> Response[Problem | Receipt | Remembered]:
    return Response(
        status_code=HTTPStatus(response.status_code),
        content=response.content,
        headers=response.headers,
        parsed=_parse_response(client=client, response=response),
    )


def sync_detailed(
    *,
    client: AuthenticatedClient,
    body: NewNotification,
    idempotency_key: str,
    traceparent: None | str | Unset = UNSET,
) -> Response[Problem | Receipt | Remembered]:
    """Send a notification

     The notification is stored durably before the response is sent. Repeating the request with the same
    key returns the
    exact bytes of the first response, with `Idempotency-Replayed: true`. A different request with the
    same key is
    rejected.

    Args:
        idempotency_key (str):
        traceparent (None | str | Unset):
        body (NewNotification): A request to send one notification to one recipient. Give either
            `template` or `content`, not both.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | Receipt | Remembered]
    """

    kwargs = _get_kwargs(
        body=body,
        idempotency_key=idempotency_key,
        traceparent=traceparent,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    *,
    client: AuthenticatedClient,
    body: NewNotification,
    idempotency_key: str,
    traceparent: None | str | Unset = UNSET,
) -> Problem | Receipt | Remembered | None:
    """Send a notification

     The notification is stored durably before the response is sent. Repeating the request with the same
    key returns the
    exact bytes of the first response, with `Idempotency-Replayed: true`. A different request with the
    same key is
    rejected.

    Args:
        idempotency_key (str):
        traceparent (None | str | Unset):
        body (NewNotification): A request to send one notification to one recipient. Give either
            `template` or `content`, not both.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | Receipt | Remembered
    """

    return sync_detailed(
        client=client,
        body=body,
        idempotency_key=idempotency_key,
        traceparent=traceparent,
    ).parsed


async def asyncio_detailed(
    *,
    client: AuthenticatedClient,
    body: NewNotification,
    idempotency_key: str,
    traceparent: None | str | Unset = UNSET,
) -> Response[Problem | Receipt | Remembered]:
    """Send a notification

     The notification is stored durably before the response is sent. Repeating the request with the same
    key returns the
    exact bytes of the first response, with `Idempotency-Replayed: true`. A different request with the
    same key is
    rejected.

    Args:
        idempotency_key (str):
        traceparent (None | str | Unset):
        body (NewNotification): A request to send one notification to one recipient. Give either
            `template` or `content`, not both.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | Receipt | Remembered]
    """

    kwargs = _get_kwargs(
        body=body,
        idempotency_key=idempotency_key,
        traceparent=traceparent,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    *,
    client: AuthenticatedClient,
    body: NewNotification,
    idempotency_key: str,
    traceparent: None | str | Unset = UNSET,
) -> Problem | Receipt | Remembered | None:
    """Send a notification

     The notification is stored durably before the response is sent. Repeating the request with the same
    key returns the
    exact bytes of the first response, with `Idempotency-Replayed: true`. A different request with the
    same key is
    rejected.

    Args:
        idempotency_key (str):
        traceparent (None | str | Unset):
        body (NewNotification): A request to send one notification to one recipient. Give either
            `template` or `content`, not both.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | Receipt | Remembered
    """

    return (
        await asyncio_detailed(
            client=client,
            body=body,
            idempotency_key=idempotency_key,
            traceparent=traceparent,
        )
    ).parsed
