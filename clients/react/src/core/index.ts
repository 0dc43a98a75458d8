// The framework-free core. Nothing in this folder imports React or needs a DOM.

export { type BelfryClient, type ClientOptions, createClient } from "./client.js";
export { BelfryError } from "./errors.js";
export type { InboxStore } from "./inbox.js";
export type { Actor, InboxData, InboxFilter, Message, MessageAction, MessageList, MessageState } from "./inbox-data.js";
export { type CategoryCounts, countUnread, type ListFilter, type ListKey, listKey } from "./inbox-data.js";
export { safeLink } from "./links.js";
export type { Channel, ClassPreference, PreferencesData, PreferencesStore } from "./preferences.js";
export type { Frequency, QuietHours, SetChannelOptions, Suppression } from "./preferences.js";
export type { PushData, PushOptions, PushStore } from "./push.js";
export type { RecipientToken } from "./session.js";
export type { SlackChannel, SlackConnection, SlackData, SlackStore } from "./slack.js";
export type { LoadState, Snapshot } from "./store.js";
export type { Topic, TopicsData, TopicsStore } from "./topics.js";
