from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewKeyLimits")


@_attrs_define
class NewKeyLimits:
    """An absent list allows everything that need not be named.

    Attributes:
        classes (list[str] | Unset): The classes that the key may use. A sensitive class, such as `code`, must be named.
        templates (list[str] | Unset): The templates that the key may use. With this list, it cannot send inline
            content. To change a built-in
            template, the key must name it.
    """

    classes: list[str] | Unset = UNSET
    templates: list[str] | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        classes: list[str] | Unset = UNSET
        if not isinstance(self.classes, Unset):
            classes = self.classes

        templates: list[str] | Unset = UNSET
        if not isinstance(self.templates, Unset):
            templates = self.templates

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if classes is not UNSET:
            field_dict["classes"] = classes
        if templates is not UNSET:
            field_dict["templates"] = templates

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        classes = cast(list[str], d.pop("classes", UNSET))

        templates = cast(list[str], d.pop("templates", UNSET))

        new_key_limits = cls(
            classes=classes,
            templates=templates,
        )

        return new_key_limits
