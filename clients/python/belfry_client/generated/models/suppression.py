from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.resubscription import Resubscription


T = TypeVar("T", bound="Suppression")


@_attrs_define
class Suppression:
    """A stored suppression.

    Attributes:
        address (str): The address, masked.
        channel (str):
        id (str): Derived from the address, kind, category and brand, so the same suppression always has the same id.
        kind (str):
        origin (str): Who last set the suppression: the public name of an API key, the id of the delivery that bounced,
            or `page` for
            the recipient.
        since (datetime.datetime):
        brand (str | Unset): If present, only the messages of this workspace are blocked.
        category (str | Unset):
        except_ (list[Resubscription] | Unset): What the recipient has subscribed to again.
        note (str | Unset):
        restore_token (str | Unset): Only in the list. Pass it to `POST /v1/suppressions` to restore the suppression in
            this tenant and installation.
        sender (str | Unset): If present, only messages from this sender number are blocked.
        until (datetime.datetime | Unset):
    """

    address: str
    channel: str
    id: str
    kind: str
    origin: str
    since: datetime.datetime
    brand: str | Unset = UNSET
    category: str | Unset = UNSET
    except_: list[Resubscription] | Unset = UNSET
    note: str | Unset = UNSET
    restore_token: str | Unset = UNSET
    sender: str | Unset = UNSET
    until: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        address = self.address

        channel = self.channel

        id = self.id

        kind = self.kind

        origin = self.origin

        since = self.since.isoformat()

        brand = self.brand

        category = self.category

        except_: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.except_, Unset):
            except_ = []
            for except_item_data in self.except_:
                except_item = except_item_data.to_dict()
                except_.append(except_item)

        note = self.note

        restore_token = self.restore_token

        sender = self.sender

        until: str | Unset = UNSET
        if not isinstance(self.until, Unset):
            until = self.until.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "address": address,
                "channel": channel,
                "id": id,
                "kind": kind,
                "origin": origin,
                "since": since,
            }
        )
        if brand is not UNSET:
            field_dict["brand"] = brand
        if category is not UNSET:
            field_dict["category"] = category
        if except_ is not UNSET:
            field_dict["except"] = except_
        if note is not UNSET:
            field_dict["note"] = note
        if restore_token is not UNSET:
            field_dict["restore_token"] = restore_token
        if sender is not UNSET:
            field_dict["sender"] = sender
        if until is not UNSET:
            field_dict["until"] = until

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.resubscription import Resubscription  # noqa: PLC0415

        d = dict(src_dict)
        address = d.pop("address")

        channel = d.pop("channel")

        id = d.pop("id")

        kind = d.pop("kind")

        origin = d.pop("origin")

        since = datetime.datetime.fromisoformat(d.pop("since"))

        brand = d.pop("brand", UNSET)

        category = d.pop("category", UNSET)

        _except_ = d.pop("except", UNSET)
        except_: list[Resubscription] | Unset = UNSET
        if _except_ is not UNSET:
            except_ = []
            for except_item_data in _except_:
                except_item = Resubscription.from_dict(except_item_data)

                except_.append(except_item)

        note = d.pop("note", UNSET)

        restore_token = d.pop("restore_token", UNSET)

        sender = d.pop("sender", UNSET)

        _until = d.pop("until", UNSET)
        until: datetime.datetime | Unset
        if isinstance(_until, Unset):
            until = UNSET
        else:
            until = datetime.datetime.fromisoformat(_until)

        suppression = cls(
            address=address,
            channel=channel,
            id=id,
            kind=kind,
            origin=origin,
            since=since,
            brand=brand,
            category=category,
            except_=except_,
            note=note,
            restore_token=restore_token,
            sender=sender,
            until=until,
        )

        suppression.additional_properties = d
        return suppression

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
