from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.new_key_limits import NewKeyLimits


T = TypeVar("T", bound="NewKey")


@_attrs_define
class NewKey:
    """A key to create. Omitted fields, except `can`, default to those of the calling key.

    Attributes:
        can (list[str] | Unset): The key's permissions. Defaults to `send` and `read`.
        environment (str | Unset): `live`, `test` or a configured environment. Other names are rejected.
        expires_at (datetime.datetime | Unset): When the key stops working. Defaults to never.
        name (str | Unset): A display name for key lists.
        namespace (str | Unset): Keys with the same namespace share their Idempotency-Keys. A restricted key has its own
            by default.
        only (NewKeyLimits | Unset): An absent list allows everything that need not be named.
        same_as (str | Unset): A key created in another region, to make it valid in this region too. Requires an
            operator key.
        tenant (str | Unset):
    """

    can: list[str] | Unset = UNSET
    environment: str | Unset = UNSET
    expires_at: datetime.datetime | Unset = UNSET
    name: str | Unset = UNSET
    namespace: str | Unset = UNSET
    only: NewKeyLimits | Unset = UNSET
    same_as: str | Unset = UNSET
    tenant: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        can: list[str] | Unset = UNSET
        if not isinstance(self.can, Unset):
            can = self.can

        environment = self.environment

        expires_at: str | Unset = UNSET
        if not isinstance(self.expires_at, Unset):
            expires_at = self.expires_at.isoformat()

        name = self.name

        namespace = self.namespace

        only: dict[str, Any] | Unset = UNSET
        if not isinstance(self.only, Unset):
            only = self.only.to_dict()

        same_as = self.same_as

        tenant = self.tenant

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if can is not UNSET:
            field_dict["can"] = can
        if environment is not UNSET:
            field_dict["environment"] = environment
        if expires_at is not UNSET:
            field_dict["expires_at"] = expires_at
        if name is not UNSET:
            field_dict["name"] = name
        if namespace is not UNSET:
            field_dict["namespace"] = namespace
        if only is not UNSET:
            field_dict["only"] = only
        if same_as is not UNSET:
            field_dict["same_as"] = same_as
        if tenant is not UNSET:
            field_dict["tenant"] = tenant

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.new_key_limits import NewKeyLimits  # noqa: PLC0415

        d = dict(src_dict)
        can = cast(list[str], d.pop("can", UNSET))

        environment = d.pop("environment", UNSET)

        _expires_at = d.pop("expires_at", UNSET)
        expires_at: datetime.datetime | Unset
        if isinstance(_expires_at, Unset):
            expires_at = UNSET
        else:
            expires_at = datetime.datetime.fromisoformat(_expires_at)

        name = d.pop("name", UNSET)

        namespace = d.pop("namespace", UNSET)

        _only = d.pop("only", UNSET)
        only: NewKeyLimits | Unset
        if isinstance(_only, Unset):
            only = UNSET
        else:
            only = NewKeyLimits.from_dict(_only)

        same_as = d.pop("same_as", UNSET)

        tenant = d.pop("tenant", UNSET)

        new_key = cls(
            can=can,
            environment=environment,
            expires_at=expires_at,
            name=name,
            namespace=namespace,
            only=only,
            same_as=same_as,
            tenant=tenant,
        )

        return new_key
