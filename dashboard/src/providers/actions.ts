// What an operator can do about a provider.
import { request } from "../api/client";
import { buttonFor, confirmAction, menuItemFor, type Action } from "../ui/confirm.svelte";
import { formatNumber } from "../ui/format";
import type { MenuItem } from "../ui/types";
import type { ProviderStatus } from "./status";

const RELOAD: Action = {
  label: "Reload configuration",
  description: "All nodes read their configuration and credential files again, as on SIGHUP, and retry open circuits.",
  async run(confirmation) {
    await request("POST", "/admin/api/reload", confirmation);
    return "The nodes were asked to reload. The overview shows the result.";
  },
};

export const reloadConfiguration = (): void => confirmAction(RELOAD);

const override =
  (name: string, what: string): Action["run"] =>
  async (confirmation, { rate }) => {
    await request("POST", `/admin/api/providers/${name}`, {
      ...confirmation,
      body: { what, rate: rate && Number(rate) },
    });
    return `The change to ${name} reaches all nodes within seconds.`;
  };

export const retryNow = (name: string): Action => ({
  label: "Retry now",
  title: `Retry ${name}`,
  description: `Each worker sends one waiting message, or the next that arrives. If ${name} accepts it, the others follow. A delay that ${name} asked for is still honoured.`,
  run: override(name, "try_one"),
});

const RELOAD_CREDENTIALS: Action = {
  ...RELOAD,
  label: "Reload credentials",
  description: `If its key is in a file, correct that first. ${RELOAD.description}`,
};

const acknowledge = (name: string): Action => ({
  label: "Acknowledge",
  description: "Your reason is shown on the overview as a note for other operators.",
  run: (confirmation) =>
    request("POST", "/admin/api/notes", { ...confirmation, body: { why: `${name}: ${confirmation.why}` } }),
});

/** The ways to deal with a provider that is down. */
export const recoveryItems = (name: string): MenuItem[] => [
  buttonFor(retryNow(name), "operate"),
  buttonFor(RELOAD_CREDENTIALS, "operate"),
  menuItemFor(acknowledge(name), "operate"),
];

export function trafficActions(provider: ProviderStatus): Action[] {
  const { name, isPaused, waiting } = provider;
  const { rate, diverted } = provider.override;
  const actions: (Action | false)[] = [
    {
      label: "Limit rate",
      title: `Limit the rate of ${name}`,
      description: `${name} is called no faster until you remove the limit. Login codes go first.`,
      fields: [
        { name: "rate", label: "Calls per second, across all nodes", type: "number", min: 1, value: rate ?? 10 },
      ],
      run: override(name, "drain"),
    },
    !!rate && {
      label: "Remove limit",
      description: `${name} returns to its configured rate.`,
      run: override(name, "full_rate"),
    },
    !!diverted && {
      label: "Stop diverting",
      description: `${name} gets its share of new messages again.`,
      run: override(name, "take_back"),
    },
    !isPaused && {
      label: "Pause",
      title: `Pause ${name}`,
      description: `This holds up to ${formatNumber(waiting)} waiting messages of all tenants, and all new ones except login codes and security alerts.`,
      run: (confirmation) =>
        request("POST", "/v1/pauses", { ...confirmation, body: { what: "provider", name, why: confirmation.why } }),
    },
  ];
  return actions.filter((action) => action !== false);
}
