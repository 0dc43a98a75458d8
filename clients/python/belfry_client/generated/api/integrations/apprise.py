from http import HTTPStatus
from typing import Any

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.apprise_body import AppriseBody
from ...models.problem import Problem
from ...models.relayed import Relayed
from ...types import UNSET, Response, Unset


def _get_kwargs(
    *,
    body: AppriseBody,
    tag: str | Unset = UNSET,
    title: str | Unset = UNSET,
    type_: str | Unset = UNSET,
    format_: str | Unset = UNSET,
    idempotency_key: None | str | Unset = UNSET,
) -> dict[str, Any]:
    headers: dict[str, Any] = {}
    if not isinstance(idempotency_key, Unset):
        headers["Idempotency-Key"] = idempotency_key

    params: dict[str, Any] = {}

    params["tag"] = tag

    params["title"] = title

    params["type"] = type_

    params["format"] = format_

    params = {k: v for k, v in params.items() if v is not UNSET and v is not None}

    _kwargs: dict[str, Any] = {
        "method": "post",
        "url": "/notify",
        "params": params,
    }

    _kwargs["json"] = body.to_dict()

    headers["Content-Type"] = "application/json"

    _kwargs["headers"] = headers
    return _kwargs


def _parse_response(*, client: AuthenticatedClient | Client, response: httpx.Response) -> Problem | Relayed | None:
    if response.status_code == 200:
        response_200 = Relayed.from_dict(response.json())

        return response_200

    if response.status_code == 400:
        response_400 = Problem.from_dict(response.json())

        return response_400

    if response.status_code == 401:
        response_401 = Problem.from_dict(response.json())

        return response_401

    if response.status_code == 403:
        response_403 = Problem.from_dict(response.json())

        return response_403

    if response.status_code == 404:
        response_404 = Problem.from_dict(response.json())

        return response_404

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

    if response.status_code == 424:
        response_424 = Problem.from_dict(response.json())

        return response_424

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


def _build_response(*, client: AuthenticatedClient | Client, response: httpx.Response) -> Response[Problem | Relayed]:
    return Response(
        status_code=HTTPStatus(response.status_code),
        content=response.content,
        headers=response.headers,
        parsed=_parse_response(client=client, response=response),
    )


def sync_detailed(
    *,
    client: AuthenticatedClient,
    body: AppriseBody,
    tag: str | Unset = UNSET,
    title: str | Unset = UNSET,
    type_: str | Unset = UNSET,
    format_: str | Unset = UNSET,
    idempotency_key: None | str | Unset = UNSET,
) -> Response[Problem | Relayed]:
    """Send a notification through the Apprise API

     Accepts `body`, `title`, `type`, `format` and `urls` as JSON, as a form, or as a multipart form with
    files. The API
    key may be sent as the password of `Authorization: Basic`. Each destination becomes a notification
    and counts as one
    call against the rate limit.

    Args:
        tag (str | Unset):
        title (str | Unset):
        type_ (str | Unset):
        format_ (str | Unset):
        idempotency_key (None | str | Unset):
        body (AppriseBody):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | Relayed]
    """

    kwargs = _get_kwargs(
        body=body,
        tag=tag,
        title=title,
        type_=type_,
        format_=format_,
        idempotency_key=idempotency_key,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    *,
    client: AuthenticatedClient,
    body: AppriseBody,
    tag: str | Unset = UNSET,
    title: str | Unset = UNSET,
    type_: str | Unset = UNSET,
    format_: str | Unset = UNSET,
    idempotency_key: None | str | Unset = UNSET,
) -> Problem | Relayed | None:
    """Send a notification through the Apprise API

     Accepts `body`, `title`, `type`, `format` and `urls` as JSON, as a form, or as a multipart form with
    files. The API
    key may be sent as the password of `Authorization: Basic`. Each destination becomes a notification
    and counts as one
    call against the rate limit.

    Args:
        tag (str | Unset):
        title (str | Unset):
        type_ (str | Unset):
        format_ (str | Unset):
        idempotency_key (None | str | Unset):
        body (AppriseBody):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | Relayed
    """

    return sync_detailed(
        client=client,
        body=body,
        tag=tag,
        title=title,
        type_=type_,
        format_=format_,
        idempotency_key=idempotency_key,
    ).parsed


async def asyncio_detailed(
    *,
    client: AuthenticatedClient,
    body: AppriseBody,
    tag: str | Unset = UNSET,
    title: str | Unset = UNSET,
    type_: str | Unset = UNSET,
    format_: str | Unset = UNSET,
    idempotency_key: None | str | Unset = UNSET,
) -> Response[Problem | Relayed]:
    """Send a notification through the Apprise API

     Accepts `body`, `title`, `type`, `format` and `urls` as JSON, as a form, or as a multipart form with
    files. The API
    key may be sent as the password of `Authorization: Basic`. Each destination becomes a notification
    and counts as one
    call against the rate limit.

    Args:
        tag (str | Unset):
        title (str | Unset):
        type_ (str | Unset):
        format_ (str | Unset):
        idempotency_key (None | str | Unset):
        body (AppriseBody):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | Relayed]
    """

    kwargs = _get_kwargs(
        body=body,
        tag=tag,
        title=title,
        type_=type_,
        format_=format_,
        idempotency_key=idempotency_key,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    *,
    client: AuthenticatedClient,
    body: AppriseBody,
    tag: str | Unset = UNSET,
    title: str | Unset = UNSET,
    type_: str | Unset = UNSET,
    format_: str | Unset = UNSET,
    idempotency_key: None | str | Unset = UNSET,
) -> Problem | Relayed | None:
    """Send a notification through the Apprise API

     Accepts `body`, `title`, `type`, `format` and `urls` as JSON, as a form, or as a multipart form with
    files. The API
    key may be sent as the password of `Authorization: Basic`. Each destination becomes a notification
    and counts as one
    call against the rate limit.

    Args:
        tag (str | Unset):
        title (str | Unset):
        type_ (str | Unset):
        format_ (str | Unset):
        idempotency_key (None | str | Unset):
        body (AppriseBody):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | Relayed
    """

    return (
        await asyncio_detailed(
            client=client,
            body=body,
            tag=tag,
            title=title,
            type_=type_,
            format_=format_,
            idempotency_key=idempotency_key,
        )
    ).parsed
