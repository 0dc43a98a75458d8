from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.endpoint_failure import EndpointFailure


T = TypeVar("T", bound="Endpoint")


@_attrs_define
class Endpoint:
    """
    Attributes:
        address (str): The host of the URL. The rest is hidden because it may be a secret.
        id (str):
        signing (str):
        auth (str | Unset):
        disabled (str | Unset):
        disabled_at (datetime.datetime | Unset):
        failing_since (datetime.datetime | Unset): No call has succeeded since this time.
        header_names (list[str] | Unset): The names of the custom headers, in lower case. Absent if there are none.
        last_failure (EndpointFailure | Unset):
        not_before (datetime.datetime | Unset): The endpoint asked not to be called before this time.
    """

    address: str
    id: str
    signing: str
    auth: str | Unset = UNSET
    disabled: str | Unset = UNSET
    disabled_at: datetime.datetime | Unset = UNSET
    failing_since: datetime.datetime | Unset = UNSET
    header_names: list[str] | Unset = UNSET
    last_failure: EndpointFailure | Unset = UNSET
    not_before: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        address = self.address

        id = self.id

        signing = self.signing

        auth = self.auth

        disabled = self.disabled

        disabled_at: str | Unset = UNSET
        if not isinstance(self.disabled_at, Unset):
            disabled_at = self.disabled_at.isoformat()

        failing_since: str | Unset = UNSET
        if not isinstance(self.failing_since, Unset):
            failing_since = self.failing_since.isoformat()

        header_names: list[str] | Unset = UNSET
        if not isinstance(self.header_names, Unset):
            header_names = self.header_names

        last_failure: dict[str, Any] | Unset = UNSET
        if not isinstance(self.last_failure, Unset):
            last_failure = self.last_failure.to_dict()

        not_before: str | Unset = UNSET
        if not isinstance(self.not_before, Unset):
            not_before = self.not_before.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "address": address,
                "id": id,
                "signing": signing,
            }
        )
        if auth is not UNSET:
            field_dict["auth"] = auth
        if disabled is not UNSET:
            field_dict["disabled"] = disabled
        if disabled_at is not UNSET:
            field_dict["disabled_at"] = disabled_at
        if failing_since is not UNSET:
            field_dict["failing_since"] = failing_since
        if header_names is not UNSET:
            field_dict["header_names"] = header_names
        if last_failure is not UNSET:
            field_dict["last_failure"] = last_failure
        if not_before is not UNSET:
            field_dict["not_before"] = not_before

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.endpoint_failure import EndpointFailure  # noqa: PLC0415

        d = dict(src_dict)
        address = d.pop("address")

        id = d.pop("id")

        signing = d.pop("signing")

        auth = d.pop("auth", UNSET)

        disabled = d.pop("disabled", UNSET)

        _disabled_at = d.pop("disabled_at", UNSET)
        disabled_at: datetime.datetime | Unset
        if isinstance(_disabled_at, Unset):
            disabled_at = UNSET
        else:
            disabled_at = datetime.datetime.fromisoformat(_disabled_at)

        _failing_since = d.pop("failing_since", UNSET)
        failing_since: datetime.datetime | Unset
        if isinstance(_failing_since, Unset):
            failing_since = UNSET
        else:
            failing_since = datetime.datetime.fromisoformat(_failing_since)

        header_names = cast(list[str], d.pop("header_names", UNSET))

        _last_failure = d.pop("last_failure", UNSET)
        last_failure: EndpointFailure | Unset
        if isinstance(_last_failure, Unset):
            last_failure = UNSET
        else:
            last_failure = EndpointFailure.from_dict(_last_failure)

        _not_before = d.pop("not_before", UNSET)
        not_before: datetime.datetime | Unset
        if isinstance(_not_before, Unset):
            not_before = UNSET
        else:
            not_before = datetime.datetime.fromisoformat(_not_before)

        endpoint = cls(
            address=address,
            id=id,
            signing=signing,
            auth=auth,
            disabled=disabled,
            disabled_at=disabled_at,
            failing_since=failing_since,
            header_names=header_names,
            last_failure=last_failure,
            not_before=not_before,
        )

        endpoint.additional_properties = d
        return endpoint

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
