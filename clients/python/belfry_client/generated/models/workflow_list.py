from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

if TYPE_CHECKING:
    from ..models.workflow_draft_summary import WorkflowDraftSummary
    from ..models.workflow_view import WorkflowView


T = TypeVar("T", bound="WorkflowList")


@_attrs_define
class WorkflowList:
    """All workflows, ordered by name.

    Attributes:
        data (list[WorkflowView]):
        drafts (list[WorkflowDraftSummary]): The drafts, including those of workflows that were never published.
    """

    data: list[WorkflowView]
    drafts: list[WorkflowDraftSummary]
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        data = []
        for data_item_data in self.data:
            data_item = data_item_data.to_dict()
            data.append(data_item)

        drafts = []
        for drafts_item_data in self.drafts:
            drafts_item = drafts_item_data.to_dict()
            drafts.append(drafts_item)

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "data": data,
                "drafts": drafts,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.workflow_draft_summary import WorkflowDraftSummary  # noqa: PLC0415
        from ..models.workflow_view import WorkflowView  # noqa: PLC0415

        d = dict(src_dict)
        data = []
        _data = d.pop("data")
        for data_item_data in _data:
            data_item = WorkflowView.from_dict(data_item_data)

            data.append(data_item)

        drafts = []
        _drafts = d.pop("drafts")
        for drafts_item_data in _drafts:
            drafts_item = WorkflowDraftSummary.from_dict(drafts_item_data)

            drafts.append(drafts_item)

        workflow_list = cls(
            data=data,
            drafts=drafts,
        )

        workflow_list.additional_properties = d
        return workflow_list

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
