import type { Belfry } from "belfry-client";

export interface Incident {
  id: string;
  version: number;
  changeId: string;
  status: "open" | "acknowledged" | "resolved";
  title: string;
  primaryId: string;
  backupId: string;
  unansweredSince: Date;
}

export async function incidentChanged(belfry: Belfry, incident: Incident): Promise<void> {
  await belfry.trigger("incident", `incident-${incident.id}/${incident.changeId}`, {
    to: { recipients: [incident.primaryId, incident.backupId] },
    reference: `incident-${incident.id}`,
    cancel_key: `incident-${incident.id}`,
    replace: true,
    sequence: incident.version,
    data: {
      incident: incident.id,
      version: incident.version,
      status: incident.status,
      title: incident.title,
      primary: incident.primaryId,
      unanswered_since: incident.unansweredSince.toISOString(),
      url: `https://app.example/incidents/${incident.id}`,
    },
  });
}
