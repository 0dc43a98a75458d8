from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="Rotation")


@_attrs_define
class Rotation:
    """
    Attributes:
        overlap (str | Unset): How long the previous keys also sign: `0s` to `30d`. Defaults to `24h`.
        secret (str | Unset): Your own key, instead of a generated one: `whsec_…` or `whsk_…`.
        signing (str | Unset):
    """

    overlap: str | Unset = UNSET
    secret: str | Unset = UNSET
    signing: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        overlap = self.overlap

        secret = self.secret

        signing = self.signing

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if overlap is not UNSET:
            field_dict["overlap"] = overlap
        if secret is not UNSET:
            field_dict["secret"] = secret
        if signing is not UNSET:
            field_dict["signing"] = signing

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        overlap = d.pop("overlap", UNSET)

        secret = d.pop("secret", UNSET)

        signing = d.pop("signing", UNSET)

        rotation = cls(
            overlap=overlap,
            secret=secret,
            signing=signing,
        )

        return rotation
