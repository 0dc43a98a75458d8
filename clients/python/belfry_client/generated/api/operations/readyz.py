from http import HTTPStatus
from typing import Any

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.problem import Problem
from ...models.readiness import Readiness
from ...types import UNSET, Response, Unset


def _get_kwargs(
    *,
    verbose: str | Unset = UNSET,
) -> dict[str, Any]:

    params: dict[str, Any] = {}

    params["verbose"] = verbose

    params = {k: v for k, v in params.items() if v is not UNSET and v is not None}

    _kwargs: dict[str, Any] = {
        "method": "get",
        "url": "/readyz",
        "params": params,
    }

    return _kwargs


def _parse_response(*, client: AuthenticatedClient | Client, response: httpx.Response) -> Problem | Readiness | None:
    if response.status_code == 200:
        response_200 = Readiness.from_dict(response.json())

        return response_200

    if response.status_code == 400:
        response_400 = Problem.from_dict(response.json())

        return response_400

    if response.status_code == 503:
        response_503 = Readiness.from_dict(response.json())

        return response_503

    if client.raise_on_unexpected_status:
        raise errors.UnexpectedStatus(response.status_code, response.content)
    else:
        return None


def _build_response(*, client: AuthenticatedClient | Client, response: httpx.Response) -> Response[Problem | Readiness]:
    return Response(
        status_code=HTTPStatus(response.status_code),
        content=response.content,
        headers=response.headers,
        parsed=_parse_response(client=client, response=response),
    )


def sync_detailed(
    *,
    client: AuthenticatedClient | Client,
    verbose: str | Unset = UNSET,
) -> Response[Problem | Readiness]:
    """Check readiness

     Writes and reads a probe in the store. The server is not ready while it is draining, or while it is
    waiting for its
    store at startup; `checks` then says what it is waiting for and since when. It stays ready if only
    some parts of the
    store are unavailable (`store_parts`), if circuits of this node's providers are open (`circuit`), if
    a provider
    refuses a sender that requests chose (`sender`), if something is paused (`pause`), or if an event
    `source` or `sink` or the `history` database is unavailable.

    Args:
        verbose (str | Unset):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | Readiness]
    """

    kwargs = _get_kwargs(
        verbose=verbose,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    *,
    client: AuthenticatedClient | Client,
    verbose: str | Unset = UNSET,
) -> Problem | Readiness | None:
    """Check readiness

     Writes and reads a probe in the store. The server is not ready while it is draining, or while it is
    waiting for its
    store at startup; `checks` then says what it is waiting for and since when. It stays ready if only
    some parts of the
    store are unavailable (`store_parts`), if circuits of this node's providers are open (`circuit`), if
    a provider
    refuses a sender that requests chose (`sender`), if something is paused (`pause`), or if an event
    `source` or `sink` or the `history` database is unavailable.

    Args:
        verbose (str | Unset):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | Readiness
    """

    return sync_detailed(
        client=client,
        verbose=verbose,
    ).parsed


async def asyncio_detailed(
    *,
    client: AuthenticatedClient | Client,
    verbose: str | Unset = UNSET,
) -> Response[Problem | Readiness]:
    """Check readiness

     Writes and reads a probe in the store. The server is not ready while it is draining, or while it is
    waiting for its
    store at startup; `checks` then says what it is waiting for and since when. It stays ready if only
    some parts of the
    store are unavailable (`store_parts`), if circuits of this node's providers are open (`circuit`), if
    a provider
    refuses a sender that requests chose (`sender`), if something is paused (`pause`), or if an event
    `source` or `sink` or the `history` database is unavailable.

    Args:
        verbose (str | Unset):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | Readiness]
    """

    kwargs = _get_kwargs(
        verbose=verbose,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    *,
    client: AuthenticatedClient | Client,
    verbose: str | Unset = UNSET,
) -> Problem | Readiness | None:
    """Check readiness

     Writes and reads a probe in the store. The server is not ready while it is draining, or while it is
    waiting for its
    store at startup; `checks` then says what it is waiting for and since when. It stays ready if only
    some parts of the
    store are unavailable (`store_parts`), if circuits of this node's providers are open (`circuit`), if
    a provider
    refuses a sender that requests chose (`sender`), if something is paused (`pause`), or if an event
    `source` or `sink` or the `history` database is unavailable.

    Args:
        verbose (str | Unset):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | Readiness
    """

    return (
        await asyncio_detailed(
            client=client,
            verbose=verbose,
        )
    ).parsed
