// Recipients and suppressions. A recipient's id may be an address, so it is only ever sent in a request's body.
import { groupsWhere } from "../ui/channels";
import { get, request, unlessMissing, type Page, type RequestOptions } from "./client";
import { emptyIfInvalid } from "./notifications";
import type { Preferences } from "./preferences";
import type { Narrowed, Schemas } from "./schema";

export interface RecipientRow {
  id: string;
  /** Stands for the id in a link to their page. */
  link: string;
  /** In a topic's subscribers. */
  muted?: boolean;
  /** False if the recipient is known only from notifications. */
  stored: boolean;
  name: string | null;
  email: string | null;
  phone: string | null;
  locale: string | null;
  time_zone: string | null;
}

export type Device = Schemas["StoredDevice"];
export type Destination = Schemas["Destination"];

export interface Addresses {
  email?: string | null;
  phone?: string | null;
}

export type Profile = Schemas["StoredRecipient"];
export type Suppression = Schemas["Suppression"];
export type Block = Narrowed<Schemas["RecipientBlock"], { blocked: true; since: string; by: string }>;

export interface Recipient {
  link: string;
  stored: Profile | null;
  block: Block | { blocked: false };
  destinations: Destination[];
  preferences: Preferences;
  /** False for an address that is no recipient's id, whose preferences nothing would read. */
  preferences_apply: boolean;
  topics: {
    data: Schemas["RecipientTopic"][];
    has_more: boolean;
  };
  suppressions: Suppression[];
}

/** A recipient stands for their stored email address. */
export type EmailTarget = { recipient: string } | { address: string };

export interface EmailStop {
  /** Masked. */
  address: string;
  stopped: boolean;
  still_sent: { class: string; title: string }[];
}

export const previewStopEmail = (body: EmailTarget) =>
  request<EmailStop>("POST", "/admin/api/stop-email/preview", { body });

export const stopEmail = (body: EmailTarget, options: RequestOptions) =>
  request<EmailStop>("POST", "/admin/api/stop-email", { ...options, body });

/** With `reveal`, addresses are unmasked and the server writes an audit entry. */
export const listRecipients = (body: { query: string; cursor?: string; reveal: boolean }) =>
  request<Page<RecipientRow>>("POST", "/admin/api/recipients", { body });

/** Finds nobody once the person has been erased. */
export const resolveLink = async (link: string) =>
  (await unlessMissing(get<{ id: string }>(`/admin/api/recipient-links/${link}`)))?.id;

/** With `brand`, the preferences are those in that workspace. */
export const readRecipient = (recipient: string, brand?: string) =>
  request<Recipient>("POST", "/admin/api/recipient", { body: { recipient, brand } });

export const saveProfile = (body: { recipient: string; is_new: boolean; profile: object }, options: RequestOptions) =>
  request("POST", "/admin/api/recipient/profile", { ...options, body });

export const blockRecipient = (recipient: string, reason: string, options: RequestOptions) =>
  request("POST", "/admin/api/recipient/block", { ...options, body: { recipient, reason } });

export const unblockRecipient = (recipient: string, options: RequestOptions) =>
  request("POST", "/admin/api/recipient/unblock", { ...options, body: { recipient } });

/** Finds none if `text` is neither an email address nor a phone number. */
export async function findSuppressions(text: string): Promise<Suppression[]> {
  if (!/.@.+\.|^\+[\d\s().-]+$/.test(text)) return [];
  const channels = text.includes("@") ? ["email"] : groupsWhere(({ usesPhone }) => usesPhone);
  const check = (channel: string) =>
    emptyIfInvalid(request<Page<Suppression>>("POST", "/v1/suppressions/check", { body: { channel, address: text } }));
  const found = (await Promise.all(channels.map(check))).flatMap(({ data }) => data);
  return [...new Map(found.map((suppression) => [suppression.id, suppression])).values()];
}

/** A recipient's row with whole addresses, and those addresses by the ids of their suppressions. It is audited. */
export async function readUnmasked(id: string) {
  const row = (await listRecipients({ query: id, reveal: true })).data.find((row) => row.id === id);
  if (!row) return undefined;
  const suppressed = new Map<string, string>();
  for (const address of [row.email, row.phone].filter((address) => address !== null)) {
    for (const suppression of await findSuppressions(address)) suppressed.set(suppression.id, address);
  }
  return { ...row, suppressed };
}
