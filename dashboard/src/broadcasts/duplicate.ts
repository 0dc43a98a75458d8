// Starts a new broadcast from another one. It has the same message and rule, and no time.
import { readSetup, type AudienceRule, type Broadcast, type NewBroadcast } from "../api/broadcasts";
import { toApiError } from "../api/errors";
import { link, navigate } from "../shell/router.svelte";
import { toast } from "../ui/toast.svelte";
import { draftFor, type Draft } from "./draft.svelte";
import { emptyForm, messageOf, type BroadcastForm, type PlainText } from "./form";

interface Content extends Partial<PlainText> {
  sms?: string;
  push?: { title?: string; body?: string };
}

type Notification = Partial<Pick<BroadcastForm, "class" | "category" | "channels" | "app" | "brand">> & {
  template?: unknown;
  data?: object;
  content?: Content;
};

/** The form holds these. A copy must not share the original's group, which a pause or a cancellation applies to. */
const NOT_COPIED = ["class", "category", "channels", "app", "brand", "template", "data", "group", "expires_at"];
const MINUTES_BY_UNIT: Record<string, number> = { s: 1 / 60, m: 1, h: 60, d: 1440 };

const canonical = (value: unknown): string =>
  JSON.stringify(value, (_, member: unknown) =>
    member?.constructor === Object ? Object.fromEntries(Object.entries(member).sort()) : member,
  );

/** Returns nothing if the form's text fields would not give the same content. */
function toPlainText(content: Content, form: BroadcastForm): PlainText | undefined {
  const subject = content.subject ?? content.push?.title ?? "";
  const plain = { subject, text: content.text ?? content.sms ?? content.push?.body ?? "", html: content.html ?? "" };
  return canonical(messageOf({ ...form, plain }).content) === canonical(content) ? plain : undefined;
}

function rowsPerMinute({ rate }: NewBroadcast): number | null {
  const [, count = "1", unit = "s"] = /^(\d+)([smhd])$/.exec(rate?.per ?? "") ?? [];
  return rate ? Math.max(1, Math.round(rate.rows / (Number(count) * (MINUTES_BY_UNIT[unit] ?? 1)))) : null;
}

function toForm(original: Broadcast, request: NewBroadcast): BroadcastForm {
  const {
    category = "",
    channels = [],
    app = "",
    brand = "",
    template,
    data,
    content,
  }: Notification = request.notification;
  const form: BroadcastForm = {
    ...emptyForm(),
    name: `${original.name} (copy)`,
    class: original.class,
    category,
    channels,
    app,
    brand,
    template: typeof template === "string" ? template : "",
    data: data ? JSON.stringify(data, null, 2) : "",
    canary: request.canary ?? null,
    rowsPerMinute: rowsPerMinute(request),
  };
  const plain = content && toPlainText(content, form);
  const isCopied = (name: string): boolean => !NOT_COPIED.includes(name) && !(plain && name === "content");
  return {
    ...form,
    plain,
    extra: Object.fromEntries(Object.entries(request.notification).filter(([name]) => isCopied(name))),
  };
}

/** The user chooses again if the audience was a file, or a combination that the form cannot express. */
function toAudience(rule: AudienceRule | null): Pick<Draft, "source" | "topic" | "condition"> {
  const { topic = "", if: condition = "", attributes = {} } = rule ?? {};
  if (!rule || Object.keys(attributes).length || (topic && condition))
    return { source: "file", topic: "", condition: "" };
  return { source: topic ? "topic" : condition ? "matching" : "everyone", topic, condition };
}

export async function duplicateBroadcast(original: Broadcast): Promise<void> {
  try {
    const { request, recipients } = await readSetup(original.id);
    if (!request) throw new Error("The message of this broadcast is no longer stored.");
    const draft = Object.assign(draftFor(), { form: toForm(original, request) }, toAudience(recipients));
    draft.save();
    navigate(link("new-broadcast"));
  } catch (error) {
    toast(toApiError(error).message, "danger");
  }
}
