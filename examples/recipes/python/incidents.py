from dataclasses import dataclass
from typing import Literal

from belfry_client import Belfry


@dataclass
class Incident:
    id: str
    version: int
    status: Literal["open", "acknowledged", "resolved"]
    title: str
    primary_id: str
    backup_id: str


def incident_changed(belfry: Belfry, incident: Incident) -> None:
    belfry.trigger(
        "incident",
        f"incident-{incident.id}/{incident.version}",
        to={"recipients": [incident.primary_id, incident.backup_id]},
        cancel_key=f"incident-{incident.id}",
        replace=True,
        sequence=incident.version,
        data={
            "incident": incident.id,
            "version": incident.version,
            "status": incident.status,
            "title": incident.title,
            "primary": incident.primary_id,
            "url": f"https://app.example/incidents/{incident.id}",
        },
    )
