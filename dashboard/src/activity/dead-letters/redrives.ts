// Redrives, which replay dead letters in bulk.
import { request } from "../../api/client";
import type { Schemas } from "../../api/schema";
import type { Action, ActionField } from "../../ui/confirm.svelte";

export type Redrive = Schemas["Redrive"];

export const isFinished = ({ state }: Redrive): boolean => state === "done" || state === "aborted";

const HOUR_MS = 3_600_000;

const ADVANCED_FIELDS: ActionField[] = [
  { name: "provider", label: "Only of this provider", optional: true },
  { name: "className", label: "Only of this class", optional: true },
  { name: "reason", label: "Only if the reason contains", optional: true },
  {
    name: "canary",
    label: "Trial size",
    hint: "The redrive waits after this many.",
    type: "number",
    min: 1,
    value: 10,
    optional: true,
  },
  { name: "rate", label: "Dead letters per second", type: "number", min: 1, value: 100 },
  { name: "may_repeat", label: "Include those that may have arrived", type: "checkbox", optional: true },
  { name: "expired", label: "Include failures that have since expired", type: "checkbox", optional: true },
  { name: "over_cap", label: "Include those that exceed a cap", type: "checkbox", optional: true },
];

/** `listedKind` is the kind that the screen shows, if it is filtered. */
export const previewRedrive = (listedKind = ""): Action => ({
  label: "Preview a redrive",
  description: "Counts what would be sent again. Nothing is sent until you start it.",
  reason: "a preview",
  fields: [
    {
      name: "kind",
      label: "Kind",
      value: listedKind,
      options: [
        { value: "", label: "Events and deliveries" },
        { value: "event", label: "Events" },
        { value: "delivery", label: "Deliveries" },
        { value: "expired", label: "Expired messages" },
      ],
    },
    { name: "hours", label: "Only from the last hours", type: "number", min: 1, optional: true },
  ],
  advancedFields: ADVANCED_FIELDS,
  async run(confirmation, { kind, hours, provider, className, reason, canary, rate, ...included }) {
    const limits = { canary: canary ? Number(canary) : undefined, rate: Number(rate) };
    // From the start of a minute, so that a retry is the same request.
    const since = hours ? new Date(new Date().setSeconds(0, 0) - Number(hours) * HOUR_MS).toISOString() : undefined;
    const body = { kind, since, provider, class: className, reason, ...limits, include: Object.keys(included) };
    await request("POST", "/v1/redrives", { ...confirmation, body });
    return "";
  },
});
