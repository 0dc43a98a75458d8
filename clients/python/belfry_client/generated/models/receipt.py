from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.receipt_delivery import ReceiptDelivery
    from ..models.receipt_skipped_channels import ReceiptSkippedChannels


T = TypeVar("T", bound="Receipt")


@_attrs_define
class Receipt:
    """The notification as it was when it was accepted.

    Attributes:
        class_ (str):
        created_at (datetime.datetime):
        deliveries (list[ReceiptDelivery]):
        id (str):
        remembered_until (datetime.datetime): Duplicate requests are recognized until this time.
        state (str): `scheduled`, `queued`, `deferred` while it is being batched into a digest or a later channel is
            waiting, or
            `suppressed` if none of its deliveries may be sent.
        skipped_channels (ReceiptSkippedChannels | Unset): The channels that were left out, each with its reason:
            `no_address` (with `partial`), `no_provider` or
            `unsupported`.
    """

    class_: str
    created_at: datetime.datetime
    deliveries: list[ReceiptDelivery]
    id: str
    remembered_until: datetime.datetime
    state: str
    skipped_channels: ReceiptSkippedChannels | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        class_ = self.class_

        created_at = self.created_at.isoformat()

        deliveries = []
        for deliveries_item_data in self.deliveries:
            deliveries_item = deliveries_item_data.to_dict()
            deliveries.append(deliveries_item)

        id = self.id

        remembered_until = self.remembered_until.isoformat()

        state = self.state

        skipped_channels: dict[str, Any] | Unset = UNSET
        if not isinstance(self.skipped_channels, Unset):
            skipped_channels = self.skipped_channels.to_dict()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "class": class_,
                "created_at": created_at,
                "deliveries": deliveries,
                "id": id,
                "remembered_until": remembered_until,
                "state": state,
            }
        )
        if skipped_channels is not UNSET:
            field_dict["skipped_channels"] = skipped_channels

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.receipt_delivery import ReceiptDelivery  # noqa: PLC0415
        from ..models.receipt_skipped_channels import ReceiptSkippedChannels  # noqa: PLC0415

        d = dict(src_dict)
        class_ = d.pop("class")

        created_at = datetime.datetime.fromisoformat(d.pop("created_at"))

        deliveries = []
        _deliveries = d.pop("deliveries")
        for deliveries_item_data in _deliveries:
            deliveries_item = ReceiptDelivery.from_dict(deliveries_item_data)

            deliveries.append(deliveries_item)

        id = d.pop("id")

        remembered_until = datetime.datetime.fromisoformat(d.pop("remembered_until"))

        state = d.pop("state")

        _skipped_channels = d.pop("skipped_channels", UNSET)
        skipped_channels: ReceiptSkippedChannels | Unset
        if isinstance(_skipped_channels, Unset):
            skipped_channels = UNSET
        else:
            skipped_channels = ReceiptSkippedChannels.from_dict(_skipped_channels)

        receipt = cls(
            class_=class_,
            created_at=created_at,
            deliveries=deliveries,
            id=id,
            remembered_until=remembered_until,
            state=state,
            skipped_channels=skipped_channels,
        )

        receipt.additional_properties = d
        return receipt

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
