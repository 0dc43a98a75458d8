// What the command palette offers besides searching.
import ArrowLeftRight from "@lucide/svelte/icons/arrow-left-right";
import BookOpen from "@lucide/svelte/icons/book-open";
import CirclePause from "@lucide/svelte/icons/circle-pause";
import KeyRound from "@lucide/svelte/icons/key-round";
import Keyboard from "@lucide/svelte/icons/keyboard";
import LogOut from "@lucide/svelte/icons/log-out";
import Monitor from "@lucide/svelte/icons/monitor";
import Moon from "@lucide/svelte/icons/moon";
import Plus from "@lucide/svelte/icons/plus";
import Sun from "@lucide/svelte/icons/sun";
import UserPlus from "@lucide/svelte/icons/user-plus";
import { startAdding } from "../configuration/adding";
import { createTemplate } from "../editor/templates/create";
import { reloadConfiguration } from "../providers/actions";
import { addUser, inviteUser } from "../settings/actions";
import { createApiKey } from "../settings/key-actions";
import type { Icon } from "../ui/types";
import { changePassword, signOut } from "./account";
import { overlays } from "./overlays.svelte";
import { link, navigate, router, switchOwner } from "./router.svelte";
import { SECTIONS, tabsOf } from "./routes";
import { can, session } from "./session.svelte";
import { setTheme } from "./theme.svelte";
import RefreshCw from "@lucide/svelte/icons/refresh-cw";

export interface Command {
  label: string;
  icon: Icon;
  /** Shown at the end of the line, and searched too. */
  detail?: string;
  keywords?: string;
  run: () => unknown;
}

export interface CommandGroup {
  heading: string;
  commands: Command[];
}

const MAX_COMMANDS_PER_GROUP = 40;

const SETTINGS_COMMANDS: Command[] = [
  { label: "Add provider", keywords: "new connect smtp", run: () => startAdding("providers", "providers") },
  { label: "Add environment", keywords: "new staging", run: () => startAdding("environments", "general") },
  { label: "Add sender domain", keywords: "new dkim", run: () => startAdding("senders", "senders") },
].map((command) => ({ ...command, icon: Plus }));

const pages = (): Command[] =>
  SECTIONS.flatMap(({ name: section, icon }) =>
    tabsOf(section).map(({ name, title, keywords }) => ({
      label: title,
      icon,
      detail: title === section ? undefined : section,
      keywords,
      run: () => navigate(link(name)),
    })),
  );

const actions = (): Command[] =>
  [
    can("operate") && { label: "Pause or stop sending", icon: CirclePause, run: () => navigate(link("pauses")) },
    can("operate") && {
      label: "Reload configuration",
      icon: RefreshCw,
      keywords: "credentials",
      run: reloadConfiguration,
    },
    can("broadcast") && {
      label: "New broadcast",
      icon: Plus,
      keywords: "create campaign",
      run: () => navigate(link("new-broadcast")),
    },
    can("edit") && { label: "New template", icon: Plus, keywords: "create", run: () => createTemplate() },
    ...(can("administer") ? SETTINGS_COMMANDS : []),
    can("administer") && { label: "Create API key", icon: KeyRound, keywords: "new", run: createApiKey },
    can("administer") && {
      label: "Invite user",
      icon: UserPlus,
      keywords: "new colleague team",
      run: () => inviteUser(),
    },
    can("administer") && { label: "Add user", icon: UserPlus, keywords: "new password", run: addUser },
    { label: "Open the API reference", icon: BookOpen, keywords: "docs", run: () => open("/docs") },
  ].filter((command) => command !== false);

const owners = (): Command[] =>
  session.owners
    .filter((owner) => owner !== router.owner)
    .map((owner) => ({
      label: `Switch to ${owner}`,
      icon: ArrowLeftRight,
      keywords: "tenant environment",
      run: () => switchOwner(owner),
    }));

const account = (): Command[] => [
  { label: "Light theme", icon: Sun, run: () => setTheme("light") },
  { label: "Dark theme", icon: Moon, run: () => setTheme("dark") },
  { label: "System theme", icon: Monitor, run: () => setTheme("system") },
  { label: "Keyboard shortcuts", icon: Keyboard, keywords: "help", run: () => (overlays.shortcuts = true) },
  ...(session.user?.has_password ? [{ label: "Change password", icon: KeyRound, run: changePassword }] : []),
  { label: "Sign out", icon: LogOut, keywords: "log", run: signOut },
];

/** Whether each typed word starts a word of `text`. */
function matches(words: string[], ...text: (string | undefined)[]): boolean {
  const searched = ` ${text.join(" ").toLowerCase()}`;
  return words.every((word) => searched.includes(` ${word}`) || searched.includes(`/${word}`));
}

/** The commands that match `text`. Within a group, those whose label matches are first. */
export function matchingCommands(text: string): CommandGroup[] {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  const rank = ({ label }: Command) => (matches(words, label) ? 0 : 1);
  return Object.entries({ "Go to": pages(), Actions: actions(), Tenants: owners(), Account: account() })
    .map(([heading, commands]) => ({
      heading,
      commands: commands
        .filter(({ label, detail, keywords }) => matches(words, label, detail, keywords))
        .sort((a, b) => rank(a) - rank(b))
        .slice(0, MAX_COMMANDS_PER_GROUP),
    }))
    .filter(({ commands }) => commands.length);
}
