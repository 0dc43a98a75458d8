from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.chosen_recipients_attributes import ChosenRecipientsAttributes


T = TypeVar("T", bound="ChosenRecipients")


@_attrs_define
class ChosenRecipients:
    """Selects stored recipients. If empty, selects all of them. People whom a trigger named by email alone, and the
    recipients that a dashboard user's test creates, are never selected.

        Attributes:
            attributes (ChosenRecipientsAttributes | Unset): Selects recipients that have all of these attributes with
                exactly these values.
            if_ (str | Unset): Selects recipients for whom this condition is true. It is written as in a workflow, and reads
                `recipient`.
                It is refused if recipients have one of its attributes only with other case or separators.
            topic (str | Unset): Selects this topic's subscribers. Those who have muted it are left out, unless the class is
                required. Cannot be
                combined with the other fields.
                The broadcast takes the topic's brand.
    """

    attributes: ChosenRecipientsAttributes | Unset = UNSET
    if_: str | Unset = UNSET
    topic: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        attributes: dict[str, Any] | Unset = UNSET
        if not isinstance(self.attributes, Unset):
            attributes = self.attributes.to_dict()

        if_ = self.if_

        topic = self.topic

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if attributes is not UNSET:
            field_dict["attributes"] = attributes
        if if_ is not UNSET:
            field_dict["if"] = if_
        if topic is not UNSET:
            field_dict["topic"] = topic

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.chosen_recipients_attributes import ChosenRecipientsAttributes  # noqa: PLC0415

        d = dict(src_dict)
        _attributes = d.pop("attributes", UNSET)
        attributes: ChosenRecipientsAttributes | Unset
        if isinstance(_attributes, Unset):
            attributes = UNSET
        else:
            attributes = ChosenRecipientsAttributes.from_dict(_attributes)

        if_ = d.pop("if", UNSET)

        topic = d.pop("topic", UNSET)

        chosen_recipients = cls(
            attributes=attributes,
            if_=if_,
            topic=topic,
        )

        return chosen_recipients
