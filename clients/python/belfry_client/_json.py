"""Converts a caller's values to JSON."""

import json
import re
from collections.abc import Mapping
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from typing import Any, Protocol, runtime_checkable
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

#: `json` cannot write a number with given digits, so a decimal is written as a marked string, which is then unquoted.
_DECIMAL_MARK = uuid4().hex
_MARKED_DECIMAL = re.compile(f'"{_DECIMAL_MARK}([-.0-9]+)"')


@runtime_checkable
class Model(Protocol):
    """A generated model."""

    def to_dict(self) -> dict[str, Any]: ...


def json_body(fields: Mapping[str, object], base: Model | Mapping[str, Any] | None = None) -> dict[str, Any]:
    """Builds a request body from keyword arguments, which override `base`. An argument that is None is left out."""
    merged = base.to_dict() if isinstance(base, Model) else dict(base or {})
    merged |= {name: value for name, value in fields.items() if value is not None}
    return {name.removesuffix("_"): _convert(value, name) for name, value in merged.items()}


def encode(body: object) -> bytes:
    """Encodes what `json_body` returned."""
    text = json.dumps(body, ensure_ascii=False, separators=(",", ":"), allow_nan=False)
    return _MARKED_DECIMAL.sub(r"\1", text).encode()


def _convert(value: object, field: str) -> object:
    match value:
        case None | str() | int() | float():
            return value
        case Mapping():
            return {_convert_key(name): _convert(member, f"{field}.{name}") for name, member in value.items()}
        case list() | tuple():
            return [_convert(member, field) for member in value]
        case Enum():
            return _convert(value.value, field)
        case Model():
            return _convert(value.to_dict(), field)
    return _to_text(value, field)


def _convert_key(name: object) -> object:
    return str(name) if isinstance(name, UUID | date) else name


def _to_text(value: object, field: str) -> str:
    match value:
        case datetime() if value.utcoffset() is None:
            raise ValueError(f"{field} must be a datetime with a time zone")
        case date() | time():
            return value.isoformat()
        case Decimal() if not value.is_finite():
            raise ValueError(f"{field} must be a finite number")
        case Decimal():
            return f"{_DECIMAL_MARK}{value:f}"
        case UUID() | ZoneInfo():
            return str(value)
    raise TypeError(f"{field} is a {type(value).__name__}, which has no JSON form; pass a str, a list or a dict")
