from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

if TYPE_CHECKING:
    from ..models.dns_record_check import DnsRecordCheck


T = TypeVar("T", bound="SenderCheck")


@_attrs_define
class SenderCheck:
    """
    Attributes:
        ok (bool): Whether every record was found.
        records (list[DnsRecordCheck]): One for each of the sender's `dns_records`.
    """

    ok: bool
    records: list[DnsRecordCheck]
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        ok = self.ok

        records = []
        for records_item_data in self.records:
            records_item = records_item_data.to_dict()
            records.append(records_item)

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "ok": ok,
                "records": records,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.dns_record_check import DnsRecordCheck  # noqa: PLC0415

        d = dict(src_dict)
        ok = d.pop("ok")

        records = []
        _records = d.pop("records")
        for records_item_data in _records:
            records_item = DnsRecordCheck.from_dict(records_item_data)

            records.append(records_item)

        sender_check = cls(
            ok=ok,
            records=records,
        )

        sender_check.additional_properties = d
        return sender_check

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
