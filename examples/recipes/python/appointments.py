from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from belfry_client import Belfry


@dataclass
class Appointment:
    id: str
    version: int
    change_id: str
    status: Literal["booked", "cancelled"]
    customer_id: str
    title: str
    starts_at: datetime  # With a time zone.


def appointment_changed(belfry: Belfry, appointment: Appointment) -> None:
    belfry.trigger(
        "appointment",
        f"appointment-{appointment.id}/{appointment.change_id}",
        to={"recipients": [appointment.customer_id]},
        reference=f"appointment-{appointment.id}",
        cancel_key=f"appointment-{appointment.id}",
        replace=True,
        sequence=appointment.version,
        data={"status": appointment.status, "title": appointment.title, "starts_at": appointment.starts_at.isoformat()},
    )
