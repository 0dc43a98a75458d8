from dataclasses import dataclass
from datetime import date
from typing import Literal

from belfry_client import Belfry


@dataclass
class Subscription:
    id: str
    version: int
    change_id: str
    status: Literal["active", "cancelled"]
    customer_id: str
    plan: str
    renews_on: date


def subscription_changed(belfry: Belfry, subscription: Subscription) -> None:
    cancel_key = f"subscription-{subscription.id}"
    belfry.trigger(
        "renewal",
        f"{cancel_key}/{subscription.change_id}",
        to={"recipients": [subscription.customer_id]},
        reference=cancel_key,
        cancel_key=cancel_key,
        replace=True,
        sequence=subscription.version,
        data={
            "status": subscription.status,
            "plan": subscription.plan,
            "renews_on": subscription.renews_on.isoformat(),
        },
    )
