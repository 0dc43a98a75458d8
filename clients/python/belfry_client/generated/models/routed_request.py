from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.routed_request_request_type_0 import RoutedRequestRequestType0


T = TypeVar("T", bound="RoutedRequest")


@_attrs_define
class RoutedRequest:
    """
    Attributes:
        id (str): The id that the notification or trigger would have.
        route (str):
        request (None | RoutedRequestRequestType0 | Unset): The request that the route makes, with chat and webhook
            addresses hidden. Null if the event lacks a value for it.
    """

    id: str
    route: str
    request: None | RoutedRequestRequestType0 | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        from ..models.routed_request_request_type_0 import RoutedRequestRequestType0  # noqa: PLC0415

        id = self.id

        route = self.route

        request: dict[str, Any] | None | Unset
        if isinstance(self.request, Unset):
            request = UNSET
        elif isinstance(self.request, RoutedRequestRequestType0):
            request = self.request.to_dict()
        else:
            request = self.request

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "id": id,
                "route": route,
            }
        )
        if request is not UNSET:
            field_dict["request"] = request

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.routed_request_request_type_0 import RoutedRequestRequestType0  # noqa: PLC0415

        d = dict(src_dict)
        id = d.pop("id")

        route = d.pop("route")

        def _parse_request(data: object) -> None | RoutedRequestRequestType0 | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                request_type_0 = RoutedRequestRequestType0.from_dict(data)

                return request_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            return cast(None | RoutedRequestRequestType0 | Unset, data)

        request = _parse_request(d.pop("request", UNSET))

        routed_request = cls(
            id=id,
            route=route,
            request=request,
        )

        routed_request.additional_properties = d
        return routed_request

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
