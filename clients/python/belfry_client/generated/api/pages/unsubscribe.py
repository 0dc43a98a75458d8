from http import HTTPStatus
from typing import Any
from urllib.parse import quote

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.link_form import LinkForm
from ...models.problem import Problem
from ...types import UNSET, Response, Unset


def _get_kwargs(
    token: str,
    *,
    body: LinkForm | LinkForm | LinkForm | Unset = UNSET,
) -> dict[str, Any]:
    headers: dict[str, Any] = {}

    _kwargs: dict[str, Any] = {
        "method": "post",
        "url": "/u/{token}".format(
            token=quote(str(token), safe=""),
        ),
    }

    if isinstance(body, LinkForm):
        _kwargs["json"] = body.to_dict()

        headers["Content-Type"] = "application/json"
    if isinstance(body, LinkForm):
        _kwargs["data"] = body.to_dict()
        headers["Content-Type"] = "application/x-www-form-urlencoded"
    if isinstance(body, LinkForm):
        _kwargs["files"] = body.to_multipart()

        headers["Content-Type"] = "multipart/form-data; boundary=+++"

    _kwargs["headers"] = headers
    return _kwargs


def _parse_response(*, client: AuthenticatedClient | Client, response: httpx.Response) -> Problem | str | None:
    if response.status_code == 200:
        response_200 = response.text
        return response_200

    if response.status_code == 400:
        response_400 = response.text
        return response_400

    if response.status_code == 404:
        response_404 = response.text
        return response_404

    if response.status_code == 405:
        response_405 = Problem.from_dict(response.json())

        return response_405

    if response.status_code == 410:
        response_410 = response.text
        return response_410

    if response.status_code == 415:
        response_415 = Problem.from_dict(response.json())

        return response_415

    if response.status_code == 500:
        response_500 = Problem.from_dict(response.json())

        return response_500

    if response.status_code == 503:
        response_503 = response.text
        return response_503

    if client.raise_on_unexpected_status:
        raise errors.UnexpectedStatus(response.status_code, response.content)
    else:
        return None


def _build_response(*, client: AuthenticatedClient | Client, response: httpx.Response) -> Response[Problem | str]:
    return Response(
        status_code=HTTPStatus(response.status_code),
        content=response.content,
        headers=response.headers,
        parsed=_parse_response(client=client, response=response),
    )


def sync_detailed(
    token: str,
    *,
    client: AuthenticatedClient,
    body: LinkForm | LinkForm | LinkForm | Unset = UNSET,
) -> Response[Problem | str]:
    """Unsubscribe or resubscribe

     Follows RFC 8058: no cookie, no redirect, safe to repeat. A request that is not understood changes
    nothing.

    Args:
        token (str):
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | str]
    """

    kwargs = _get_kwargs(
        token=token,
        body=body,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    token: str,
    *,
    client: AuthenticatedClient,
    body: LinkForm | LinkForm | LinkForm | Unset = UNSET,
) -> Problem | str | None:
    """Unsubscribe or resubscribe

     Follows RFC 8058: no cookie, no redirect, safe to repeat. A request that is not understood changes
    nothing.

    Args:
        token (str):
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | str
    """

    return sync_detailed(
        token=token,
        client=client,
        body=body,
    ).parsed


async def asyncio_detailed(
    token: str,
    *,
    client: AuthenticatedClient,
    body: LinkForm | LinkForm | LinkForm | Unset = UNSET,
) -> Response[Problem | str]:
    """Unsubscribe or resubscribe

     Follows RFC 8058: no cookie, no redirect, safe to repeat. A request that is not understood changes
    nothing.

    Args:
        token (str):
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[Problem | str]
    """

    kwargs = _get_kwargs(
        token=token,
        body=body,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    token: str,
    *,
    client: AuthenticatedClient,
    body: LinkForm | LinkForm | LinkForm | Unset = UNSET,
) -> Problem | str | None:
    """Unsubscribe or resubscribe

     Follows RFC 8058: no cookie, no redirect, safe to repeat. A request that is not understood changes
    nothing.

    Args:
        token (str):
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.
        body (LinkForm): The form sent by the unsubscribe page or by a mail client's one-click
            unsubscribe.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Problem | str
    """

    return (
        await asyncio_detailed(
            token=token,
            client=client,
            body=body,
        )
    ).parsed
