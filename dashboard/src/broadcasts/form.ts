// The first step's form, and the request that it becomes.
import type { NewBroadcast } from "../api/broadcasts";
import { factsOf } from "../ui/channels";

export type PlainText = Record<"subject" | "text" | "html", string>;

export interface BroadcastForm {
  name: string;
  class: string;
  /** Takes the place of the class, unless it is empty. */
  category: string;
  /** Empty for the class's default. */
  channels: string[];
  /** Empty for the devices of all apps. */
  app: string;
  brand: string;
  template: string;
  /** JSON. */
  data: string;
  /** Takes the place of the template, for roles that cannot edit templates. */
  plain?: PlainText;
  canary: number | null;
  rowsPerMinute: number | null;
  /** A local date and time without an offset. */
  sendAt: string;
  timing: "now" | "later" | "local";
  /** The members of a duplicated broadcast's notification that the form has no field for. */
  extra?: Record<string, unknown>;
}

export const emptyForm = (): BroadcastForm => ({
  name: "",
  class: "marketing",
  category: "",
  channels: [],
  app: "",
  brand: "",
  template: "",
  data: "",
  canary: null,
  rowsPerMinute: null,
  sendAt: "",
  timing: "now",
});

/** Returns `undefined` for empty text, and `null` for anything but a JSON object. */
export function parseData(text: string): object | null | undefined {
  if (!text.trim()) return undefined;
  try {
    const data: unknown = JSON.parse(text);
    return typeof data === "object" && !Array.isArray(data) ? data : null;
  } catch {
    return null;
  }
}

export const channelFacts = (channels: string[]) =>
  (channels.length ? channels : ["email"]).flatMap((channel) => factsOf(channel) ?? []);

/** Without a choice, the class's channels may include push. */
export const takesApp = (channels: string[]): boolean =>
  !channels.length || channels.includes("push") || channels.includes("inbox");

/** Plain text is sent as it is, so a variable in it would reach people unfilled. */
export const hasVariable = (plain: PlainText): boolean => Object.values(plain).some((text) => /\{[{%]/.test(text));

/** The value of a `datetime-local` input. */
export function toLocalInput(at: string): string {
  const date = new Date(at);
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

export function messageOf({ plain, channels, template, data, extra }: BroadcastForm): Record<string, unknown> {
  if (extra?.content) return {};
  if (!plain) return { template, data: parseData(data) };
  const parts = channelFacts(channels).flatMap(({ content }) => Object.entries(content?.(plain) ?? {}));
  return { content: Object.fromEntries(parts) };
}

export function toRequest(form: BroadcastForm): NewBroadcast {
  const { name, channels, brand, canary, rowsPerMinute, timing, sendAt } = form;
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  return {
    name: name.trim(),
    notification: {
      ...(form.category ? { category: form.category } : { class: form.class }),
      channels: channels.length ? channels : undefined,
      // Someone without a device still gets the other channels.
      partial: channels.length > 1 || undefined,
      app: (takesApp(channels) && form.app.trim()) || undefined,
      brand: brand || undefined,
      ...messageOf(form),
      ...form.extra,
    },
    canary: canary ?? undefined,
    rate: rowsPerMinute ? { rows: rowsPerMinute, per: "1m" } : undefined,
    starts_at: timing === "later" ? new Date(sendAt).toISOString() : undefined,
    local_time: timing === "local" ? { at: `${sendAt}:00`, zone } : undefined,
  };
}
