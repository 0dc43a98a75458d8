from dataclasses import dataclass
from datetime import date

from belfry_client import Belfry


@dataclass
class Subscription:
    id: str
    version: int
    customer_id: str
    plan: str
    renews_on: date | None  # None once it is cancelled.


def subscription_changed(belfry: Belfry, subscription: Subscription) -> None:
    cancel_key = f"subscription-{subscription.id}"
    if subscription.renews_on is None:
        belfry.cancel_workflow("renewal", cancel_key, sequence=subscription.version)
        return
    belfry.trigger(
        "renewal",
        f"{cancel_key}/{subscription.version}",
        to={"recipients": [subscription.customer_id]},
        cancel_key=cancel_key,
        replace=True,
        sequence=subscription.version,
        data={"plan": subscription.plan, "renews_on": subscription.renews_on.isoformat()},
    )
