from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.guest_recipient import GuestRecipient
    from ..models.inline_recipient import InlineRecipient


T = TypeVar("T", bound="TriggerAudience")


@_attrs_define
class TriggerAudience:
    """At least one topic or recipient. A person who is reached in several ways gets one run.

    Attributes:
        recipients (list[GuestRecipient | InlineRecipient | str] | Unset): Recipient ids, or objects that are merged
            into the recipients' profiles. One with `email` needs no `id`.
            An invalid bare id is reported in the trigger's status and does not affect the others.
        topics (list[str] | Unset):
    """

    recipients: list[GuestRecipient | InlineRecipient | str] | Unset = UNSET
    topics: list[str] | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        from ..models.guest_recipient import GuestRecipient  # noqa: PLC0415
        from ..models.inline_recipient import InlineRecipient  # noqa: PLC0415

        recipients: list[dict[str, Any] | str] | Unset = UNSET
        if not isinstance(self.recipients, Unset):
            recipients = []
            for recipients_item_data in self.recipients:
                recipients_item: dict[str, Any] | str
                if isinstance(recipients_item_data, InlineRecipient):
                    recipients_item = recipients_item_data.to_dict()
                elif isinstance(recipients_item_data, GuestRecipient):
                    recipients_item = recipients_item_data.to_dict()
                else:
                    recipients_item = recipients_item_data
                recipients.append(recipients_item)

        topics: list[str] | Unset = UNSET
        if not isinstance(self.topics, Unset):
            topics = self.topics

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if recipients is not UNSET:
            field_dict["recipients"] = recipients
        if topics is not UNSET:
            field_dict["topics"] = topics

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.guest_recipient import GuestRecipient  # noqa: PLC0415
        from ..models.inline_recipient import InlineRecipient  # noqa: PLC0415

        d = dict(src_dict)
        _recipients = d.pop("recipients", UNSET)
        recipients: list[GuestRecipient | InlineRecipient | str] | Unset = UNSET
        if _recipients is not UNSET:
            recipients = []
            for recipients_item_data in _recipients:

                def _parse_recipients_item(data: object) -> GuestRecipient | InlineRecipient | str:
                    try:
                        if not isinstance(data, dict):
                            raise TypeError()
                        recipients_item_type_1 = InlineRecipient.from_dict(data)

                        return recipients_item_type_1
                    except TypeError, ValueError, AttributeError, KeyError:
                        pass
                    try:
                        if not isinstance(data, dict):
                            raise TypeError()
                        recipients_item_type_2 = GuestRecipient.from_dict(data)

                        return recipients_item_type_2
                    except TypeError, ValueError, AttributeError, KeyError:
                        pass
                    return cast(GuestRecipient | InlineRecipient | str, data)

                recipients_item = _parse_recipients_item(recipients_item_data)

                recipients.append(recipients_item)

        topics = cast(list[str], d.pop("topics", UNSET))

        trigger_audience = cls(
            recipients=recipients,
            topics=topics,
        )

        return trigger_audience
