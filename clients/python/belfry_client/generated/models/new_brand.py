from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.new_brand_data import NewBrandData
    from ..models.workspace_defaults import WorkspaceDefaults


T = TypeVar("T", bound="NewBrand")


@_attrs_define
class NewBrand:
    """The values of a brand. All of them are plain text.

    Attributes:
        name (str): Shown in the built-in templates and on the recipient's pages.
        color (str | Unset): The colour of buttons and links.
        data (NewBrandData | Unset): Your own values, which templates read as `belfry.brand.data`. At most 4 KiB.
        defaults (WorkspaceDefaults | Unset): What applies in a workspace to recipients without a setting of their own.
        footer (str | Unset): Text below every email and page, such as a postal address. It may have several lines.
        from_ (str | Unset): The sender of emails that do not set `content.from`, on a domain that the operator allows
            for the tenant. An
            address without a display name gets the brand's name.
        logo_url (str | Unset): An `https` URL of an image. The built-in layout shows it 36 pixels high.
        reply_to (str | Unset): The Reply-To of emails that do not set `content.reply_to`.
        sms_from (str | Unset): The sender of SMS: a number or name that the operator allows for the tenant.
        workspace (bool | Unset): Whether the brand's messages have their own preferences and unsubscribes. If omitted,
            it stays as it is.
    """

    name: str
    color: str | Unset = UNSET
    data: NewBrandData | Unset = UNSET
    defaults: WorkspaceDefaults | Unset = UNSET
    footer: str | Unset = UNSET
    from_: str | Unset = UNSET
    logo_url: str | Unset = UNSET
    reply_to: str | Unset = UNSET
    sms_from: str | Unset = UNSET
    workspace: bool | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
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

        field_dict.update(
            {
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
        from ..models.new_brand_data import NewBrandData  # noqa: PLC0415
        from ..models.workspace_defaults import WorkspaceDefaults  # noqa: PLC0415

        d = dict(src_dict)
        name = d.pop("name")

        color = d.pop("color", UNSET)

        _data = d.pop("data", UNSET)
        data: NewBrandData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = NewBrandData.from_dict(_data)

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

        new_brand = cls(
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

        return new_brand
