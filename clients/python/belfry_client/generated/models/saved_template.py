from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

if TYPE_CHECKING:
    from ..models.lint_finding import LintFinding


T = TypeVar("T", bound="SavedTemplate")


@_attrs_define
class SavedTemplate:
    """
    Attributes:
        lint (list[LintFinding]):
        name (str):
        version (str): A hash of the content.
    """

    lint: list[LintFinding]
    name: str
    version: str
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        lint = []
        for lint_item_data in self.lint:
            lint_item = lint_item_data.to_dict()
            lint.append(lint_item)

        name = self.name

        version = self.version

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "lint": lint,
                "name": name,
                "version": version,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.lint_finding import LintFinding  # noqa: PLC0415

        d = dict(src_dict)
        lint = []
        _lint = d.pop("lint")
        for lint_item_data in _lint:
            lint_item = LintFinding.from_dict(lint_item_data)

            lint.append(lint_item)

        name = d.pop("name")

        version = d.pop("version")

        saved_template = cls(
            lint=lint,
            name=name,
            version=version,
        )

        saved_template.additional_properties = d
        return saved_template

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
