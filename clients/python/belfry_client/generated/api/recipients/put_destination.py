from http import HTTPStatus
from typing import Any
from urllib.parse import quote

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.destination import Destination
from ...models.new_destination import NewDestination
from ...models.problem import Problem
from ...types import UNSET, Response, Unset


def _get_kwargs(
    id: str,
    destination: str,
    *,
    body: NewDestination,
    idempotency_key: str | Unset = UNSET,
) -> dict[str, Any]:
    headers: dict[str, Any] = {}
    if not isinstance(idempotency_key, Unset):
        headers["Idempotency-Key"] = idempotency_key

    _kwargs: dict[str, Any] = {
        "method": "put",
        "url": "/v1/recipients/{id}/destinations/{destination}".format(
            id=quote(str(id), safe=""),
            destination=quote(str(destination), safe=""),
        ),
    }

    _kwargs["json"] = body.to_dict()

    headers["Content-Type"] = "application/json"

    _kwargs["headers"] = headers
    return _kwargs


def _parse_response(*, client: AuthenticatedClient | Client, response: httpx.Response) -> Destination | Problem | None:
    if response.status_code == 200:
        response_200 = Destination.from_dict(response.json())

        return response_200

    if response.status_code == 201:
        response_201 = Destination.from_dict(response.json())

        return response_201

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
) -> Response[Destination | Problem]:
    return Response(
        status_code=HTTPStatus(response.status_code),
        content=response.content,
        headers=response.headers,
        parsed=_parse_response(client=client, response=response),
    )


def sync_detailed(
    id: str,
    destination: str,
    *,
    client: AuthenticatedClient,
    body: NewDestination,
    idempotency_key: str | Unset = UNSET,
) -> Response[Destination | Problem]:
    """Create or replace a destination

     The recipient's chat messages or webhooks then go to it. Creates the recipient if necessary. A
    recipient's token with
    `slack` reaches only `slack` destinations of its brand, and can omit `brand`. Safe to repeat.

    Args:
        id (str):
        destination (str):
        idempotency_key (str | Unset):
        body (NewDestination): Where a recipient gets chat messages or webhooks: exactly one of
            `chat`, `webhook`, `endpoint` and `slack`.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Destination | Problem]
    """

    kwargs = _get_kwargs(
        id=id,
        destination=destination,
        body=body,
        idempotency_key=idempotency_key,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    id: str,
    destination: str,
    *,
    client: AuthenticatedClient,
    body: NewDestination,
    idempotency_key: str | Unset = UNSET,
) -> Destination | Problem | None:
    """Create or replace a destination

     The recipient's chat messages or webhooks then go to it. Creates the recipient if necessary. A
    recipient's token with
    `slack` reaches only `slack` destinations of its brand, and can omit `brand`. Safe to repeat.

    Args:
        id (str):
        destination (str):
        idempotency_key (str | Unset):
        body (NewDestination): Where a recipient gets chat messages or webhooks: exactly one of
            `chat`, `webhook`, `endpoint` and `slack`.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Destination | Problem
    """

    return sync_detailed(
        id=id,
        destination=destination,
        client=client,
        body=body,
        idempotency_key=idempotency_key,
    ).parsed


async def asyncio_detailed(
    id: str,
    destination: str,
    *,
    client: AuthenticatedClient,
    body: NewDestination,
    idempotency_key: str | Unset = UNSET,
) -> Response[Destination | Problem]:
    """Create or replace a destination

     The recipient's chat messages or webhooks then go to it. Creates the recipient if necessary. A
    recipient's token with
    `slack` reaches only `slack` destinations of its brand, and can omit `brand`. Safe to repeat.

    Args:
        id (str):
        destination (str):
        idempotency_key (str | Unset):
        body (NewDestination): Where a recipient gets chat messages or webhooks: exactly one of
            `chat`, `webhook`, `endpoint` and `slack`.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Destination | Problem]
    """

    kwargs = _get_kwargs(
        id=id,
        destination=destination,
        body=body,
        idempotency_key=idempotency_key,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    id: str,
    destination: str,
    *,
    client: AuthenticatedClient,
    body: NewDestination,
    idempotency_key: str | Unset = UNSET,
) -> Destination | Problem | None:
    """Create or replace a destination

     The recipient's chat messages or webhooks then go to it. Creates the recipient if necessary. A
    recipient's token with
    `slack` reaches only `slack` destinations of its brand, and can omit `brand`. Safe to repeat.

    Args:
        id (str):
        destination (str):
        idempotency_key (str | Unset):
        body (NewDestination): Where a recipient gets chat messages or webhooks: exactly one of
            `chat`, `webhook`, `endpoint` and `slack`.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Destination | Problem
    """

    return (
        await asyncio_detailed(
            id=id,
            destination=destination,
            client=client,
            body=body,
            idempotency_key=idempotency_key,
        )
    ).parsed
