from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from belfry_client import Belfry


@dataclass
class Incident:
    id: str
    version: int
    change_id: str
    status: Literal["open", "acknowledged", "resolved"]
    title: str
    primary_id: str
    backup_id: str
    unanswered_since: datetime  # With a time zone.


def incident_changed(belfry: Belfry, incident: Incident) -> None:
    belfry.trigger(
        "incident",
        f"incident-{incident.id}/{incident.change_id}",
        to={"recipients": [incident.primary_id, incident.backup_id]},
        reference=f"incident-{incident.id}",
        cancel_key=f"incident-{incident.id}",
        replace=True,
        sequence=incident.version,
        data={
            "incident": incident.id,
            "version": incident.version,
            "status": incident.status,
            "title": incident.title,
            "primary": incident.primary_id,
            "unanswered_since": incident.unanswered_since.isoformat(),
            "url": f"https://app.example/incidents/{incident.id}",
        },
    )
