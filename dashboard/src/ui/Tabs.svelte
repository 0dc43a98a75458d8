<!-- Tabs that are links. For a choice that is not in the URL, use `Segmented`. -->
<script lang="ts">
  interface Tab {
    label: string;
    href: string;
    isCurrent: boolean;
  }

  let { label, tabs, look = "tabs" }: { label: string; tabs: Tab[]; look?: "tabs" | "pills" } = $props();

  function revealCurrent(nav: HTMLElement) {
    const current = nav.querySelector<HTMLElement>("[aria-current]");
    if (current) nav.scrollLeft = current.offsetLeft - (nav.clientWidth - current.clientWidth) / 2;
  }
</script>

<nav class={look} aria-label={label} {@attach revealCurrent}>
  {#each tabs as tab (tab.href)}<a href={tab.href} aria-current={tab.isCurrent ? "page" : undefined}>
      {tab.label}
    </a>{/each}
</nav>
