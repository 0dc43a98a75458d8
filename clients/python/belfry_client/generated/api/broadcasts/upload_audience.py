from http import HTTPStatus
from typing import Any
from urllib.parse import quote

import httpx

from ... import errors
from ...client import AuthenticatedClient, Client
from ...models.audience_taken import AudienceTaken
from ...models.problem import Problem
from ...models.recipients_audience import RecipientsAudience
from ...types import UNSET, Response, Unset


def _get_kwargs(
    id: str,
    *,
    body: RecipientsAudience,
    map_: str | Unset = UNSET,
    encoding: str | Unset = UNSET,
    sheet: str | Unset = UNSET,
    country: str | Unset = UNSET,
    decimal: str | Unset = UNSET,
    date_order: str | Unset = UNSET,
    consent: str | Unset = UNSET,
    hidden_rows: str | Unset = UNSET,
    conflicting_rows: str | Unset = UNSET,
    duplicate_rows: str | Unset = UNSET,
) -> dict[str, Any]:
    headers: dict[str, Any] = {}

    params: dict[str, Any] = {}

    params["map"] = map_

    params["encoding"] = encoding

    params["sheet"] = sheet

    params["country"] = country

    params["decimal"] = decimal

    params["date_order"] = date_order

    params["consent"] = consent

    params["hidden_rows"] = hidden_rows

    params["conflicting_rows"] = conflicting_rows

    params["duplicate_rows"] = duplicate_rows

    params = {k: v for k, v in params.items() if v is not UNSET and v is not None}

    _kwargs: dict[str, Any] = {
        "method": "put",
        "url": "/v1/broadcasts/{id}/audience".format(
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
) -> AudienceTaken | Problem | None:
    if response.status_code == 200:
        response_200 = AudienceTaken.from_dict(response.json())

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
) -> Response[AudienceTaken | Problem]:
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
    body: RecipientsAudience,
    map_: str | Unset = UNSET,
    encoding: str | Unset = UNSET,
    sheet: str | Unset = UNSET,
    country: str | Unset = UNSET,
    decimal: str | Unset = UNSET,
    date_order: str | Unset = UNSET,
    consent: str | Unset = UNSET,
    hidden_rows: str | Unset = UNSET,
    conflicting_rows: str | Unset = UNSET,
    duplicate_rows: str | Unset = UNSET,
) -> Response[AudienceTaken | Problem]:
    """Upload an audience

     Upload a file of up to millions of rows: delimited text, an .xlsx workbook, JSON lines,
    a JSON array, or one address per line. It replaces the current audience once the upload is complete;
    until
    then the current audience remains, and an interrupted upload is discarded. Rows that cannot be
    parsed are skipped
    and reported by line number. So are rows that have opted out, or whose consent is not understood:
    `consent` lists
    each value of the columns that look like consent, with its effect.

    If the body is a JSON object with `recipients`, the audience is the recipients that are stored at
    the time of the
    request, each with its name as the row id. Recipients stored later are not included.
    `recipients.if` narrows them with a condition, and the broadcast's `selecting` shows the progress
    meanwhile.
    With `recipients.topic`, it is those who subscribe to the topic at that time. Those who have muted
    it are left out,
    unless the class is required.

    The same file may be uploaded again, even after some of its rows were sent: rows are recognised by
    their ids. Once
    the class's deduplication window has passed since the first start, an upload gets 409.

    Args:
        id (str):
        map_ (str | Unset):
        encoding (str | Unset):
        sheet (str | Unset):
        country (str | Unset):
        decimal (str | Unset):
        date_order (str | Unset):
        consent (str | Unset):
        hidden_rows (str | Unset):
        conflicting_rows (str | Unset):
        duplicate_rows (str | Unset):
        body (RecipientsAudience): An audience of stored recipients.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[AudienceTaken | Problem]
    """

    kwargs = _get_kwargs(
        id=id,
        body=body,
        map_=map_,
        encoding=encoding,
        sheet=sheet,
        country=country,
        decimal=decimal,
        date_order=date_order,
        consent=consent,
        hidden_rows=hidden_rows,
        conflicting_rows=conflicting_rows,
        duplicate_rows=duplicate_rows,
    )

    response = client.get_httpx_client().request(
        **kwargs,
    )

    return _build_response(client=client, response=response)


def sync(
    id: str,
    *,
    client: AuthenticatedClient,
    body: RecipientsAudience,
    map_: str | Unset = UNSET,
    encoding: str | Unset = UNSET,
    sheet: str | Unset = UNSET,
    country: str | Unset = UNSET,
    decimal: str | Unset = UNSET,
    date_order: str | Unset = UNSET,
    consent: str | Unset = UNSET,
    hidden_rows: str | Unset = UNSET,
    conflicting_rows: str | Unset = UNSET,
    duplicate_rows: str | Unset = UNSET,
) -> AudienceTaken | Problem | None:
    """Upload an audience

     Upload a file of up to millions of rows: delimited text, an .xlsx workbook, JSON lines,
    a JSON array, or one address per line. It replaces the current audience once the upload is complete;
    until
    then the current audience remains, and an interrupted upload is discarded. Rows that cannot be
    parsed are skipped
    and reported by line number. So are rows that have opted out, or whose consent is not understood:
    `consent` lists
    each value of the columns that look like consent, with its effect.

    If the body is a JSON object with `recipients`, the audience is the recipients that are stored at
    the time of the
    request, each with its name as the row id. Recipients stored later are not included.
    `recipients.if` narrows them with a condition, and the broadcast's `selecting` shows the progress
    meanwhile.
    With `recipients.topic`, it is those who subscribe to the topic at that time. Those who have muted
    it are left out,
    unless the class is required.

    The same file may be uploaded again, even after some of its rows were sent: rows are recognised by
    their ids. Once
    the class's deduplication window has passed since the first start, an upload gets 409.

    Args:
        id (str):
        map_ (str | Unset):
        encoding (str | Unset):
        sheet (str | Unset):
        country (str | Unset):
        decimal (str | Unset):
        date_order (str | Unset):
        consent (str | Unset):
        hidden_rows (str | Unset):
        conflicting_rows (str | Unset):
        duplicate_rows (str | Unset):
        body (RecipientsAudience): An audience of stored recipients.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        AudienceTaken | Problem
    """

    return sync_detailed(
        id=id,
        client=client,
        body=body,
        map_=map_,
        encoding=encoding,
        sheet=sheet,
        country=country,
        decimal=decimal,
        date_order=date_order,
        consent=consent,
        hidden_rows=hidden_rows,
        conflicting_rows=conflicting_rows,
        duplicate_rows=duplicate_rows,
    ).parsed


async def asyncio_detailed(
    id: str,
    *,
    client: AuthenticatedClient,
    body: RecipientsAudience,
    map_: str | Unset = UNSET,
    encoding: str | Unset = UNSET,
    sheet: str | Unset = UNSET,
    country: str | Unset = UNSET,
    decimal: str | Unset = UNSET,
    date_order: str | Unset = UNSET,
    consent: str | Unset = UNSET,
    hidden_rows: str | Unset = UNSET,
    conflicting_rows: str | Unset = UNSET,
    duplicate_rows: str | Unset = UNSET,
) -> Response[AudienceTaken | Problem]:
    """Upload an audience

     Upload a file of up to millions of rows: delimited text, an .xlsx workbook, JSON lines,
    a JSON array, or one address per line. It replaces the current audience once the upload is complete;
    until
    then the current audience remains, and an interrupted upload is discarded. Rows that cannot be
    parsed are skipped
    and reported by line number. So are rows that have opted out, or whose consent is not understood:
    `consent` lists
    each value of the columns that look like consent, with its effect.

    If the body is a JSON object with `recipients`, the audience is the recipients that are stored at
    the time of the
    request, each with its name as the row id. Recipients stored later are not included.
    `recipients.if` narrows them with a condition, and the broadcast's `selecting` shows the progress
    meanwhile.
    With `recipients.topic`, it is those who subscribe to the topic at that time. Those who have muted
    it are left out,
    unless the class is required.

    The same file may be uploaded again, even after some of its rows were sent: rows are recognised by
    their ids. Once
    the class's deduplication window has passed since the first start, an upload gets 409.

    Args:
        id (str):
        map_ (str | Unset):
        encoding (str | Unset):
        sheet (str | Unset):
        country (str | Unset):
        decimal (str | Unset):
        date_order (str | Unset):
        consent (str | Unset):
        hidden_rows (str | Unset):
        conflicting_rows (str | Unset):
        duplicate_rows (str | Unset):
        body (RecipientsAudience): An audience of stored recipients.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        Response[AudienceTaken | Problem]
    """

    kwargs = _get_kwargs(
        id=id,
        body=body,
        map_=map_,
        encoding=encoding,
        sheet=sheet,
        country=country,
        decimal=decimal,
        date_order=date_order,
        consent=consent,
        hidden_rows=hidden_rows,
        conflicting_rows=conflicting_rows,
        duplicate_rows=duplicate_rows,
    )

    response = await client.get_async_httpx_client().request(**kwargs)

    return _build_response(client=client, response=response)


async def asyncio(
    id: str,
    *,
    client: AuthenticatedClient,
    body: RecipientsAudience,
    map_: str | Unset = UNSET,
    encoding: str | Unset = UNSET,
    sheet: str | Unset = UNSET,
    country: str | Unset = UNSET,
    decimal: str | Unset = UNSET,
    date_order: str | Unset = UNSET,
    consent: str | Unset = UNSET,
    hidden_rows: str | Unset = UNSET,
    conflicting_rows: str | Unset = UNSET,
    duplicate_rows: str | Unset = UNSET,
) -> AudienceTaken | Problem | None:
    """Upload an audience

     Upload a file of up to millions of rows: delimited text, an .xlsx workbook, JSON lines,
    a JSON array, or one address per line. It replaces the current audience once the upload is complete;
    until
    then the current audience remains, and an interrupted upload is discarded. Rows that cannot be
    parsed are skipped
    and reported by line number. So are rows that have opted out, or whose consent is not understood:
    `consent` lists
    each value of the columns that look like consent, with its effect.

    If the body is a JSON object with `recipients`, the audience is the recipients that are stored at
    the time of the
    request, each with its name as the row id. Recipients stored later are not included.
    `recipients.if` narrows them with a condition, and the broadcast's `selecting` shows the progress
    meanwhile.
    With `recipients.topic`, it is those who subscribe to the topic at that time. Those who have muted
    it are left out,
    unless the class is required.

    The same file may be uploaded again, even after some of its rows were sent: rows are recognised by
    their ids. Once
    the class's deduplication window has passed since the first start, an upload gets 409.

    Args:
        id (str):
        map_ (str | Unset):
        encoding (str | Unset):
        sheet (str | Unset):
        country (str | Unset):
        decimal (str | Unset):
        date_order (str | Unset):
        consent (str | Unset):
        hidden_rows (str | Unset):
        conflicting_rows (str | Unset):
        duplicate_rows (str | Unset):
        body (RecipientsAudience): An audience of stored recipients.

    Raises:
        errors.UnexpectedStatus: If the server returns an undocumented status code and Client.raise_on_unexpected_status is True.
        httpx.TimeoutException: If the request takes longer than Client.timeout.

    Returns:
        AudienceTaken | Problem
    """

    return (
        await asyncio_detailed(
            id=id,
            client=client,
            body=body,
            map_=map_,
            encoding=encoding,
            sheet=sheet,
            country=country,
            decimal=decimal,
            date_order=date_order,
            consent=consent,
            hidden_rows=hidden_rows,
            conflicting_rows=conflicting_rows,
            duplicate_rows=duplicate_rows,
        )
    ).parsed
