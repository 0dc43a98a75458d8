from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

if TYPE_CHECKING:
    from ..models.lint_finding import LintFinding
    from ..models.previewed_message import PreviewedMessage


T = TypeVar("T", bound="TemplatePreview")


@_attrs_define
class TemplatePreview:
    """
    Attributes:
        lint (list[LintFinding]):
        locale (str): The locale that was rendered: the closest available one.
        locales (list[str]):
        messages (list[PreviewedMessage]):
        version (str):
    """

    lint: list[LintFinding]
    locale: str
    locales: list[str]
    messages: list[PreviewedMessage]
    version: str
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        lint = []
        for lint_item_data in self.lint:
            lint_item = lint_item_data.to_dict()
            lint.append(lint_item)

        locale = self.locale

        locales = self.locales

        messages = []
        for messages_item_data in self.messages:
            messages_item = messages_item_data.to_dict()
            messages.append(messages_item)

        version = self.version

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "lint": lint,
                "locale": locale,
                "locales": locales,
                "messages": messages,
                "version": version,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.lint_finding import LintFinding  # noqa: PLC0415
        from ..models.previewed_message import PreviewedMessage  # noqa: PLC0415

        d = dict(src_dict)
        lint = []
        _lint = d.pop("lint")
        for lint_item_data in _lint:
            lint_item = LintFinding.from_dict(lint_item_data)

            lint.append(lint_item)

        locale = d.pop("locale")

        locales = cast(list[str], d.pop("locales"))

        messages = []
        _messages = d.pop("messages")
        for messages_item_data in _messages:
            messages_item = PreviewedMessage.from_dict(messages_item_data)

            messages.append(messages_item)

        version = d.pop("version")

        template_preview = cls(
            lint=lint,
            locale=locale,
            locales=locales,
            messages=messages,
            version=version,
        )

        template_preview.additional_properties = d
        return template_preview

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
