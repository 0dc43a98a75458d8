from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.new_template_test_data import NewTemplateTestData
    from ..models.new_template_test_files import NewTemplateTestFiles


T = TypeVar("T", bound="NewTemplateTest")


@_attrs_define
class NewTemplateTest:
    """A test email.

    Attributes:
        brand (str | Unset): A brand's id.
        data (NewTemplateTestData | Unset): Defaults to the template's `sample.json`.
        files (NewTemplateTestFiles | Unset): Unsaved files, instead of `version`.
        locale (str | Unset):
        to (str | Unset): The email address. A dashboard user omits it, and gets the email at their user name.
        version (str | Unset): `live`, `latest`, `base` or a version id.
    """

    brand: str | Unset = UNSET
    data: NewTemplateTestData | Unset = UNSET
    files: NewTemplateTestFiles | Unset = UNSET
    locale: str | Unset = UNSET
    to: str | Unset = UNSET
    version: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        brand = self.brand

        data: dict[str, Any] | Unset = UNSET
        if not isinstance(self.data, Unset):
            data = self.data.to_dict()

        files: dict[str, Any] | Unset = UNSET
        if not isinstance(self.files, Unset):
            files = self.files.to_dict()

        locale = self.locale

        to = self.to

        version = self.version

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if brand is not UNSET:
            field_dict["brand"] = brand
        if data is not UNSET:
            field_dict["data"] = data
        if files is not UNSET:
            field_dict["files"] = files
        if locale is not UNSET:
            field_dict["locale"] = locale
        if to is not UNSET:
            field_dict["to"] = to
        if version is not UNSET:
            field_dict["version"] = version

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.new_template_test_data import NewTemplateTestData  # noqa: PLC0415
        from ..models.new_template_test_files import NewTemplateTestFiles  # noqa: PLC0415

        d = dict(src_dict)
        brand = d.pop("brand", UNSET)

        _data = d.pop("data", UNSET)
        data: NewTemplateTestData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = NewTemplateTestData.from_dict(_data)

        _files = d.pop("files", UNSET)
        files: NewTemplateTestFiles | Unset
        if isinstance(_files, Unset):
            files = UNSET
        else:
            files = NewTemplateTestFiles.from_dict(_files)

        locale = d.pop("locale", UNSET)

        to = d.pop("to", UNSET)

        version = d.pop("version", UNSET)

        new_template_test = cls(
            brand=brand,
            data=data,
            files=files,
            locale=locale,
            to=to,
            version=version,
        )

        return new_template_test
