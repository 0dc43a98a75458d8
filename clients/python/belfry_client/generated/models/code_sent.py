from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.receipt import Receipt
    from ..models.remembered import Remembered


T = TypeVar("T", bound="CodeSent")


@_attrs_define
class CodeSent:
    """
    Attributes:
        notification (Receipt | Remembered): An accepted notification: as it was when accepted, or its tombstone if the
            full record has been deleted.
        expires_at (datetime.datetime | Unset): When the code expires. Absent once the notification's record has been
            deleted.
    """

    notification: Receipt | Remembered
    expires_at: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        from ..models.receipt import Receipt  # noqa: PLC0415

        notification: dict[str, Any]
        if isinstance(self.notification, Receipt):
            notification = self.notification.to_dict()
        else:
            notification = self.notification.to_dict()

        expires_at: str | Unset = UNSET
        if not isinstance(self.expires_at, Unset):
            expires_at = self.expires_at.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "notification": notification,
            }
        )
        if expires_at is not UNSET:
            field_dict["expires_at"] = expires_at

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.receipt import Receipt  # noqa: PLC0415
        from ..models.remembered import Remembered  # noqa: PLC0415

        d = dict(src_dict)

        def _parse_notification(data: object) -> Receipt | Remembered:
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_taken_type_0 = Receipt.from_dict(data)

                return componentsschemas_taken_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            if not isinstance(data, dict):
                raise TypeError()
            componentsschemas_taken_type_1 = Remembered.from_dict(data)

            return componentsschemas_taken_type_1

        notification = _parse_notification(d.pop("notification"))

        _expires_at = d.pop("expires_at", UNSET)
        expires_at: datetime.datetime | Unset
        if isinstance(_expires_at, Unset):
            expires_at = UNSET
        else:
            expires_at = datetime.datetime.fromisoformat(_expires_at)

        code_sent = cls(
            notification=notification,
            expires_at=expires_at,
        )

        code_sent.additional_properties = d
        return code_sent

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
