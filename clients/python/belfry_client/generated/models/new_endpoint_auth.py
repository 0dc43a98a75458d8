from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewEndpointAuth")


@_attrs_define
class NewEndpointAuth:
    """How Belfry authenticates to the receiver. The values are never returned.

    Attributes:
        kind (str):
        password (str | Unset): Optional for `basic`.
        token (str | Unset): Required for `bearer`.
        username (str | Unset): Required for `basic`.
    """

    kind: str
    password: str | Unset = UNSET
    token: str | Unset = UNSET
    username: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        kind = self.kind

        password = self.password

        token = self.token

        username = self.username

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "kind": kind,
            }
        )
        if password is not UNSET:
            field_dict["password"] = password
        if token is not UNSET:
            field_dict["token"] = token
        if username is not UNSET:
            field_dict["username"] = username

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        kind = d.pop("kind")

        password = d.pop("password", UNSET)

        token = d.pop("token", UNSET)

        username = d.pop("username", UNSET)

        new_endpoint_auth = cls(
            kind=kind,
            password=password,
            token=token,
            username=username,
        )

        return new_endpoint_auth
