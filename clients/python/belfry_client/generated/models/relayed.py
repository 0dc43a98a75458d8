from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

if TYPE_CHECKING:
    from ..models.receipt import Receipt
    from ..models.remembered import Remembered


T = TypeVar("T", bound="Relayed")


@_attrs_define
class Relayed:
    """The result of a request to an integration endpoint.

    Attributes:
        notifications (list[Receipt | Remembered]): One notification per destination, in destination order.
        replayed (bool): Whether all of the notifications were duplicates.
    """

    notifications: list[Receipt | Remembered]
    replayed: bool
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        from ..models.receipt import Receipt  # noqa: PLC0415

        notifications = []
        for notifications_item_data in self.notifications:
            notifications_item: dict[str, Any]
            if isinstance(notifications_item_data, Receipt):
                notifications_item = notifications_item_data.to_dict()
            else:
                notifications_item = notifications_item_data.to_dict()

            notifications.append(notifications_item)

        replayed = self.replayed

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "notifications": notifications,
                "replayed": replayed,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.receipt import Receipt  # noqa: PLC0415
        from ..models.remembered import Remembered  # noqa: PLC0415

        d = dict(src_dict)
        notifications = []
        _notifications = d.pop("notifications")
        for notifications_item_data in _notifications:

            def _parse_notifications_item(data: object) -> Receipt | Remembered:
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

            notifications_item = _parse_notifications_item(notifications_item_data)

            notifications.append(notifications_item)

        replayed = d.pop("replayed")

        relayed = cls(
            notifications=notifications,
            replayed=replayed,
        )

        relayed.additional_properties = d
        return relayed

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
