from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.audience_rule import AudienceRule
    from ..models.audience_warning import AudienceWarning
    from ..models.consent_value import ConsentValue
    from ..models.perhaps_meant import PerhapsMeant
    from ..models.row_problem import RowProblem


T = TypeVar("T", bound="AudienceNotes")


@_attrs_define
class AudienceNotes:
    """The upload's `perhaps`, `warnings`, `damage`, `consent` and `recipients`.

    Attributes:
        perhaps (list[PerhapsMeant]):
        warnings (list[AudienceWarning]):
        consent (list[ConsentValue] | Unset): The values of the file's columns that look like consent.
        damage (RowProblem | Unset): A problem with a row. Never includes the row's content.
        recipients (AudienceRule | Unset): A selection of stored recipients, as it was requested. Empty for all
            recipients.
    """

    perhaps: list[PerhapsMeant]
    warnings: list[AudienceWarning]
    consent: list[ConsentValue] | Unset = UNSET
    damage: RowProblem | Unset = UNSET
    recipients: AudienceRule | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        perhaps = []
        for perhaps_item_data in self.perhaps:
            perhaps_item = perhaps_item_data.to_dict()
            perhaps.append(perhaps_item)

        warnings = []
        for warnings_item_data in self.warnings:
            warnings_item = warnings_item_data.to_dict()
            warnings.append(warnings_item)

        consent: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.consent, Unset):
            consent = []
            for consent_item_data in self.consent:
                consent_item = consent_item_data.to_dict()
                consent.append(consent_item)

        damage: dict[str, Any] | Unset = UNSET
        if not isinstance(self.damage, Unset):
            damage = self.damage.to_dict()

        recipients: dict[str, Any] | Unset = UNSET
        if not isinstance(self.recipients, Unset):
            recipients = self.recipients.to_dict()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "perhaps": perhaps,
                "warnings": warnings,
            }
        )
        if consent is not UNSET:
            field_dict["consent"] = consent
        if damage is not UNSET:
            field_dict["damage"] = damage
        if recipients is not UNSET:
            field_dict["recipients"] = recipients

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.audience_rule import AudienceRule  # noqa: PLC0415
        from ..models.audience_warning import AudienceWarning  # noqa: PLC0415
        from ..models.consent_value import ConsentValue  # noqa: PLC0415
        from ..models.perhaps_meant import PerhapsMeant  # noqa: PLC0415
        from ..models.row_problem import RowProblem  # noqa: PLC0415

        d = dict(src_dict)
        perhaps = []
        _perhaps = d.pop("perhaps")
        for perhaps_item_data in _perhaps:
            perhaps_item = PerhapsMeant.from_dict(perhaps_item_data)

            perhaps.append(perhaps_item)

        warnings = []
        _warnings = d.pop("warnings")
        for warnings_item_data in _warnings:
            warnings_item = AudienceWarning.from_dict(warnings_item_data)

            warnings.append(warnings_item)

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

        _recipients = d.pop("recipients", UNSET)
        recipients: AudienceRule | Unset
        if isinstance(_recipients, Unset):
            recipients = UNSET
        else:
            recipients = AudienceRule.from_dict(_recipients)

        audience_notes = cls(
            perhaps=perhaps,
            warnings=warnings,
            consent=consent,
            damage=damage,
            recipients=recipients,
        )

        audience_notes.additional_properties = d
        return audience_notes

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
