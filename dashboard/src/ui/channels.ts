// The table of what differs between channels. Screens read it instead of listing channels themselves.
import { capitalize, humanize } from "./format";

/** A channel as people see it: all push services count as one. */
export type ChannelGroup = "email" | "inbox" | "push" | "sms" | "whatsapp" | "chat" | "webhook";

interface ChannelFacts {
  label: string;
  /** The API's channels in the group, with their labels, if there are several. */
  services?: Record<string, string>;
  /** The template files that it reads. The first is required. */
  parts: string[];
  /** Builds a request's `content` from text that was typed in. */
  content?: (typed: { subject: string; text: string; html?: string }) => object;
  /** What it calls `subject`, if it has one. */
  subjectLabel?: string;
  /** What an author must know before sending on it. */
  hint?: string;
  usesPhone?: boolean;
  reportsRead?: boolean;
  sendsLoginCodes?: boolean;
}

const BANNER = {
  parts: ["push.json"],
  content: ({ subject, text }) => ({ push: { title: subject, body: text, sound: "default" } }),
  subjectLabel: "Title",
  reportsRead: true,
} satisfies Partial<ChannelFacts>;

/** In display order. */
export const CHANNEL_FACTS: Record<ChannelGroup, ChannelFacts> = {
  email: {
    label: "Email",
    parts: ["subject.txt", "body.md", "html.html", "html.mjml", "text.txt"],
    content: ({ subject, text, html }) => ({ subject, text, html: html || undefined }),
    subjectLabel: "Subject",
    sendsLoginCodes: true,
  },
  inbox: { ...BANNER, label: "Inbox" },
  sms: {
    label: "SMS",
    parts: ["sms.txt"],
    content: ({ text }) => ({ sms: text }),
    usesPhone: true,
    sendsLoginCodes: true,
  },
  whatsapp: {
    label: "WhatsApp",
    parts: ["whatsapp.json"],
    content: ({ text }) => ({ whatsapp: { text } }),
    hint: "WhatsApp needs an approved template, unless the person wrote to you in the last 24 hours.",
    usesPhone: true,
    reportsRead: true,
    sendsLoginCodes: true,
  },
  push: {
    ...BANNER,
    label: "Push",
    services: { apns: "APNs", fcm: "FCM", expo: "Expo", web_push: "Web push" },
    sendsLoginCodes: true,
  },
  chat: {
    label: "Chat",
    parts: ["text.txt", "slack.json"],
    content: ({ text }) => ({ text }),
    hint: "Chat goes to the recipient’s destinations in Slack, Teams, Discord or Telegram.",
  },
  webhook: { label: "Webhook", parts: [], hint: "Webhook goes to the recipient’s stored URLs and endpoints." },
};

export const CHANNEL_GROUPS = Object.keys(CHANNEL_FACTS) as ChannelGroup[];

export const groupsWhere = (test: (facts: ChannelFacts) => unknown): ChannelGroup[] =>
  CHANNEL_GROUPS.filter((group) => test(CHANNEL_FACTS[group]));

export const servicesOf = (group: ChannelGroup): string[] => Object.keys(CHANNEL_FACTS[group].services ?? {});

/** A name that is not a channel, such as `all`, is its own group. */
export const groupOf = (channel: string): string =>
  CHANNEL_GROUPS.find((group) => servicesOf(group).includes(channel)) ?? channel;

const FACTS_BY_GROUP = new Map(Object.entries(CHANNEL_FACTS));

export const factsOf = (channel: string): ChannelFacts | undefined => FACTS_BY_GROUP.get(groupOf(channel));

export function channelLabel(channel: string): string {
  if (channel === "all") return "All channels";
  const facts = factsOf(channel);
  return facts?.services?.[channel] ?? facts?.label ?? capitalize(humanize(channel));
}
