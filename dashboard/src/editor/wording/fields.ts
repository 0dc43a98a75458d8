// The fields of each channel, and the field that a finding belongs to.
import type { Finding } from "../../api/templates";
import { CHANNEL_FACTS, type ChannelGroup } from "../../ui/channels";
import { isOnLine, type Form } from "./form";
import { hasUnclosedTag } from "./tags";
import { isFreeText } from "./whatsapp";

export type FieldKind = "line" | "link" | "text" | "markdown";

export interface FieldSpec {
  part: string;
  /** The field's name in the part's form. */
  name: string;
  label: string;
  kind: FieldKind;
  placeholder?: string;
  hint?: string;
}

export interface WordingField extends FieldSpec {
  path: string;
  form: Form;
  /** Absent if only the source can express it. */
  value?: string;
  isInherited: boolean;
}

const buttonFields = (part: string): FieldSpec[] => [
  { part, name: "buttonLabel", label: "Button label", kind: "line", placeholder: "No button" },
  { part, name: "buttonLink", label: "Button link", kind: "link", placeholder: "https://" },
];

const PUSH_FIELDS: FieldSpec[] = [
  { part: "push.json", name: "title", label: "Title", kind: "line" },
  { part: "push.json", name: "body", label: "Body", kind: "text" },
  { part: "push.json", name: "link", label: "Link", kind: "link", placeholder: "Opens when the message is selected" },
  ...buttonFields("push.json"),
];

function emailFields(bodyParts: string[]): FieldSpec[] {
  const fields: FieldSpec[] = [{ part: "subject.txt", name: "body", label: "Subject", kind: "line" }];
  if (bodyParts.includes("body.md") || !bodyParts.length) {
    fields.push({ part: "body.md", name: "body", label: "Body", kind: "markdown" }, ...buttonFields("body.md"));
  }
  if (bodyParts.includes("text.txt")) {
    const alternative = { label: "Plain-text version", hint: "Shown only by email apps that cannot show HTML." };
    fields.push({
      part: "text.txt",
      name: "body",
      label: "Body",
      kind: "text",
      ...(bodyParts.length > 1 && alternative),
    });
  }
  return fields;
}

function whatsAppFields(part: string, source: string): FieldSpec[] {
  if (isFreeText(source)) return [{ part, name: "text", label: "Message", kind: "text" }];
  const hint = "One per line, in order. If the template names them, write name = value.";
  return [
    { part, name: "template", label: "Template name", kind: "line", hint: "As approved in WhatsApp Manager." },
    { part, name: "language", label: "Template language", kind: "line", placeholder: "en_US" },
    { part, name: "parameters", label: "Parameters", kind: "text", hint },
    { part, name: "content_sid", label: "Content SID", kind: "line", placeholder: "Only for Twilio: HX…" },
  ];
}

export function specsOf(channel: ChannelGroup, bodyParts: string[], sourceOf: (part: string) => string): FieldSpec[] {
  const [part = ""] = CHANNEL_FACTS[channel].parts;
  if (part === "subject.txt") return emailFields(bodyParts);
  if (part === "push.json") return PUSH_FIELDS;
  if (part === "whatsapp.json") return whatsAppFields(part, sourceOf(part));
  return [{ part, name: "body", label: "Message", kind: "text" }];
}

export function fieldOf(finding: Finding, fields: WordingField[]): WordingField | undefined {
  const inFile = fields.filter(({ path, value }) => path === finding.file && value !== undefined);
  // The compiler notices an unclosed tag only further on.
  const unclosed = finding.level === "error" && inFile.find(({ value = "" }) => hasUnclosedTag(value));
  if (unclosed) return unclosed;
  const { line, message } = finding;
  if (!line) {
    // An invalid JSON part names its member.
    const pointed = inFile.find(({ name }) => message.includes(`\`/${name}`));
    const named = inFile.filter(({ name }) => message.includes(name) && !message.includes("actions"));
    return inFile.length === 1 ? inFile[0] : (pointed ?? named[0]);
  }
  const onLine = inFile.filter(({ form, name }) => isOnLine(form, name, line));
  const quoted = /`([^`]+)`/.exec(message)?.[1];
  return (
    onLine.find(({ kind, value }) =>
      quoted ? value?.includes(quoted) : kind === "link" && message.includes("link"),
    ) ?? onLine[0]
  );
}

/** The variable that a finding misses in the sample, if a value for it can be added by name. */
export const missingVariable = ({ missing_variable = "" }: Finding): string | undefined =>
  /^(?!belfry\.(?!steps\.\w+\.data\.)|item\.)[\w.]+$/.exec(missing_variable)?.[0];

/** What an incomplete link or button still needs. */
export function adviceFor({ part, name, kind, value }: WordingField, fields: WordingField[]): string | undefined {
  const isFilled = (other: string) => fields.some((field) => field.name === other && field.value);
  if (value)
    return kind === "link" && !/^\s*(\{|\/|[\w+-]+:)/.test(value) ? "Start the link with https://." : undefined;
  if (name === "buttonLabel" && isFilled("buttonLink")) return "The button needs a label.";
  if (name !== "buttonLink" || !isFilled("buttonLabel")) return undefined;
  return part === "body.md" ? "The button needs a link." : "Without a link, your app has to handle this button.";
}
