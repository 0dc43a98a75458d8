"use client";

export { Inbox, type InboxProps } from "./components/inbox.js";
export type { MessageControls } from "./components/message-item.js";
export { Preferences, type PreferencesProps } from "./components/preferences.js";
export type { BelfryError, Channel, ClassPreference, InboxFilter, Message, MessageAction } from "./core/index.js";
export type { RecipientToken, Topic } from "./core/index.js";
export { useInbox, usePreferences, useTopics, useUnreadCount } from "./hooks.js";
export { BelfryProvider, type BelfryProviderProps, type Theme } from "./provider.js";
export { defaultTexts, type Texts } from "./texts.js";
