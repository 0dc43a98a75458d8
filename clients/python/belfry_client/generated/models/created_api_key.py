from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.key_limits import KeyLimits


T = TypeVar("T", bound="CreatedApiKey")


@_attrs_define
class CreatedApiKey:
    """A newly created key.

    Attributes:
        can (list[str]):
        created_at (datetime.datetime):
        environment (str):
        id (str):
        namespace (str):
        operator (bool): Whether the key can manage the keys of every tenant. True for the first key and for the
            operator key from the
            environment.
        tenant (str):
        key (str): The secret key. It is shown only this once.
        expires_at (datetime.datetime | Unset): When the key stops working. For a rolled key, that is the end of the
            overlap.
        last_used_at (datetime.datetime | Unset): The minute in which the key was last used. Present in a list of keys,
            once the key has been used.
        name (str | Unset):
        only (KeyLimits | Unset): What a restricted key may send, read and edit. An absent list allows everything that
            need not be named.
        revoked_at (datetime.datetime | Unset):
    """

    can: list[str]
    created_at: datetime.datetime
    environment: str
    id: str
    namespace: str
    operator: bool
    tenant: str
    key: str
    expires_at: datetime.datetime | Unset = UNSET
    last_used_at: datetime.datetime | Unset = UNSET
    name: str | Unset = UNSET
    only: KeyLimits | Unset = UNSET
    revoked_at: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        can = self.can

        created_at = self.created_at.isoformat()

        environment = self.environment

        id = self.id

        namespace = self.namespace

        operator = self.operator

        tenant = self.tenant

        key = self.key

        expires_at: str | Unset = UNSET
        if not isinstance(self.expires_at, Unset):
            expires_at = self.expires_at.isoformat()

        last_used_at: str | Unset = UNSET
        if not isinstance(self.last_used_at, Unset):
            last_used_at = self.last_used_at.isoformat()

        name = self.name

        only: dict[str, Any] | Unset = UNSET
        if not isinstance(self.only, Unset):
            only = self.only.to_dict()

        revoked_at: str | Unset = UNSET
        if not isinstance(self.revoked_at, Unset):
            revoked_at = self.revoked_at.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "can": can,
                "created_at": created_at,
                "environment": environment,
                "id": id,
                "namespace": namespace,
                "operator": operator,
                "tenant": tenant,
                "key": key,
            }
        )
        if expires_at is not UNSET:
            field_dict["expires_at"] = expires_at
        if last_used_at is not UNSET:
            field_dict["last_used_at"] = last_used_at
        if name is not UNSET:
            field_dict["name"] = name
        if only is not UNSET:
            field_dict["only"] = only
        if revoked_at is not UNSET:
            field_dict["revoked_at"] = revoked_at

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.key_limits import KeyLimits  # noqa: PLC0415

        d = dict(src_dict)
        can = cast(list[str], d.pop("can"))

        created_at = datetime.datetime.fromisoformat(d.pop("created_at"))

        environment = d.pop("environment")

        id = d.pop("id")

        namespace = d.pop("namespace")

        operator = d.pop("operator")

        tenant = d.pop("tenant")

        key = d.pop("key")

        _expires_at = d.pop("expires_at", UNSET)
        expires_at: datetime.datetime | Unset
        if isinstance(_expires_at, Unset):
            expires_at = UNSET
        else:
            expires_at = datetime.datetime.fromisoformat(_expires_at)

        _last_used_at = d.pop("last_used_at", UNSET)
        last_used_at: datetime.datetime | Unset
        if isinstance(_last_used_at, Unset):
            last_used_at = UNSET
        else:
            last_used_at = datetime.datetime.fromisoformat(_last_used_at)

        name = d.pop("name", UNSET)

        _only = d.pop("only", UNSET)
        only: KeyLimits | Unset
        if isinstance(_only, Unset):
            only = UNSET
        else:
            only = KeyLimits.from_dict(_only)

        _revoked_at = d.pop("revoked_at", UNSET)
        revoked_at: datetime.datetime | Unset
        if isinstance(_revoked_at, Unset):
            revoked_at = UNSET
        else:
            revoked_at = datetime.datetime.fromisoformat(_revoked_at)

        created_api_key = cls(
            can=can,
            created_at=created_at,
            environment=environment,
            id=id,
            namespace=namespace,
            operator=operator,
            tenant=tenant,
            key=key,
            expires_at=expires_at,
            last_used_at=last_used_at,
            name=name,
            only=only,
            revoked_at=revoked_at,
        )

        created_api_key.additional_properties = d
        return created_api_key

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
