<!-- The frame around every screen: a sidebar, which on a phone opens from a bar at the top. -->
<script lang="ts">
  import MenuIcon from "@lucide/svelte/icons/menu";
  import Search from "@lucide/svelte/icons/search";
  import X from "@lucide/svelte/icons/x";
  import { onMount } from "svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import Toaster from "../ui/Toaster.svelte";
  import { loadSession } from "./account";
  import Environment from "./Environment.svelte";
  import { recoverFocus } from "./focus";
  import Health from "./Health.svelte";
  import { live } from "./live.svelte";
  import Logo from "./Logo.svelte";
  import { overlays } from "./overlays.svelte";
  import { link, router } from "./router.svelte";
  import Screen from "./Screen.svelte";
  import { handleShortcut } from "./shortcuts";
  import Sidebar from "./Sidebar.svelte";

  let main: HTMLElement;

  onMount(() => live.connect());
  $effect(() => {
    void router.key;
    overlays.navigation = false;
  });
  // An admin may have changed what the role can do. A failure leaves the permissions as they were.
  const refreshSession = () => void loadSession().catch(() => {});
</script>

<svelte:window onkeydown={handleShortcut} onfocus={refreshSession} />

<div class={["layout", { navigating: overlays.navigation }]}>
  <header>
    <span class="skip"><Button variant="primary" onclick={() => main.focus()}>Skip to content</Button></span>
    <div class="top">
      <a class="brand" href={link("overview")}><Logo />Belfry</a>
      <div class="phone-controls">
        <Environment />
        <Health />
        <Button variant="ghost" icon={Search} aria-label="Search" onclick={() => (overlays.palette = true)} />
        <Button
          variant="ghost"
          icon={overlays.navigation ? X : MenuIcon}
          aria-label="Menu"
          aria-expanded={overlays.navigation}
          onclick={() => (overlays.navigation = !overlays.navigation)}
        />
      </div>
    </div>
    <div class="sidebar"><Sidebar /></div>
  </header>
  <main bind:this={main} tabindex="-1" data-screen={router.key} {@attach recoverFocus}>
    <div class="stack page">
      {#if live.isStale}
        <Callout tone="danger" alert>This server is not responding, so what you see may be out of date.</Callout>
      {/if}
      {#if live.isReady || router.route.opensWithoutSnapshot}{#key router.key}<Screen
            route={router.route}
          />{/key}{:else}<Skeleton />{/if}
    </div>
    <Toaster />
  </main>
</div>

<!-- Downloaded after the first paint. -->
{#await import("./Dialogs.svelte") then { default: Dialogs }}<Dialogs />{/await}

<style>
  .layout {
    display: grid;
    grid-template-columns: 232px minmax(0, 1fr);
    min-height: 100dvh;
    background: linear-gradient(90deg, var(--bg-subtle) 231px, var(--border) 0 232px, var(--bg) 0);
  }
  header {
    position: sticky;
    top: 0;
    display: flex;
    flex-direction: column;
    height: 100dvh;
    border-right: 1px solid var(--border);
    background: var(--bg-subtle);
  }
  .skip {
    position: absolute;
    top: 12px;
    left: 12px;
    &:not(:focus-within) {
      translate: 0 -80px;
    }
  }
  .top {
    display: flex;
    flex: none;
    align-items: center;
    justify-content: space-between;
    height: 56px;
    padding: 0 8px 0 18px;
  }
  .brand {
    display: flex;
    align-items: center;
    gap: 9px;
    color: inherit;
    font-size: 15px;
    font-weight: 600;
    letter-spacing: -0.01em;
    text-decoration: none;
  }
  .phone-controls {
    display: none;
    align-items: center;
  }
  .sidebar {
    flex: 1;
    padding: 2px 12px 12px;
    overflow-y: auto;
  }
  main {
    padding: 28px 36px 72px;
    outline: 0;
    background: var(--bg);
  }
  .page {
    max-width: 1200px;
    margin: 0 auto;
    /* The editors use the whole width. */
    &:has(:global(.workspace)) {
      max-width: 1900px;
    }
  }

  @media (max-width: 860px) {
    .layout {
      display: block;
      background: none;
    }
    header {
      z-index: 10;
      height: auto;
      border-right: 0;
      border-bottom: 1px solid var(--border);
    }
    .phone-controls {
      display: flex;
    }
    main {
      padding: 20px 16px 64px;
    }
    .layout:not(.navigating) .sidebar {
      display: none;
    }
    .navigating {
      header {
        height: 100dvh;
      }
      .page {
        display: none;
      }
      main {
        padding: 0;
      }
    }
  }
</style>
