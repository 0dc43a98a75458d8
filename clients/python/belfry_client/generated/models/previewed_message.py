from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.message_type_0 import MessageType0
    from ..models.message_type_1 import MessageType1
    from ..models.message_type_2 import MessageType2
    from ..models.message_type_3 import MessageType3
    from ..models.message_type_4 import MessageType4
    from ..models.message_type_5 import MessageType5
    from ..models.message_type_6 import MessageType6
    from ..models.template_render_error import TemplateRenderError


T = TypeVar("T", bound="PreviewedMessage")


@_attrs_define
class PreviewedMessage:
    """One channel's message, or why it cannot be rendered with this data.

    Attributes:
        channel (str):
        error (None | TemplateRenderError | Unset):
        message (MessageType0 | MessageType1 | MessageType2 | MessageType3 | MessageType4 | MessageType5 | MessageType6
            | None | Unset):
        segments (int | None | Unset): For an SMS, the number of segments.
    """

    channel: str
    error: None | TemplateRenderError | Unset = UNSET
    message: (
        MessageType0
        | MessageType1
        | MessageType2
        | MessageType3
        | MessageType4
        | MessageType5
        | MessageType6
        | None
        | Unset
    ) = UNSET
    segments: int | None | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        from ..models.message_type_0 import MessageType0  # noqa: PLC0415
        from ..models.message_type_1 import MessageType1  # noqa: PLC0415
        from ..models.message_type_2 import MessageType2  # noqa: PLC0415
        from ..models.message_type_3 import MessageType3  # noqa: PLC0415
        from ..models.message_type_4 import MessageType4  # noqa: PLC0415
        from ..models.message_type_5 import MessageType5  # noqa: PLC0415
        from ..models.message_type_6 import MessageType6  # noqa: PLC0415
        from ..models.template_render_error import TemplateRenderError  # noqa: PLC0415

        channel = self.channel

        error: dict[str, Any] | None | Unset
        if isinstance(self.error, Unset):
            error = UNSET
        elif isinstance(self.error, TemplateRenderError):
            error = self.error.to_dict()
        else:
            error = self.error

        message: dict[str, Any] | None | Unset
        if isinstance(self.message, Unset):
            message = UNSET
        elif isinstance(self.message, MessageType0):
            message = self.message.to_dict()
        elif isinstance(self.message, MessageType1):
            message = self.message.to_dict()
        elif isinstance(self.message, MessageType2):
            message = self.message.to_dict()
        elif isinstance(self.message, MessageType3):
            message = self.message.to_dict()
        elif isinstance(self.message, MessageType4):
            message = self.message.to_dict()
        elif isinstance(self.message, MessageType5):
            message = self.message.to_dict()
        elif isinstance(self.message, MessageType6):
            message = self.message.to_dict()
        else:
            message = self.message

        segments: int | None | Unset
        if isinstance(self.segments, Unset):
            segments = UNSET
        else:
            segments = self.segments

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "channel": channel,
            }
        )
        if error is not UNSET:
            field_dict["error"] = error
        if message is not UNSET:
            field_dict["message"] = message
        if segments is not UNSET:
            field_dict["segments"] = segments

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.message_type_0 import MessageType0  # noqa: PLC0415
        from ..models.message_type_1 import MessageType1  # noqa: PLC0415
        from ..models.message_type_2 import MessageType2  # noqa: PLC0415
        from ..models.message_type_3 import MessageType3  # noqa: PLC0415
        from ..models.message_type_4 import MessageType4  # noqa: PLC0415
        from ..models.message_type_5 import MessageType5  # noqa: PLC0415
        from ..models.message_type_6 import MessageType6  # noqa: PLC0415
        from ..models.template_render_error import TemplateRenderError  # noqa: PLC0415

        d = dict(src_dict)
        channel = d.pop("channel")

        def _parse_error(data: object) -> None | TemplateRenderError | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                error_type_0 = TemplateRenderError.from_dict(data)

                return error_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            return cast(None | TemplateRenderError | Unset, data)

        error = _parse_error(d.pop("error", UNSET))

        def _parse_message(
            data: object,
        ) -> (
            MessageType0
            | MessageType1
            | MessageType2
            | MessageType3
            | MessageType4
            | MessageType5
            | MessageType6
            | None
            | Unset
        ):
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_0 = MessageType0.from_dict(data)

                return componentsschemas_message_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_1 = MessageType1.from_dict(data)

                return componentsschemas_message_type_1
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_2 = MessageType2.from_dict(data)

                return componentsschemas_message_type_2
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_3 = MessageType3.from_dict(data)

                return componentsschemas_message_type_3
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_4 = MessageType4.from_dict(data)

                return componentsschemas_message_type_4
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_5 = MessageType5.from_dict(data)

                return componentsschemas_message_type_5
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_6 = MessageType6.from_dict(data)

                return componentsschemas_message_type_6
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            return cast(
                MessageType0
                | MessageType1
                | MessageType2
                | MessageType3
                | MessageType4
                | MessageType5
                | MessageType6
                | None
                | Unset,
                data,
            )

        message = _parse_message(d.pop("message", UNSET))

        def _parse_segments(data: object) -> int | None | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(int | None | Unset, data)

        segments = _parse_segments(d.pop("segments", UNSET))

        previewed_message = cls(
            channel=channel,
            error=error,
            message=message,
            segments=segments,
        )

        previewed_message.additional_properties = d
        return previewed_message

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
