// Gathers what is known about one person's one-time codes. The codes themselves are never read.
import { get, request, type Page } from "../../api/client";
import { searchNotifications, type Notification } from "../../api/notifications";
import { findSuppressions, readRecipient } from "../../api/recipients";
import type { Schemas } from "../../api/schema";

/** Whose codes, and for what. */
export type CodeHolder = Schemas["CodeHolder"];

export type CodeStatus = Schemas["CodeStatus"];

/** The person's latest SMS, and how other SMS through the same provider to similar numbers have fared. */
export interface SmsReport {
  address: string;
  provider: string;
  /** The unmasked start of the number. */
  prefix: string;
  otherCount: number;
  failingCount: number;
  countryRule: string;
  providerResponse?: string;
}

const FAILING_STATES = ["failed", "bounced", "expired", "parked", "deferred", "unknown"];
const COMPARED_PERIOD_MS = 3_600_000;

const smsOf = ({ deliveries }: Notification) => deliveries.filter(({ channel }) => channel === "sms");

async function reportOnSms(rows: Notification[]): Promise<SmsReport | undefined> {
  const latest = rows.find((row) => smsOf(row).length);
  if (!latest) return undefined;
  const accepted_from = new Date(Date.now() - COMPARED_PERIOD_MS).toISOString();
  const [whole, recent] = await Promise.all([
    get<Notification>(`/v1/notifications/${latest.id}`),
    get<Page<Notification>>("/v1/notifications", { channel: "sms", limit: 100, accepted_from }),
  ]);
  const [sms] = smsOf(whole);
  if (!sms) return undefined;
  const [prefix = ""] = sms.address.split("…");
  const others = recent.data
    .filter(({ recipient }) => recipient !== latest.recipient)
    .flatMap(smsOf)
    .filter(({ provider, address, attempts }) => provider === sms.provider && address.startsWith(prefix) && attempts);
  const responses = (sms.timeline ?? []).filter(({ what }) => what === "attempt" || what === "receipt");
  const refusal = responses.find(({ why, text }) => why === "not_allowed" && text?.includes("countries"));
  return {
    address: sms.address,
    provider: sms.provider,
    prefix,
    otherCount: others.length,
    failingCount: others.filter(({ state }) => FAILING_STATES.includes(state)).length,
    countryRule: refusal ? `Blocked: ${refusal.text}` : responses.length ? "Allowed" : "Not checked yet",
    providerResponse: refusal ? undefined : responses.at(-1)?.text,
  };
}

/** `who` is a recipient id or an address. Without `purpose`, that of the latest code applies. */
export async function lookUpCodes(who: string, purpose: string) {
  const pages = await Promise.all(
    [{ recipient: who }, { address: who }].map((filter) => searchNotifications({ ...filter, class: "code" })),
  );
  const rows = pages.find(({ data }) => data.length)?.data ?? [];
  const [latest] = rows;
  const holder: CodeHolder = {
    recipient: latest?.recipient ?? who,
    purpose: purpose || String(latest?.metadata?.purpose ?? "login"),
  };
  const [status, person, sms, suppressions] = await Promise.all([
    latest && request<CodeStatus>("POST", "/v1/codes/status", { body: holder }),
    latest && readRecipient(holder.recipient),
    reportOnSms(rows),
    findSuppressions(who),
  ]);
  const block = person?.block.blocked ? person.block : undefined;
  return { rows, latest, holder, status, block, sms, suppressions };
}
