// A recipient's preferences, in general or in one workspace.
import { request, type RequestOptions } from "./client";
import type { Narrowed, Schemas } from "./schema";

/** On or off, by channel or for `all`. A channel without an entry inherits its setting. */
export type Switches = Record<string, boolean>;

export type Frequency = Schemas["Frequency"];

export const FREQUENCIES: Frequency[] = ["instant", "daily", "weekly"];

export type QuietHours = Schemas["QuietHours"];

/** The result of all settings and defaults for one class or category. */
export type Preference = Narrowed<Schemas["EffectivePreference"], { channels: Switches; receives: Switches }>;
export type Consent = Schemas["Consent"];
export type Preferences = Narrowed<Schemas["StoredPreferences"], { effective: Preference[]; workspaces: string[] }>;

/** `null` removes a setting. */
export type Changes = Schemas["Preferences"];

export const updatePreferences = ({ recipient, brand }: Preferences, changes: Changes, options: RequestOptions) =>
  request("POST", "/admin/api/recipient/preferences", { ...options, body: { recipient, brand, ...changes } });

export const resubscribe = (
  { recipient, brand }: Preferences,
  to: Pick<Consent, "category" | "channel">,
  options: RequestOptions,
) => request("POST", "/admin/api/recipient/resubscribe", { ...options, body: { recipient, brand, ...to } });
