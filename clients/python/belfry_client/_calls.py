"""Describes API calls without performing them, so that the sync and async clients share one definition of each."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote
from uuid import UUID

import httpx

from ._json import encode
from .errors import NoAnswer, Refused

#: An id or an idempotency key.
type Id = str | UUID


@dataclass(frozen=True)
class Call[T]:
    """One request, and how to read its successful response."""

    method: str
    path: str
    parse: Callable[[httpx.Response], T]
    body: dict[str, Any] | None = None
    key: Id | None = None
    query: Mapping[str, Any] | None = None

    def request(self, http: httpx.Client | httpx.AsyncClient) -> httpx.Request:
        headers = {} if self.key is None else {"Idempotency-Key": checked_key(self.key)}
        content = None if self.body is None else encode(self.body)
        headers |= {"Content-Type": "application/json"} if content else {}
        return http.build_request(self.method, self.path, content=content, params=self.query, headers=headers)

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
    if not isinstance(value, str | UUID):
        raise TypeError(f"{name} must be a string, not {type(value).__name__}")
    if value in ("", ".", ".."):
        raise ValueError(f'{name} must be a non-empty string other than "." and ".."')
    return quote(str(value), safe="")


def checked_key(key: Id) -> str:
    """Validates an idempotency key. The server strips quotes around a key in a header, but not in a batch."""
    key = str(key) if isinstance(key, UUID) else key
    if re.fullmatch(r"[!#-~][!-~]{0,254}", key):
        return key
    raise ValueError(
        "an idempotency key must be 1 to 255 visible ASCII characters and must not start with a double quote"
    )
