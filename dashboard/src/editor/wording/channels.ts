// The files that each channel needs, and what they contain in a new template.
import type { Files } from "../../api/templates";
import { CHANNEL_FACTS, groupOf, groupsWhere, type ChannelGroup } from "../../ui/channels";
import { baseName, BODY_PARTS, isAttachment, META, SAMPLE, withoutFiles } from "../templates/files";
import { listedChannels, withListed, withoutListed } from "./meta";

/** The channels that have wording. */
export const CHANNELS = groupsWhere(({ parts }) => parts.length);

export const GREETING = 'Hello {{ belfry.recipient.name|default("there") }}';
const MESSAGE = "Write your message here.";

export const WHATSAPP_TEXT = `{\n  "text": "${MESSAGE}"\n}\n`;

/** They need no data, so any request can send them. */
export const STARTERS: Files = {
  "subject.txt": `${GREETING}\n`,
  "body.md": `${GREETING},\n\n${MESSAGE}\n`,
  "push.json": `{\n  "title": "${GREETING}",\n  "body": "${MESSAGE}",\n  "sound": "default"\n}\n`,
  "sms.txt": `${MESSAGE}\n`,
  "text.txt": `${MESSAGE}\n`,
  "whatsapp.json": '{\n  "template": "hello_world",\n  "language": "en_US"\n}\n',
  "slack.json": `{
  "blocks": [
    { "type": "header", "text": { "type": "plain_text", "text": "${GREETING}" } },
    { "type": "section", "text": { "type": "mrkdwn", "text": "${MESSAGE}" } }
  ]
}\n`,
  [SAMPLE]: "{}\n",
};

const toChannels = (names: string[]) => CHANNELS.filter((channel) => names.map(groupOf).includes(channel));

export const channelsOf = (files: Files): ChannelGroup[] => toChannels(listedChannels(files[META] ?? ""));

export function withChannel(files: Files, channel: ChannelGroup): Files {
  const hasHtml = "html.html" in files || "html.mjml" in files;
  const needed = CHANNEL_FACTS[channel].parts.slice(0, 1);
  if (channel === "email" && !hasHtml) needed.push("body.md");
  // The chat message is also the email's plain text, so each starts as the other.
  const body = files["body.md"] ?? files["text.txt"];
  const added = needed.map((part) => [part, (BODY_PARTS.includes(part) && body) || STARTERS[part]]);
  return { ...Object.fromEntries(added), ...files, [META]: withListed(files[META] ?? "", channel) };
}

/** Also removes the files that no other channel reads, in every locale. */
export function withoutChannel(files: Files, channel: ChannelGroup): Files {
  const needed = channelsOf(files).flatMap((other) => (other === channel ? [] : CHANNEL_FACTS[other].parts));
  const unused = CHANNEL_FACTS[channel].parts.filter((part) => !needed.includes(part));
  return {
    ...withoutFiles(files, (path) => unused.includes(baseName(path)) && !isAttachment(path) && !path.startsWith("_")),
    [META]: withoutListed(files[META] ?? "", (name) => groupOf(name) === channel),
  };
}

/** A new template for `channels`, or else for email. After a batch, its sample has the shape of one. */
export function starterFiles(channels: string[], followsBatch: boolean): Files {
  const items = ["First item", "Second item"].map((title) => ({ data: { title } }));
  const empty: Files = {
    [META]: 'description = "A short message."\nchannels = []\nlocale = "en"\n',
    [SAMPLE]: `${JSON.stringify(followsBatch ? { count: items.length, items } : {}, null, 2)}\n`,
  };
  const known = toChannels(channels);
  return known.length ? known.reduce(withChannel, empty) : withChannel(empty, "email");
}
