// The dialogs that create, roll and revoke API keys.
import { request } from "../api/client";
import { link, navigate, router } from "../shell/router.svelte";
import { session } from "../shell/session.svelte";
import { confirmAction } from "../ui/confirm.svelte";
import { createdKey, type ApiKey, type KeyLimits } from "./created-key.svelte";

interface Choice {
  label: string;
  can: string[];
  only?: KeyLimits;
}

const DAY_MS = 86_400_000;
const CHOICES = new Map<string, Choice>([
  ["send-only", { label: "Send only", can: ["send"], only: {} }],
  ["codes", { label: "Login codes", can: ["send"], only: { classes: ["code"] } }],
  ["status-only", { label: "Status only", can: ["read"], only: {} }],
  ["templates-only", { label: "Templates only", can: ["templates"], only: {} }],
  ["send", { label: "Send anything, and manage recipients", can: ["send"] }],
  ["read", { label: "Read anything", can: ["read"] }],
  ["send,read", { label: "Send and read", can: ["send", "read"] }],
  ["templates", { label: "Manage templates, workflows and brands", can: ["templates"] }],
  ["send,read,admin", { label: "Send, read and admin", can: ["send", "read", "admin"] }],
  ["promote", { label: "Promote between environments", can: ["read", "templates", "admin"] }],
]);

function names(text: string): string[] | undefined {
  const list = text.split(/[\s,]+/).filter(Boolean);
  return list.length ? list : undefined;
}

function showSecret({ key, tenant, environment, can, only }: ApiKey & { key: string }): string {
  createdKey.value = { secret: key, owner: `${tenant}/${environment}`, permissions: can, only };
  navigate(link("api-keys"));
  return "";
}

export function createApiKey(): void {
  // Fixed here, so that a retry is the same request.
  const openedAt = Date.now();
  confirmAction({
    label: "Create API key",
    description: "The key is shown only once.",
    isReasonOptional: true,
    fields: [
      { name: "name", label: "Name", placeholder: "Checkout service" },
      { name: "tenant", label: "Tenant", value: router.tenant },
      {
        name: "environment",
        label: "Environment",
        value: router.environment,
        options: [
          ...new Set(["live", "test", ...[...session.owners, router.owner].map((owner) => owner.split("/")[1] ?? "")]),
        ],
      },
      {
        name: "choice",
        label: "Permissions",
        hint: "The first four are restricted: they cannot change a profile or read content. Any other key that sends can get anyone’s login code.",
        options: Array.from(CHOICES, ([value, { label }]) => ({ value, label })),
      },
      {
        name: "days",
        label: "Expires",
        options: [
          { value: "", label: "Never" },
          ...["30", "90", "365"].map((value) => ({ value, label: `In ${value} days` })),
        ],
      },
    ],
    advancedFields: [
      {
        name: "classes",
        label: "Only these classes",
        optional: true,
        placeholder: "receipt, security",
        hint: "A restricted key uses a sensitive class only if it is listed here.",
      },
      {
        name: "templates",
        label: "Only these templates",
        optional: true,
        hint: "The key then cannot send inline content.",
      },
    ],
    async run(confirmation, { choice = "", days, classes = "", templates = "", ...values }) {
      if (choice === "promote" && values.environment !== "live") {
        throw new Error("Only a key of the environment live can promote. Set Environment to live.");
      }
      const { can, only } = CHOICES.get(choice) ?? {};
      const limits = { classes: names(`${only?.classes?.join() ?? ""} ${classes}`), templates: names(templates) };
      const body = {
        ...values,
        can,
        only: only || limits.classes || limits.templates ? limits : undefined,
        expires_at: days && new Date(openedAt + Number(days) * DAY_MS).toISOString(),
      };
      return showSecret(await request("POST", "/v1/keys", { ...confirmation, body }));
    },
  });
}

export function rollApiKey(id: string, name: string): void {
  confirmAction({
    label: "Roll key",
    title: `Roll ${name}`,
    description: "You get a new key with the same rights. A retry with it is still recognised as a duplicate.",
    isReasonOptional: true,
    fields: [
      {
        name: "overlap",
        label: "The old key stops working",
        value: "24h",
        options: [
          { value: "0s", label: "Now" },
          { value: "1h", label: "In 1 hour" },
          { value: "24h", label: "In 24 hours" },
          { value: "7d", label: "In 7 days" },
        ],
      },
    ],
    run: async (confirmation, body) =>
      showSecret(await request("POST", `/v1/keys/${id}/roll`, { ...confirmation, body })),
  });
}

export function revokeApiKey(id: string, name: string): void {
  confirmAction({
    label: "Revoke key",
    title: `Revoke ${name}`,
    danger: true,
    description: `Requests with ${id} are rejected within seconds. This cannot be undone.`,
    async run(confirmation) {
      await request("DELETE", `/v1/keys/${id}`, confirmation);
      return `${name} was revoked.`;
    },
  });
}
