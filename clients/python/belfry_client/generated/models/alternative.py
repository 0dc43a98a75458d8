from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

T = TypeVar("T", bound="Alternative")


@_attrs_define
class Alternative:
    """
    Attributes:
        content_type (str): A `text/*` type other than `text/plain` and `text/html`. The text is sent in UTF-8.
        text (str):
    """

    content_type: str
    text: str

    def to_dict(self) -> dict[str, Any]:
        content_type = self.content_type

        text = self.text

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "content_type": content_type,
                "text": text,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        content_type = d.pop("content_type")

        text = d.pop("text")

        alternative = cls(
            content_type=content_type,
            text=text,
        )

        return alternative
