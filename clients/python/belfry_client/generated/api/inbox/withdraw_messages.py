from http import HTTPStatus
from typing import Any

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.new_withdrawal import NewWithdrawal
from ...models.problem import Problem
from ...models.withdrawal import Withdrawal
from ...types import UNSET, Response, Unset


def _get_kwargs(
    *,
    body: NewWithdrawal,
    idempotency_key: str | Unset = UNSET,
) -> dict[str, Any]:
    headers: dict[str, Any] = {}
    if not isinstance(idempotency_key, Unset):
        headers["Idempotency-Key"] = idempotency_key

    _kwargs: dict[str, Any] = {
        "method": "post",
        "url": "/v1/withdrawals",
    }

    _kwargs["json"] = body.to_dict()

    headers["Content-Type"] = "application/json"

    _kwargs["headers"] = headers
    return _kwargs


def _parse_response(*, client: AuthenticatedClient | Client, response: httpx.Response) -> Problem | Withdrawal | None:
    if response.status_code == 200:
        response_200 = Withdrawal.from_dict(response.json())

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
) -> Response[Problem | Withdrawal]:
    return Response(
        status_code=HTTPStatus(response.status_code),
        content=response.content,
        headers=response.headers,
        parsed=_parse_response(client=client, response=response),
    )


def sync_detailed(
    *,
    client: AuthenticatedClient,
    body: NewWithdrawal,
    idempotency_key: str | Unset = UNSET,
) -> Response[Problem | Withdrawal]:
    """Withdraw messages

     For API keys only. Removes a request's messages from every inbox, and keeps out those that have not
    arrived. Also
    cancels its runs, and its unsent messages on every channel. A batch's message is withdrawn only if
    the withdrawal
    covers all of its items. An unknown id is not an error, and also keeps out the inbox messages of a
    request that is
    accepted within the next hour. Without an `Idempotency-Key`, a repeat with `cancel_key` also covers
    later triggers.
    A `workflow` that never existed gets `404`.

    With `sequence`, it does all that a workflow's cancellation with that `sequence` does. However late
    or often it
    arrives, it leaves the runs and messages of triggers with a higher one.

    Args:
        idempotency_key (str | Unset):
        body (NewWithdrawal): Needs exactly one of `notification`, `trigger`, `idempotency_key`,
            and `workflow` with `cancel_key`.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | Withdrawal]
    """

    kwargs = _get_kwargs(
        body=body,
        idempotency_key=idempotency_key,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    *,
    client: AuthenticatedClient,
    body: NewWithdrawal,
    idempotency_key: str | Unset = UNSET,
) -> Problem | Withdrawal | None:
    """Withdraw messages

     For API keys only. Removes a request's messages from every inbox, and keeps out those that have not
    arrived. Also
    cancels its runs, and its unsent messages on every channel. A batch's message is withdrawn only if
    the withdrawal
    covers all of its items. An unknown id is not an error, and also keeps out the inbox messages of a
    request that is
    accepted within the next hour. Without an `Idempotency-Key`, a repeat with `cancel_key` also covers
    later triggers.
    A `workflow` that never existed gets `404`.

    With `sequence`, it does all that a workflow's cancellation with that `sequence` does. However late
    or often it
    arrives, it leaves the runs and messages of triggers with a higher one.

    Args:
        idempotency_key (str | Unset):
        body (NewWithdrawal): Needs exactly one of `notification`, `trigger`, `idempotency_key`,
            and `workflow` with `cancel_key`.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | Withdrawal
    """

    return sync_detailed(
        client=client,
        body=body,
        idempotency_key=idempotency_key,
    ).parsed


async def asyncio_detailed(
    *,
    client: AuthenticatedClient,
    body: NewWithdrawal,
    idempotency_key: str | Unset = UNSET,
) -> Response[Problem | Withdrawal]:
    """Withdraw messages

     For API keys only. Removes a request's messages from every inbox, and keeps out those that have not
    arrived. Also
    cancels its runs, and its unsent messages on every channel. A batch's message is withdrawn only if
    the withdrawal
    covers all of its items. An unknown id is not an error, and also keeps out the inbox messages of a
    request that is
    accepted within the next hour. Without an `Idempotency-Key`, a repeat with `cancel_key` also covers
    later triggers.
    A `workflow` that never existed gets `404`.

    With `sequence`, it does all that a workflow's cancellation with that `sequence` does. However late
    or often it
    arrives, it leaves the runs and messages of triggers with a higher one.

    Args:
        idempotency_key (str | Unset):
        body (NewWithdrawal): Needs exactly one of `notification`, `trigger`, `idempotency_key`,
            and `workflow` with `cancel_key`.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | Withdrawal]
    """

    kwargs = _get_kwargs(
        body=body,
        idempotency_key=idempotency_key,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    *,
    client: AuthenticatedClient,
    body: NewWithdrawal,
    idempotency_key: str | Unset = UNSET,
) -> Problem | Withdrawal | None:
    """Withdraw messages

     For API keys only. Removes a request's messages from every inbox, and keeps out those that have not
    arrived. Also
    cancels its runs, and its unsent messages on every channel. A batch's message is withdrawn only if
    the withdrawal
    covers all of its items. An unknown id is not an error, and also keeps out the inbox messages of a
    request that is
    accepted within the next hour. Without an `Idempotency-Key`, a repeat with `cancel_key` also covers
    later triggers.
    A `workflow` that never existed gets `404`.

    With `sequence`, it does all that a workflow's cancellation with that `sequence` does. However late
    or often it
    arrives, it leaves the runs and messages of triggers with a higher one.

    Args:
        idempotency_key (str | Unset):
        body (NewWithdrawal): Needs exactly one of `notification`, `trigger`, `idempotency_key`,
            and `workflow` with `cancel_key`.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | Withdrawal
    """

    return (
        await asyncio_detailed(
            client=client,
            body=body,
            idempotency_key=idempotency_key,
        )
    ).parsed
