from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.lint_finding import LintFinding
    from ..models.template_warning import TemplateWarning


T = TypeVar("T", bound="PublishedTemplate")


@_attrs_define
class PublishedTemplate:
    """
    Attributes:
        name (str):
        version (str):
        warnings (list[TemplateWarning]):
        lint (list[LintFinding] | Unset): The version's lint findings. Absent if it has none.
        previous (None | str | Unset): The stored version that was live before.
    """

    name: str
    version: str
    warnings: list[TemplateWarning]
    lint: list[LintFinding] | Unset = UNSET
    previous: None | str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        name = self.name

        version = self.version

        warnings = []
        for warnings_item_data in self.warnings:
            warnings_item = warnings_item_data.to_dict()
            warnings.append(warnings_item)

        lint: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.lint, Unset):
            lint = []
            for lint_item_data in self.lint:
                lint_item = lint_item_data.to_dict()
                lint.append(lint_item)

        previous: None | str | Unset
        if isinstance(self.previous, Unset):
            previous = UNSET
        else:
            previous = self.previous

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "name": name,
                "version": version,
                "warnings": warnings,
            }
        )
        if lint is not UNSET:
            field_dict["lint"] = lint
        if previous is not UNSET:
            field_dict["previous"] = previous

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.lint_finding import LintFinding  # noqa: PLC0415
        from ..models.template_warning import TemplateWarning  # noqa: PLC0415

        d = dict(src_dict)
        name = d.pop("name")

        version = d.pop("version")

        warnings = []
        _warnings = d.pop("warnings")
        for warnings_item_data in _warnings:
            warnings_item = TemplateWarning.from_dict(warnings_item_data)

            warnings.append(warnings_item)

        _lint = d.pop("lint", UNSET)
        lint: list[LintFinding] | Unset = UNSET
        if _lint is not UNSET:
            lint = []
            for lint_item_data in _lint:
                lint_item = LintFinding.from_dict(lint_item_data)

                lint.append(lint_item)

        def _parse_previous(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        previous = _parse_previous(d.pop("previous", UNSET))

        published_template = cls(
            name=name,
            version=version,
            warnings=warnings,
            lint=lint,
            previous=previous,
        )

        published_template.additional_properties = d
        return published_template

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
