from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.new_workflow_test_data import NewWorkflowTestData
    from ..models.new_workflow_test_definition import NewWorkflowTestDefinition
    from ..models.new_workflow_test_metadata import NewWorkflowTestMetadata


T = TypeVar("T", bound="NewWorkflowTest")


@_attrs_define
class NewWorkflowTest:
    """A test trigger.

    Attributes:
        actor (Any | Unset): As in a trigger. A dashboard user omits it.
        bcc (list[str] | Unset): As in a trigger. A dashboard user omits it.
        brand (str | Unset):
        cc (list[str] | Unset): As in a trigger. A dashboard user omits it.
        data (NewWorkflowTestData | Unset):
        definition (NewWorkflowTestDefinition | Unset): Defaults to the draft, or else to the live version.
        group (str | Unset): As in a trigger.
        metadata (NewWorkflowTestMetadata | Unset): As in a trigger.
        reference (str | Unset): As in a trigger.
        scope (str | Unset): As in a trigger.
        to (Any | Unset): A recipient's id, or an object with `id` as in a trigger. A dashboard user omits it and gets
            the test.
            An admin may instead give the email address at which to get it.
    """

    actor: Any | Unset = UNSET
    bcc: list[str] | Unset = UNSET
    brand: str | Unset = UNSET
    cc: list[str] | Unset = UNSET
    data: NewWorkflowTestData | Unset = UNSET
    definition: NewWorkflowTestDefinition | Unset = UNSET
    group: str | Unset = UNSET
    metadata: NewWorkflowTestMetadata | Unset = UNSET
    reference: str | Unset = UNSET
    scope: str | Unset = UNSET
    to: Any | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        actor = self.actor

        bcc: list[str] | Unset = UNSET
        if not isinstance(self.bcc, Unset):
            bcc = self.bcc

        brand = self.brand

        cc: list[str] | Unset = UNSET
        if not isinstance(self.cc, Unset):
            cc = self.cc

        data: dict[str, Any] | Unset = UNSET
        if not isinstance(self.data, Unset):
            data = self.data.to_dict()

        definition: dict[str, Any] | Unset = UNSET
        if not isinstance(self.definition, Unset):
            definition = self.definition.to_dict()

        group = self.group

        metadata: dict[str, Any] | Unset = UNSET
        if not isinstance(self.metadata, Unset):
            metadata = self.metadata.to_dict()

        reference = self.reference

        scope = self.scope

        to = self.to

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if actor is not UNSET:
            field_dict["actor"] = actor
        if bcc is not UNSET:
            field_dict["bcc"] = bcc
        if brand is not UNSET:
            field_dict["brand"] = brand
        if cc is not UNSET:
            field_dict["cc"] = cc
        if data is not UNSET:
            field_dict["data"] = data
        if definition is not UNSET:
            field_dict["definition"] = definition
        if group is not UNSET:
            field_dict["group"] = group
        if metadata is not UNSET:
            field_dict["metadata"] = metadata
        if reference is not UNSET:
            field_dict["reference"] = reference
        if scope is not UNSET:
            field_dict["scope"] = scope
        if to is not UNSET:
            field_dict["to"] = to

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.new_workflow_test_data import NewWorkflowTestData  # noqa: PLC0415
        from ..models.new_workflow_test_definition import NewWorkflowTestDefinition  # noqa: PLC0415
        from ..models.new_workflow_test_metadata import NewWorkflowTestMetadata  # noqa: PLC0415

        d = dict(src_dict)
        actor = d.pop("actor", UNSET)

        bcc = cast(list[str], d.pop("bcc", UNSET))

        brand = d.pop("brand", UNSET)

        cc = cast(list[str], d.pop("cc", UNSET))

        _data = d.pop("data", UNSET)
        data: NewWorkflowTestData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = NewWorkflowTestData.from_dict(_data)

        _definition = d.pop("definition", UNSET)
        definition: NewWorkflowTestDefinition | Unset
        if isinstance(_definition, Unset):
            definition = UNSET
        else:
            definition = NewWorkflowTestDefinition.from_dict(_definition)

        group = d.pop("group", UNSET)

        _metadata = d.pop("metadata", UNSET)
        metadata: NewWorkflowTestMetadata | Unset
        if isinstance(_metadata, Unset):
            metadata = UNSET
        else:
            metadata = NewWorkflowTestMetadata.from_dict(_metadata)

        reference = d.pop("reference", UNSET)

        scope = d.pop("scope", UNSET)

        to = d.pop("to", UNSET)

        new_workflow_test = cls(
            actor=actor,
            bcc=bcc,
            brand=brand,
            cc=cc,
            data=data,
            definition=definition,
            group=group,
            metadata=metadata,
            reference=reference,
            scope=scope,
            to=to,
        )

        return new_workflow_test
