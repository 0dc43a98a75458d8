import type { Session } from "./session.js";
import { type ErrorListener, Store } from "./store.js";

/** The channels as recipients see them, in display order. All push services count as one. */
export const CHANNELS = ["inbox", "email", "push", "sms", "whatsapp", "chat", "webhook"] as const;
const PUSH_SERVICES = ["apns", "fcm", "web_push", "expo"];

export type Channel = (typeof CHANNELS)[number];
export type Frequency = "instant" | "daily" | "weekly";

/** A daily period during which notifications wait. The times are `HH:MM`. */
export interface QuietHours {
  start: string;
  end: string;
  /** Defaults to the stored recipient's. */
  time_zone?: string;
}

/** Why nothing is sent to the recipient's address on a channel. */
export interface Suppression {
  channel: string;
  kind: "unsubscribe" | "hard_bounce" | "complaint" | "stop" | "manual";
  since: string;
  /** Whether turning the channel on removes it. */
  can_lift: boolean;
}

/** A class or category of notifications, and whether the recipient receives it. */
export interface ClassPreference {
  name: string;
  title: string;
  /** Whether the class cannot be turned off. */
  required: boolean;
  /** Set if the tenant does not send it. `<Preferences>` then shows it only if `classes` names it. */
  unused?: true;
  /** The class of a category. */
  parent?: string;
  /** Set for a class that has categories, even if none of them is listed. */
  hasCategories?: true;
  /** False if the recipient has refused the whole class. Absent where `setClass` does not apply. */
  enabled?: boolean;
  /** Has an entry for each channel on which the class is sent. A suppressed channel is off. */
  channels: Partial<Record<Channel, boolean>>;
  /** Absent if there are none. */
  suppressions?: readonly Suppression[];
  /** `channels` for addresses that are not suppressed. Present only with `suppressions`. */
  otherAddresses?: Partial<Record<Channel, boolean>>;
  /** The current frequency and those on offer. Both are absent if there is no choice. */
  frequency?: Frequency;
  frequencies?: readonly Frequency[];
}

export interface PreferencesData {
  /** Sorted by name, with the required classes last. */
  classes: readonly ClassPreference[];
  /** The quiet hours that apply: `null` for none. */
  quietHours: QuietHours | null;
  /** Whether they are the recipient's general ones, which a workspace can replace but not turn off. */
  inheritsQuietHours: boolean;
}

export interface SetChannelOptions {
  /** For a class: changes only its messages that have no category. By default, a class covers its categories too. */
  rowOnly?: boolean;
}

interface PreferencesResponse {
  effective: {
    category: string;
    title: string;
    required: boolean;
    channels: Record<string, boolean>;
    channels_in_use: string[];
    in_use: boolean;
    class: string;
    class_enabled?: boolean;
    receives: Record<string, boolean>;
    suppressions: Suppression[];
    frequency: Frequency;
    frequencies: Frequency[];
  }[];
  quiet_hours?: QuietHours | null;
  effective_quiet_hours?: QuietHours | null;
}

/** A recipient's preferences, by class and channel. */
export class PreferencesStore extends Store<PreferencesData> {
  constructor(session: Session, onError: ErrorListener) {
    super(session, onError, { classes: [], quietHours: null, inheritsQuietHours: false });
  }

  /** Turns one class or category on or off on one channel. Turning it on also undoes the recipient's unsubscribe. */
  readonly setChannel = (name: string, channel: Channel, enabled: boolean, { rowOnly }: SetChannelOptions = {}): Promise<boolean> => {
    const current = this.getSnapshot().classes.find((item) => item.name === name);
    const suppression = current && suppressionOf(current, channel);
    if (enabled && suppression?.can_lift) {
      const lift = withClass(name, ({ channels, suppressions }) => ({
        channels: { ...channels, [channel]: true },
        suppressions: suppressions?.filter((other) => other.channel !== channel),
      }));
      return this.write(lift, () => this.load({ method: "POST", body: { category: name, channel } }, "/resubscribe"));
    }
    const field = suppression ? "otherAddresses" : "channels";
    const change = withClass(name, (item) =>
      item.required ? {} : { [field]: { ...item[field], [channel]: enabled } },
    );
    const categories = { [name]: { [channel]: enabled } };
    return this.#patch(change, rowOnly ? { row_only: categories } : { categories });
  };

  /** Turns a class off with all its categories and channels, including later ones, or restores what was there. */
  readonly setClass = (name: string, enabled: boolean): Promise<boolean> =>
    this.#patch(
      withClass(name, () => ({ enabled })),
      { class_enabled: { [name]: enabled } },
    );

  readonly setFrequency = (name: string, frequency: Frequency): Promise<boolean> =>
    this.#patch(
      withClass(name, () => ({ frequency })),
      { frequency: { [name]: frequency } },
    );

  /** Sets the recipient's own quiet hours, or removes them. */
  readonly setQuietHours = (quietHours: QuietHours | null): Promise<boolean> =>
    this.#patch((data) => ({ ...data, quietHours, inheritsQuietHours: false }), { quiet_hours: quietHours });

  #patch(change: (data: PreferencesData) => PreferencesData, body: object): Promise<boolean> {
    return this.write(change, () => this.load({ method: "PATCH", body }));
  }

  protected async load(request?: { method: string; body: unknown }, suffix = "") {
    const response = await this.session.json<PreferencesResponse>(`preferences/{id}${suffix}`, request);
    const { effective } = response;
    // The effective hours always name a zone, and saving that would stop them following the profile's.
    const quietHours = response.quiet_hours ?? response.effective_quiet_hours ?? null;
    const items = effective.map(toClassPreference);
    const parents = new Set(items.map(({ parent }) => parent));
    for (const item of items) if (parents.has(item.name)) item.hasCategories = true;
    const offered = items.filter(({ channels }) => Object.keys(channels).length > 0);
    const classes = items.filter(
      (item) =>
        offered.includes(item) || (item.enabled !== undefined && offered.some(({ parent }) => parent === item.name)),
    );
    classes.sort((left, right) => Number(left.required) - Number(right.required));
    const inheritsQuietHours = quietHours !== null && !response.quiet_hours;
    return (): PreferencesData => ({ classes, quietHours, inheritsQuietHours });
  }

  protected override async run(signal: AbortSignal): Promise<void> {
    // The recipient may have unsubscribed in their email program meanwhile.
    const reload = () => void this.refresh();
    globalThis.window?.addEventListener?.("focus", reload);
    signal.addEventListener("abort", () => globalThis.window?.removeEventListener?.("focus", reload));
    await super.run(signal);
  }
}

/** Returns what blocks a channel. A suppression that the recipient cannot lift comes first. */
export function suppressionOf(item: ClassPreference, channel: Channel): Suppression | undefined {
  if (item.channels[channel] !== false) return undefined;
  const matching = item.suppressions?.filter((suppression) => suppression.channel === channel);
  return matching?.find(({ can_lift }) => !can_lift) ?? matching?.[0];
}

function withClass(name: string, edit: (item: ClassPreference) => Partial<ClassPreference>) {
  return (data: PreferencesData): PreferencesData => ({
    ...data,
    classes: data.classes.map((item) => (item.name === name ? { ...item, ...edit(item) } : item)),
  });
}

function byChannel(inUse: string[], switches: Record<string, boolean>): ClassPreference["channels"] {
  const channels: ClassPreference["channels"] = {};
  for (const name of inUse) {
    const channel = PUSH_SERVICES.includes(name) ? "push" : CHANNELS.find((known) => known === name);
    // Push is on if any of its services is.
    if (channel) channels[channel] ||= switches[name] === true;
  }
  return channels;
}

function toClassPreference(effective: PreferencesResponse["effective"][number]): ClassPreference {
  const { category, title, required, receives, suppressions, frequency, frequencies } = effective;
  const channels = byChannel(effective.channels_in_use, receives);
  const otherAddresses = byChannel(effective.channels_in_use, effective.channels);
  return {
    name: category,
    title,
    required,
    channels,
    ...(!effective.in_use || Object.keys(channels).length === 0 ? { unused: true } : {}),
    ...(effective.class !== category ? { parent: effective.class } : {}),
    ...(effective.class_enabled === undefined ? {} : { enabled: effective.class_enabled }),
    ...(suppressions.length > 0 ? { suppressions, otherAddresses } : {}),
    ...(frequencies.length > 1 ? { frequency, frequencies } : {}),
  };
}
