from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="FieldProblem")


@_attrs_define
class FieldProblem:
    """
    Attributes:
        detail (str):
        pointer (str): JSON pointer into the request; `/query/<name>` for a query parameter, `/path/<name>` for a part
            of the path.
        code (str | Unset): `header_not_found` if no row of an uploaded table names a known column, `invalid_encoding`
            if it has bytes that
            are not valid in its encoding, or `no_provider` if no channel of the request has a provider.
            More codes may be added.
        column (int | Unset): The 1-based column in `line`; 0 if unknown.
        file (str | Unset): For an error in a template: the file's path.
        line (int | Unset): The 1-based line in `file`; 0 if unknown.
        missing_variable (str | Unset): The variable that a template or an expression reads and the data lacks, such as
            `order.id`.
    """

    detail: str
    pointer: str
    code: str | Unset = UNSET
    column: int | Unset = UNSET
    file: str | Unset = UNSET
    line: int | Unset = UNSET
    missing_variable: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        detail = self.detail

        pointer = self.pointer

        code = self.code

        column = self.column

        file = self.file

        line = self.line

        missing_variable = self.missing_variable

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "detail": detail,
                "pointer": pointer,
            }
        )
        if code is not UNSET:
            field_dict["code"] = code
        if column is not UNSET:
            field_dict["column"] = column
        if file is not UNSET:
            field_dict["file"] = file
        if line is not UNSET:
            field_dict["line"] = line
        if missing_variable is not UNSET:
            field_dict["missing_variable"] = missing_variable

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        detail = d.pop("detail")

        pointer = d.pop("pointer")

        code = d.pop("code", UNSET)

        column = d.pop("column", UNSET)

        file = d.pop("file", UNSET)

        line = d.pop("line", UNSET)

        missing_variable = d.pop("missing_variable", UNSET)

        field_problem = cls(
            detail=detail,
            pointer=pointer,
            code=code,
            column=column,
            file=file,
            line=line,
            missing_variable=missing_variable,
        )

        field_problem.additional_properties = d
        return field_problem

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
