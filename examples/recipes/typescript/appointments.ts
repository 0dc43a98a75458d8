import type { Belfry } from "belfry-client";

export interface Appointment {
  id: string;
  version: number;
  changeId: string;
  status: "booked" | "cancelled";
  customerId: string;
  title: string;
  startsAt: Date;
}

export async function appointmentChanged(belfry: Belfry, appointment: Appointment): Promise<void> {
  await belfry.trigger("appointment", `appointment-${appointment.id}/${appointment.changeId}`, {
    to: { recipients: [appointment.customerId] },
    reference: `appointment-${appointment.id}`,
    cancel_key: `appointment-${appointment.id}`,
    replace: true,
    sequence: appointment.version,
    data: { status: appointment.status, title: appointment.title, starts_at: appointment.startsAt.toISOString() },
  });
}
