from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewPublication")


@_attrs_define
class NewPublication:
    """A version to make live.

    Attributes:
        version (str):
        dry_run (bool | Unset): If true, returns the warnings without publishing.
        expected (None | str | Unset): The `live` version that the author saw, or null if there was none. Omit it to
            publish regardless.
    """

    version: str
    dry_run: bool | Unset = UNSET
    expected: None | str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        version = self.version

        dry_run = self.dry_run

        expected: None | str | Unset
        if isinstance(self.expected, Unset):
            expected = UNSET
        else:
            expected = self.expected

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "version": version,
            }
        )
        if dry_run is not UNSET:
            field_dict["dry_run"] = dry_run
        if expected is not UNSET:
            field_dict["expected"] = expected

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        version = d.pop("version")

        dry_run = d.pop("dry_run", UNSET)

        def _parse_expected(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        expected = _parse_expected(d.pop("expected", UNSET))

        new_publication = cls(
            version=version,
            dry_run=dry_run,
            expected=expected,
        )

        return new_publication
