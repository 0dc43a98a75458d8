// Every screen, and where it is in the navigation. Each is downloaded when it is first opened.
import Activity from "@lucide/svelte/icons/activity";
import LayoutDashboard from "@lucide/svelte/icons/layout-dashboard";
import LayoutTemplate from "@lucide/svelte/icons/layout-template";
import Megaphone from "@lucide/svelte/icons/megaphone";
import Plug from "@lucide/svelte/icons/plug";
import Settings from "@lucide/svelte/icons/settings";
import Users from "@lucide/svelte/icons/users";
import Workflow from "@lucide/svelte/icons/workflow";
import type { Component } from "svelte";
import { can, type Permission } from "./session.svelte";

export const SECTIONS = [
  { name: "Overview", icon: LayoutDashboard, key: "o" },
  { name: "Activity", icon: Activity, key: "a" },
  { name: "Recipients", icon: Users, key: "r" },
  { name: "Workflows", icon: Workflow, key: "w" },
  { name: "Templates", icon: LayoutTemplate, key: "t" },
  { name: "Broadcasts", icon: Megaphone, key: "b" },
  { name: "Providers", icon: Plug, key: "p" },
  { name: "Settings", icon: Settings, key: "s" },
] as const;

export type SectionName = (typeof SECTIONS)[number]["name"];

export interface Route {
  /** The first segment of the path. */
  name: string;
  /** The tab's label and the browser's title. */
  title: string;
  section: SectionName;
  /** In a section with many pages, the groups are the tabs, and their pages are below them. */
  group?: string;
  load: () => Promise<{ default: Component }>;
  /** The tab that this screen belongs to. A route without a parent is a tab itself. */
  parent?: string;
  /** Without it, the screen is left out of the navigation and shows a notice. */
  permission?: Permission;
  /** Other words that find the screen in the command palette. */
  keywords?: string;
  /** The screen is shown before the first live snapshot arrives, and checks `live.isReady` itself. */
  opensWithoutSnapshot?: boolean;
}

const section = (section: SectionName, routes: Omit<Route, "section">[]): Route[] =>
  routes.map((route) => ({ ...route, section }));

const settings = (group: string, permission: Permission, routes: Omit<Route, "section">[]): Route[] =>
  section("Settings", routes).map((route) => ({ ...route, group, permission }));

export const ROUTES: Route[] = [
  ...section("Overview", [
    {
      name: "overview",
      title: "Overview",
      keywords: "home health charts",
      opensWithoutSnapshot: true,
      load: () => import("../overview/Overview.svelte"),
    },
  ]),
  ...section("Activity", [
    {
      name: "activity",
      title: "Notifications",
      keywords: "logs messages",
      load: () => import("../activity/Activity.svelte"),
    },
    { name: "find", title: "Search", parent: "activity", load: () => import("../activity/Find.svelte") },
    {
      name: "notification",
      title: "Notification",
      parent: "activity",
      load: () => import("../activity/NotificationPage.svelte"),
    },
    {
      name: "dead-letters",
      title: "Dead letters",
      keywords: "redrive failed",
      load: () => import("../activity/dead-letters/DeadLetters.svelte"),
    },
    {
      name: "codes",
      title: "One-time codes",
      keywords: "otp login",
      permission: "help",
      load: () => import("../activity/codes/Codes.svelte"),
    },
    {
      name: "repeats",
      title: "Duplicates",
      keywords: "repeats idempotency",
      load: () => import("../activity/Duplicates.svelte"),
    },
    {
      name: "pauses",
      title: "Pauses",
      keywords: "stop cancel resume",
      load: () => import("../pauses/Pauses.svelte"),
    },
    {
      name: "outbox",
      title: "Outbox",
      keywords: "test sandbox",
      load: () => import("../activity/outbox/Outbox.svelte"),
    },
  ]),
  ...section("Recipients", [
    {
      name: "recipients",
      title: "Recipients",
      keywords: "people contacts add import export erase",
      permission: "help",
      load: () => import("../recipients/Recipients.svelte"),
    },
    {
      name: "recipient",
      title: "Recipient",
      parent: "recipients",
      permission: "help",
      load: () => import("../recipients/RecipientPage.svelte"),
    },
    {
      name: "import-recipients",
      title: "Import recipients",
      parent: "recipients",
      permission: "operate",
      load: () => import("../recipients/import/ImportScreen.svelte"),
    },
    {
      name: "topics",
      title: "Topics",
      keywords: "lists subscribers audiences",
      load: () => import("../recipients/TopicList.svelte"),
    },
    {
      name: "suppressions",
      title: "Suppressions",
      keywords: "bounces blocked unsubscribed",
      permission: "help",
      load: () => import("../recipients/Suppressions.svelte"),
    },
  ]),
  ...section("Workflows", [
    { name: "workflows", title: "Workflows", load: () => import("../workflows/WorkflowScreens.svelte") },
    {
      name: "engagement",
      title: "Engagement",
      keywords: "funnel analytics clicks opens",
      load: () => import("../engagement/EngagementScreen.svelte"),
    },
    {
      name: "edit-workflow",
      title: "Edit workflow",
      parent: "workflows",
      permission: "edit",
      load: () => import("../workflows/editor/EditorScreen.svelte"),
    },
    {
      name: "topic-notifications",
      title: "Topic notifications",
      load: () => import("../workflows/WorkflowScreens.svelte"),
    },
    { name: "failed-runs", title: "Failed runs", load: () => import("../workflows/WorkflowScreens.svelte") },
    {
      name: "trigger",
      title: "Trigger",
      parent: "workflows",
      load: () => import("../workflows/WorkflowScreens.svelte"),
    },
    { name: "run", title: "Run", parent: "workflows", load: () => import("../workflows/WorkflowScreens.svelte") },
  ]),
  ...section("Templates", [
    { name: "editor", title: "Templates", keywords: "editor", load: () => import("../editor/EditorScreens.svelte") },
    { name: "templates", title: "Usage", keywords: "samples lint", load: () => import("../editor/usage/Usage.svelte") },
    {
      name: "brands",
      title: "Brands",
      keywords: "logo sender workspaces",
      load: () => import("../editor/EditorScreens.svelte"),
    },
    {
      name: "categories",
      title: "Categories",
      keywords: "preferences frequency",
      load: () => import("../categories/Categories.svelte"),
    },
  ]),
  ...section("Broadcasts", [
    {
      name: "broadcasts",
      title: "Broadcasts",
      keywords: "campaigns newsletters",
      load: () => import("../broadcasts/BroadcastList.svelte"),
    },
    {
      name: "schedules",
      title: "Schedules",
      keywords: "cron recurring",
      load: () => import("../broadcasts/Schedules.svelte"),
    },
    { name: "digests", title: "Digests", keywords: "batches", load: () => import("../broadcasts/Digests.svelte") },
    {
      name: "broadcast",
      title: "Broadcast",
      parent: "broadcasts",
      load: () => import("../broadcasts/BroadcastScreen.svelte"),
    },
    {
      name: "new-broadcast",
      title: "New broadcast",
      parent: "broadcasts",
      permission: "broadcast",
      load: () => import("../broadcasts/NewBroadcast.svelte"),
    },
  ]),
  ...section("Providers", [
    {
      name: "providers",
      title: "Providers",
      keywords: "lanes circuits backlog smtp integrations",
      load: () => import("../providers/Providers.svelte"),
    },
    {
      name: "queues",
      title: "Event queues",
      keywords: "sources sinks brokers routes unrouted",
      load: () => import("../providers/Queues.svelte"),
    },
    { name: "endpoints", title: "Webhook endpoints", load: () => import("../providers/Endpoints.svelte") },
  ]),
  ...settings("Setup", "administer", [
    {
      name: "general",
      title: "General",
      keywords: "public url cors origins environments staging",
      load: () => import("../configuration/General.svelte"),
    },
    {
      name: "senders",
      title: "Sender domains",
      keywords: "dkim dmarc dns",
      load: () => import("../configuration/Senders.svelte"),
    },
    {
      name: "classes",
      title: "Classes",
      keywords: "tracking opens clicks frequency caps",
      load: () => import("../configuration/Classes.svelte"),
    },
    {
      name: "alerts",
      title: "Alerts",
      keywords: "on call outage monitoring",
      load: () => import("../configuration/Alerts.svelte"),
    },
  ]),
  ...settings("Access", "administer", [
    { name: "api-keys", title: "API keys", keywords: "tokens", load: () => import("../settings/ApiKeys.svelte") },
    { name: "users", title: "Users", keywords: "team roles access", load: () => import("../settings/Users.svelte") },
    { name: "audit", title: "Audit log", load: () => import("../settings/Audit.svelte") },
  ]),
  ...settings("System", "look", [
    {
      name: "nodes",
      title: "Nodes and store",
      keywords: "cluster redis sqlite",
      load: () => import("../settings/Nodes.svelte"),
    },
    {
      name: "reconcile",
      title: "Reconciliation",
      keywords: "reconcile",
      load: () => import("../settings/Reconcile.svelte"),
    },
    { name: "guarantees", title: "Guarantees", load: () => import("../settings/Guarantees.svelte") },
  ]),
];

/** An unknown name leads to the overview. */
export const findRoute = (name?: string): Route => ROUTES.find((route) => route.name === name) ?? (ROUTES[0] as Route);

export const canOpen = (route: Route): boolean => can(route.permission ?? "look");

/** The tabs that the user can open. The section's own link leads to the first. */
export const tabsOf = (section: SectionName): Route[] =>
  ROUTES.filter((route) => route.section === section && !route.parent && canOpen(route));
