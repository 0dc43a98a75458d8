from dataclasses import dataclass
from typing import Literal

from belfry_client import Belfry


@dataclass
class Order:
    id: str
    version: int
    change_id: str
    status: Literal["placed", "shipped", "delivered", "cancelled"]
    customer_id: str
    is_new: bool  # True only for the change that created the order.


def order_changed(belfry: Belfry, order: Order) -> None:
    reference = f"order-{order.id}"
    data = {"order": order.id, "status": order.status, "url": f"https://app.example/orders/{order.id}"}
    if order.is_new:
        belfry.send(
            f"{reference}/placed",
            class_="receipt",
            to={"recipient": order.customer_id},
            reference=reference,
            template="order_confirmation",
            data=data,
        )
        return
    belfry.send(
        f"{reference}/{order.change_id}",
        category="orders",
        to={"recipient": order.customer_id},
        reference=reference,
        template="order_status",
        data=data,
        collapse=reference,
        version=order.version,
    )
