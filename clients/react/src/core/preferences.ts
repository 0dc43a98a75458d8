import type { Session } from "./session.js";
import { type ErrorListener, Store } from "./store.js";

/** The channels as recipients see them, in display order. All push services count as one. */
export const CHANNELS = ["inbox", "email", "push", "sms", "chat", "webhook"] as const;
const PUSH_SERVICES = ["apns", "fcm", "web_push", "expo"];

export type Channel = (typeof CHANNELS)[number];

/** A class of notifications, and whether the recipient receives it. */
export interface ClassPreference {
  name: string;
  title: string;
  /** Whether the class cannot be turned off. */
  required: boolean;
  /** Has an entry for each channel on which the class is sent. */
  channels: Partial<Record<Channel, boolean>>;
}

export interface PreferencesData {
  /** Sorted by name, with the required classes last. */
  classes: readonly ClassPreference[];
}

interface PreferencesResponse {
  effective: {
    category: string;
    title: string;
    required: boolean;
    channels: Record<string, boolean>;
    channels_in_use: string[];
  }[];
}

/** A recipient's preferences, by class and channel. */
export class PreferencesStore extends Store<PreferencesData> {
  constructor(session: Session, onError: ErrorListener) {
    super(session, onError, { classes: [] });
  }

  /** Turns one class on or off on one channel, and leaves all other settings as they are on the server. */
  readonly setChannel = (className: string, channel: Channel, enabled: boolean): Promise<boolean> => {
    const apply = (item: ClassPreference) =>
      item.name === className && !item.required
        ? { ...item, channels: { ...item.channels, [channel]: enabled } }
        : item;
    const body = { categories: { [className]: { [channel]: enabled } } };
    return this.write(
      ({ classes }) => ({ classes: classes.map(apply) }),
      () => this.load({ method: "PATCH", body }),
    );
  };

  protected async load(request?: { method: string; body: unknown }) {
    const { effective } = await this.session.json<PreferencesResponse>("preferences/{id}", request);
    const classes = effective.map(toClassPreference).filter(({ channels }) => Object.keys(channels).length > 0);
    classes.sort((left, right) => Number(left.required) - Number(right.required));
    return () => ({ classes });
  }
}

function toClassPreference(effective: PreferencesResponse["effective"][number]): ClassPreference {
  const channels: ClassPreference["channels"] = {};
  for (const name of effective.channels_in_use) {
    const channel = PUSH_SERVICES.includes(name) ? "push" : CHANNELS.find((known) => known === name);
    // Push is on if any of its services is.
    if (channel) channels[channel] ||= effective.channels[name] === true;
  }
  return { name: effective.category, title: effective.title, required: effective.required, channels };
}
