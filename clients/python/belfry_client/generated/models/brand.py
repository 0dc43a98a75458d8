from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.brand_data import BrandData
    from ..models.workspace_defaults import WorkspaceDefaults


T = TypeVar("T", bound="Brand")


@_attrs_define
class Brand:
    """A stored brand.

    Attributes:
        id (str):
        name (str):
        color (str | Unset): Always in the form `#rrggbb`.
        data (BrandData | Unset):
        defaults (WorkspaceDefaults | Unset): What applies in a workspace to recipients without a setting of their own.
        footer (str | Unset):
        from_ (str | Unset):
        logo_url (str | Unset):
        reply_to (str | Unset):
        sms_from (str | Unset):
        workspace (bool | Unset): Absent for a brand that is not a workspace and has no defaults.
    """

    id: str
    name: str
    color: str | Unset = UNSET
    data: BrandData | Unset = UNSET
    defaults: WorkspaceDefaults | Unset = UNSET
    footer: str | Unset = UNSET
    from_: str | Unset = UNSET
    logo_url: str | Unset = UNSET
    reply_to: str | Unset = UNSET
    sms_from: str | Unset = UNSET
    workspace: bool | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        id = self.id

        name = self.name

        color = self.color

        data: dict[str, Any] | Unset = UNSET
        if not isinstance(self.data, Unset):
            data = self.data.to_dict()

        defaults: dict[str, Any] | Unset = UNSET
        if not isinstance(self.defaults, Unset):
            defaults = self.defaults.to_dict()

        footer = self.footer

        from_ = self.from_

        logo_url = self.logo_url

        reply_to = self.reply_to

        sms_from = self.sms_from

        workspace = self.workspace

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "id": id,
                "name": name,
            }
        )
        if color is not UNSET:
            field_dict["color"] = color
        if data is not UNSET:
            field_dict["data"] = data
        if defaults is not UNSET:
            field_dict["defaults"] = defaults
        if footer is not UNSET:
            field_dict["footer"] = footer
        if from_ is not UNSET:
            field_dict["from"] = from_
        if logo_url is not UNSET:
            field_dict["logo_url"] = logo_url
        if reply_to is not UNSET:
            field_dict["reply_to"] = reply_to
        if sms_from is not UNSET:
            field_dict["sms_from"] = sms_from
        if workspace is not UNSET:
            field_dict["workspace"] = workspace

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.brand_data import BrandData  # noqa: PLC0415
        from ..models.workspace_defaults import WorkspaceDefaults  # noqa: PLC0415

        d = dict(src_dict)
        id = d.pop("id")

        name = d.pop("name")

        color = d.pop("color", UNSET)

        _data = d.pop("data", UNSET)
        data: BrandData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = BrandData.from_dict(_data)

        _defaults = d.pop("defaults", UNSET)
        defaults: WorkspaceDefaults | Unset
        if isinstance(_defaults, Unset):
            defaults = UNSET
        else:
            defaults = WorkspaceDefaults.from_dict(_defaults)

        footer = d.pop("footer", UNSET)

        from_ = d.pop("from", UNSET)

        logo_url = d.pop("logo_url", UNSET)

        reply_to = d.pop("reply_to", UNSET)

        sms_from = d.pop("sms_from", UNSET)

        workspace = d.pop("workspace", UNSET)

        brand = cls(
            id=id,
            name=name,
            color=color,
            data=data,
            defaults=defaults,
            footer=footer,
            from_=from_,
            logo_url=logo_url,
            reply_to=reply_to,
            sms_from=sms_from,
            workspace=workspace,
        )

        brand.additional_properties = d
        return brand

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
