from dataclasses import dataclass
from datetime import date
from typing import Literal

from belfry_client import Belfry


@dataclass
class Invoice:
    id: str
    version: int
    change_id: str
    status: Literal["failed", "paid", "void"]
    customer_id: str
    payment_id: str  # The latest attempt to pay.
    cents: int
    currency: str
    pay_by: date


def invoice_changed(belfry: Belfry, invoice: Invoice) -> None:
    cancel_key = f"invoice-{invoice.id}"
    url = f"https://app.example/invoices/{invoice.id}"
    data = {"invoice": invoice.id, "cents": invoice.cents, "currency": invoice.currency, "url": url}
    if invoice.status == "failed":
        belfry.trigger(
            "dunning",
            f"{cancel_key}/{invoice.change_id}",
            to={"recipients": [invoice.customer_id]},
            reference=cancel_key,
            cancel_key=cancel_key,
            replace=True,
            sequence=invoice.version,
            data={**data, "pay_by": invoice.pay_by.isoformat()},
        )
        return
    belfry.cancel_workflow("dunning", cancel_key, sequence=invoice.version)
    if invoice.status == "paid":
        belfry.send(
            f"{cancel_key}/receipt/{invoice.payment_id}",
            category="billing",
            to={"recipient": invoice.customer_id},
            reference=cancel_key,
            template="invoice_receipt",
            data=data,
        )
