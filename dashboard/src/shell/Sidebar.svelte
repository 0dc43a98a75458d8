<script lang="ts">
  import BookOpen from "@lucide/svelte/icons/book-open";
  import ChevronsUpDown from "@lucide/svelte/icons/chevrons-up-down";
  import CirclePause from "@lucide/svelte/icons/circle-pause";
  import Ellipsis from "@lucide/svelte/icons/ellipsis";
  import KeyRound from "@lucide/svelte/icons/key-round";
  import Keyboard from "@lucide/svelte/icons/keyboard";
  import LogOut from "@lucide/svelte/icons/log-out";
  import Monitor from "@lucide/svelte/icons/monitor";
  import Moon from "@lucide/svelte/icons/moon";
  import Search from "@lucide/svelte/icons/search";
  import Sun from "@lucide/svelte/icons/sun";
  import Avatar from "../ui/Avatar.svelte";
  import { capitalize } from "../ui/format";
  import type { MenuEntry } from "../ui/types";
  import { changePassword, signOut } from "./account";
  import Environment from "./Environment.svelte";
  import Health from "./Health.svelte";
  import LazyMenu from "./LazyMenu.svelte";
  import { overlays } from "./overlays.svelte";
  import { link, router, switchOwner } from "./router.svelte";
  import { SECTIONS, tabsOf } from "./routes";
  import { can, roleLabel, session } from "./session.svelte";
  import { PALETTE_KEYS } from "./shortcuts";
  import { currentTheme, setTheme } from "./theme.svelte";

  const THEMES = [
    ["light", Sun],
    ["dark", Moon],
    ["system", Monitor],
  ] as const;

  const ownerItems = $derived(
    [...new Set([...session.owners, router.owner])].map((owner) => ({
      label: owner,
      checked: owner === router.owner,
      onselect: () => switchOwner(owner),
    })),
  );

  const accountItems: MenuEntry[] = $derived([
    ...THEMES.map(([theme, icon]) => ({
      label: `${capitalize(theme)} theme`,
      icon,
      checked: theme === currentTheme(),
      onselect: () => setTheme(theme),
    })),
    "separator",
    { label: "Keyboard shortcuts", icon: Keyboard, onselect: () => (overlays.shortcuts = true) },
    session.user?.has_password && { label: "Change password", icon: KeyRound, onselect: changePassword },
    "separator",
    { label: "Sign out", icon: LogOut, onselect: signOut },
  ]);

  const closeOnPhone = () => (overlays.navigation = false);
</script>

<div class="contents">
  <LazyMenu label="Tenant and environment" items={ownerItems} align="start">
    {#snippet trigger(props)}
      <button {...props} class="item owner">
        <span class="sr-only">Tenant and environment:</span>
        <span class="truncate">{router.tenant}</span>
        <Environment />
        <ChevronsUpDown size={14} />
      </button>
    {/snippet}
  </LazyMenu>
  <button class="item search" onclick={() => (overlays.palette = true)}>
    <Search size={16} /><span>Search</span><kbd>{PALETTE_KEYS}</kbd>
  </button>

  <nav aria-label="Sections">
    {#each SECTIONS as section (section.name)}
      {const [first] = $derived(tabsOf(section.name))}
      {#if first}
        <a
          class="item"
          href={link(first.name)}
          aria-current={section.name === router.route.section || undefined}
          onclick={closeOnPhone}
        >
          <section.icon size={16} />{section.name}
        </a>
      {/if}
    {/each}
  </nav>

  <div class="health"><Health /></div>
  {#if can("operate")}<a class="item" href={link("pauses")} onclick={closeOnPhone}>
      <CirclePause size={16} />Pause sending
    </a>{/if}
  <a class="item" href="/docs" target="_blank"><BookOpen size={16} />API reference</a>
  <div class="account">
    <LazyMenu label="Account" items={accountItems} align="start">
      {#snippet trigger(props)}
        <button {...props} class="item user">
          <span class="sr-only">Account:</span>
          <Avatar name={session.user?.name ?? ""} />
          <span class="name">
            <span class="truncate">{session.user?.name}</span><small>{roleLabel(session.user?.role ?? "")}</small>
          </span>
          <Ellipsis size={16} />
        </button>
      {/snippet}
    </LazyMenu>
  </div>
</div>

<style>
  .contents,
  nav {
    display: flex;
    flex-direction: column;
    gap: 2px;
  }
  .contents {
    min-height: 100%;
  }
  nav {
    flex: 1;
    margin: 12px 0;
  }
  .item {
    display: flex;
    align-items: center;
    gap: 10px;
    width: 100%;
    min-height: var(--control-height);
    padding: 0 10px;
    border-radius: var(--radius);
    color: var(--muted);
    font-size: var(--text-sm);
    font-weight: 500;
    text-align: start;
    text-decoration: none;
    &:hover,
    &[aria-expanded="true"] {
      background: var(--hover);
      color: var(--text);
    }
    &[aria-current] {
      background: var(--selected);
      color: var(--text);
    }
  }
  .owner {
    gap: 7px;
    margin-bottom: 6px;
    border: 1px solid var(--border);
    background: var(--surface);
    box-shadow: var(--shadow-sm);
    color: var(--text);
    > :global(svg) {
      margin-left: auto;
      color: var(--muted);
    }
  }
  .search span {
    flex: 1;
  }
  .account {
    margin-top: 8px;
    padding-top: 8px;
    border-top: 1px solid var(--border);
  }
  .user {
    padding: 5px 6px;
  }
  .name {
    display: grid;
    flex: 1;
    color: var(--text);
    line-height: 1.3;
  }
  @media (max-width: 860px) {
    .search,
    .health {
      display: none;
    }
    .item {
      min-height: 42px;
      font-size: var(--text-md);
    }
  }
</style>
