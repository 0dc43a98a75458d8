from dataclasses import dataclass
from typing import Literal

from belfry_client import Belfry


@dataclass
class Order:
    id: str
    version: int
    status: Literal["placed", "shipped", "delivered", "cancelled"]
    customer_id: str


def order_changed(belfry: Belfry, order: Order) -> None:
    data = {"order": order.id, "status": order.status, "url": f"https://app.example/orders/{order.id}"}
    if order.status == "placed":
        belfry.send(
            f"order-{order.id}/placed",
            class_="receipt",
            to={"recipient": order.customer_id},
            template="order_confirmation",
            data=data,
        )
        return
    belfry.send(
        f"order-{order.id}/{order.version}",
        class_="transactional",
        to={"recipient": order.customer_id},
        template="order_status",
        data=data,
        collapse=f"order-{order.id}",
        version=order.version,
    )
