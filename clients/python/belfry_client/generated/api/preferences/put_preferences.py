from http import HTTPStatus
from typing import Any
from urllib.parse import quote

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.preferences import Preferences
from ...models.problem import Problem
from ...models.stored_preferences import StoredPreferences
from ...types import UNSET, Response, Unset


def _get_kwargs(
    id: str,
    *,
    body: Preferences,
    brand: str | Unset = UNSET,
    idempotency_key: str | Unset = UNSET,
) -> dict[str, Any]:
    headers: dict[str, Any] = {}
    if not isinstance(idempotency_key, Unset):
        headers["Idempotency-Key"] = idempotency_key

    params: dict[str, Any] = {}

    params["brand"] = brand

    params = {k: v for k, v in params.items() if v is not UNSET and v is not None}

    _kwargs: dict[str, Any] = {
        "method": "put",
        "url": "/v1/preferences/{id}".format(
            id=quote(str(id), safe=""),
        ),
        "params": params,
    }

    _kwargs["json"] = body.to_dict()

    headers["Content-Type"] = "application/json"

    _kwargs["headers"] = headers
    return _kwargs


def _parse_response(
    *, client: AuthenticatedClient | Client, response: httpx.Response
) -> Problem | StoredPreferences | None:
    if response.status_code == 200:
        response_200 = StoredPreferences.from_dict(response.json())

        return response_200

    if response.status_code == 201:
        response_201 = StoredPreferences.from_dict(response.json())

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
) -> Response[Problem | StoredPreferences]:
    return Response(
        status_code=HTTPStatus(response.status_code),
        content=response.content,
        headers=response.headers,
        parsed=_parse_response(client=client, response=response),
    )


def sync_detailed(
    id: str,
    *,
    client: AuthenticatedClient,
    body: Preferences,
    brand: str | Unset = UNSET,
    idempotency_key: str | Unset = UNSET,
) -> Response[Problem | StoredPreferences]:
    """Set a recipient's preferences

     Replaces the stored opt-ins. Deliveries that are turned off end as `suppressed`: immediately if they
    are
    accepted from now on, or when they are next due if they were accepted earlier. The recipient does
    not have to be
    stored. Safe to repeat. Also accepts the recipient's token with `preferences`.

    An opt-out that the request omits is kept. To lift one, set it to `true` or list it in `unset`. To
    start afresh,
    delete the preferences first. An omitted `frequency` or `quiet_hours` is kept too. Without
    `row_only`, an entry of
    `categories` that is repeated unchanged stays row-only if it was.

    The body can also be a whole `GET` response, of any recipient. Its read-only members are ignored.

    Args:
        id (str):
        brand (str | Unset):
        idempotency_key (str | Unset):
        body (Preferences): A recipient's preferences: the general ones, or those in one
            workspace.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | StoredPreferences]
    """

    kwargs = _get_kwargs(
        id=id,
        body=body,
        brand=brand,
        idempotency_key=idempotency_key,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    id: str,
    *,
    client: AuthenticatedClient,
    body: Preferences,
    brand: str | Unset = UNSET,
    idempotency_key: str | Unset = UNSET,
) -> Problem | StoredPreferences | None:
    """Set a recipient's preferences

     Replaces the stored opt-ins. Deliveries that are turned off end as `suppressed`: immediately if they
    are
    accepted from now on, or when they are next due if they were accepted earlier. The recipient does
    not have to be
    stored. Safe to repeat. Also accepts the recipient's token with `preferences`.

    An opt-out that the request omits is kept. To lift one, set it to `true` or list it in `unset`. To
    start afresh,
    delete the preferences first. An omitted `frequency` or `quiet_hours` is kept too. Without
    `row_only`, an entry of
    `categories` that is repeated unchanged stays row-only if it was.

    The body can also be a whole `GET` response, of any recipient. Its read-only members are ignored.

    Args:
        id (str):
        brand (str | Unset):
        idempotency_key (str | Unset):
        body (Preferences): A recipient's preferences: the general ones, or those in one
            workspace.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | StoredPreferences
    """

    return sync_detailed(
        id=id,
        client=client,
        body=body,
        brand=brand,
        idempotency_key=idempotency_key,
    ).parsed


async def asyncio_detailed(
    id: str,
    *,
    client: AuthenticatedClient,
    body: Preferences,
    brand: str | Unset = UNSET,
    idempotency_key: str | Unset = UNSET,
) -> Response[Problem | StoredPreferences]:
    """Set a recipient's preferences

     Replaces the stored opt-ins. Deliveries that are turned off end as `suppressed`: immediately if they
    are
    accepted from now on, or when they are next due if they were accepted earlier. The recipient does
    not have to be
    stored. Safe to repeat. Also accepts the recipient's token with `preferences`.

    An opt-out that the request omits is kept. To lift one, set it to `true` or list it in `unset`. To
    start afresh,
    delete the preferences first. An omitted `frequency` or `quiet_hours` is kept too. Without
    `row_only`, an entry of
    `categories` that is repeated unchanged stays row-only if it was.

    The body can also be a whole `GET` response, of any recipient. Its read-only members are ignored.

    Args:
        id (str):
        brand (str | Unset):
        idempotency_key (str | Unset):
        body (Preferences): A recipient's preferences: the general ones, or those in one
            workspace.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | StoredPreferences]
    """

    kwargs = _get_kwargs(
        id=id,
        body=body,
        brand=brand,
        idempotency_key=idempotency_key,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    id: str,
    *,
    client: AuthenticatedClient,
    body: Preferences,
    brand: str | Unset = UNSET,
    idempotency_key: str | Unset = UNSET,
) -> Problem | StoredPreferences | None:
    """Set a recipient's preferences

     Replaces the stored opt-ins. Deliveries that are turned off end as `suppressed`: immediately if they
    are
    accepted from now on, or when they are next due if they were accepted earlier. The recipient does
    not have to be
    stored. Safe to repeat. Also accepts the recipient's token with `preferences`.

    An opt-out that the request omits is kept. To lift one, set it to `true` or list it in `unset`. To
    start afresh,
    delete the preferences first. An omitted `frequency` or `quiet_hours` is kept too. Without
    `row_only`, an entry of
    `categories` that is repeated unchanged stays row-only if it was.

    The body can also be a whole `GET` response, of any recipient. Its read-only members are ignored.

    Args:
        id (str):
        brand (str | Unset):
        idempotency_key (str | Unset):
        body (Preferences): A recipient's preferences: the general ones, or those in one
            workspace.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | StoredPreferences
    """

    return (
        await asyncio_detailed(
            id=id,
            client=client,
            body=body,
            brand=brand,
            idempotency_key=idempotency_key,
        )
    ).parsed
