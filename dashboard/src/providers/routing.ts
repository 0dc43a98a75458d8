// A provider's place in its channel, and the changes to it.
import { deleteEntry, entriesOf, entryNamed, listAt, putEntry, type Entry, type Settings } from "../api/settings";
import { changeEntry, confirmDeletion, REASON } from "../configuration/actions";
import { bodyWith } from "../configuration/body";
import { channelLabel } from "../ui/channels";
import { confirmAction } from "../ui/confirm.svelte";

export interface Placement {
  provider: Entry;
  channel: Entry;
  /** The channel's providers, in order of preference. */
  order: string[];
  /** In `order`, or -1. */
  index: number;
  /** Whether one of the channel's routes names the provider. */
  isRouted: boolean;
}

/** Nothing for an outbox that no channel lists, because it has no channel of its own. */
export function placementOf(settings: Settings, provider: Entry): Placement | undefined {
  const { name, values } = provider;
  const channelName =
    settings.forms.find(({ kind }) => kind === values.kind)?.channel ??
    provider.channel ??
    entriesOf(settings, "channels").find((entry) => listAt(entry, "providers").includes(name))?.name;
  if (!channelName) return undefined;
  const channel = entryNamed(settings, "channels", channelName);
  const order = listAt(channel, "providers");
  const routes = (channel.values.routes ?? []) as { providers?: string[] }[];
  const isRouted = routes.some(({ providers }) => providers?.includes(name));
  return { provider, channel, order, index: order.indexOf(name), isRouted };
}

export const isUnused = ({ index, isRouted }: Placement): boolean => index < 0 && !isRouted;

const othersOf = ({ provider, order }: Placement) => order.filter((name) => name !== provider.name);

/** Also adds a provider that the channel does not list. */
export function moveTo(placement: Placement, index: number): void {
  const { provider, channel } = placement;
  const providers = othersOf(placement).toSpliced(index, 0, provider.name);
  void changeEntry(channel, { providers }, `${channelLabel(channel.name)} uses ${providers.join(", then ")}.`);
}

function effectOfLeaving(placement: Placement | undefined): string {
  if (!placement || placement.index < 0) return "";
  const label = channelLabel(placement.channel.name);
  const others = othersOf(placement);
  return others.length
    ? `${label} then uses ${others.join(", then ")}.`
    : `${label} has no other provider, so its messages are then not sent.`;
}

export function takeOutOfChannel(placement: Placement): void {
  const { provider, channel } = placement;
  const providers = othersOf(placement);
  const body = bodyWith(channel, { providers, [`weights.${provider.name}`]: undefined });
  confirmAction({
    label: "Take out of channel",
    title: `Stop using ${provider.name}`,
    description: `It still sends the messages that wait for it. ${effectOfLeaving(placement)}`,
    danger: !providers.length,
    reason: REASON,
    run: (confirmation) =>
      providers.length || body.routes ? putEntry(channel, body, confirmation) : deleteEntry(channel, confirmation),
  });
}

export function deleteProvider(provider: Entry, placement: Placement | undefined): void {
  const keyLoss = provider.vapid_public_key
    ? " Without a copy of its key, no existing browser subscription can be reached again."
    : "";
  const description = `Its settings and secrets are deleted.${keyLoss} ${effectOfLeaving(placement)}`;
  confirmDeletion(provider, "Delete provider", `Delete ${provider.name}`, description);
}
