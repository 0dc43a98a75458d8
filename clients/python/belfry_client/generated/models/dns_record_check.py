from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

T = TypeVar("T", bound="DnsRecordCheck")


@_attrs_define
class DnsRecordCheck:
    """
    Attributes:
        detail (str): What was found and what to do, in full sentences.
        name (str):
        published (list[str]): The first four TXT records that are published at the name, each cut to 1,024 characters.
        purpose (str): `dkim` or `dmarc`.
        status (str): Whether a record is published. Any single DMARC policy counts as `found`, and `unknown` means that
            the lookup failed.
    """

    detail: str
    name: str
    published: list[str]
    purpose: str
    status: str
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        detail = self.detail

        name = self.name

        published = self.published

        purpose = self.purpose

        status = self.status

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "detail": detail,
                "name": name,
                "published": published,
                "purpose": purpose,
                "status": status,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        detail = d.pop("detail")

        name = d.pop("name")

        published = cast(list[str], d.pop("published"))

        purpose = d.pop("purpose")

        status = d.pop("status")

        dns_record_check = cls(
            detail=detail,
            name=name,
            published=published,
            purpose=purpose,
            status=status,
        )

        dns_record_check.additional_properties = d
        return dns_record_check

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
