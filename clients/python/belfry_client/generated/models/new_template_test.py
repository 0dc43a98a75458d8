from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.new_template_test_data import NewTemplateTestData
    from ..models.new_template_test_files import NewTemplateTestFiles
    from ..models.preview_person import PreviewPerson


T = TypeVar("T", bound="NewTemplateTest")


@_attrs_define
class NewTemplateTest:
    """A test email.

    Attributes:
        actor (PreviewPerson | Unset): A person as templates see them. Nothing is read from stored profiles.
        actors (list[PreviewPerson] | Unset): `belfry.actors`. Without `actor` and `actors`, there are two sample
            actors.
        brand (str | Unset): A brand's id.
        data (NewTemplateTestData | Unset): Defaults to the template's `sample.json`.
        files (NewTemplateTestFiles | Unset): Unsaved files, instead of `version`.
        locale (str | Unset):
        recipient (PreviewPerson | Unset): A person as templates see them. Nothing is read from stored profiles.
        to (str | Unset): The email address. In the dashboard, it defaults to the user name, and only an admin may set
            it.
        version (str | Unset): `live`, `latest`, `base` or a version id.
    """

    actor: PreviewPerson | Unset = UNSET
    actors: list[PreviewPerson] | Unset = UNSET
    brand: str | Unset = UNSET
    data: NewTemplateTestData | Unset = UNSET
    files: NewTemplateTestFiles | Unset = UNSET
    locale: str | Unset = UNSET
    recipient: PreviewPerson | Unset = UNSET
    to: str | Unset = UNSET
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

        to = self.to

        version = self.version

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if actor is not UNSET:
            field_dict["actor"] = actor
        if actors is not UNSET:
            field_dict["actors"] = actors
        if brand is not UNSET:
            field_dict["brand"] = brand
        if data is not UNSET:
            field_dict["data"] = data
        if files is not UNSET:
            field_dict["files"] = files
        if locale is not UNSET:
            field_dict["locale"] = locale
        if recipient is not UNSET:
            field_dict["recipient"] = recipient
        if to is not UNSET:
            field_dict["to"] = to
        if version is not UNSET:
            field_dict["version"] = version

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.new_template_test_data import NewTemplateTestData  # noqa: PLC0415
        from ..models.new_template_test_files import NewTemplateTestFiles  # noqa: PLC0415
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

        _recipient = d.pop("recipient", UNSET)
        recipient: PreviewPerson | Unset
        if isinstance(_recipient, Unset):
            recipient = UNSET
        else:
            recipient = PreviewPerson.from_dict(_recipient)

        to = d.pop("to", UNSET)

        version = d.pop("version", UNSET)

        new_template_test = cls(
            actor=actor,
            actors=actors,
            brand=brand,
            data=data,
            files=files,
            locale=locale,
            recipient=recipient,
            to=to,
            version=version,
        )

        return new_template_test
