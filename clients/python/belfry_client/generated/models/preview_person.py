from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.preview_person_attributes import PreviewPersonAttributes


T = TypeVar("T", bound="PreviewPerson")


@_attrs_define
class PreviewPerson:
    """A person as templates see them. Nothing is read from stored profiles.

    Attributes:
        attributes (PreviewPersonAttributes | Unset):
        avatar_url (str | Unset):
        id (str | Unset):
        name (str | Unset):
    """

    attributes: PreviewPersonAttributes | Unset = UNSET
    avatar_url: str | Unset = UNSET
    id: str | Unset = UNSET
    name: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        attributes: dict[str, Any] | Unset = UNSET
        if not isinstance(self.attributes, Unset):
            attributes = self.attributes.to_dict()

        avatar_url = self.avatar_url

        id = self.id

        name = self.name

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if attributes is not UNSET:
            field_dict["attributes"] = attributes
        if avatar_url is not UNSET:
            field_dict["avatar_url"] = avatar_url
        if id is not UNSET:
            field_dict["id"] = id
        if name is not UNSET:
            field_dict["name"] = name

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.preview_person_attributes import PreviewPersonAttributes  # noqa: PLC0415

        d = dict(src_dict)
        _attributes = d.pop("attributes", UNSET)
        attributes: PreviewPersonAttributes | Unset
        if isinstance(_attributes, Unset):
            attributes = UNSET
        else:
            attributes = PreviewPersonAttributes.from_dict(_attributes)

        avatar_url = d.pop("avatar_url", UNSET)

        id = d.pop("id", UNSET)

        name = d.pop("name", UNSET)

        preview_person = cls(
            attributes=attributes,
            avatar_url=avatar_url,
            id=id,
            name=name,
        )

        return preview_person
