<!-- Tabs that are links. For a choice that is not in the URL, use `Segmented`. -->
<script lang="ts">
  interface Tab {
    label: string;
    href: string;
    isCurrent: boolean;
  }

  let { label, tabs }: { label: string; tabs: Tab[] } = $props();

  function revealCurrent(nav: HTMLElement) {
    const current = nav.querySelector<HTMLElement>("[aria-current]");
    if (current) nav.scrollLeft = current.offsetLeft - (nav.clientWidth - current.clientWidth) / 2;
  }
</script>

<nav aria-label={label} {@attach revealCurrent}>
  {#each tabs as tab (tab.href)}<a href={tab.href} aria-current={tab.isCurrent ? "page" : undefined}>
      {tab.label}
    </a>{/each}
</nav>

<style>
  nav {
    position: relative;
    display: flex;
    gap: 22px;
    overflow-x: auto;
    box-shadow: inset 0 -1px var(--border);
    scrollbar-width: none;
  }
  a {
    flex: none;
    padding: 8px 1px 9px;
    border-bottom: 2px solid transparent;
    outline-offset: -2px;
    color: var(--muted);
    font-size: var(--text-sm);
    font-weight: 500;
    text-decoration: none;
    &:hover,
    &[aria-current] {
      color: var(--text);
    }
    &[aria-current] {
      border-color: var(--text);
    }
  }
</style>
