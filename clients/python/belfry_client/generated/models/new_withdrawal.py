from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewWithdrawal")


@_attrs_define
class NewWithdrawal:
    """Needs exactly one of `notification`, `trigger`, `idempotency_key`, and `workflow` with `cancel_key`.

    Attributes:
        cancel_key (str | Unset): Selects the workflow's triggers that were accepted with this key before the
            withdrawal.
        idempotency_key (str | Unset): The `Idempotency-Key` of a trigger, or of a notification without `unique`, in
            this API key's namespace.
        notification (str | Unset):
        sequence (int | Unset): With `cancel_key`: selects the triggers with the same or a lower `sequence`, even those
            that arrive later,
            and spares those with a higher one. Triggers without a `sequence` are still selected by their arrival.
        trigger (str | Unset): The id of a workflow's trigger or of a topic notification.
        workflow (str | Unset):
    """

    cancel_key: str | Unset = UNSET
    idempotency_key: str | Unset = UNSET
    notification: str | Unset = UNSET
    sequence: int | Unset = UNSET
    trigger: str | Unset = UNSET
    workflow: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        cancel_key = self.cancel_key

        idempotency_key = self.idempotency_key

        notification = self.notification

        sequence = self.sequence

        trigger = self.trigger

        workflow = self.workflow

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if cancel_key is not UNSET:
            field_dict["cancel_key"] = cancel_key
        if idempotency_key is not UNSET:
            field_dict["idempotency_key"] = idempotency_key
        if notification is not UNSET:
            field_dict["notification"] = notification
        if sequence is not UNSET:
            field_dict["sequence"] = sequence
        if trigger is not UNSET:
            field_dict["trigger"] = trigger
        if workflow is not UNSET:
            field_dict["workflow"] = workflow

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        cancel_key = d.pop("cancel_key", UNSET)

        idempotency_key = d.pop("idempotency_key", UNSET)

        notification = d.pop("notification", UNSET)

        sequence = d.pop("sequence", UNSET)

        trigger = d.pop("trigger", UNSET)

        workflow = d.pop("workflow", UNSET)

        new_withdrawal = cls(
            cancel_key=cancel_key,
            idempotency_key=idempotency_key,
            notification=notification,
            sequence=sequence,
            trigger=trigger,
            workflow=workflow,
        )

        return new_withdrawal
