from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..models.push_urgency import PushUrgency, check_push_urgency
from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.push_action import PushAction
    from ..models.push_apns import PushApns
    from ..models.push_data import PushData
    from ..models.push_expo import PushExpo
    from ..models.push_fcm import PushFcm
    from ..models.push_web_push import PushWebPush


T = TypeVar("T", bound="Push")


@_attrs_define
class Push:
    """A push notification. Requires at least one of `title`, `body`, `data` or a platform-specific part. It becomes APNs'
    `aps`, FCM's message, or for web push the JSON that the service worker receives. Belfry adds a per-delivery `belfry`
    object (`id`, and `seen` for `POST /v1/deliveries/{id}/seen`); for FCM, these are `belfry_id` and `belfry_seen` in
    the data. The whole payload may be at most 4096 bytes for APNs and FCM (5120 for VoIP) and 3993 for web push.

        Attributes:
            actions (list[PushAction] | Unset):
            apns (PushApns | Unset): Merged into the APNs payload (RFC 7396), also through FCM: `aps` and the app's own
                fields. `push_type` sets the
                header.
            badge (int | Unset): The number to show on the badge. This is an absolute value, not an increment.
            badge_from (str | Unset): `unread` shows the unread count of the recipient's inbox instead of `badge`. It is
                fixed before the first call.
            body (str | Unset):
            body_args (list[str] | Unset):
            body_key (str | Unset): A key into the app's own translations, used instead of `body`.
            category (str | Unset): APNs: selects one of the app's own sets of actions.
            data (PushData | Unset): Custom data, with string values only. These keys are reserved: `from`, `message_type`,
                `notification`,
                `google*`, `gcm*`, `aps`, `belfry*`, and the fields that are delivered alongside the data: `link`, `image`,
                `actions`, `category`, `thread`.
            expo (PushExpo | Unset): Merged into the Expo message: `channelId`, `interruptionLevel` and any other of its
                fields except `to`.
            fcm (PushFcm | Unset): Merged into the FCM message: `notification`, `data`, `android`, `apns`, `webpush`,
                `fcm_options`.
            image (str | Unset):
            link (str | Unset): The link that opens when the notification is tapped.
            silent (bool | Unset): Wakes the app and shows nothing.
            sound (str | Unset): The name of a sound in the app, or `default`.
            subtitle (str | Unset): APNs only.
            thread (str | Unset): APNs: notifications with the same value are shown as one group.
            title (str | Unset):
            title_args (list[str] | Unset):
            title_key (str | Unset): A key into the app's own translations, used instead of `title`.
            urgency (PushUrgency | Unset): Defaults to high if the notification shows something, otherwise normal. Maps to
                APNs priority 10, 5 or 1, to FCM
                priority high or normal, and to the web push Urgency header.
            web_push (PushWebPush | Unset): Merged into the JSON that the service worker receives.
    """

    actions: list[PushAction] | Unset = UNSET
    apns: PushApns | Unset = UNSET
    badge: int | Unset = UNSET
    badge_from: str | Unset = UNSET
    body: str | Unset = UNSET
    body_args: list[str] | Unset = UNSET
    body_key: str | Unset = UNSET
    category: str | Unset = UNSET
    data: PushData | Unset = UNSET
    expo: PushExpo | Unset = UNSET
    fcm: PushFcm | Unset = UNSET
    image: str | Unset = UNSET
    link: str | Unset = UNSET
    silent: bool | Unset = UNSET
    sound: str | Unset = UNSET
    subtitle: str | Unset = UNSET
    thread: str | Unset = UNSET
    title: str | Unset = UNSET
    title_args: list[str] | Unset = UNSET
    title_key: str | Unset = UNSET
    urgency: PushUrgency | Unset = UNSET
    web_push: PushWebPush | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        actions: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.actions, Unset):
            actions = []
            for actions_item_data in self.actions:
                actions_item = actions_item_data.to_dict()
                actions.append(actions_item)

        apns: dict[str, Any] | Unset = UNSET
        if not isinstance(self.apns, Unset):
            apns = self.apns.to_dict()

        badge = self.badge

        badge_from = self.badge_from

        body = self.body

        body_args: list[str] | Unset = UNSET
        if not isinstance(self.body_args, Unset):
            body_args = self.body_args

        body_key = self.body_key

        category = self.category

        data: dict[str, Any] | Unset = UNSET
        if not isinstance(self.data, Unset):
            data = self.data.to_dict()

        expo: dict[str, Any] | Unset = UNSET
        if not isinstance(self.expo, Unset):
            expo = self.expo.to_dict()

        fcm: dict[str, Any] | Unset = UNSET
        if not isinstance(self.fcm, Unset):
            fcm = self.fcm.to_dict()

        image = self.image

        link = self.link

        silent = self.silent

        sound = self.sound

        subtitle = self.subtitle

        thread = self.thread

        title = self.title

        title_args: list[str] | Unset = UNSET
        if not isinstance(self.title_args, Unset):
            title_args = self.title_args

        title_key = self.title_key

        urgency: str | Unset = UNSET
        if not isinstance(self.urgency, Unset):
            urgency = self.urgency

        web_push: dict[str, Any] | Unset = UNSET
        if not isinstance(self.web_push, Unset):
            web_push = self.web_push.to_dict()

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if actions is not UNSET:
            field_dict["actions"] = actions
        if apns is not UNSET:
            field_dict["apns"] = apns
        if badge is not UNSET:
            field_dict["badge"] = badge
        if badge_from is not UNSET:
            field_dict["badge_from"] = badge_from
        if body is not UNSET:
            field_dict["body"] = body
        if body_args is not UNSET:
            field_dict["body_args"] = body_args
        if body_key is not UNSET:
            field_dict["body_key"] = body_key
        if category is not UNSET:
            field_dict["category"] = category
        if data is not UNSET:
            field_dict["data"] = data
        if expo is not UNSET:
            field_dict["expo"] = expo
        if fcm is not UNSET:
            field_dict["fcm"] = fcm
        if image is not UNSET:
            field_dict["image"] = image
        if link is not UNSET:
            field_dict["link"] = link
        if silent is not UNSET:
            field_dict["silent"] = silent
        if sound is not UNSET:
            field_dict["sound"] = sound
        if subtitle is not UNSET:
            field_dict["subtitle"] = subtitle
        if thread is not UNSET:
            field_dict["thread"] = thread
        if title is not UNSET:
            field_dict["title"] = title
        if title_args is not UNSET:
            field_dict["title_args"] = title_args
        if title_key is not UNSET:
            field_dict["title_key"] = title_key
        if urgency is not UNSET:
            field_dict["urgency"] = urgency
        if web_push is not UNSET:
            field_dict["web_push"] = web_push

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.push_action import PushAction  # noqa: PLC0415
        from ..models.push_apns import PushApns  # noqa: PLC0415
        from ..models.push_data import PushData  # noqa: PLC0415
        from ..models.push_expo import PushExpo  # noqa: PLC0415
        from ..models.push_fcm import PushFcm  # noqa: PLC0415
        from ..models.push_web_push import PushWebPush  # noqa: PLC0415

        d = dict(src_dict)
        _actions = d.pop("actions", UNSET)
        actions: list[PushAction] | Unset = UNSET
        if _actions is not UNSET:
            actions = []
            for actions_item_data in _actions:
                actions_item = PushAction.from_dict(actions_item_data)

                actions.append(actions_item)

        _apns = d.pop("apns", UNSET)
        apns: PushApns | Unset
        if isinstance(_apns, Unset):
            apns = UNSET
        else:
            apns = PushApns.from_dict(_apns)

        badge = d.pop("badge", UNSET)

        badge_from = d.pop("badge_from", UNSET)

        body = d.pop("body", UNSET)

        body_args = cast(list[str], d.pop("body_args", UNSET))

        body_key = d.pop("body_key", UNSET)

        category = d.pop("category", UNSET)

        _data = d.pop("data", UNSET)
        data: PushData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = PushData.from_dict(_data)

        _expo = d.pop("expo", UNSET)
        expo: PushExpo | Unset
        if isinstance(_expo, Unset):
            expo = UNSET
        else:
            expo = PushExpo.from_dict(_expo)

        _fcm = d.pop("fcm", UNSET)
        fcm: PushFcm | Unset
        if isinstance(_fcm, Unset):
            fcm = UNSET
        else:
            fcm = PushFcm.from_dict(_fcm)

        image = d.pop("image", UNSET)

        link = d.pop("link", UNSET)

        silent = d.pop("silent", UNSET)

        sound = d.pop("sound", UNSET)

        subtitle = d.pop("subtitle", UNSET)

        thread = d.pop("thread", UNSET)

        title = d.pop("title", UNSET)

        title_args = cast(list[str], d.pop("title_args", UNSET))

        title_key = d.pop("title_key", UNSET)

        _urgency = d.pop("urgency", UNSET)
        urgency: PushUrgency | Unset
        if isinstance(_urgency, Unset):
            urgency = UNSET
        else:
            urgency = check_push_urgency(_urgency)

        _web_push = d.pop("web_push", UNSET)
        web_push: PushWebPush | Unset
        if isinstance(_web_push, Unset):
            web_push = UNSET
        else:
            web_push = PushWebPush.from_dict(_web_push)

        push = cls(
            actions=actions,
            apns=apns,
            badge=badge,
            badge_from=badge_from,
            body=body,
            body_args=body_args,
            body_key=body_key,
            category=category,
            data=data,
            expo=expo,
            fcm=fcm,
            image=image,
            link=link,
            silent=silent,
            sound=sound,
            subtitle=subtitle,
            thread=thread,
            title=title,
            title_args=title_args,
            title_key=title_key,
            urgency=urgency,
            web_push=web_push,
        )

        return push
