"""Contains all the data models used in inputs/outputs"""

from .after_send import AfterSend
from .alertmanager_body import AlertmanagerBody
from .alive import Alive
from .alternative import Alternative
from .api_key import ApiKey
from .api_key_list import ApiKeyList
from .apprise_body import AppriseBody
from .apprise_target_body import AppriseTargetBody
from .attachment import Attachment
from .audience_column import AudienceColumn
from .audience_notes import AudienceNotes
from .audience_rule import AudienceRule
from .audience_rule_attributes import AudienceRuleAttributes
from .audience_selection import AudienceSelection
from .audience_taken import AudienceTaken
from .audience_warning import AudienceWarning
from .batch_item import BatchItem
from .batch_item_data import BatchItemData
from .batch_item_metadata import BatchItemMetadata
from .batch_result import BatchResult
from .batch_results import BatchResults
from .blocking_suppression import BlockingSuppression
from .brand import Brand
from .brand_data import BrandData
from .brand_page import BrandPage
from .broadcast import Broadcast
from .broadcast_local_time import BroadcastLocalTime
from .broadcast_notification import BroadcastNotification
from .broadcast_notification_content import BroadcastNotificationContent
from .broadcast_notification_data import BroadcastNotificationData
from .broadcast_notification_metadata import BroadcastNotificationMetadata
from .broadcast_preview import BroadcastPreview
from .broadcast_rate import BroadcastRate
from .broadcast_results import BroadcastResults
from .broadcast_totals import BroadcastTotals
from .broadcasts import Broadcasts
from .cancel import Cancel
from .cancel_held import CancelHeld
from .cancellation import Cancellation
from .cancellation_page import CancellationPage
from .category import Category
from .category_page import CategoryPage
from .category_titles import CategoryTitles
from .channel_asked import ChannelAsked
from .check import Check
from .chosen_recipients import ChosenRecipients
from .chosen_recipients_attributes import ChosenRecipientsAttributes
from .cleared import Cleared
from .code_addresses import CodeAddresses
from .code_channel import CodeChannel
from .code_check import CodeCheck
from .code_checked import CodeChecked
from .code_holder import CodeHolder
from .code_sent import CodeSent
from .code_status import CodeStatus
from .connection_event import ConnectionEvent
from .connection_event_data import ConnectionEventData
from .connection_limit import ConnectionLimit
from .consent import Consent
from .consent_value import ConsentValue
from .content import Content
from .content_headers import ContentHeaders
from .content_whatsapp import ContentWhatsapp
from .corrected_run import CorrectedRun
from .created_api_key import CreatedApiKey
from .dead_event import DeadEvent
from .dead_event_attributes import DeadEventAttributes
from .dead_event_headers import DeadEventHeaders
from .dead_event_search import DeadEventSearch
from .dead_letter import DeadLetter
from .dead_letter_page import DeadLetterPage
from .dead_token import DeadToken
from .dead_tokens import DeadTokens
from .delivery import Delivery
from .delivery_device import DeliveryDevice
from .delivery_event import DeliveryEvent
from .delivery_event_data import DeliveryEventData
from .delivery_event_data_metadata_type_0 import DeliveryEventDataMetadataType0
from .destination import Destination
from .destination_page import DestinationPage
from .device import Device
from .device_subscription import DeviceSubscription
from .dns_record import DnsRecord
from .dns_record_check import DnsRecordCheck
from .effective_preference import EffectivePreference
from .effective_preference_channels import EffectivePreferenceChannels
from .effective_preference_receives import EffectivePreferenceReceives
from .email import Email
from .encryption_key import EncryptionKey
from .endpoint import Endpoint
from .endpoint_failure import EndpointFailure
from .endpoint_page import EndpointPage
from .endpoint_secret import EndpointSecret
from .engagement import Engagement
from .engagement_counts import EngagementCounts
from .engagement_group import EngagementGroup
from .engagement_series import EngagementSeries
from .erasure import Erasure
from .event_route import EventRoute
from .event_source import EventSource
from .event_source_list import EventSourceList
from .event_source_outcomes import EventSourceOutcomes
from .event_workflow_step import EventWorkflowStep
from .export_page import ExportPage
from .export_page_preferences import ExportPagePreferences
from .exported_notification import ExportedNotification
from .exported_notification_content import ExportedNotificationContent
from .exported_notification_to import ExportedNotificationTo
from .exported_reply import ExportedReply
from .exported_workflow_run import ExportedWorkflowRun
from .exported_workflow_run_data import ExportedWorkflowRunData
from .exported_workflow_step_data import ExportedWorkflowStepData
from .exported_workflow_step_data_events import ExportedWorkflowStepDataEvents
from .exported_workflow_step_data_responses import ExportedWorkflowStepDataResponses
from .exported_workflow_trigger import ExportedWorkflowTrigger
from .exported_workflow_trigger_data import ExportedWorkflowTriggerData
from .exported_workflow_trigger_labels import ExportedWorkflowTriggerLabels
from .field_problem import FieldProblem
from .filter_ import Filter
from .grafana_body import GrafanaBody
from .guest_recipient import GuestRecipient
from .guest_recipient_attributes_type_0 import GuestRecipientAttributesType0
from .held import Held
from .held_cancelled import HeldCancelled
from .held_count import HeldCount
from .held_delivery import HeldDelivery
from .held_released import HeldReleased
from .holding_pause import HoldingPause
from .imported_device import ImportedDevice
from .imported_device_subscription import ImportedDeviceSubscription
from .imported_devices import ImportedDevices
from .imported_recipient import ImportedRecipient
from .imported_recipient_attributes_type_0 import ImportedRecipientAttributesType0
from .inbox_actor import InboxActor
from .inbox_completion import InboxCompletion
from .inbox_counts import InboxCounts
from .inbox_deletion import InboxDeletion
from .inbox_group import InboxGroup
from .inbox_mark import InboxMark
from .inbox_mark_all import InboxMarkAll
from .inbox_marked_all import InboxMarkedAll
from .inbox_message import InboxMessage
from .inbox_message_content import InboxMessageContent
from .inbox_page import InboxPage
from .inbox_snooze import InboxSnooze
from .inline_recipient import InlineRecipient
from .inline_recipient_attributes_type_0 import InlineRecipientAttributesType0
from .key_limits import KeyLimits
from .key_roll import KeyRoll
from .last_run import LastRun
from .left_out import LeftOut
from .link_form import LinkForm
from .lint_finding import LintFinding
from .local_send_at import LocalSendAt
from .mailbox import Mailbox
from .merged_recipients import MergedRecipients
from .message_type_0 import MessageType0
from .message_type_0_kind import MessageType0Kind
from .message_type_1 import MessageType1
from .message_type_1_kind import MessageType1Kind
from .message_type_2 import MessageType2
from .message_type_2_kind import MessageType2Kind
from .message_type_3 import MessageType3
from .message_type_3_kind import MessageType3Kind
from .message_type_4 import MessageType4
from .message_type_4_kind import MessageType4Kind
from .message_type_5 import MessageType5
from .message_type_5_kind import MessageType5Kind
from .message_type_6 import MessageType6
from .message_type_6_kind import MessageType6Kind
from .misbehave import Misbehave
from .misbehaving import Misbehaving
from .missed_group import MissedGroup
from .missed_messages import MissedMessages
from .missed_runs import MissedRuns
from .new_batch import NewBatch
from .new_block import NewBlock
from .new_brand import NewBrand
from .new_brand_data import NewBrandData
from .new_broadcast import NewBroadcast
from .new_cancellation import NewCancellation
from .new_category import NewCategory
from .new_category_titles import NewCategoryTitles
from .new_code import NewCode
from .new_code_data import NewCodeData
from .new_consent import NewConsent
from .new_destination import NewDestination
from .new_endpoint import NewEndpoint
from .new_endpoint_auth import NewEndpointAuth
from .new_endpoint_headers import NewEndpointHeaders
from .new_erasure import NewErasure
from .new_export import NewExport
from .new_key import NewKey
from .new_key_limits import NewKeyLimits
from .new_notification import NewNotification
from .new_notification_data import NewNotificationData
from .new_notification_metadata import NewNotificationMetadata
from .new_pause import NewPause
from .new_preferences_link import NewPreferencesLink
from .new_preview import NewPreview
from .new_promotion import NewPromotion
from .new_publication import NewPublication
from .new_recipient_token import NewRecipientToken
from .new_redrive import NewRedrive
from .new_schedule import NewSchedule
from .new_schedule_trigger import NewScheduleTrigger
from .new_slack_authorization import NewSlackAuthorization
from .new_slack_connection import NewSlackConnection
from .new_suppression import NewSuppression
from .new_template import NewTemplate
from .new_template_files import NewTemplateFiles
from .new_template_preview import NewTemplatePreview
from .new_template_preview_data import NewTemplatePreviewData
from .new_template_preview_files import NewTemplatePreviewFiles
from .new_template_test import NewTemplateTest
from .new_template_test_data import NewTemplateTestData
from .new_template_test_files import NewTemplateTestFiles
from .new_topic_details import NewTopicDetails
from .new_topic_notification import NewTopicNotification
from .new_topic_notification_data import NewTopicNotificationData
from .new_topic_notification_metadata import NewTopicNotificationMetadata
from .new_trigger import NewTrigger
from .new_trigger_data import NewTriggerData
from .new_trigger_metadata import NewTriggerMetadata
from .new_withdrawal import NewWithdrawal
from .new_workflow_cancellation import NewWorkflowCancellation
from .new_workflow_draft import NewWorkflowDraft
from .new_workflow_draft_definition import NewWorkflowDraftDefinition
from .new_workflow_event import NewWorkflowEvent
from .new_workflow_event_data import NewWorkflowEventData
from .new_workflow_play import NewWorkflowPlay
from .new_workflow_play_definition import NewWorkflowPlayDefinition
from .new_workflow_play_scenario import NewWorkflowPlayScenario
from .new_workflow_publication import NewWorkflowPublication
from .new_workflow_test import NewWorkflowTest
from .new_workflow_test_data import NewWorkflowTestData
from .new_workflow_test_definition import NewWorkflowTestDefinition
from .new_workflow_test_metadata import NewWorkflowTestMetadata
from .next_run import NextRun
from .notification import Notification
from .notification_list import NotificationList
from .notification_metadata import NotificationMetadata
from .notification_skipped_channels import NotificationSkippedChannels
from .outbox_message import OutboxMessage
from .outbox_messages import OutboxMessages
from .pause import Pause
from .paused_broadcast import PausedBroadcast
from .pauses import Pauses
from .perhaps_meant import PerhapsMeant
from .preferences import Preferences
from .preferences_categories import PreferencesCategories
from .preferences_class_enabled import PreferencesClassEnabled
from .preferences_form import PreferencesForm
from .preferences_frequency import PreferencesFrequency
from .preferences_link import PreferencesLink
from .preferences_row_only import PreferencesRowOnly
from .preview_person import PreviewPerson
from .preview_person_attributes import PreviewPersonAttributes
from .previewed_message import PreviewedMessage
from .problem import Problem
from .profile import Profile
from .profile_attributes import ProfileAttributes
from .profile_patch import ProfilePatch
from .profile_patch_attributes_type_0 import ProfilePatchAttributesType0
from .progress_view import ProgressView
from .promotion import Promotion
from .promotion_change import PromotionChange
from .promotion_item import PromotionItem
from .provider_check import ProviderCheck
from .provider_test import ProviderTest
from .provider_test_content import ProviderTestContent
from .provider_test_to import ProviderTestTo
from .provider_test_view import ProviderTestView
from .published_template import PublishedTemplate
from .push import Push
from .push_action import PushAction
from .push_apns import PushApns
from .push_data import PushData
from .push_expo import PushExpo
from .push_fcm import PushFcm
from .push_urgency import PushUrgency
from .push_web_push import PushWebPush
from .quiet_hours import QuietHours
from .raw_header import RawHeader
from .readiness import Readiness
from .receipt import Receipt
from .receipt_delivery import ReceiptDelivery
from .receipt_skipped_channels import ReceiptSkippedChannels
from .recipient import Recipient
from .recipient_block import RecipientBlock
from .recipient_changes import RecipientChanges
from .recipient_token import RecipientToken
from .recipient_topic import RecipientTopic
from .recipient_topic_list import RecipientTopicList
from .recipients_audience import RecipientsAudience
from .redrive import Redrive
from .redrive_list import RedriveList
from .redrive_preview import RedrivePreview
from .reencrypt import Reencrypt
from .reencrypted import Reencrypted
from .relayed import Relayed
from .release_held import ReleaseHeld
from .remembered import Remembered
from .replay import Replay
from .replayed import Replayed
from .reply_event import ReplyEvent
from .reply_event_data import ReplyEventData
from .reply_event_data_metadata_type_0 import ReplyEventDataMetadataType0
from .reply_event_data_trigger_data import ReplyEventDataTriggerData
from .resolve import Resolve
from .resolved_to import ResolvedTo
from .resubscription import Resubscription
from .rotation import Rotation
from .route_test_report import RouteTestReport
from .routed_request import RoutedRequest
from .routed_request_request_type_0 import RoutedRequestRequestType0
from .row_only import RowOnly
from .row_problem import RowProblem
from .run_event import RunEvent
from .run_event_data import RunEventData
from .run_failure import RunFailure
from .run_notification import RunNotification
from .run_step import RunStep
from .saved_template import SavedTemplate
from .schedule import Schedule
from .schedule_page import SchedulePage
from .scheduled_notification import ScheduledNotification
from .scheduled_notification_data import ScheduledNotificationData
from .scheduled_notification_metadata import ScheduledNotificationMetadata
from .scheduled_summary import ScheduledSummary
from .search import Search
from .seen import Seen
from .sender_check import SenderCheck
from .sending_step import SendingStep
from .sending_step_skipped_channels import SendingStepSkippedChannels
from .sent_alternative import SentAlternative
from .sent_attachment import SentAttachment
from .setting_field import SettingField
from .setting_field_type import SettingFieldType
from .setting_form import SettingForm
from .setting_values import SettingValues
from .setting_view import SettingView
from .setting_view_read_only_keys import SettingViewReadOnlyKeys
from .setting_view_stored import SettingViewStored
from .setting_view_values import SettingViewValues
from .setting_warning import SettingWarning
from .settings_view import SettingsView
from .skipped_recipients import SkippedRecipients
from .slack_authorization import SlackAuthorization
from .slack_channel import SlackChannel
from .slack_channel_page import SlackChannelPage
from .slack_connection import SlackConnection
from .slack_target import SlackTarget
from .step_counts import StepCounts
from .step_counts_list import StepCountsList
from .step_counts_outcomes import StepCountsOutcomes
from .stored_device import StoredDevice
from .stored_preferences import StoredPreferences
from .stored_preferences_categories import StoredPreferencesCategories
from .stored_preferences_frequency import StoredPreferencesFrequency
from .stored_preferences_row_only import StoredPreferencesRowOnly
from .stored_recipient import StoredRecipient
from .stored_recipient_attributes import StoredRecipientAttributes
from .stored_recipient_list import StoredRecipientList
from .subscriber import Subscriber
from .subscriber_changes import SubscriberChanges
from .subscriber_list import SubscriberList
from .subscribers_changed import SubscribersChanged
from .suppressed_channel import SuppressedChannel
from .suppression import Suppression
from .suppression_asked import SuppressionAsked
from .suppression_query import SuppressionQuery
from .suppressions import Suppressions
from .suppressions_found import SuppressionsFound
from .switch_name import SwitchName
from .switches import Switches
from .template import Template
from .template_detail import TemplateDetail
from .template_detail_files import TemplateDetailFiles
from .template_history import TemplateHistory
from .template_list import TemplateList
from .template_preview import TemplatePreview
from .template_publication import TemplatePublication
from .template_render_error import TemplateRenderError
from .template_summary import TemplateSummary
from .template_test import TemplateTest
from .template_version_info import TemplateVersionInfo
from .template_warning import TemplateWarning
from .test_event import TestEvent
from .test_event_headers import TestEventHeaders
from .timeline_entry import TimelineEntry
from .topic import Topic
from .topic_list import TopicList
from .trigger import Trigger
from .trigger_audience import TriggerAudience
from .trigger_data import TriggerData
from .trigger_data_data import TriggerDataData
from .trigger_invalid_profiles import TriggerInvalidProfiles
from .trigger_list import TriggerList
from .trigger_metadata import TriggerMetadata
from .trigger_receipt import TriggerReceipt
from .trigger_receipt_invalid_profiles import TriggerReceiptInvalidProfiles
from .trigger_runs import TriggerRuns
from .unreached import Unreached
from .unread import Unread
from .unrouted_type import UnroutedType
from .withdrawal import Withdrawal
from .workflow_arm import WorkflowArm
from .workflow_batch import WorkflowBatch
from .workflow_batch_windows import WorkflowBatchWindows
from .workflow_cancellation import WorkflowCancellation
from .workflow_definition import WorkflowDefinition
from .workflow_delay_fields import WorkflowDelayFields
from .workflow_draft import WorkflowDraft
from .workflow_draft_definition import WorkflowDraftDefinition
from .workflow_draft_problem import WorkflowDraftProblem
from .workflow_draft_summary import WorkflowDraftSummary
from .workflow_event_receipt import WorkflowEventReceipt
from .workflow_fetch import WorkflowFetch
from .workflow_history import WorkflowHistory
from .workflow_list import WorkflowList
from .workflow_play import WorkflowPlay
from .workflow_play_message import WorkflowPlayMessage
from .workflow_play_run import WorkflowPlayRun
from .workflow_run import WorkflowRun
from .workflow_run_list import WorkflowRunList
from .workflow_send import WorkflowSend
from .workflow_step import WorkflowStep
from .workflow_test import WorkflowTest
from .workflow_throttle import WorkflowThrottle
from .workflow_version_info import WorkflowVersionInfo
from .workflow_view import WorkflowView
from .workflow_wait import WorkflowWait
from .workspace_defaults import WorkspaceDefaults
from .workspace_defaults_categories import WorkspaceDefaultsCategories
from .workspace_defaults_frequency import WorkspaceDefaultsFrequency

__all__ = (
    "AfterSend",
    "AlertmanagerBody",
    "Alive",
    "Alternative",
    "ApiKey",
    "ApiKeyList",
    "AppriseBody",
    "AppriseTargetBody",
    "Attachment",
    "AudienceColumn",
    "AudienceNotes",
    "AudienceRule",
    "AudienceRuleAttributes",
    "AudienceSelection",
    "AudienceTaken",
    "AudienceWarning",
    "BatchItem",
    "BatchItemData",
    "BatchItemMetadata",
    "BatchResult",
    "BatchResults",
    "BlockingSuppression",
    "Brand",
    "BrandData",
    "BrandPage",
    "Broadcast",
    "BroadcastLocalTime",
    "BroadcastNotification",
    "BroadcastNotificationContent",
    "BroadcastNotificationData",
    "BroadcastNotificationMetadata",
    "BroadcastPreview",
    "BroadcastRate",
    "BroadcastResults",
    "Broadcasts",
    "BroadcastTotals",
    "Cancel",
    "CancelHeld",
    "Cancellation",
    "CancellationPage",
    "Category",
    "CategoryPage",
    "CategoryTitles",
    "ChannelAsked",
    "Check",
    "ChosenRecipients",
    "ChosenRecipientsAttributes",
    "Cleared",
    "CodeAddresses",
    "CodeChannel",
    "CodeCheck",
    "CodeChecked",
    "CodeHolder",
    "CodeSent",
    "CodeStatus",
    "ConnectionEvent",
    "ConnectionEventData",
    "ConnectionLimit",
    "Consent",
    "ConsentValue",
    "Content",
    "ContentHeaders",
    "ContentWhatsapp",
    "CorrectedRun",
    "CreatedApiKey",
    "DeadEvent",
    "DeadEventAttributes",
    "DeadEventHeaders",
    "DeadEventSearch",
    "DeadLetter",
    "DeadLetterPage",
    "DeadToken",
    "DeadTokens",
    "Delivery",
    "DeliveryDevice",
    "DeliveryEvent",
    "DeliveryEventData",
    "DeliveryEventDataMetadataType0",
    "Destination",
    "DestinationPage",
    "Device",
    "DeviceSubscription",
    "DnsRecord",
    "DnsRecordCheck",
    "EffectivePreference",
    "EffectivePreferenceChannels",
    "EffectivePreferenceReceives",
    "Email",
    "EncryptionKey",
    "Endpoint",
    "EndpointFailure",
    "EndpointPage",
    "EndpointSecret",
    "Engagement",
    "EngagementCounts",
    "EngagementGroup",
    "EngagementSeries",
    "Erasure",
    "EventRoute",
    "EventSource",
    "EventSourceList",
    "EventSourceOutcomes",
    "EventWorkflowStep",
    "ExportedNotification",
    "ExportedNotificationContent",
    "ExportedNotificationTo",
    "ExportedReply",
    "ExportedWorkflowRun",
    "ExportedWorkflowRunData",
    "ExportedWorkflowStepData",
    "ExportedWorkflowStepDataEvents",
    "ExportedWorkflowStepDataResponses",
    "ExportedWorkflowTrigger",
    "ExportedWorkflowTriggerData",
    "ExportedWorkflowTriggerLabels",
    "ExportPage",
    "ExportPagePreferences",
    "FieldProblem",
    "Filter",
    "GrafanaBody",
    "GuestRecipient",
    "GuestRecipientAttributesType0",
    "Held",
    "HeldCancelled",
    "HeldCount",
    "HeldDelivery",
    "HeldReleased",
    "HoldingPause",
    "ImportedDevice",
    "ImportedDevices",
    "ImportedDeviceSubscription",
    "ImportedRecipient",
    "ImportedRecipientAttributesType0",
    "InboxActor",
    "InboxCompletion",
    "InboxCounts",
    "InboxDeletion",
    "InboxGroup",
    "InboxMark",
    "InboxMarkAll",
    "InboxMarkedAll",
    "InboxMessage",
    "InboxMessageContent",
    "InboxPage",
    "InboxSnooze",
    "InlineRecipient",
    "InlineRecipientAttributesType0",
    "KeyLimits",
    "KeyRoll",
    "LastRun",
    "LeftOut",
    "LinkForm",
    "LintFinding",
    "LocalSendAt",
    "Mailbox",
    "MergedRecipients",
    "MessageType0",
    "MessageType0Kind",
    "MessageType1",
    "MessageType1Kind",
    "MessageType2",
    "MessageType2Kind",
    "MessageType3",
    "MessageType3Kind",
    "MessageType4",
    "MessageType4Kind",
    "MessageType5",
    "MessageType5Kind",
    "MessageType6",
    "MessageType6Kind",
    "Misbehave",
    "Misbehaving",
    "MissedGroup",
    "MissedMessages",
    "MissedRuns",
    "NewBatch",
    "NewBlock",
    "NewBrand",
    "NewBrandData",
    "NewBroadcast",
    "NewCancellation",
    "NewCategory",
    "NewCategoryTitles",
    "NewCode",
    "NewCodeData",
    "NewConsent",
    "NewDestination",
    "NewEndpoint",
    "NewEndpointAuth",
    "NewEndpointHeaders",
    "NewErasure",
    "NewExport",
    "NewKey",
    "NewKeyLimits",
    "NewNotification",
    "NewNotificationData",
    "NewNotificationMetadata",
    "NewPause",
    "NewPreferencesLink",
    "NewPreview",
    "NewPromotion",
    "NewPublication",
    "NewRecipientToken",
    "NewRedrive",
    "NewSchedule",
    "NewScheduleTrigger",
    "NewSlackAuthorization",
    "NewSlackConnection",
    "NewSuppression",
    "NewTemplate",
    "NewTemplateFiles",
    "NewTemplatePreview",
    "NewTemplatePreviewData",
    "NewTemplatePreviewFiles",
    "NewTemplateTest",
    "NewTemplateTestData",
    "NewTemplateTestFiles",
    "NewTopicDetails",
    "NewTopicNotification",
    "NewTopicNotificationData",
    "NewTopicNotificationMetadata",
    "NewTrigger",
    "NewTriggerData",
    "NewTriggerMetadata",
    "NewWithdrawal",
    "NewWorkflowCancellation",
    "NewWorkflowDraft",
    "NewWorkflowDraftDefinition",
    "NewWorkflowEvent",
    "NewWorkflowEventData",
    "NewWorkflowPlay",
    "NewWorkflowPlayDefinition",
    "NewWorkflowPlayScenario",
    "NewWorkflowPublication",
    "NewWorkflowTest",
    "NewWorkflowTestData",
    "NewWorkflowTestDefinition",
    "NewWorkflowTestMetadata",
    "NextRun",
    "Notification",
    "NotificationList",
    "NotificationMetadata",
    "NotificationSkippedChannels",
    "OutboxMessage",
    "OutboxMessages",
    "Pause",
    "PausedBroadcast",
    "Pauses",
    "PerhapsMeant",
    "Preferences",
    "PreferencesCategories",
    "PreferencesClassEnabled",
    "PreferencesForm",
    "PreferencesFrequency",
    "PreferencesLink",
    "PreferencesRowOnly",
    "PreviewedMessage",
    "PreviewPerson",
    "PreviewPersonAttributes",
    "Problem",
    "Profile",
    "ProfileAttributes",
    "ProfilePatch",
    "ProfilePatchAttributesType0",
    "ProgressView",
    "Promotion",
    "PromotionChange",
    "PromotionItem",
    "ProviderCheck",
    "ProviderTest",
    "ProviderTestContent",
    "ProviderTestTo",
    "ProviderTestView",
    "PublishedTemplate",
    "Push",
    "PushAction",
    "PushApns",
    "PushData",
    "PushExpo",
    "PushFcm",
    "PushUrgency",
    "PushWebPush",
    "QuietHours",
    "RawHeader",
    "Readiness",
    "Receipt",
    "ReceiptDelivery",
    "ReceiptSkippedChannels",
    "Recipient",
    "RecipientBlock",
    "RecipientChanges",
    "RecipientsAudience",
    "RecipientToken",
    "RecipientTopic",
    "RecipientTopicList",
    "Redrive",
    "RedriveList",
    "RedrivePreview",
    "Reencrypt",
    "Reencrypted",
    "Relayed",
    "ReleaseHeld",
    "Remembered",
    "Replay",
    "Replayed",
    "ReplyEvent",
    "ReplyEventData",
    "ReplyEventDataMetadataType0",
    "ReplyEventDataTriggerData",
    "Resolve",
    "ResolvedTo",
    "Resubscription",
    "Rotation",
    "RoutedRequest",
    "RoutedRequestRequestType0",
    "RouteTestReport",
    "RowOnly",
    "RowProblem",
    "RunEvent",
    "RunEventData",
    "RunFailure",
    "RunNotification",
    "RunStep",
    "SavedTemplate",
    "Schedule",
    "ScheduledNotification",
    "ScheduledNotificationData",
    "ScheduledNotificationMetadata",
    "ScheduledSummary",
    "SchedulePage",
    "Search",
    "Seen",
    "SenderCheck",
    "SendingStep",
    "SendingStepSkippedChannels",
    "SentAlternative",
    "SentAttachment",
    "SettingField",
    "SettingFieldType",
    "SettingForm",
    "SettingsView",
    "SettingValues",
    "SettingView",
    "SettingViewReadOnlyKeys",
    "SettingViewStored",
    "SettingViewValues",
    "SettingWarning",
    "SkippedRecipients",
    "SlackAuthorization",
    "SlackChannel",
    "SlackChannelPage",
    "SlackConnection",
    "SlackTarget",
    "StepCounts",
    "StepCountsList",
    "StepCountsOutcomes",
    "StoredDevice",
    "StoredPreferences",
    "StoredPreferencesCategories",
    "StoredPreferencesFrequency",
    "StoredPreferencesRowOnly",
    "StoredRecipient",
    "StoredRecipientAttributes",
    "StoredRecipientList",
    "Subscriber",
    "SubscriberChanges",
    "SubscriberList",
    "SubscribersChanged",
    "SuppressedChannel",
    "Suppression",
    "SuppressionAsked",
    "SuppressionQuery",
    "Suppressions",
    "SuppressionsFound",
    "Switches",
    "SwitchName",
    "Template",
    "TemplateDetail",
    "TemplateDetailFiles",
    "TemplateHistory",
    "TemplateList",
    "TemplatePreview",
    "TemplatePublication",
    "TemplateRenderError",
    "TemplateSummary",
    "TemplateTest",
    "TemplateVersionInfo",
    "TemplateWarning",
    "TestEvent",
    "TestEventHeaders",
    "TimelineEntry",
    "Topic",
    "TopicList",
    "Trigger",
    "TriggerAudience",
    "TriggerData",
    "TriggerDataData",
    "TriggerInvalidProfiles",
    "TriggerList",
    "TriggerMetadata",
    "TriggerReceipt",
    "TriggerReceiptInvalidProfiles",
    "TriggerRuns",
    "Unreached",
    "Unread",
    "UnroutedType",
    "Withdrawal",
    "WorkflowArm",
    "WorkflowBatch",
    "WorkflowBatchWindows",
    "WorkflowCancellation",
    "WorkflowDefinition",
    "WorkflowDelayFields",
    "WorkflowDraft",
    "WorkflowDraftDefinition",
    "WorkflowDraftProblem",
    "WorkflowDraftSummary",
    "WorkflowEventReceipt",
    "WorkflowFetch",
    "WorkflowHistory",
    "WorkflowList",
    "WorkflowPlay",
    "WorkflowPlayMessage",
    "WorkflowPlayRun",
    "WorkflowRun",
    "WorkflowRunList",
    "WorkflowSend",
    "WorkflowStep",
    "WorkflowTest",
    "WorkflowThrottle",
    "WorkflowVersionInfo",
    "WorkflowView",
    "WorkflowWait",
    "WorkspaceDefaults",
    "WorkspaceDefaultsCategories",
    "WorkspaceDefaultsFrequency",
)
