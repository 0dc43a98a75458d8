from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="Search")


@_attrs_define
class Search:
    """Search filters. A notification must match all that are given.

    Attributes:
        accepted_from (datetime.datetime | Unset): Accepted at or after this time.
        accepted_until (datetime.datetime | Unset): Accepted before this time.
        address (str | Unset): A complete email address, phone number, token or other address.
        asked_by (str | Unset): Public name of the API key that made the request, or the name of an event source.
        brand (str | Unset): A brand's id. `default` also matches notifications without a brand.
        category (str | Unset): A class's name matches its notifications without a category.
        channel (str | Unset):
        class_ (str | Unset):
        cursor (str | Unset):
        event_id (str | Unset): Id of the event that the notification was created from.
        except_classes (list[str] | Unset): Excludes notifications of these classes.
        group (str | Unset):
        include_addresses (bool | Unset): With `recipient`, also returns the notifications that were sent to their
            stored email address or phone
            number alone: without `to.recipient`, to a guest, or as a copy.
        keys (list[str] | Unset): Idempotency keys or batch item keys in your API key's namespace. Results are in this
            order.
        limit (int | Unset):
        missed (bool | Unset): If true, only the notifications that reached their recipient on no channel: they failed,
            expired or bounced,
            or a blocked address or a cap stopped them.
        provider_ref (str | Unset): The provider's own id for one of the notification's deliveries.
        recipient (str | Unset): Your own name for the recipient, as given in the request. The recipient does not have
            to be stored.
        reference (str | Unset):
        state (str | Unset):
        template (str | Unset): A template's name.
        template_version (str | Unset): A template version, as it appears in responses.
        trace_id (str | Unset): The 32 hex digits in the request's `traceparent`.
        unique (list[str] | Unset): Business keys; requires `class`. Results are in this order. Cannot be combined with
            `keys`.
        workflow (str | Unset): The name of the workflow that sent the notification, or `@topic` for topic
            notifications.
    """

    accepted_from: datetime.datetime | Unset = UNSET
    accepted_until: datetime.datetime | Unset = UNSET
    address: str | Unset = UNSET
    asked_by: str | Unset = UNSET
    brand: str | Unset = UNSET
    category: str | Unset = UNSET
    channel: str | Unset = UNSET
    class_: str | Unset = UNSET
    cursor: str | Unset = UNSET
    event_id: str | Unset = UNSET
    except_classes: list[str] | Unset = UNSET
    group: str | Unset = UNSET
    include_addresses: bool | Unset = UNSET
    keys: list[str] | Unset = UNSET
    limit: int | Unset = UNSET
    missed: bool | Unset = UNSET
    provider_ref: str | Unset = UNSET
    recipient: str | Unset = UNSET
    reference: str | Unset = UNSET
    state: str | Unset = UNSET
    template: str | Unset = UNSET
    template_version: str | Unset = UNSET
    trace_id: str | Unset = UNSET
    unique: list[str] | Unset = UNSET
    workflow: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        accepted_from: str | Unset = UNSET
        if not isinstance(self.accepted_from, Unset):
            accepted_from = self.accepted_from.isoformat()

        accepted_until: str | Unset = UNSET
        if not isinstance(self.accepted_until, Unset):
            accepted_until = self.accepted_until.isoformat()

        address = self.address

        asked_by = self.asked_by

        brand = self.brand

        category = self.category

        channel = self.channel

        class_ = self.class_

        cursor = self.cursor

        event_id = self.event_id

        except_classes: list[str] | Unset = UNSET
        if not isinstance(self.except_classes, Unset):
            except_classes = self.except_classes

        group = self.group

        include_addresses = self.include_addresses

        keys: list[str] | Unset = UNSET
        if not isinstance(self.keys, Unset):
            keys = self.keys

        limit = self.limit

        missed = self.missed

        provider_ref = self.provider_ref

        recipient = self.recipient

        reference = self.reference

        state = self.state

        template = self.template

        template_version = self.template_version

        trace_id = self.trace_id

        unique: list[str] | Unset = UNSET
        if not isinstance(self.unique, Unset):
            unique = self.unique

        workflow = self.workflow

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if accepted_from is not UNSET:
            field_dict["accepted_from"] = accepted_from
        if accepted_until is not UNSET:
            field_dict["accepted_until"] = accepted_until
        if address is not UNSET:
            field_dict["address"] = address
        if asked_by is not UNSET:
            field_dict["asked_by"] = asked_by
        if brand is not UNSET:
            field_dict["brand"] = brand
        if category is not UNSET:
            field_dict["category"] = category
        if channel is not UNSET:
            field_dict["channel"] = channel
        if class_ is not UNSET:
            field_dict["class"] = class_
        if cursor is not UNSET:
            field_dict["cursor"] = cursor
        if event_id is not UNSET:
            field_dict["event_id"] = event_id
        if except_classes is not UNSET:
            field_dict["except_classes"] = except_classes
        if group is not UNSET:
            field_dict["group"] = group
        if include_addresses is not UNSET:
            field_dict["include_addresses"] = include_addresses
        if keys is not UNSET:
            field_dict["keys"] = keys
        if limit is not UNSET:
            field_dict["limit"] = limit
        if missed is not UNSET:
            field_dict["missed"] = missed
        if provider_ref is not UNSET:
            field_dict["provider_ref"] = provider_ref
        if recipient is not UNSET:
            field_dict["recipient"] = recipient
        if reference is not UNSET:
            field_dict["reference"] = reference
        if state is not UNSET:
            field_dict["state"] = state
        if template is not UNSET:
            field_dict["template"] = template
        if template_version is not UNSET:
            field_dict["template_version"] = template_version
        if trace_id is not UNSET:
            field_dict["trace_id"] = trace_id
        if unique is not UNSET:
            field_dict["unique"] = unique
        if workflow is not UNSET:
            field_dict["workflow"] = workflow

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        _accepted_from = d.pop("accepted_from", UNSET)
        accepted_from: datetime.datetime | Unset
        if isinstance(_accepted_from, Unset):
            accepted_from = UNSET
        else:
            accepted_from = datetime.datetime.fromisoformat(_accepted_from)

        _accepted_until = d.pop("accepted_until", UNSET)
        accepted_until: datetime.datetime | Unset
        if isinstance(_accepted_until, Unset):
            accepted_until = UNSET
        else:
            accepted_until = datetime.datetime.fromisoformat(_accepted_until)

        address = d.pop("address", UNSET)

        asked_by = d.pop("asked_by", UNSET)

        brand = d.pop("brand", UNSET)

        category = d.pop("category", UNSET)

        channel = d.pop("channel", UNSET)

        class_ = d.pop("class", UNSET)

        cursor = d.pop("cursor", UNSET)

        event_id = d.pop("event_id", UNSET)

        except_classes = cast(list[str], d.pop("except_classes", UNSET))

        group = d.pop("group", UNSET)

        include_addresses = d.pop("include_addresses", UNSET)

        keys = cast(list[str], d.pop("keys", UNSET))

        limit = d.pop("limit", UNSET)

        missed = d.pop("missed", UNSET)

        provider_ref = d.pop("provider_ref", UNSET)

        recipient = d.pop("recipient", UNSET)

        reference = d.pop("reference", UNSET)

        state = d.pop("state", UNSET)

        template = d.pop("template", UNSET)

        template_version = d.pop("template_version", UNSET)

        trace_id = d.pop("trace_id", UNSET)

        unique = cast(list[str], d.pop("unique", UNSET))

        workflow = d.pop("workflow", UNSET)

        search = cls(
            accepted_from=accepted_from,
            accepted_until=accepted_until,
            address=address,
            asked_by=asked_by,
            brand=brand,
            category=category,
            channel=channel,
            class_=class_,
            cursor=cursor,
            event_id=event_id,
            except_classes=except_classes,
            group=group,
            include_addresses=include_addresses,
            keys=keys,
            limit=limit,
            missed=missed,
            provider_ref=provider_ref,
            recipient=recipient,
            reference=reference,
            state=state,
            template=template,
            template_version=template_version,
            trace_id=trace_id,
            unique=unique,
            workflow=workflow,
        )

        return search
