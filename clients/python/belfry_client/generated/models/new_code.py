from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..models.code_channel import CodeChannel, check_code_channel
from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.code_addresses import CodeAddresses
    from ..models.new_code_data import NewCodeData


T = TypeVar("T", bound="NewCode")


@_attrs_define
class NewCode:
    """
    Attributes:
        purpose (str): What the code is for. A code is valid only for the purpose it was issued for.
        recipient (str): Your ID for the recipient. The recipient does not have to be stored.
        binding (str | Unset): What the code approves, such as a payment's id, amount and payee. The code is valid only
            in a check with the
            same text, and another text gets another code. Only a keyed hash is stored, and the template does not receive
            it.
        brand (str | Unset): The id of the brand to send with. Defaults to the brand named `default`, if there is one.
        channels (list[CodeChannel] | Unset): Channels to try in order; each is used only if the earlier ones failed.
            Defaults to the channels of the class
            `code`, starting with those that have an address in `to`. To verify an address, name only its channel.
        data (NewCodeData | Unset):
        reference (str | Unset):
        template (str | Unset): Defaults to `login_code`. The template receives `code` and `valid_until` in addition to
            `data`.
        to (CodeAddresses | Unset): Where to send the code. Omitted fields are taken from the stored recipient.
    """

    purpose: str
    recipient: str
    binding: str | Unset = UNSET
    brand: str | Unset = UNSET
    channels: list[CodeChannel] | Unset = UNSET
    data: NewCodeData | Unset = UNSET
    reference: str | Unset = UNSET
    template: str | Unset = UNSET
    to: CodeAddresses | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        purpose = self.purpose

        recipient = self.recipient

        binding = self.binding

        brand = self.brand

        channels: list[str] | Unset = UNSET
        if not isinstance(self.channels, Unset):
            channels = []
            for channels_item_data in self.channels:
                channels_item: str = channels_item_data
                channels.append(channels_item)

        data: dict[str, Any] | Unset = UNSET
        if not isinstance(self.data, Unset):
            data = self.data.to_dict()

        reference = self.reference

        template = self.template

        to: dict[str, Any] | Unset = UNSET
        if not isinstance(self.to, Unset):
            to = self.to.to_dict()

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "purpose": purpose,
                "recipient": recipient,
            }
        )
        if binding is not UNSET:
            field_dict["binding"] = binding
        if brand is not UNSET:
            field_dict["brand"] = brand
        if channels is not UNSET:
            field_dict["channels"] = channels
        if data is not UNSET:
            field_dict["data"] = data
        if reference is not UNSET:
            field_dict["reference"] = reference
        if template is not UNSET:
            field_dict["template"] = template
        if to is not UNSET:
            field_dict["to"] = to

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.code_addresses import CodeAddresses  # noqa: PLC0415
        from ..models.new_code_data import NewCodeData  # noqa: PLC0415

        d = dict(src_dict)
        purpose = d.pop("purpose")

        recipient = d.pop("recipient")

        binding = d.pop("binding", UNSET)

        brand = d.pop("brand", UNSET)

        _channels = d.pop("channels", UNSET)
        channels: list[CodeChannel] | Unset = UNSET
        if _channels is not UNSET:
            channels = []
            for channels_item_data in _channels:
                channels_item = check_code_channel(channels_item_data)

                channels.append(channels_item)

        _data = d.pop("data", UNSET)
        data: NewCodeData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = NewCodeData.from_dict(_data)

        reference = d.pop("reference", UNSET)

        template = d.pop("template", UNSET)

        _to = d.pop("to", UNSET)
        to: CodeAddresses | Unset
        if isinstance(_to, Unset):
            to = UNSET
        else:
            to = CodeAddresses.from_dict(_to)

        new_code = cls(
            purpose=purpose,
            recipient=recipient,
            binding=binding,
            brand=brand,
            channels=channels,
            data=data,
            reference=reference,
            template=template,
            to=to,
        )

        return new_code
