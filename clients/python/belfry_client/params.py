"""Types of the keyword arguments and nested dictionaries that the clients take. Tests compare them with the API."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, Literal, Required, TypedDict
from zoneinfo import ZoneInfo

from ._calls import Id

Json = Mapping[str, Any]
Channel = Literal["email", "sms", "push", "apns", "fcm", "web_push", "expo", "webhook", "chat", "inbox", "whatsapp"]
Frequency = Literal["instant", "daily", "weekly"]
TokenScope = Literal["inbox", "preferences", "topics", "slack", "devices"]


class _DeviceFields(TypedDict, total=False):
    kind: Required[Literal["apns", "fcm", "web_push", "expo"]]
    token: str
    subscription: Json
    app: str
    environment: str
    activity: str
    push_type: Literal[
        "voip", "complication", "fileprovider", "liveactivity", "location", "pushtotalk", "widgets", "controls"
    ]


class Device(_DeviceFields, total=False):
    #: In a registration: the token that this installation last registered, for any user.
    previous_token: str


class ImportedDevice(_DeviceFields):
    id: str


class SlackTarget(TypedDict, total=False):
    channel: str
    user: str
    email: str


class NewDestination(TypedDict, total=False):
    """Takes exactly one of `chat`, `webhook`, `endpoint` and `slack`."""

    brand: str | None
    chat: str | None
    webhook: str | None
    endpoint: str | None
    slack: SlackTarget | None


class CodeAddresses(TypedDict, total=False):
    email: str
    phone: str
    devices: Sequence[Device]
    app: str
    locale: str
    time_zone: str | ZoneInfo


class Recipient(CodeAddresses, total=False):
    recipient: Id
    activity: str
    chat: str
    webhook: str


Content = TypedDict(
    "Content",
    {
        "subject": str,
        "text": str,
        "html": str,
        "sms": str,
        "whatsapp": Json,
        "push": Json,
        "webhook": Any,
        "from": str,
        "reply_to": Sequence[str],
        "cc": Sequence[str],
        "bcc": Sequence[str],
        "headers": Mapping[str, str],
        "raw_headers": Sequence[Json],
        "attachments": Sequence[Json],
        "alternatives": Sequence[Json],
    },
    total=False,
)


class Attachment(TypedDict, total=False):
    filename: Required[str]
    content_type: Required[str]
    base64: Required[str]
    cid: str


class _ProfileFields(TypedDict, total=False):
    name: str | None
    avatar_url: str | None
    email: str | None
    phone: str | None
    locale: str | None
    time_zone: str | ZoneInfo | None
    sequence: int | None


class Profile(_ProfileFields, total=False):
    attributes: Mapping[str, str] | None


class ProfilePatch(_ProfileFields, total=False):
    """`None` removes a field or an attribute."""

    attributes: Mapping[str, str | None] | None


class InlineRecipient(ProfilePatch):
    id: Id


class _Message(TypedDict, total=False):
    class_: str
    category: str | None
    template: str | None
    version: int | None
    data: Json | None
    content: Content | None
    brand: str | None
    channels: Sequence[Channel] | None
    send_at: datetime | str | Json | None
    expires_at: datetime | str | None
    reference: str | None
    metadata: Json | None
    group: str | None
    collapse: str | None
    digest: str | None
    partial: bool | None
    scope: str | None


class NewNotification(_Message, total=False):
    to: Recipient
    unique: str | None
    intent_at: datetime | str | None


class NewTopicNotification(_Message, total=False):
    app: str | None
    actor: str | InlineRecipient | None
    exclude: Sequence[str] | None


class NewWorkflowEvent(TypedDict, total=False):
    event: Required[str]
    recipient: Required[Id]
    data: Mapping[str, Any] | None
    #: Limits the event to the triggers with this cancel key.
    cancel_key: str | None


class TriggerAudience(TypedDict, total=False):
    recipients: Sequence[Id | InlineRecipient]
    topics: Sequence[str]


class NewTrigger(TypedDict, total=False):
    to: TriggerAudience
    data: Json | None
    actor: str | InlineRecipient | None
    exclude: Sequence[str] | None
    cancel_key: str | None
    #: Cancels the earlier triggers with this cancel key, and their unsent messages.
    replace: bool | None
    #: With `replace`: the highest number for this cancel key wins, in whatever order the requests arrive.
    sequence: int | None
    #: When the runs start and the topics are read.
    start_at: datetime | str | None
    reference: str | None
    group: str | None
    scope: str | None
    metadata: Json | None
    #: Copies need an audience of one recipient.
    cc: Sequence[str] | None
    bcc: Sequence[str] | None
    partial: bool | None
    attachments: Sequence[Attachment] | None
    brand: str | None


class NewCode(TypedDict, total=False):
    recipient: Required[Id]
    purpose: Required[str]
    binding: str | None
    to: CodeAddresses | None
    channels: Sequence[Literal["email", "sms", "push", "whatsapp"]] | None
    template: str | None
    data: Json | None
    brand: str | None
    reference: str | None


class Switches(TypedDict, total=False):
    all: bool
    apns: bool
    chat: bool
    email: bool
    expo: bool
    fcm: bool
    inbox: bool
    push: bool
    sms: bool
    web_push: bool
    webhook: bool
    whatsapp: bool


class WorkspaceDefaults(TypedDict, total=False):
    #: Applies to every class, such as `{"sms": False}`.
    every: Switches | None
    #: By class or category.
    categories: Mapping[str, Switches] | None
    #: By class or category. `None` for one of them removes its frequency.
    frequency: Mapping[str, Frequency | None] | None


class QuietHours(TypedDict, total=False):
    start: Required[str]
    end: Required[str]
    time_zone: str | ZoneInfo


class SwitchName(TypedDict, total=False):
    category: str | None
    channel: Required[str]


class Preferences(WorkspaceDefaults, total=False):
    #: `None` removes them.
    quiet_hours: QuietHours | None
    #: Stored switches to remove.
    unset: Sequence[SwitchName] | None
    #: Like `categories`, but a class's switch does not cover its categories.
    row_only: Mapping[str, Json] | None
    #: In `update_preferences`: `False` turns a class off with all its categories, and `True` restores what was there.
    class_enabled: Mapping[str, bool] | None


class ImportedRecipient(InlineRecipient, total=False):
    first_name_only: bool | None
    devices: Sequence[ImportedDevice]
    preferences: Preferences


class NewPreferencesLink(TypedDict, total=False):
    locale: str | None
    brand: str | None
    until: datetime | str | None


class NewBrand(TypedDict, total=False):
    name: Required[str]
    from_: str | None
    reply_to: str | None
    sms_from: str | None
    logo_url: str | None
    color: str | None
    footer: str | None
    data: Json | None
    workspace: bool | None
    defaults: WorkspaceDefaults | None


class NewCategory(TypedDict, total=False):
    class_: Required[str]
    #: By language tag.
    titles: Mapping[str, str] | None
    defaults: Switches | None
    #: The first is the default.
    frequencies: Sequence[Frequency] | None
    #: Defaults to what the class tracks.
    track: Sequence[Literal["clicks", "opens"]] | None
