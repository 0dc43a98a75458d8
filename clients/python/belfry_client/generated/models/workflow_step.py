from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.workflow_arm import WorkflowArm
    from ..models.workflow_batch import WorkflowBatch
    from ..models.workflow_delay_fields import WorkflowDelayFields
    from ..models.workflow_fetch import WorkflowFetch
    from ..models.workflow_send import WorkflowSend
    from ..models.workflow_throttle import WorkflowThrottle
    from ..models.workflow_wait import WorkflowWait


T = TypeVar("T", bound="WorkflowStep")


@_attrs_define
class WorkflowStep:
    """A step has exactly one of `send`, `delay`, `batch`, `throttle`, `stop_if`, `branch`, `wait_for` and `fetch`.

    Attributes:
        name (str): Unique within the workflow.
        batch (WorkflowBatch | Unset): Merges a recipient's runs that have the same key.
        branch (list[WorkflowArm] | Unset): The first arm whose `if` holds runs, and then the run continues after the
            branch.
        delay (str | Unset | WorkflowDelayFields): A duration such as `10m`, or an object.
        fetch (WorkflowFetch | Unset): Makes a signed request for JSON. Later steps read `steps.NAME.data` and
            `.failed`.
        if_ (str | Unset): The step is skipped unless this condition holds.
        send (WorkflowSend | Unset): Sends a notification. The template gets the trigger's data or, after a batch,
            `items` and `count`.
        stop_if (str | Unset): The run ends if this condition holds.
        throttle (WorkflowThrottle | Unset): Lets at most `limit` runs per recipient and key pass in any `window`, and
            ends the others.
        wait_for (WorkflowWait | Unset): Waits for either an `event` or a `condition`. Later steps read
            `steps.NAME.matched` and the event's `.data`.
    """

    name: str
    batch: WorkflowBatch | Unset = UNSET
    branch: list[WorkflowArm] | Unset = UNSET
    delay: str | Unset | WorkflowDelayFields = UNSET
    fetch: WorkflowFetch | Unset = UNSET
    if_: str | Unset = UNSET
    send: WorkflowSend | Unset = UNSET
    stop_if: str | Unset = UNSET
    throttle: WorkflowThrottle | Unset = UNSET
    wait_for: WorkflowWait | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        from ..models.workflow_delay_fields import WorkflowDelayFields  # noqa: PLC0415

        name = self.name

        batch: dict[str, Any] | Unset = UNSET
        if not isinstance(self.batch, Unset):
            batch = self.batch.to_dict()

        branch: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.branch, Unset):
            branch = []
            for branch_item_data in self.branch:
                branch_item = branch_item_data.to_dict()
                branch.append(branch_item)

        delay: dict[str, Any] | str | Unset
        if isinstance(self.delay, Unset):
            delay = UNSET
        elif isinstance(self.delay, WorkflowDelayFields):
            delay = self.delay.to_dict()
        else:
            delay = self.delay

        fetch: dict[str, Any] | Unset = UNSET
        if not isinstance(self.fetch, Unset):
            fetch = self.fetch.to_dict()

        if_ = self.if_

        send: dict[str, Any] | Unset = UNSET
        if not isinstance(self.send, Unset):
            send = self.send.to_dict()

        stop_if = self.stop_if

        throttle: dict[str, Any] | Unset = UNSET
        if not isinstance(self.throttle, Unset):
            throttle = self.throttle.to_dict()

        wait_for: dict[str, Any] | Unset = UNSET
        if not isinstance(self.wait_for, Unset):
            wait_for = self.wait_for.to_dict()

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "name": name,
            }
        )
        if batch is not UNSET:
            field_dict["batch"] = batch
        if branch is not UNSET:
            field_dict["branch"] = branch
        if delay is not UNSET:
            field_dict["delay"] = delay
        if fetch is not UNSET:
            field_dict["fetch"] = fetch
        if if_ is not UNSET:
            field_dict["if"] = if_
        if send is not UNSET:
            field_dict["send"] = send
        if stop_if is not UNSET:
            field_dict["stop_if"] = stop_if
        if throttle is not UNSET:
            field_dict["throttle"] = throttle
        if wait_for is not UNSET:
            field_dict["wait_for"] = wait_for

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.workflow_arm import WorkflowArm  # noqa: PLC0415
        from ..models.workflow_batch import WorkflowBatch  # noqa: PLC0415
        from ..models.workflow_delay_fields import WorkflowDelayFields  # noqa: PLC0415
        from ..models.workflow_fetch import WorkflowFetch  # noqa: PLC0415
        from ..models.workflow_send import WorkflowSend  # noqa: PLC0415
        from ..models.workflow_throttle import WorkflowThrottle  # noqa: PLC0415
        from ..models.workflow_wait import WorkflowWait  # noqa: PLC0415

        d = dict(src_dict)
        name = d.pop("name")

        _batch = d.pop("batch", UNSET)
        batch: WorkflowBatch | Unset
        if isinstance(_batch, Unset):
            batch = UNSET
        else:
            batch = WorkflowBatch.from_dict(_batch)

        _branch = d.pop("branch", UNSET)
        branch: list[WorkflowArm] | Unset = UNSET
        if _branch is not UNSET:
            branch = []
            for branch_item_data in _branch:
                branch_item = WorkflowArm.from_dict(branch_item_data)

                branch.append(branch_item)

        def _parse_delay(data: object) -> str | Unset | WorkflowDelayFields:
            if isinstance(data, Unset):
                return data
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_workflow_delay_type_1 = WorkflowDelayFields.from_dict(data)

                return componentsschemas_workflow_delay_type_1
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            return cast(str | Unset | WorkflowDelayFields, data)

        delay = _parse_delay(d.pop("delay", UNSET))

        _fetch = d.pop("fetch", UNSET)
        fetch: WorkflowFetch | Unset
        if isinstance(_fetch, Unset):
            fetch = UNSET
        else:
            fetch = WorkflowFetch.from_dict(_fetch)

        if_ = d.pop("if", UNSET)

        _send = d.pop("send", UNSET)
        send: WorkflowSend | Unset
        if isinstance(_send, Unset):
            send = UNSET
        else:
            send = WorkflowSend.from_dict(_send)

        stop_if = d.pop("stop_if", UNSET)

        _throttle = d.pop("throttle", UNSET)
        throttle: WorkflowThrottle | Unset
        if isinstance(_throttle, Unset):
            throttle = UNSET
        else:
            throttle = WorkflowThrottle.from_dict(_throttle)

        _wait_for = d.pop("wait_for", UNSET)
        wait_for: WorkflowWait | Unset
        if isinstance(_wait_for, Unset):
            wait_for = UNSET
        else:
            wait_for = WorkflowWait.from_dict(_wait_for)

        workflow_step = cls(
            name=name,
            batch=batch,
            branch=branch,
            delay=delay,
            fetch=fetch,
            if_=if_,
            send=send,
            stop_if=stop_if,
            throttle=throttle,
            wait_for=wait_for,
        )

        return workflow_step
