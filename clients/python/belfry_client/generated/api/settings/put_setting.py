from http import HTTPStatus
from typing import Any
from urllib.parse import quote

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.problem import Problem
from ...models.setting_values import SettingValues
from ...models.setting_view import SettingView
from ...types import UNSET, Response, Unset


def _get_kwargs(
    section: str,
    name: str,
    *,
    body: SettingValues,
    if_match: str | Unset = UNSET,
    if_none_match: str | Unset = UNSET,
    idempotency_key: str | Unset = UNSET,
) -> dict[str, Any]:
    headers: dict[str, Any] = {}
    if not isinstance(if_match, Unset):
        headers["If-Match"] = if_match

    if not isinstance(if_none_match, Unset):
        headers["If-None-Match"] = if_none_match

    if not isinstance(idempotency_key, Unset):
        headers["Idempotency-Key"] = idempotency_key

    _kwargs: dict[str, Any] = {
        "method": "put",
        "url": "/v1/settings/{section}/{name}".format(
            section=quote(str(section), safe=""),
            name=quote(str(name), safe=""),
        ),
    }

    _kwargs["json"] = body.to_dict()

    headers["Content-Type"] = "application/json"

    _kwargs["headers"] = headers
    return _kwargs


def _parse_response(*, client: AuthenticatedClient | Client, response: httpx.Response) -> Problem | SettingView | None:
    if response.status_code == 200:
        response_200 = SettingView.from_dict(response.json())

        return response_200

    if response.status_code == 201:
        response_201 = SettingView.from_dict(response.json())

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

    if response.status_code == 412:
        response_412 = Problem.from_dict(response.json())

        return response_412

    if response.status_code == 413:
        response_413 = Problem.from_dict(response.json())

        return response_413

    if response.status_code == 415:
        response_415 = Problem.from_dict(response.json())

        return response_415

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
) -> Response[Problem | SettingView]:
    return Response(
        status_code=HTTPStatus(response.status_code),
        content=response.content,
        headers=response.headers,
        parsed=_parse_response(client=client, response=response),
    )


def sync_detailed(
    section: str,
    name: str,
    *,
    client: AuthenticatedClient,
    body: SettingValues,
    if_match: str | Unset = UNSET,
    if_none_match: str | Unset = UNSET,
    idempotency_key: str | Unset = UNSET,
) -> Response[Problem | SettingView]:
    """Create or replace a setting

     Replaces the entry's stored keys; `http/public_url`, `http/cors_origins` and `outbox/fallback` take
    `{"value": …}`.
    A secret that is left out is kept, unless a URL or certificate changes, and `null` removes it. A new
    `web_push`
    provider without a `vapid_key` gets a generated one. A channel's first provider is used at once. The
    response is sent
    when every node has the change, or after 5 seconds. Safe to repeat. Requires an operator key.

    Args:
        section (str):
        name (str):
        if_match (str | Unset):
        if_none_match (str | Unset):
        idempotency_key (str | Unset):
        body (SettingValues): An entry's keys, as in the configuration file, but with secrets in
            place of their `_file` keys.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | SettingView]
    """

    kwargs = _get_kwargs(
        section=section,
        name=name,
        body=body,
        if_match=if_match,
        if_none_match=if_none_match,
        idempotency_key=idempotency_key,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    section: str,
    name: str,
    *,
    client: AuthenticatedClient,
    body: SettingValues,
    if_match: str | Unset = UNSET,
    if_none_match: str | Unset = UNSET,
    idempotency_key: str | Unset = UNSET,
) -> Problem | SettingView | None:
    """Create or replace a setting

     Replaces the entry's stored keys; `http/public_url`, `http/cors_origins` and `outbox/fallback` take
    `{"value": …}`.
    A secret that is left out is kept, unless a URL or certificate changes, and `null` removes it. A new
    `web_push`
    provider without a `vapid_key` gets a generated one. A channel's first provider is used at once. The
    response is sent
    when every node has the change, or after 5 seconds. Safe to repeat. Requires an operator key.

    Args:
        section (str):
        name (str):
        if_match (str | Unset):
        if_none_match (str | Unset):
        idempotency_key (str | Unset):
        body (SettingValues): An entry's keys, as in the configuration file, but with secrets in
            place of their `_file` keys.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | SettingView
    """

    return sync_detailed(
        section=section,
        name=name,
        client=client,
        body=body,
        if_match=if_match,
        if_none_match=if_none_match,
        idempotency_key=idempotency_key,
    ).parsed


async def asyncio_detailed(
    section: str,
    name: str,
    *,
    client: AuthenticatedClient,
    body: SettingValues,
    if_match: str | Unset = UNSET,
    if_none_match: str | Unset = UNSET,
    idempotency_key: str | Unset = UNSET,
) -> Response[Problem | SettingView]:
    """Create or replace a setting

     Replaces the entry's stored keys; `http/public_url`, `http/cors_origins` and `outbox/fallback` take
    `{"value": …}`.
    A secret that is left out is kept, unless a URL or certificate changes, and `null` removes it. A new
    `web_push`
    provider without a `vapid_key` gets a generated one. A channel's first provider is used at once. The
    response is sent
    when every node has the change, or after 5 seconds. Safe to repeat. Requires an operator key.

    Args:
        section (str):
        name (str):
        if_match (str | Unset):
        if_none_match (str | Unset):
        idempotency_key (str | Unset):
        body (SettingValues): An entry's keys, as in the configuration file, but with secrets in
            place of their `_file` keys.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | SettingView]
    """

    kwargs = _get_kwargs(
        section=section,
        name=name,
        body=body,
        if_match=if_match,
        if_none_match=if_none_match,
        idempotency_key=idempotency_key,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    section: str,
    name: str,
    *,
    client: AuthenticatedClient,
    body: SettingValues,
    if_match: str | Unset = UNSET,
    if_none_match: str | Unset = UNSET,
    idempotency_key: str | Unset = UNSET,
) -> Problem | SettingView | None:
    """Create or replace a setting

     Replaces the entry's stored keys; `http/public_url`, `http/cors_origins` and `outbox/fallback` take
    `{"value": …}`.
    A secret that is left out is kept, unless a URL or certificate changes, and `null` removes it. A new
    `web_push`
    provider without a `vapid_key` gets a generated one. A channel's first provider is used at once. The
    response is sent
    when every node has the change, or after 5 seconds. Safe to repeat. Requires an operator key.

    Args:
        section (str):
        name (str):
        if_match (str | Unset):
        if_none_match (str | Unset):
        idempotency_key (str | Unset):
        body (SettingValues): An entry's keys, as in the configuration file, but with secrets in
            place of their `_file` keys.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | SettingView
    """

    return (
        await asyncio_detailed(
            section=section,
            name=name,
            client=client,
            body=body,
            if_match=if_match,
            if_none_match=if_none_match,
            idempotency_key=idempotency_key,
        )
    ).parsed
