from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.inbox_actor import InboxActor
    from ..models.inbox_message_content import InboxMessageContent


T = TypeVar("T", bound="InboxMessage")


@_attrs_define
class InboxMessage:
    """
    Attributes:
        category (str): The message's category, or else its class.
        class_ (str):
        content (InboxMessageContent): The same fields as a push notification: `title`, `body`, `link`, `data` and so
            on.
        created_at (datetime.datetime): When the message arrived in the inbox.
        id (str):
        notification (str):
        state (str):
        actor (InboxActor | Unset):
        brand (str | Unset): `default` for a message without a brand. Absent if the brand is unknown, as for messages
            from version 0.2.
        completed_actions (list[str] | Unset): The ids of the completed `content.actions`. Absent if there are none.
        snoozed_until (datetime.datetime | Unset): When a snoozed message returns.
    """

    category: str
    class_: str
    content: InboxMessageContent
    created_at: datetime.datetime
    id: str
    notification: str
    state: str
    actor: InboxActor | Unset = UNSET
    brand: str | Unset = UNSET
    completed_actions: list[str] | Unset = UNSET
    snoozed_until: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        category = self.category

        class_ = self.class_

        content = self.content.to_dict()

        created_at = self.created_at.isoformat()

        id = self.id

        notification = self.notification

        state = self.state

        actor: dict[str, Any] | Unset = UNSET
        if not isinstance(self.actor, Unset):
            actor = self.actor.to_dict()

        brand = self.brand

        completed_actions: list[str] | Unset = UNSET
        if not isinstance(self.completed_actions, Unset):
            completed_actions = self.completed_actions

        snoozed_until: str | Unset = UNSET
        if not isinstance(self.snoozed_until, Unset):
            snoozed_until = self.snoozed_until.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "category": category,
                "class": class_,
                "content": content,
                "created_at": created_at,
                "id": id,
                "notification": notification,
                "state": state,
            }
        )
        if actor is not UNSET:
            field_dict["actor"] = actor
        if brand is not UNSET:
            field_dict["brand"] = brand
        if completed_actions is not UNSET:
            field_dict["completed_actions"] = completed_actions
        if snoozed_until is not UNSET:
            field_dict["snoozed_until"] = snoozed_until

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.inbox_actor import InboxActor  # noqa: PLC0415
        from ..models.inbox_message_content import InboxMessageContent  # noqa: PLC0415

        d = dict(src_dict)
        category = d.pop("category")

        class_ = d.pop("class")

        content = InboxMessageContent.from_dict(d.pop("content"))

        created_at = datetime.datetime.fromisoformat(d.pop("created_at"))

        id = d.pop("id")

        notification = d.pop("notification")

        state = d.pop("state")

        _actor = d.pop("actor", UNSET)
        actor: InboxActor | Unset
        if isinstance(_actor, Unset):
            actor = UNSET
        else:
            actor = InboxActor.from_dict(_actor)

        brand = d.pop("brand", UNSET)

        completed_actions = cast(list[str], d.pop("completed_actions", UNSET))

        _snoozed_until = d.pop("snoozed_until", UNSET)
        snoozed_until: datetime.datetime | Unset
        if isinstance(_snoozed_until, Unset):
            snoozed_until = UNSET
        else:
            snoozed_until = datetime.datetime.fromisoformat(_snoozed_until)

        inbox_message = cls(
            category=category,
            class_=class_,
            content=content,
            created_at=created_at,
            id=id,
            notification=notification,
            state=state,
            actor=actor,
            brand=brand,
            completed_actions=completed_actions,
            snoozed_until=snoozed_until,
        )

        inbox_message.additional_properties = d
        return inbox_message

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
