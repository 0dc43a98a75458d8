// The framework-free core. Nothing in this folder imports React or needs a DOM.

export { type BelfryClient, type ClientOptions, createClient } from "./client.js";
export { BelfryError } from "./errors.js";
export type { InboxData, InboxFilter, InboxStore, Message, MessageAction, MessageList, MessageState } from "./inbox.js";
export { safeLink } from "./links.js";
export type { Channel, ClassPreference, PreferencesData, PreferencesStore } from "./preferences.js";
export type { RecipientToken } from "./session.js";
export type { LoadState, Snapshot } from "./store.js";
export type { Topic, TopicsData, TopicsStore } from "./topics.js";
