from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.new_template_preview_data import NewTemplatePreviewData
    from ..models.new_template_preview_files import NewTemplatePreviewFiles


T = TypeVar("T", bound="NewTemplatePreview")


@_attrs_define
class NewTemplatePreview:
    """What to preview. Without `version` and `files`, the template as it is sent now.

    Attributes:
        brand (Any | Unset): A brand's id, or the fields of an unsaved brand. Defaults to the `default` brand.
        channel (str | Unset):
        data (NewTemplatePreviewData | Unset): Defaults to the template's `sample.json`.
        files (NewTemplatePreviewFiles | Unset): Unsaved files, instead of `version`.
        locale (str | Unset):
        time_zone (str | Unset):
        version (str | Unset): `live`, `latest`, `base` or a version id.
    """

    brand: Any | Unset = UNSET
    channel: str | Unset = UNSET
    data: NewTemplatePreviewData | Unset = UNSET
    files: NewTemplatePreviewFiles | Unset = UNSET
    locale: str | Unset = UNSET
    time_zone: str | Unset = UNSET
    version: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        brand = self.brand

        channel = self.channel

        data: dict[str, Any] | Unset = UNSET
        if not isinstance(self.data, Unset):
            data = self.data.to_dict()

        files: dict[str, Any] | Unset = UNSET
        if not isinstance(self.files, Unset):
            files = self.files.to_dict()

        locale = self.locale

        time_zone = self.time_zone

        version = self.version

        field_dict: dict[str, Any] = {}

        field_dict.update({})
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
        if time_zone is not UNSET:
            field_dict["time_zone"] = time_zone
        if version is not UNSET:
            field_dict["version"] = version

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.new_template_preview_data import NewTemplatePreviewData  # noqa: PLC0415
        from ..models.new_template_preview_files import NewTemplatePreviewFiles  # noqa: PLC0415

        d = dict(src_dict)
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

        time_zone = d.pop("time_zone", UNSET)

        version = d.pop("version", UNSET)

        new_template_preview = cls(
            brand=brand,
            channel=channel,
            data=data,
            files=files,
            locale=locale,
            time_zone=time_zone,
            version=version,
        )

        return new_template_preview
