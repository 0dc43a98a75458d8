from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.problem import Problem
    from ..models.receipt import Receipt
    from ..models.remembered import Remembered


T = TypeVar("T", bound="BatchResult")


@_attrs_define
class BatchResult:
    """The result for one item of a batch.

    Attributes:
        key (str): The item's key as sent; empty if it had none.
        replayed (bool):
        status (int): The HTTP status that this item would have received as a single request.
        notification (Receipt | Remembered | Unset): An accepted notification: as it was when accepted, or its tombstone
            if the full record has been deleted.
        problem (Problem | Unset): An error response in RFC 9457 format.
    """

    key: str
    replayed: bool
    status: int
    notification: Receipt | Remembered | Unset = UNSET
    problem: Problem | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        from ..models.receipt import Receipt  # noqa: PLC0415

        key = self.key

        replayed = self.replayed

        status = self.status

        notification: dict[str, Any] | Unset
        if isinstance(self.notification, Unset):
            notification = UNSET
        elif isinstance(self.notification, Receipt):
            notification = self.notification.to_dict()
        else:
            notification = self.notification.to_dict()

        problem: dict[str, Any] | Unset = UNSET
        if not isinstance(self.problem, Unset):
            problem = self.problem.to_dict()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "key": key,
                "replayed": replayed,
                "status": status,
            }
        )
        if notification is not UNSET:
            field_dict["notification"] = notification
        if problem is not UNSET:
            field_dict["problem"] = problem

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.problem import Problem  # noqa: PLC0415
        from ..models.receipt import Receipt  # noqa: PLC0415
        from ..models.remembered import Remembered  # noqa: PLC0415

        d = dict(src_dict)
        key = d.pop("key")

        replayed = d.pop("replayed")

        status = d.pop("status")

        def _parse_notification(data: object) -> Receipt | Remembered | Unset:
            if isinstance(data, Unset):
                return data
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

        notification = _parse_notification(d.pop("notification", UNSET))

        _problem = d.pop("problem", UNSET)
        problem: Problem | Unset
        if isinstance(_problem, Unset):
            problem = UNSET
        else:
            problem = Problem.from_dict(_problem)

        batch_result = cls(
            key=key,
            replayed=replayed,
            status=status,
            notification=notification,
            problem=problem,
        )

        batch_result.additional_properties = d
        return batch_result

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
