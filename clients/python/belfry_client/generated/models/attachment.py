from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="Attachment")


@_attrs_define
class Attachment:
    """
    Attributes:
        base64 (str): Standard base64 with padding.
        content_type (str):
        filename (str):
        cid (str | Unset): Content-ID of an inline image: visible ASCII characters, without angle brackets, quotes or
            backslashes.
    """

    base64: str
    content_type: str
    filename: str
    cid: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        base64 = self.base64

        content_type = self.content_type

        filename = self.filename

        cid = self.cid

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "base64": base64,
                "content_type": content_type,
                "filename": filename,
            }
        )
        if cid is not UNSET:
            field_dict["cid"] = cid

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        base64 = d.pop("base64")

        content_type = d.pop("content_type")

        filename = d.pop("filename")

        cid = d.pop("cid", UNSET)

        attachment = cls(
            base64=base64,
            content_type=content_type,
            filename=filename,
            cid=cid,
        )

        return attachment
