from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.new_template_files import NewTemplateFiles


T = TypeVar("T", bound="NewTemplate")


@_attrs_define
class NewTemplate:
    """A draft to save.

    Attributes:
        files (NewTemplateFiles): The files of a template folder by path, such as `meta.toml`, `de/text.txt` or
            `_shared/footer.html`. Files under
            `attachments/` are base64.
        expected (None | str | Unset): The `latest` version that the author started from, or null if there was none.
            Omit it to save regardless.
    """

    files: NewTemplateFiles
    expected: None | str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        files = self.files.to_dict()

        expected: None | str | Unset
        if isinstance(self.expected, Unset):
            expected = UNSET
        else:
            expected = self.expected

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "files": files,
            }
        )
        if expected is not UNSET:
            field_dict["expected"] = expected

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.new_template_files import NewTemplateFiles  # noqa: PLC0415

        d = dict(src_dict)
        files = NewTemplateFiles.from_dict(d.pop("files"))

        def _parse_expected(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        expected = _parse_expected(d.pop("expected", UNSET))

        new_template = cls(
            files=files,
            expected=expected,
        )

        return new_template
