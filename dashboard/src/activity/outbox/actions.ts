// What an operator can do with the test outbox.
import { request } from "../../api/client";
import type { Schemas } from "../../api/schema";
import type { Action } from "../../ui/confirm.svelte";
import { plural } from "../../ui/format";

const FAULTS = [
  ["fail_next", "Calls that fail temporarily"],
  ["time_out_after_accept", "Calls that are accepted, but time out"],
  ["crash_mid_send", "Calls that are accepted, but crash the worker"],
] as const;

/** How many of the next calls have each fault. */
export type Faults = Schemas["Misbehaving"];

export const countFaults = (faults: Faults): number => FAULTS.reduce((total, [name]) => total + faults[name], 0);

export const simulateFailures = (faults: Faults): Action => ({
  label: "Simulate failures",
  description: "Applies to the next calls to this node's outbox, from any tenant. Set all to 0 to stop.",
  reason: "to test failure handling",
  fields: FAULTS.map(([name, label]) => ({ name, label, type: "number", min: 0, max: 1000, value: faults[name] })),
  run(confirmation, values) {
    const body = Object.fromEntries(FAULTS.map(([name]) => [name, Number(values[name])]));
    return request("PUT", "/v1/outbox/misbehaviour", { ...confirmation, body });
  },
});

export const emptyOutbox = (owner: string, onemptied: () => void): Action => ({
  label: "Empty the outbox",
  description: `Deletes all messages in the outbox of ${owner}. Their notifications stay in Activity.`,
  danger: true,
  async run(confirmation) {
    const { deleted } = await request<Schemas["Cleared"]>("DELETE", "/v1/outbox", confirmation);
    onemptied();
    return `${plural(deleted, "message")} deleted.`;
  },
});
