from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewRedrive")


@_attrs_define
class NewRedrive:
    """Selects the dead letters to redrive (all, if no filter is given) and sets how they are redriven.

    Attributes:
        canary (int | Unset): The redrive stops after this many dead letters until it is resumed.
        channel (str | Unset):
        class_ (str | Unset):
        ids (list[str] | Unset):
        include (list[str] | Unset): Verdicts to redrive in addition to `safe`: `may_repeat`, `expired`, `over_cap`.
        kind (str | Unset): `event` or `delivery`. `expired` selects expired deliveries instead, which are otherwise
            left out.
        provider (str | Unset):
        rate (int | Unset): Dead letters per second. Default: 100.
        reason (str | Unset): A substring of the dead letter's reason.
        since (str | Unset):
        source (str | Unset):
        until (str | Unset): Only what failed or expired before this time.
    """

    canary: int | Unset = UNSET
    channel: str | Unset = UNSET
    class_: str | Unset = UNSET
    ids: list[str] | Unset = UNSET
    include: list[str] | Unset = UNSET
    kind: str | Unset = UNSET
    provider: str | Unset = UNSET
    rate: int | Unset = 100
    reason: str | Unset = UNSET
    since: str | Unset = UNSET
    source: str | Unset = UNSET
    until: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        canary = self.canary

        channel = self.channel

        class_ = self.class_

        ids: list[str] | Unset = UNSET
        if not isinstance(self.ids, Unset):
            ids = self.ids

        include: list[str] | Unset = UNSET
        if not isinstance(self.include, Unset):
            include = self.include

        kind = self.kind

        provider = self.provider

        rate = self.rate

        reason = self.reason

        since = self.since

        source = self.source

        until = self.until

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if canary is not UNSET:
            field_dict["canary"] = canary
        if channel is not UNSET:
            field_dict["channel"] = channel
        if class_ is not UNSET:
            field_dict["class"] = class_
        if ids is not UNSET:
            field_dict["ids"] = ids
        if include is not UNSET:
            field_dict["include"] = include
        if kind is not UNSET:
            field_dict["kind"] = kind
        if provider is not UNSET:
            field_dict["provider"] = provider
        if rate is not UNSET:
            field_dict["rate"] = rate
        if reason is not UNSET:
            field_dict["reason"] = reason
        if since is not UNSET:
            field_dict["since"] = since
        if source is not UNSET:
            field_dict["source"] = source
        if until is not UNSET:
            field_dict["until"] = until

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        canary = d.pop("canary", UNSET)

        channel = d.pop("channel", UNSET)

        class_ = d.pop("class", UNSET)

        ids = cast(list[str], d.pop("ids", UNSET))

        include = cast(list[str], d.pop("include", UNSET))

        kind = d.pop("kind", UNSET)

        provider = d.pop("provider", UNSET)

        rate = d.pop("rate", UNSET)

        reason = d.pop("reason", UNSET)

        since = d.pop("since", UNSET)

        source = d.pop("source", UNSET)

        until = d.pop("until", UNSET)

        new_redrive = cls(
            canary=canary,
            channel=channel,
            class_=class_,
            ids=ids,
            include=include,
            kind=kind,
            provider=provider,
            rate=rate,
            reason=reason,
            since=since,
            source=source,
            until=until,
        )

        return new_redrive
