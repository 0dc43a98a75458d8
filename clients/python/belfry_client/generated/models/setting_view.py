from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.dns_record import DnsRecord
    from ..models.setting_view_read_only_keys import SettingViewReadOnlyKeys
    from ..models.setting_view_stored import SettingViewStored
    from ..models.setting_view_values import SettingViewValues


T = TypeVar("T", bound="SettingView")


@_attrs_define
class SettingView:
    """One table of the configuration, such as `[providers.main]`.

    Attributes:
        name (str):
        read_only_keys (SettingViewReadOnlyKeys): The file or environment variable that sets a key, by dotted key.
        secrets (list[str]): The dotted keys of the secrets that are set.
        section (str):  Example: providers.
        stored (SettingViewStored): The stored values, without secrets. Change them and send them in a PUT.
        values (SettingViewValues): The values in effect, without secrets.
        channel (str | Unset): A provider's channel.
        dns_records (list[DnsRecord] | Unset): What to publish for a sender's domain.
        etag (str | Unset): For `If-Match`. Absent if nothing is stored.
        problem (str | Unset): Why this node cannot apply the stored entry. Its messages wait, unless it is an alert
            target or the CORS origins.
        read_only (str | Unset): The file or environment variable that makes the whole entry read-only.
        receipt_url (str | Unset): Where an email, SMS or WhatsApp service posts its receipts. Needs `http.public_url`.
        vapid_public_key (str | Unset): A Web Push provider's public key, which a page passes to `pushManager.subscribe`
            as `applicationServerKey`.
    """

    name: str
    read_only_keys: SettingViewReadOnlyKeys
    secrets: list[str]
    section: str
    stored: SettingViewStored
    values: SettingViewValues
    channel: str | Unset = UNSET
    dns_records: list[DnsRecord] | Unset = UNSET
    etag: str | Unset = UNSET
    problem: str | Unset = UNSET
    read_only: str | Unset = UNSET
    receipt_url: str | Unset = UNSET
    vapid_public_key: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        name = self.name

        read_only_keys = self.read_only_keys.to_dict()

        secrets = self.secrets

        section = self.section

        stored = self.stored.to_dict()

        values = self.values.to_dict()

        channel = self.channel

        dns_records: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.dns_records, Unset):
            dns_records = []
            for dns_records_item_data in self.dns_records:
                dns_records_item = dns_records_item_data.to_dict()
                dns_records.append(dns_records_item)

        etag = self.etag

        problem = self.problem

        read_only = self.read_only

        receipt_url = self.receipt_url

        vapid_public_key = self.vapid_public_key

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "name": name,
                "read_only_keys": read_only_keys,
                "secrets": secrets,
                "section": section,
                "stored": stored,
                "values": values,
            }
        )
        if channel is not UNSET:
            field_dict["channel"] = channel
        if dns_records is not UNSET:
            field_dict["dns_records"] = dns_records
        if etag is not UNSET:
            field_dict["etag"] = etag
        if problem is not UNSET:
            field_dict["problem"] = problem
        if read_only is not UNSET:
            field_dict["read_only"] = read_only
        if receipt_url is not UNSET:
            field_dict["receipt_url"] = receipt_url
        if vapid_public_key is not UNSET:
            field_dict["vapid_public_key"] = vapid_public_key

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.dns_record import DnsRecord  # noqa: PLC0415
        from ..models.setting_view_read_only_keys import SettingViewReadOnlyKeys  # noqa: PLC0415
        from ..models.setting_view_stored import SettingViewStored  # noqa: PLC0415
        from ..models.setting_view_values import SettingViewValues  # noqa: PLC0415

        d = dict(src_dict)
        name = d.pop("name")

        read_only_keys = SettingViewReadOnlyKeys.from_dict(d.pop("read_only_keys"))

        secrets = cast(list[str], d.pop("secrets"))

        section = d.pop("section")

        stored = SettingViewStored.from_dict(d.pop("stored"))

        values = SettingViewValues.from_dict(d.pop("values"))

        channel = d.pop("channel", UNSET)

        _dns_records = d.pop("dns_records", UNSET)
        dns_records: list[DnsRecord] | Unset = UNSET
        if _dns_records is not UNSET:
            dns_records = []
            for dns_records_item_data in _dns_records:
                dns_records_item = DnsRecord.from_dict(dns_records_item_data)

                dns_records.append(dns_records_item)

        etag = d.pop("etag", UNSET)

        problem = d.pop("problem", UNSET)

        read_only = d.pop("read_only", UNSET)

        receipt_url = d.pop("receipt_url", UNSET)

        vapid_public_key = d.pop("vapid_public_key", UNSET)

        setting_view = cls(
            name=name,
            read_only_keys=read_only_keys,
            secrets=secrets,
            section=section,
            stored=stored,
            values=values,
            channel=channel,
            dns_records=dns_records,
            etag=etag,
            problem=problem,
            read_only=read_only,
            receipt_url=receipt_url,
            vapid_public_key=vapid_public_key,
        )

        setting_view.additional_properties = d
        return setting_view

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
