from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewWorkflowCancellation")


@_attrs_define
class NewWorkflowCancellation:
    """
    Attributes:
        cancel_key (str): The `cancel_key` of the triggers.
        recipients (list[str] | Unset): Cancels only these recipients' runs. Omit it to cancel all. A guest is
            `belfry:guest:ADDRESS`.
        sequence (int | Unset): Cancels the triggers with the same or a lower `sequence` and their unsent messages, even
            those that arrive
            later, and spares those with a higher one. Not allowed with `recipients`.
    """

    cancel_key: str
    recipients: list[str] | Unset = UNSET
    sequence: int | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        cancel_key = self.cancel_key

        recipients: list[str] | Unset = UNSET
        if not isinstance(self.recipients, Unset):
            recipients = self.recipients

        sequence = self.sequence

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "cancel_key": cancel_key,
            }
        )
        if recipients is not UNSET:
            field_dict["recipients"] = recipients
        if sequence is not UNSET:
            field_dict["sequence"] = sequence

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        cancel_key = d.pop("cancel_key")

        recipients = cast(list[str], d.pop("recipients", UNSET))

        sequence = d.pop("sequence", UNSET)

        new_workflow_cancellation = cls(
            cancel_key=cancel_key,
            recipients=recipients,
            sequence=sequence,
        )

        return new_workflow_cancellation
