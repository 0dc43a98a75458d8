// Prepares rendered messages for display.
import type { ChannelPreview, Email, Mailbox } from "../../api/templates";
import { CHANNEL_GROUPS, channelLabel, groupOf, groupsWhere } from "../../ui/channels";
import { baseName } from "../templates/files";

/** All push channels share one tab. */
export const tabOf = (channel: string): string => channelLabel(groupOf(channel));

export const tabsOf = (channels: string[]): string[] =>
  CHANNEL_GROUPS.filter((group) => channels.map(groupOf).includes(group)).map(tabOf);

/** Returns the first tab of `channels` that shows the result of editing a file, if there is one. */
export function tabForFile(path: string, channels: string[]): string | undefined {
  const readers = tabsOf(groupsWhere(({ parts }) => parts.includes(baseName(path))));
  return /\.(md|html|mjml)$/.test(path) ? tabOf("email") : tabsOf(channels).find((tab) => readers.includes(tab));
}

export const formatMailbox = ({ name, email }: Mailbox): string => (name ? `${name} <${email}>` : email);

/** Returns the HTML with its inline images as data URLs. */
export function withInlineImages({ html = "", attachments }: Email): string {
  return html.replace(/cid:([^\s"'<>)]+)/g, (reference, cid: string) => {
    const image = attachments.find((attachment) => attachment.cid === cid);
    return image ? `data:${image.content_type};base64,${image.base64}` : reference;
  });
}

/** Decides the email's colour scheme queries. Not all browsers take them from the frame's `color-scheme`. */
export const withColorScheme = (html: string, scheme: string): string =>
  html.replace(/\(\s*prefers-color-scheme\s*:\s*(light|dark)\s*\)/gi, (_, wanted: string) =>
    wanted.toLowerCase() === scheme ? "(min-width: 0)" : "(max-width: 0)",
  );

/** Finds the title and body in the first payload that has one. */
export function bannerOf(previews: ChannelPreview[]): { title?: string; body?: string } {
  for (const { message } of previews) {
    if (!message || !("payload" in message)) continue;
    const payload = JSON.parse(message.payload);
    const alert = payload.aps?.alert ?? (payload.message ?? payload).notification ?? payload;
    if (typeof alert === "string") return { body: alert };
    if (alert.title || alert.body) return alert;
  }
  return { body: "This message has no visible text." };
}

/** The labels of an inbox message's buttons. */
export function buttonsOf(payload: string): string[] {
  const { actions } = JSON.parse(payload);
  return Array.isArray(actions) ? actions.map((action) => String(action?.title ?? "")) : [];
}
