from http import HTTPStatus
from typing import Any
from urllib.parse import quote

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.new_workflow_cancellation import NewWorkflowCancellation
from ...models.problem import Problem
from ...models.workflow_cancellation import WorkflowCancellation
from ...types import UNSET, Response, Unset


def _get_kwargs(
    name: str,
    *,
    body: NewWorkflowCancellation,
    idempotency_key: str | Unset = UNSET,
) -> dict[str, Any]:
    headers: dict[str, Any] = {}
    if not isinstance(idempotency_key, Unset):
        headers["Idempotency-Key"] = idempotency_key

    _kwargs: dict[str, Any] = {
        "method": "post",
        "url": "/v1/workflows/{name}/cancel".format(
            name=quote(str(name), safe=""),
        ),
    }

    _kwargs["json"] = body.to_dict()

    headers["Content-Type"] = "application/json"

    _kwargs["headers"] = headers
    return _kwargs


def _parse_response(
    *, client: AuthenticatedClient | Client, response: httpx.Response
) -> Problem | WorkflowCancellation | None:
    if response.status_code == 200:
        response_200 = WorkflowCancellation.from_dict(response.json())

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
) -> Response[Problem | WorkflowCancellation]:
    return Response(
        status_code=HTTPStatus(response.status_code),
        content=response.content,
        headers=response.headers,
        parsed=_parse_response(client=client, response=response),
    )


def sync_detailed(
    name: str,
    *,
    client: AuthenticatedClient,
    body: NewWorkflowCancellation,
    idempotency_key: str | Unset = UNSET,
) -> Response[Problem | WorkflowCancellation]:
    """Cancel a workflow's runs

     Cancels the runs of every trigger of this workflow that was accepted with the `cancel_key` before
    this request: runs
    that wait, items of open batches, and runs that do not exist yet. Their unsent messages are
    cancelled too if the
    workflow has `keep_messages: false`, which is the default if the trigger has `replace` or a step has
    `expires_at`.
    An unknown key gives counts of zero. Without an `Idempotency-Key`, a repeat also cancels later
    triggers.

    With `sequence`, triggers that have one are selected by it instead of by their arrival. Every
    trigger that it
    cancels then loses its unsent messages.

    A name that no workflow has ever had gets `404`.

    Args:
        name (str):
        idempotency_key (str | Unset):
        body (NewWorkflowCancellation):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | WorkflowCancellation]
    """

    kwargs = _get_kwargs(
        name=name,
        body=body,
        idempotency_key=idempotency_key,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    name: str,
    *,
    client: AuthenticatedClient,
    body: NewWorkflowCancellation,
    idempotency_key: str | Unset = UNSET,
) -> Problem | WorkflowCancellation | None:
    """Cancel a workflow's runs

     Cancels the runs of every trigger of this workflow that was accepted with the `cancel_key` before
    this request: runs
    that wait, items of open batches, and runs that do not exist yet. Their unsent messages are
    cancelled too if the
    workflow has `keep_messages: false`, which is the default if the trigger has `replace` or a step has
    `expires_at`.
    An unknown key gives counts of zero. Without an `Idempotency-Key`, a repeat also cancels later
    triggers.

    With `sequence`, triggers that have one are selected by it instead of by their arrival. Every
    trigger that it
    cancels then loses its unsent messages.

    A name that no workflow has ever had gets `404`.

    Args:
        name (str):
        idempotency_key (str | Unset):
        body (NewWorkflowCancellation):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | WorkflowCancellation
    """

    return sync_detailed(
        name=name,
        client=client,
        body=body,
        idempotency_key=idempotency_key,
    ).parsed


async def asyncio_detailed(
    name: str,
    *,
    client: AuthenticatedClient,
    body: NewWorkflowCancellation,
    idempotency_key: str | Unset = UNSET,
) -> Response[Problem | WorkflowCancellation]:
    """Cancel a workflow's runs

     Cancels the runs of every trigger of this workflow that was accepted with the `cancel_key` before
    this request: runs
    that wait, items of open batches, and runs that do not exist yet. Their unsent messages are
    cancelled too if the
    workflow has `keep_messages: false`, which is the default if the trigger has `replace` or a step has
    `expires_at`.
    An unknown key gives counts of zero. Without an `Idempotency-Key`, a repeat also cancels later
    triggers.

    With `sequence`, triggers that have one are selected by it instead of by their arrival. Every
    trigger that it
    cancels then loses its unsent messages.

    A name that no workflow has ever had gets `404`.

    Args:
        name (str):
        idempotency_key (str | Unset):
        body (NewWorkflowCancellation):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | WorkflowCancellation]
    """

    kwargs = _get_kwargs(
        name=name,
        body=body,
        idempotency_key=idempotency_key,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    name: str,
    *,
    client: AuthenticatedClient,
    body: NewWorkflowCancellation,
    idempotency_key: str | Unset = UNSET,
) -> Problem | WorkflowCancellation | None:
    """Cancel a workflow's runs

     Cancels the runs of every trigger of this workflow that was accepted with the `cancel_key` before
    this request: runs
    that wait, items of open batches, and runs that do not exist yet. Their unsent messages are
    cancelled too if the
    workflow has `keep_messages: false`, which is the default if the trigger has `replace` or a step has
    `expires_at`.
    An unknown key gives counts of zero. Without an `Idempotency-Key`, a repeat also cancels later
    triggers.

    With `sequence`, triggers that have one are selected by it instead of by their arrival. Every
    trigger that it
    cancels then loses its unsent messages.

    A name that no workflow has ever had gets `404`.

    Args:
        name (str):
        idempotency_key (str | Unset):
        body (NewWorkflowCancellation):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | WorkflowCancellation
    """

    return (
        await asyncio_detailed(
            name=name,
            client=client,
            body=body,
            idempotency_key=idempotency_key,
        )
    ).parsed
