// A recipient's preferences, in general or in one workspace.
import { request, type RequestOptions } from "./client";

/** On or off, by channel or for `all`. A channel without an entry inherits its setting. */
export type Switches = Record<string, boolean>;

export const FREQUENCIES = ["instant", "daily", "weekly"];

export interface QuietHours {
  start: string;
  end: string;
  time_zone?: string;
}

/** The result of all settings and defaults for one class or category. */
export interface Preference {
  category: string;
  class: string;
  title: string;
  required: boolean;
  /** Whether the tenant sends it. */
  in_use: boolean;
  channels: Switches;
  /** As `channels`, but false where the address is suppressed. */
  receives: Switches;
  frequency: string;
  frequencies: string[];
  suppressions: { channel: string; kind: string; since: string; brand?: string; can_lift: boolean }[];
}

export interface Consent {
  at: string;
  by: string;
  /** `*` stands for all categories. */
  category: string;
  channel: string;
  brand?: string;
}

export interface Preferences {
  recipient: string;
  brand?: string;
  effective: Preference[];
  /** The person's own settings, including those in `row_only`. */
  categories?: Record<string, Switches>;
  /** Settings that leave a class's categories alone: its switches, beside the settings that they replace. */
  row_only?: Record<string, { replaces?: Switches }>;
  frequency: Record<string, string>;
  quiet_hours?: QuietHours;
  effective_quiet_hours?: QuietHours;
  /** The workspaces in which the recipient has settings of their own. */
  workspaces: string[];
  consents: Consent[];
  changed_at?: string;
  changed_by?: string;
}

/** `null` removes a setting. */
export interface Changes {
  /** A class's setting covers its categories. */
  categories?: Record<string, Switches>;
  row_only?: Record<string, Switches>;
  frequency?: Record<string, string | null>;
  quiet_hours?: Partial<QuietHours> | null;
}

export const updatePreferences = ({ recipient, brand }: Preferences, changes: Changes, options: RequestOptions) =>
  request("POST", "/admin/api/recipient/preferences", { ...options, body: { recipient, brand, ...changes } });

export const resubscribe = (
  { recipient, brand }: Preferences,
  to: Pick<Consent, "category" | "channel">,
  options: RequestOptions,
) => request("POST", "/admin/api/recipient/resubscribe", { ...options, body: { recipient, brand, ...to } });
