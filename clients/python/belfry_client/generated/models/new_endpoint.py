from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.new_endpoint_auth import NewEndpointAuth
    from ..models.new_endpoint_headers import NewEndpointHeaders


T = TypeVar("T", bound="NewEndpoint")


@_attrs_define
class NewEndpoint:
    """
    Attributes:
        url (str):
        auth (NewEndpointAuth | Unset): How Belfry authenticates to the receiver. The values are never returned.
        headers (NewEndpointHeaders | Unset): At most 20 headers to send with every request, by name. They replace the
            current ones, and their values are
            never returned. `webhook-*`, `Content-*` and headers that control the connection are not allowed.
        owner_email (str | Unset): Receives an email when the endpoint is disabled because of its responses.
        secret (str | Unset): Your own key, instead of a generated one: `whsec_…` or `whsk_…`.
        signing (str | Unset):
    """

    url: str
    auth: NewEndpointAuth | Unset = UNSET
    headers: NewEndpointHeaders | Unset = UNSET
    owner_email: str | Unset = UNSET
    secret: str | Unset = UNSET
    signing: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        url = self.url

        auth: dict[str, Any] | Unset = UNSET
        if not isinstance(self.auth, Unset):
            auth = self.auth.to_dict()

        headers: dict[str, Any] | Unset = UNSET
        if not isinstance(self.headers, Unset):
            headers = self.headers.to_dict()

        owner_email = self.owner_email

        secret = self.secret

        signing = self.signing

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "url": url,
            }
        )
        if auth is not UNSET:
            field_dict["auth"] = auth
        if headers is not UNSET:
            field_dict["headers"] = headers
        if owner_email is not UNSET:
            field_dict["owner_email"] = owner_email
        if secret is not UNSET:
            field_dict["secret"] = secret
        if signing is not UNSET:
            field_dict["signing"] = signing

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.new_endpoint_auth import NewEndpointAuth  # noqa: PLC0415
        from ..models.new_endpoint_headers import NewEndpointHeaders  # noqa: PLC0415

        d = dict(src_dict)
        url = d.pop("url")

        _auth = d.pop("auth", UNSET)
        auth: NewEndpointAuth | Unset
        if isinstance(_auth, Unset):
            auth = UNSET
        else:
            auth = NewEndpointAuth.from_dict(_auth)

        _headers = d.pop("headers", UNSET)
        headers: NewEndpointHeaders | Unset
        if isinstance(_headers, Unset):
            headers = UNSET
        else:
            headers = NewEndpointHeaders.from_dict(_headers)

        owner_email = d.pop("owner_email", UNSET)

        secret = d.pop("secret", UNSET)

        signing = d.pop("signing", UNSET)

        new_endpoint = cls(
            url=url,
            auth=auth,
            headers=headers,
            owner_email=owner_email,
            secret=secret,
            signing=signing,
        )

        return new_endpoint
