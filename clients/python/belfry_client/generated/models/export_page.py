from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.destination import Destination
    from ..models.export_page_preferences import ExportPagePreferences
    from ..models.exported_notification import ExportedNotification
    from ..models.exported_reply import ExportedReply
    from ..models.exported_workflow_run import ExportedWorkflowRun
    from ..models.exported_workflow_step_data import ExportedWorkflowStepData
    from ..models.exported_workflow_trigger import ExportedWorkflowTrigger
    from ..models.inbox_message import InboxMessage
    from ..models.recipient_block import RecipientBlock
    from ..models.recipient_topic import RecipientTopic
    from ..models.stored_recipient import StoredRecipient
    from ..models.suppression import Suppression


T = TypeVar("T", bound="ExportPage")


@_attrs_define
class ExportPage:
    """
    Attributes:
        has_more (bool):
        inbox (list[InboxMessage]): Newest first, up to 200 per page.
        notifications (list[ExportedNotification]):
        suppressions (list[Suppression]): Suppressions of the addresses on this page. The same suppression may appear on
            several pages.
        block (RecipientBlock | Unset): Whether a recipient is blocked. The other fields are present only if they are.
        destinations (list[Destination] | Unset): On the first page, if there are any. Their URLs are credentials, and
            stay masked.
        guests (list[StoredRecipient] | Unset): On the first page, the guests that are stored under the person's email
            addresses. Their notifications are
            included.
        next_cursor (str | Unset): Send as `cursor` to continue. Present when `has_more` is true.
        preferences (ExportPagePreferences | Unset):
        recipient (StoredRecipient | Unset): A stored recipient.
        replies (list[ExportedReply] | Unset): The person's replies to these notifications that a sink has yet to
            confirm.
        runs (list[ExportedWorkflowRun] | Unset): The person's workflow runs, newest first. Absent if this page has
            none.
        step_data (list[ExportedWorkflowStepData] | Unset): The events and responses of the person's runs. Absent if
            this page has none.
        topics (list[RecipientTopic] | Unset): The topics that the person subscribes to or has muted, up to 1,000 per
            page. Absent if this page has none.
        triggers (list[ExportedWorkflowTrigger] | Unset): The triggers whose actor or only recipient is the person.
            Absent if this page has none.
    """

    has_more: bool
    inbox: list[InboxMessage]
    notifications: list[ExportedNotification]
    suppressions: list[Suppression]
    block: RecipientBlock | Unset = UNSET
    destinations: list[Destination] | Unset = UNSET
    guests: list[StoredRecipient] | Unset = UNSET
    next_cursor: str | Unset = UNSET
    preferences: ExportPagePreferences | Unset = UNSET
    recipient: StoredRecipient | Unset = UNSET
    replies: list[ExportedReply] | Unset = UNSET
    runs: list[ExportedWorkflowRun] | Unset = UNSET
    step_data: list[ExportedWorkflowStepData] | Unset = UNSET
    topics: list[RecipientTopic] | Unset = UNSET
    triggers: list[ExportedWorkflowTrigger] | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        has_more = self.has_more

        inbox = []
        for inbox_item_data in self.inbox:
            inbox_item = inbox_item_data.to_dict()
            inbox.append(inbox_item)

        notifications = []
        for notifications_item_data in self.notifications:
            notifications_item = notifications_item_data.to_dict()
            notifications.append(notifications_item)

        suppressions = []
        for suppressions_item_data in self.suppressions:
            suppressions_item = suppressions_item_data.to_dict()
            suppressions.append(suppressions_item)

        block: dict[str, Any] | Unset = UNSET
        if not isinstance(self.block, Unset):
            block = self.block.to_dict()

        destinations: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.destinations, Unset):
            destinations = []
            for destinations_item_data in self.destinations:
                destinations_item = destinations_item_data.to_dict()
                destinations.append(destinations_item)

        guests: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.guests, Unset):
            guests = []
            for guests_item_data in self.guests:
                guests_item = guests_item_data.to_dict()
                guests.append(guests_item)

        next_cursor = self.next_cursor

        preferences: dict[str, Any] | Unset = UNSET
        if not isinstance(self.preferences, Unset):
            preferences = self.preferences.to_dict()

        recipient: dict[str, Any] | Unset = UNSET
        if not isinstance(self.recipient, Unset):
            recipient = self.recipient.to_dict()

        replies: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.replies, Unset):
            replies = []
            for replies_item_data in self.replies:
                replies_item = replies_item_data.to_dict()
                replies.append(replies_item)

        runs: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.runs, Unset):
            runs = []
            for runs_item_data in self.runs:
                runs_item = runs_item_data.to_dict()
                runs.append(runs_item)

        step_data: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.step_data, Unset):
            step_data = []
            for step_data_item_data in self.step_data:
                step_data_item = step_data_item_data.to_dict()
                step_data.append(step_data_item)

        topics: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.topics, Unset):
            topics = []
            for topics_item_data in self.topics:
                topics_item = topics_item_data.to_dict()
                topics.append(topics_item)

        triggers: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.triggers, Unset):
            triggers = []
            for triggers_item_data in self.triggers:
                triggers_item = triggers_item_data.to_dict()
                triggers.append(triggers_item)

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "has_more": has_more,
                "inbox": inbox,
                "notifications": notifications,
                "suppressions": suppressions,
            }
        )
        if block is not UNSET:
            field_dict["block"] = block
        if destinations is not UNSET:
            field_dict["destinations"] = destinations
        if guests is not UNSET:
            field_dict["guests"] = guests
        if next_cursor is not UNSET:
            field_dict["next_cursor"] = next_cursor
        if preferences is not UNSET:
            field_dict["preferences"] = preferences
        if recipient is not UNSET:
            field_dict["recipient"] = recipient
        if replies is not UNSET:
            field_dict["replies"] = replies
        if runs is not UNSET:
            field_dict["runs"] = runs
        if step_data is not UNSET:
            field_dict["step_data"] = step_data
        if topics is not UNSET:
            field_dict["topics"] = topics
        if triggers is not UNSET:
            field_dict["triggers"] = triggers

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.destination import Destination  # noqa: PLC0415
        from ..models.export_page_preferences import ExportPagePreferences  # noqa: PLC0415
        from ..models.exported_notification import ExportedNotification  # noqa: PLC0415
        from ..models.exported_reply import ExportedReply  # noqa: PLC0415
        from ..models.exported_workflow_run import ExportedWorkflowRun  # noqa: PLC0415
        from ..models.exported_workflow_step_data import ExportedWorkflowStepData  # noqa: PLC0415
        from ..models.exported_workflow_trigger import ExportedWorkflowTrigger  # noqa: PLC0415
        from ..models.inbox_message import InboxMessage  # noqa: PLC0415
        from ..models.recipient_block import RecipientBlock  # noqa: PLC0415
        from ..models.recipient_topic import RecipientTopic  # noqa: PLC0415
        from ..models.stored_recipient import StoredRecipient  # noqa: PLC0415
        from ..models.suppression import Suppression  # noqa: PLC0415

        d = dict(src_dict)
        has_more = d.pop("has_more")

        inbox = []
        _inbox = d.pop("inbox")
        for inbox_item_data in _inbox:
            inbox_item = InboxMessage.from_dict(inbox_item_data)

            inbox.append(inbox_item)

        notifications = []
        _notifications = d.pop("notifications")
        for notifications_item_data in _notifications:
            notifications_item = ExportedNotification.from_dict(notifications_item_data)

            notifications.append(notifications_item)

        suppressions = []
        _suppressions = d.pop("suppressions")
        for suppressions_item_data in _suppressions:
            suppressions_item = Suppression.from_dict(suppressions_item_data)

            suppressions.append(suppressions_item)

        _block = d.pop("block", UNSET)
        block: RecipientBlock | Unset
        if isinstance(_block, Unset):
            block = UNSET
        else:
            block = RecipientBlock.from_dict(_block)

        _destinations = d.pop("destinations", UNSET)
        destinations: list[Destination] | Unset = UNSET
        if _destinations is not UNSET:
            destinations = []
            for destinations_item_data in _destinations:
                destinations_item = Destination.from_dict(destinations_item_data)

                destinations.append(destinations_item)

        _guests = d.pop("guests", UNSET)
        guests: list[StoredRecipient] | Unset = UNSET
        if _guests is not UNSET:
            guests = []
            for guests_item_data in _guests:
                guests_item = StoredRecipient.from_dict(guests_item_data)

                guests.append(guests_item)

        next_cursor = d.pop("next_cursor", UNSET)

        _preferences = d.pop("preferences", UNSET)
        preferences: ExportPagePreferences | Unset
        if isinstance(_preferences, Unset):
            preferences = UNSET
        else:
            preferences = ExportPagePreferences.from_dict(_preferences)

        _recipient = d.pop("recipient", UNSET)
        recipient: StoredRecipient | Unset
        if isinstance(_recipient, Unset):
            recipient = UNSET
        else:
            recipient = StoredRecipient.from_dict(_recipient)

        _replies = d.pop("replies", UNSET)
        replies: list[ExportedReply] | Unset = UNSET
        if _replies is not UNSET:
            replies = []
            for replies_item_data in _replies:
                replies_item = ExportedReply.from_dict(replies_item_data)

                replies.append(replies_item)

        _runs = d.pop("runs", UNSET)
        runs: list[ExportedWorkflowRun] | Unset = UNSET
        if _runs is not UNSET:
            runs = []
            for runs_item_data in _runs:
                runs_item = ExportedWorkflowRun.from_dict(runs_item_data)

                runs.append(runs_item)

        _step_data = d.pop("step_data", UNSET)
        step_data: list[ExportedWorkflowStepData] | Unset = UNSET
        if _step_data is not UNSET:
            step_data = []
            for step_data_item_data in _step_data:
                step_data_item = ExportedWorkflowStepData.from_dict(step_data_item_data)

                step_data.append(step_data_item)

        _topics = d.pop("topics", UNSET)
        topics: list[RecipientTopic] | Unset = UNSET
        if _topics is not UNSET:
            topics = []
            for topics_item_data in _topics:
                topics_item = RecipientTopic.from_dict(topics_item_data)

                topics.append(topics_item)

        _triggers = d.pop("triggers", UNSET)
        triggers: list[ExportedWorkflowTrigger] | Unset = UNSET
        if _triggers is not UNSET:
            triggers = []
            for triggers_item_data in _triggers:
                triggers_item = ExportedWorkflowTrigger.from_dict(triggers_item_data)

                triggers.append(triggers_item)

        export_page = cls(
            has_more=has_more,
            inbox=inbox,
            notifications=notifications,
            suppressions=suppressions,
            block=block,
            destinations=destinations,
            guests=guests,
            next_cursor=next_cursor,
            preferences=preferences,
            recipient=recipient,
            replies=replies,
            runs=runs,
            step_data=step_data,
            topics=topics,
            triggers=triggers,
        )

        export_page.additional_properties = d
        return export_page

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
