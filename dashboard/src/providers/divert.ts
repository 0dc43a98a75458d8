// The dialog that switches a provider's messages to another provider.
import { readBacklog, type Backlog } from "../api/backlog";
import { request, toApiError } from "../api/client";
import { confirmAction, type ActionField } from "../ui/confirm.svelte";
import { formatNumber, plural } from "../ui/format";
import { toast } from "../ui/toast.svelte";
import type { MenuEntry } from "../ui/types";
import type { ProviderStatus } from "./status";

function divertLabel({ override, standIns, backups, waiting }: ProviderStatus): string | undefined {
  const targets = standIns.length ? standIns : backups;
  if (!targets.length) return undefined;
  if (override.diverted) return waiting && !override.diverts_unconfirmed ? "Move the waiting messages" : undefined;
  return targets.length > 1 ? "Switch provider" : `Switch to ${targets.join()}`;
}

/** Returns nothing if there is no other provider, or nothing is left to divert. */
export function divertItem(provider: ProviderStatus, button?: "primary"): MenuEntry {
  const label = divertLabel(provider);
  return (
    !!label && {
      label: button ? label : "Divert",
      button,
      permission: "operate",
      onselect: () => confirmDivert(provider),
    }
  );
}

function describeBacklog(name: string, { diversion, is_sample, counted }: Backlog): string {
  const { moving, unconfirmed, staying } = diversion;
  if (!counted) return "No message is waiting.";
  const sentences = [
    is_sample && `Of the first ${formatNumber(counted)}:`,
    `${plural(moving, "waiting message moves", "waiting messages move")}.`,
    unconfirmed && `${plural(unconfirmed, "stays", "stay")} with ${name} because an earlier call may have arrived.`,
    staying && `${plural(staying, "message", "messages")} must never be sent twice, and cannot move.`,
  ];
  return sentences.filter(Boolean).join(" ");
}

function fieldsFor({ standIns, backups, override }: ProviderStatus, { diversion }: Backlog): ActionField[] {
  const fields: ActionField[] = [];
  if (standIns.length ? backups.length > 0 : backups.length > 1) {
    const usual = standIns.length ? [{ value: "", label: standIns.join(" or ") }] : [];
    const options = [...usual, ...backups.map((value) => ({ value, label: [...standIns, value].join(" or ") }))];
    fields.push({ name: "to", label: "Send through", options, value: options[0]?.value });
  }
  if (diversion.unconfirmed) {
    const messages = plural(diversion.unconfirmed, "message");
    const label = `Also move the ${messages} that may have arrived. Some people may get one twice.`;
    fields.push({ name: "unconfirmed", label, type: "checkbox", checked: !!override.diverted && !diversion.moving });
  }
  return fields;
}

async function confirmDivert(provider: ProviderStatus): Promise<void> {
  const { name, standIns, backups, isPaused, override } = provider;
  const backlog = await readBacklog(name).catch((error: unknown) => toast(toApiError(error).message, "danger"));
  if (!backlog) return;
  const targets = (standIns.length ? standIns : backups).join(" or ");
  const pausedNote = isPaused ? " Nothing moves while it is paused: divert, then resume it." : "";
  const { moving, unconfirmed: unconfirmedCount } = backlog.diversion;
  confirmAction({
    label: override.diverted ? "Move" : "Switch",
    title: override.diverted ? `Move the messages that wait for ${name}` : `Switch from ${name} to ${targets}`,
    description: `New messages go through ${targets} until you choose “Stop diverting” under Providers.${pausedNote}`,
    impact: () => Promise.resolve(describeBacklog(name, backlog)),
    fields: fieldsFor(provider, backlog),
    async run(confirmation, { to = standIns.length ? undefined : backups[0], unconfirmed }) {
      const body = { what: "divert", to, unconfirmed: !!unconfirmed };
      await request("POST", `/admin/api/providers/${name}`, { ...confirmation, body });
      const movesAny = moving > 0 || !!unconfirmed;
      const stays = !unconfirmed && unconfirmedCount ? ` Those that may have arrived stay with ${name}.` : "";
      return `${name} is diverted.${movesAny ? " Waiting messages move within seconds." : ""}${stays}`;
    },
  });
}
