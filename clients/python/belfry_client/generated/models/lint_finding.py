from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="LintFinding")


@_attrs_define
class LintFinding:
    """
    Attributes:
        file (str):
        level (str): `info`, `warning` or `error`.
        line (int): 1-based; 0 if unknown.
        message (str):
        rule (str):
        missing_variable (str | Unset): The variable that the sample lacks. Absent from the findings of a stored
            version.
    """

    file: str
    level: str
    line: int
    message: str
    rule: str
    missing_variable: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        file = self.file

        level = self.level

        line = self.line

        message = self.message

        rule = self.rule

        missing_variable = self.missing_variable

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "file": file,
                "level": level,
                "line": line,
                "message": message,
                "rule": rule,
            }
        )
        if missing_variable is not UNSET:
            field_dict["missing_variable"] = missing_variable

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        file = d.pop("file")

        level = d.pop("level")

        line = d.pop("line")

        message = d.pop("message")

        rule = d.pop("rule")

        missing_variable = d.pop("missing_variable", UNSET)

        lint_finding = cls(
            file=file,
            level=level,
            line=line,
            message=message,
            rule=rule,
            missing_variable=missing_variable,
        )

        lint_finding.additional_properties = d
        return lint_finding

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
