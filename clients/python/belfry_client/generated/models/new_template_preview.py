from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.new_template_preview_data import NewTemplatePreviewData
    from ..models.new_template_preview_files import NewTemplatePreviewFiles
    from ..models.preview_person import PreviewPerson


T = TypeVar("T", bound="NewTemplatePreview")


@_attrs_define
class NewTemplatePreview:
    """What to preview. Without `version` and `files`, the template as it is sent now.

    Attributes:
        actor (PreviewPerson | Unset): A person as templates see them. Nothing is read from stored profiles.
        actors (list[PreviewPerson] | Unset): `belfry.actors`. Without `actor` and `actors`, there are two sample
            actors.
        brand (Any | Unset): A brand's id, or the fields of an unsaved brand. Defaults to the `default` brand.
        channel (str | Unset):
        data (NewTemplatePreviewData | Unset): Defaults to the template's `sample.json`.
        files (NewTemplatePreviewFiles | Unset): Unsaved files, instead of `version`.
        locale (str | Unset):
        recipient (PreviewPerson | Unset): A person as templates see them. Nothing is read from stored profiles.
        time_zone (str | Unset):
        version (str | Unset): `live`, `latest`, `base` or a version id.
    """

    actor: PreviewPerson | Unset = UNSET
    actors: list[PreviewPerson] | Unset = UNSET
    brand: Any | Unset = UNSET
    channel: str | Unset = UNSET
    data: NewTemplatePreviewData | Unset = UNSET
    files: NewTemplatePreviewFiles | Unset = UNSET
    locale: str | Unset = UNSET
    recipient: PreviewPerson | Unset = UNSET
    time_zone: str | Unset = UNSET
    version: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        actor: dict[str, Any] | Unset = UNSET
        if not isinstance(self.actor, Unset):
            actor = self.actor.to_dict()

        actors: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.actors, Unset):
            actors = []
            for actors_item_data in self.actors:
                actors_item = actors_item_data.to_dict()
                actors.append(actors_item)

        brand = self.brand

        channel = self.channel

        data: dict[str, Any] | Unset = UNSET
        if not isinstance(self.data, Unset):
            data = self.data.to_dict()

        files: dict[str, Any] | Unset = UNSET
        if not isinstance(self.files, Unset):
            files = self.files.to_dict()

        locale = self.locale

        recipient: dict[str, Any] | Unset = UNSET
        if not isinstance(self.recipient, Unset):
            recipient = self.recipient.to_dict()

        time_zone = self.time_zone

        version = self.version

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if actor is not UNSET:
            field_dict["actor"] = actor
        if actors is not UNSET:
            field_dict["actors"] = actors
        if brand is not UNSET:
            field_dict["brand"] = brand
        if channel is not UNSET:
            field_dict["channel"] = channel
        if data is not UNSET:
            field_dict["data"] = data
        if files is not UNSET:
            field_dict["files"] = files
        if locale is not UNSET:
            field_dict["locale"] = locale
        if recipient is not UNSET:
            field_dict["recipient"] = recipient
        if time_zone is not UNSET:
            field_dict["time_zone"] = time_zone
        if version is not UNSET:
            field_dict["version"] = version

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.new_template_preview_data import NewTemplatePreviewData  # noqa: PLC0415
        from ..models.new_template_preview_files import NewTemplatePreviewFiles  # noqa: PLC0415
        from ..models.preview_person import PreviewPerson  # noqa: PLC0415

        d = dict(src_dict)
        _actor = d.pop("actor", UNSET)
        actor: PreviewPerson | Unset
        if isinstance(_actor, Unset):
            actor = UNSET
        else:
            actor = PreviewPerson.from_dict(_actor)

        _actors = d.pop("actors", UNSET)
        actors: list[PreviewPerson] | Unset = UNSET
        if _actors is not UNSET:
            actors = []
            for actors_item_data in _actors:
                actors_item = PreviewPerson.from_dict(actors_item_data)

                actors.append(actors_item)

        brand = d.pop("brand", UNSET)

        channel = d.pop("channel", UNSET)

        _data = d.pop("data", UNSET)
        data: NewTemplatePreviewData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = NewTemplatePreviewData.from_dict(_data)

        _files = d.pop("files", UNSET)
        files: NewTemplatePreviewFiles | Unset
        if isinstance(_files, Unset):
            files = UNSET
        else:
            files = NewTemplatePreviewFiles.from_dict(_files)

        locale = d.pop("locale", UNSET)

        _recipient = d.pop("recipient", UNSET)
        recipient: PreviewPerson | Unset
        if isinstance(_recipient, Unset):
            recipient = UNSET
        else:
            recipient = PreviewPerson.from_dict(_recipient)

        time_zone = d.pop("time_zone", UNSET)

        version = d.pop("version", UNSET)

        new_template_preview = cls(
            actor=actor,
            actors=actors,
            brand=brand,
            channel=channel,
            data=data,
            files=files,
            locale=locale,
            recipient=recipient,
            time_zone=time_zone,
            version=version,
        )

        return new_template_preview
