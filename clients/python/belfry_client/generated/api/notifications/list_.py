import datetime
from http import HTTPStatus
from typing import Any

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.notification_list import NotificationList
from ...models.problem import Problem
from ...types import UNSET, Response, Unset


def _get_kwargs(
    *,
    reference: str | Unset = UNSET,
    state: str | Unset = UNSET,
    class_: str | Unset = UNSET,
    category: str | Unset = UNSET,
    brand: str | Unset = UNSET,
    channel: str | Unset = UNSET,
    group: str | Unset = UNSET,
    workflow: str | Unset = UNSET,
    template: str | Unset = UNSET,
    template_version: str | Unset = UNSET,
    accepted_from: datetime.datetime | Unset = UNSET,
    accepted_until: datetime.datetime | Unset = UNSET,
    cursor: str | Unset = UNSET,
    limit: int | Unset = UNSET,
) -> dict[str, Any]:

    params: dict[str, Any] = {}

    params["reference"] = reference

    params["state"] = state

    params["class"] = class_

    params["category"] = category

    params["brand"] = brand

    params["channel"] = channel

    params["group"] = group

    params["workflow"] = workflow

    params["template"] = template

    params["template_version"] = template_version

    json_accepted_from: str | Unset = UNSET
    if not isinstance(accepted_from, Unset):
        json_accepted_from = accepted_from.isoformat()
    params["accepted_from"] = json_accepted_from

    json_accepted_until: str | Unset = UNSET
    if not isinstance(accepted_until, Unset):
        json_accepted_until = accepted_until.isoformat()
    params["accepted_until"] = json_accepted_until

    params["cursor"] = cursor

    params["limit"] = limit

    params = {k: v for k, v in params.items() if v is not UNSET and v is not None}

    _kwargs: dict[str, Any] = {
        "method": "get",
        "url": "/v1/notifications",
        "params": params,
    }

    return _kwargs


def _parse_response(
    *, client: AuthenticatedClient | Client, response: httpx.Response
) -> NotificationList | Problem | None:
    if response.status_code == 200:
        response_200 = NotificationList.from_dict(response.json())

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

    if response.status_code == 405:
        response_405 = Problem.from_dict(response.json())

        return response_405

    if response.status_code == 406:
        response_406 = Problem.from_dict(response.json())

        return response_406

    if response.status_code == 415:
        response_415 = Problem.from_dict(response.json())

        return response_415

    if response.status_code == 421:
        response_421 = Problem.from_dict(response.json())

        return response_421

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
) -> Response[NotificationList | Problem]:
    return Response(
        status_code=HTTPStatus(response.status_code),
        content=response.content,
        headers=response.headers,
        parsed=_parse_response(client=client, response=response),
    )


def sync_detailed(
    *,
    client: AuthenticatedClient,
    reference: str | Unset = UNSET,
    state: str | Unset = UNSET,
    class_: str | Unset = UNSET,
    category: str | Unset = UNSET,
    brand: str | Unset = UNSET,
    channel: str | Unset = UNSET,
    group: str | Unset = UNSET,
    workflow: str | Unset = UNSET,
    template: str | Unset = UNSET,
    template_version: str | Unset = UNSET,
    accepted_from: datetime.datetime | Unset = UNSET,
    accepted_until: datetime.datetime | Unset = UNSET,
    cursor: str | Unset = UNSET,
    limit: int | Unset = UNSET,
) -> Response[NotificationList | Problem]:
    """List notifications

     Newest first. All filters must match. To filter by address, recipient or key, use `POST
    /v1/notifications/search`,
    because those values must not appear in URLs.

    Args:
        reference (str | Unset):
        state (str | Unset):
        class_ (str | Unset):
        category (str | Unset):
        brand (str | Unset):
        channel (str | Unset):
        group (str | Unset):
        workflow (str | Unset):
        template (str | Unset):
        template_version (str | Unset):
        accepted_from (datetime.datetime | Unset):
        accepted_until (datetime.datetime | Unset):
        cursor (str | Unset):
        limit (int | Unset):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[NotificationList | Problem]
    """

    kwargs = _get_kwargs(
        reference=reference,
        state=state,
        class_=class_,
        category=category,
        brand=brand,
        channel=channel,
        group=group,
        workflow=workflow,
        template=template,
        template_version=template_version,
        accepted_from=accepted_from,
        accepted_until=accepted_until,
        cursor=cursor,
        limit=limit,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    *,
    client: AuthenticatedClient,
    reference: str | Unset = UNSET,
    state: str | Unset = UNSET,
    class_: str | Unset = UNSET,
    category: str | Unset = UNSET,
    brand: str | Unset = UNSET,
    channel: str | Unset = UNSET,
    group: str | Unset = UNSET,
    workflow: str | Unset = UNSET,
    template: str | Unset = UNSET,
    template_version: str | Unset = UNSET,
    accepted_from: datetime.datetime | Unset = UNSET,
    accepted_until: datetime.datetime | Unset = UNSET,
    cursor: str | Unset = UNSET,
    limit: int | Unset = UNSET,
) -> NotificationList | Problem | None:
    """List notifications

     Newest first. All filters must match. To filter by address, recipient or key, use `POST
    /v1/notifications/search`,
    because those values must not appear in URLs.

    Args:
        reference (str | Unset):
        state (str | Unset):
        class_ (str | Unset):
        category (str | Unset):
        brand (str | Unset):
        channel (str | Unset):
        group (str | Unset):
        workflow (str | Unset):
        template (str | Unset):
        template_version (str | Unset):
        accepted_from (datetime.datetime | Unset):
        accepted_until (datetime.datetime | Unset):
        cursor (str | Unset):
        limit (int | Unset):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        NotificationList | Problem
    """

    return sync_detailed(
        client=client,
        reference=reference,
        state=state,
        class_=class_,
        category=category,
        brand=brand,
        channel=channel,
        group=group,
        workflow=workflow,
        template=template,
        template_version=template_version,
        accepted_from=accepted_from,
        accepted_until=accepted_until,
        cursor=cursor,
        limit=limit,
    ).parsed


async def asyncio_detailed(
    *,
    client: AuthenticatedClient,
    reference: str | Unset = UNSET,
    state: str | Unset = UNSET,
    class_: str | Unset = UNSET,
    category: str | Unset = UNSET,
    brand: str | Unset = UNSET,
    channel: str | Unset = UNSET,
    group: str | Unset = UNSET,
    workflow: str | Unset = UNSET,
    template: str | Unset = UNSET,
    template_version: str | Unset = UNSET,
    accepted_from: datetime.datetime | Unset = UNSET,
    accepted_until: datetime.datetime | Unset = UNSET,
    cursor: str | Unset = UNSET,
    limit: int | Unset = UNSET,
) -> Response[NotificationList | Problem]:
    """List notifications

     Newest first. All filters must match. To filter by address, recipient or key, use `POST
    /v1/notifications/search`,
    because those values must not appear in URLs.

    Args:
        reference (str | Unset):
        state (str | Unset):
        class_ (str | Unset):
        category (str | Unset):
        brand (str | Unset):
        channel (str | Unset):
        group (str | Unset):
        workflow (str | Unset):
        template (str | Unset):
        template_version (str | Unset):
        accepted_from (datetime.datetime | Unset):
        accepted_until (datetime.datetime | Unset):
        cursor (str | Unset):
        limit (int | Unset):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[NotificationList | Problem]
    """

    kwargs = _get_kwargs(
        reference=reference,
        state=state,
        class_=class_,
        category=category,
        brand=brand,
        channel=channel,
        group=group,
        workflow=workflow,
        template=template,
        template_version=template_version,
        accepted_from=accepted_from,
        accepted_until=accepted_until,
        cursor=cursor,
        limit=limit,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    *,
    client: AuthenticatedClient,
    reference: str | Unset = UNSET,
    state: str | Unset = UNSET,
    class_: str | Unset = UNSET,
    category: str | Unset = UNSET,
    brand: str | Unset = UNSET,
    channel: str | Unset = UNSET,
    group: str | Unset = UNSET,
    workflow: str | Unset = UNSET,
    template: str | Unset = UNSET,
    template_version: str | Unset = UNSET,
    accepted_from: datetime.datetime | Unset = UNSET,
    accepted_until: datetime.datetime | Unset = UNSET,
    cursor: str | Unset = UNSET,
    limit: int | Unset = UNSET,
) -> NotificationList | Problem | None:
    """List notifications

     Newest first. All filters must match. To filter by address, recipient or key, use `POST
    /v1/notifications/search`,
    because those values must not appear in URLs.

    Args:
        reference (str | Unset):
        state (str | Unset):
        class_ (str | Unset):
        category (str | Unset):
        brand (str | Unset):
        channel (str | Unset):
        group (str | Unset):
        workflow (str | Unset):
        template (str | Unset):
        template_version (str | Unset):
        accepted_from (datetime.datetime | Unset):
        accepted_until (datetime.datetime | Unset):
        cursor (str | Unset):
        limit (int | Unset):

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        NotificationList | Problem
    """

    return (
        await asyncio_detailed(
            client=client,
            reference=reference,
            state=state,
            class_=class_,
            category=category,
            brand=brand,
            channel=channel,
            group=group,
            workflow=workflow,
            template=template,
            template_version=template_version,
            accepted_from=accepted_from,
            accepted_until=accepted_until,
            cursor=cursor,
            limit=limit,
        )
    ).parsed
