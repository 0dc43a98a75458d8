from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

T = TypeVar("T", bound="ConsentValue")


@_attrs_define
class ConsentValue:
    """One value of a column that looks like consent. Never includes an address.

    Attributes:
        column (str):
        effect (str): `send` or `skip`. Another column may still skip a row.
        key (str): The `COLUMN:VALUE` by which the upload's `consent` parameter refers to it.
        line (int): The first line that has it.
        meaning (str): `subscribed`, `neutral` (no sign of an opt-out), `unsubscribed`, `bounced`, `complained` or
            `unknown`.
        rows (int):
        undecided (bool): True if the effect is a guess. To decide it, upload the file again with `consent`.
        value (str): The text in the file, or `(empty)`, `(date)`, or `(other)` for the values that are not shown.
    """

    column: str
    effect: str
    key: str
    line: int
    meaning: str
    rows: int
    undecided: bool
    value: str
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        column = self.column

        effect = self.effect

        key = self.key

        line = self.line

        meaning = self.meaning

        rows = self.rows

        undecided = self.undecided

        value = self.value

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "column": column,
                "effect": effect,
                "key": key,
                "line": line,
                "meaning": meaning,
                "rows": rows,
                "undecided": undecided,
                "value": value,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        column = d.pop("column")

        effect = d.pop("effect")

        key = d.pop("key")

        line = d.pop("line")

        meaning = d.pop("meaning")

        rows = d.pop("rows")

        undecided = d.pop("undecided")

        value = d.pop("value")

        consent_value = cls(
            column=column,
            effect=effect,
            key=key,
            line=line,
            meaning=meaning,
            rows=rows,
            undecided=undecided,
            value=value,
        )

        consent_value.additional_properties = d
        return consent_value

    @property
    def additional_keys(self) -> list[str]:
        return list(self.additional_properties.keys())

    def __getitem__(self, key: str) -> Any:
        return self.additional_properties[key]

    def __setitem__(self, key: str, value: Any) -> None:
        self.additional_properties[key] = value

    def __delitem__(self, key: str) -> None:
        del self.additional_properties[key]

    def __contains__(self, key: str) -> bool:
        return key in self.additional_properties
