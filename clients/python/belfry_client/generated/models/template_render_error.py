from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="TemplateRenderError")


@_attrs_define
class TemplateRenderError:
    """
    Attributes:
        file (str): The path in `files`; empty if no file is at fault.
        line (int): 1-based; 0 if unknown.
        message (str):
        missing_variable (str | Unset): The variable that the data lacks, such as `order.id`.
        pointer (None | str | Unset): JSON pointer to the missing or invalid data.
    """

    file: str
    line: int
    message: str
    missing_variable: str | Unset = UNSET
    pointer: None | str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        file = self.file

        line = self.line

        message = self.message

        missing_variable = self.missing_variable

        pointer: None | str | Unset
        if isinstance(self.pointer, Unset):
            pointer = UNSET
        else:
            pointer = self.pointer

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "file": file,
                "line": line,
                "message": message,
            }
        )
        if missing_variable is not UNSET:
            field_dict["missing_variable"] = missing_variable
        if pointer is not UNSET:
            field_dict["pointer"] = pointer

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        file = d.pop("file")

        line = d.pop("line")

        message = d.pop("message")

        missing_variable = d.pop("missing_variable", UNSET)

        def _parse_pointer(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        pointer = _parse_pointer(d.pop("pointer", UNSET))

        template_render_error = cls(
            file=file,
            line=line,
            message=message,
            missing_variable=missing_variable,
            pointer=pointer,
        )

        template_render_error.additional_properties = d
        return template_render_error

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
