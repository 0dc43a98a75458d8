from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.audience_column import AudienceColumn
    from ..models.audience_rule import AudienceRule
    from ..models.audience_warning import AudienceWarning
    from ..models.broadcast import Broadcast
    from ..models.consent_value import ConsentValue
    from ..models.perhaps_meant import PerhapsMeant
    from ..models.row_problem import RowProblem


T = TypeVar("T", bound="AudienceTaken")


@_attrs_define
class AudienceTaken:
    """The result of an audience upload.

    Attributes:
        broadcast (Broadcast): The current state of a broadcast.
        filling (list[str]): Columns that are used as template data.
        unused (list[str]): Columns that are ignored because the broadcast has inline content.
        columns (list[AudienceColumn] | Unset): How each column was understood.
        consent (list[ConsentValue] | Unset): The values of the file's columns that look like consent.
        damage (RowProblem | Unset): A problem with a row. Never includes the row's content.
        perhaps (list[PerhapsMeant] | Unset): Columns whose names resemble reserved column names and may be typos.
        recipients (AudienceRule | Unset): A selection of stored recipients, as it was requested. Empty for all
            recipients.
        warnings (list[AudienceWarning] | Unset): Things that did not stop a row but may not be what was meant.
    """

    broadcast: Broadcast
    filling: list[str]
    unused: list[str]
    columns: list[AudienceColumn] | Unset = UNSET
    consent: list[ConsentValue] | Unset = UNSET
    damage: RowProblem | Unset = UNSET
    perhaps: list[PerhapsMeant] | Unset = UNSET
    recipients: AudienceRule | Unset = UNSET
    warnings: list[AudienceWarning] | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        broadcast = self.broadcast.to_dict()

        filling = self.filling

        unused = self.unused

        columns: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.columns, Unset):
            columns = []
            for columns_item_data in self.columns:
                columns_item = columns_item_data.to_dict()
                columns.append(columns_item)

        consent: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.consent, Unset):
            consent = []
            for consent_item_data in self.consent:
                consent_item = consent_item_data.to_dict()
                consent.append(consent_item)

        damage: dict[str, Any] | Unset = UNSET
        if not isinstance(self.damage, Unset):
            damage = self.damage.to_dict()

        perhaps: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.perhaps, Unset):
            perhaps = []
            for perhaps_item_data in self.perhaps:
                perhaps_item = perhaps_item_data.to_dict()
                perhaps.append(perhaps_item)

        recipients: dict[str, Any] | Unset = UNSET
        if not isinstance(self.recipients, Unset):
            recipients = self.recipients.to_dict()

        warnings: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.warnings, Unset):
            warnings = []
            for warnings_item_data in self.warnings:
                warnings_item = warnings_item_data.to_dict()
                warnings.append(warnings_item)

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "broadcast": broadcast,
                "filling": filling,
                "unused": unused,
            }
        )
        if columns is not UNSET:
            field_dict["columns"] = columns
        if consent is not UNSET:
            field_dict["consent"] = consent
        if damage is not UNSET:
            field_dict["damage"] = damage
        if perhaps is not UNSET:
            field_dict["perhaps"] = perhaps
        if recipients is not UNSET:
            field_dict["recipients"] = recipients
        if warnings is not UNSET:
            field_dict["warnings"] = warnings

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.audience_column import AudienceColumn  # noqa: PLC0415
        from ..models.audience_rule import AudienceRule  # noqa: PLC0415
        from ..models.audience_warning import AudienceWarning  # noqa: PLC0415
        from ..models.broadcast import Broadcast  # noqa: PLC0415
        from ..models.consent_value import ConsentValue  # noqa: PLC0415
        from ..models.perhaps_meant import PerhapsMeant  # noqa: PLC0415
        from ..models.row_problem import RowProblem  # noqa: PLC0415

        d = dict(src_dict)
        broadcast = Broadcast.from_dict(d.pop("broadcast"))

        filling = cast(list[str], d.pop("filling"))

        unused = cast(list[str], d.pop("unused"))

        _columns = d.pop("columns", UNSET)
        columns: list[AudienceColumn] | Unset = UNSET
        if _columns is not UNSET:
            columns = []
            for columns_item_data in _columns:
                columns_item = AudienceColumn.from_dict(columns_item_data)

                columns.append(columns_item)

        _consent = d.pop("consent", UNSET)
        consent: list[ConsentValue] | Unset = UNSET
        if _consent is not UNSET:
            consent = []
            for consent_item_data in _consent:
                consent_item = ConsentValue.from_dict(consent_item_data)

                consent.append(consent_item)

        _damage = d.pop("damage", UNSET)
        damage: RowProblem | Unset
        if isinstance(_damage, Unset):
            damage = UNSET
        else:
            damage = RowProblem.from_dict(_damage)

        _perhaps = d.pop("perhaps", UNSET)
        perhaps: list[PerhapsMeant] | Unset = UNSET
        if _perhaps is not UNSET:
            perhaps = []
            for perhaps_item_data in _perhaps:
                perhaps_item = PerhapsMeant.from_dict(perhaps_item_data)

                perhaps.append(perhaps_item)

        _recipients = d.pop("recipients", UNSET)
        recipients: AudienceRule | Unset
        if isinstance(_recipients, Unset):
            recipients = UNSET
        else:
            recipients = AudienceRule.from_dict(_recipients)

        _warnings = d.pop("warnings", UNSET)
        warnings: list[AudienceWarning] | Unset = UNSET
        if _warnings is not UNSET:
            warnings = []
            for warnings_item_data in _warnings:
                warnings_item = AudienceWarning.from_dict(warnings_item_data)

                warnings.append(warnings_item)

        audience_taken = cls(
            broadcast=broadcast,
            filling=filling,
            unused=unused,
            columns=columns,
            consent=consent,
            damage=damage,
            perhaps=perhaps,
            recipients=recipients,
            warnings=warnings,
        )

        audience_taken.additional_properties = d
        return audience_taken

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
