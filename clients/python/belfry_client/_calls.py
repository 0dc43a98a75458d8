"""Describes API calls without performing them, so that the sync and async clients share one definition of each."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Protocol, runtime_checkable
from urllib.parse import quote

import httpx

from .errors import NoAnswer, Refused


@runtime_checkable
class Model(Protocol):
    """A generated model."""

    def to_dict(self) -> dict[str, Any]: ...


@dataclass(frozen=True)
class Call[T]:
    """One request, and how to read its successful response."""

    method: str
    path: str
    parse: Callable[[httpx.Response], T]
    body: dict[str, Any] | None = None
    key: str | None = None
    query: Mapping[str, Any] | None = None

    def request(self, http: httpx.Client | httpx.AsyncClient) -> httpx.Request:
        headers = {} if self.key is None else {"Idempotency-Key": checked_key(self.key)}
        return http.build_request(self.method, self.path, json=self.body, params=self.query, headers=headers)

    def result(self, response: httpx.Response) -> T:
        if not response.is_success:
            raise Refused.of(response)
        try:
            return self.parse(response)
        except (AttributeError, KeyError, TypeError, ValueError) as cause:
            raise NoAnswer from cause


@dataclass(frozen=True)
class Listing[T]:
    """A list that is read page by page. A page may be empty although later ones are not."""

    path: str
    item: Callable[[Any], T]
    filters: Mapping[str, Any] | None = None
    method: str = "GET"

    def page(self, cursor: str | None) -> Call[tuple[list[T], str | None]]:
        """Fetches one page's items and the next cursor."""
        fields = {**(self.filters or {}), **({"cursor": cursor} if cursor else {})}
        parse = json_as(lambda page: ([self.item(item) for item in page["data"]], page.get("next_cursor")))
        if self.method == "GET":
            return Call("GET", self.path, parse, query=fields)
        return Call(self.method, self.path, parse, fields)


def json_as[T](parse: Callable[[Any], T]) -> Callable[[httpx.Response], T]:
    return lambda response: parse(response.json())


def receipt_as[T](parse: Callable[[Any, bool, str], T]) -> Callable[[httpx.Response], T]:
    """Also passes on whether the request was a duplicate, and which region answered."""
    return lambda response: parse(
        response.json(), response.headers.get("idempotency-replayed") == "true", response.extensions["belfry_home"]
    )


def no_content(_: httpx.Response) -> None:
    return None


def path(template: str, **segments: object) -> str:
    """Fills in path parameters. URL normalization would turn some values into a request for another resource."""
    return template.format_map({name: _path_segment(name, value) for name, value in segments.items()})


def _path_segment(name: str, value: object) -> str:
    if not isinstance(value, str):
        raise TypeError(f"{name} must be a string, not {type(value).__name__}")
    if value in ("", ".", ".."):
        raise ValueError(f'{name} must be a non-empty string other than "." and ".."')
    return quote(value, safe="")


def checked_key(key: str) -> str:
    """Validates an idempotency key. The server strips quotes around a key in a header, but not in a batch."""
    if re.fullmatch(r"[!#-~][!-~]{0,254}", key):
        return key
    raise ValueError(
        "an idempotency key must be 1 to 255 visible ASCII characters and must not start with a double quote"
    )


def json_body(fields: Mapping[str, object], base: Model | Mapping[str, Any] | None = None) -> dict[str, Any]:
    """Builds a request body from keyword arguments, which override `base`. An argument that is None is left out."""
    merged = base.to_dict() if isinstance(base, Model) else dict(base or {})
    merged |= {name: value for name, value in fields.items() if value is not None}
    return {name.removesuffix("_"): _to_json(value, name) for name, value in merged.items()}


def _to_json(value: object, field: str) -> object:
    if value is None or isinstance(value, str | int | float):
        return value
    if isinstance(value, datetime):
        if value.utcoffset() is None:
            raise ValueError(f"{field} must be a datetime with a time zone")
        return value.isoformat()
    if isinstance(value, Mapping):
        return {name: _to_json(member, f"{field}.{name}") for name, member in value.items()}
    if isinstance(value, list | tuple):
        return [_to_json(member, field) for member in value]
    return value.to_dict() if isinstance(value, Model) else value
