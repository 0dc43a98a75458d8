// The name and icon of each channel.
import Bell from "@lucide/svelte/icons/bell";
import Globe from "@lucide/svelte/icons/globe";
import Inbox from "@lucide/svelte/icons/inbox";
import Mail from "@lucide/svelte/icons/mail";
import MessageSquare from "@lucide/svelte/icons/message-square";
import MessagesSquare from "@lucide/svelte/icons/messages-square";
import Smartphone from "@lucide/svelte/icons/smartphone";
import Webhook from "@lucide/svelte/icons/webhook";
import { capitalize, humanize } from "./format";
import type { Icon } from "./types";

const CHANNELS = new Map<string, [string, Icon]>([
  ["all", ["All channels", Bell]],
  ["email", ["Email", Mail]],
  ["sms", ["SMS", MessageSquare]],
  ["push", ["Push", Smartphone]],
  ["apns", ["APNs", Smartphone]],
  ["fcm", ["FCM", Smartphone]],
  ["expo", ["Expo", Smartphone]],
  ["web_push", ["Web push", Globe]],
  ["webpush", ["Web push", Globe]],
  ["chat", ["Chat", MessagesSquare]],
  ["webhook", ["Webhook", Webhook]],
  ["inbox", ["Inbox", Inbox]],
]);

export const channelLabel = (channel: string): string => CHANNELS.get(channel)?.[0] ?? capitalize(humanize(channel));

export const channelIcon = (channel: string): Icon => CHANNELS.get(channel)?.[1] ?? Bell;
