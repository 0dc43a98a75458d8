from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

if TYPE_CHECKING:
    from ..models.chosen_recipients import ChosenRecipients


T = TypeVar("T", bound="RecipientsAudience")


@_attrs_define
class RecipientsAudience:
    """An audience of stored recipients.

    Attributes:
        recipients (ChosenRecipients): Selects stored recipients. If empty, selects all of them. People whom a trigger
            named by email alone, and the
            recipients that a dashboard user's test creates, are never selected.
    """

    recipients: ChosenRecipients

    def to_dict(self) -> dict[str, Any]:
        recipients = self.recipients.to_dict()

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "recipients": recipients,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.chosen_recipients import ChosenRecipients  # noqa: PLC0415

        d = dict(src_dict)
        recipients = ChosenRecipients.from_dict(d.pop("recipients"))

        recipients_audience = cls(
            recipients=recipients,
        )

        return recipients_audience
