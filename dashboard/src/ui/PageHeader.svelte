<!-- The top of every screen. By default it has the section's name and tabs; with `back`, it is a detail page's. -->
<script lang="ts">
  import ChevronLeft from "@lucide/svelte/icons/chevron-left";
  import type { Snippet } from "svelte";
  import { link, router } from "../shell/router.svelte";
  import { tabsOf, type Route } from "../shell/routes";
  import Tabs from "./Tabs.svelte";

  interface Props {
    title?: string;
    description?: string;
    /** A link to the list that this page belongs to. It replaces the tabs. */
    back?: { label: string; href: string };
    /** Shown beside the title. */
    badges?: Snippet;
    actions?: Snippet;
  }

  let { title, description, back, badges, actions }: Props = $props();

  const { section, group, name, parent } = $derived(router.route);
  const pagesByGroup = $derived(Map.groupBy(tabsOf(section), (page) => page.group));
  const tabTo = (label: string, page?: Route, isCurrent = false) => ({
    label,
    href: link(page?.name ?? ""),
    isCurrent,
  });
  const groups = $derived([...pagesByGroup].map(([label = "", [first]]) => tabTo(label, first, label === group)));
  const pages = $derived(pagesByGroup.get(group) ?? []);
  const tabs = $derived(pages.map((page) => tabTo(page.title, page, page.name === (parent ?? name))));
</script>

<div class="page-header">
  {#if back}<a class="back" href={back.href}><ChevronLeft size={14} />{back.label}</a>{/if}
  <div class="row spread">
    <div class="row">
      <h1>{title ?? section}</h1>
      {@render badges?.()}
    </div>
    {#if actions}<div class="row">{@render actions()}</div>{/if}
  </div>
  {#if groups.length > 1}<Tabs label="{section} groups" tabs={groups} />{/if}
  {#if !back && tabs.length > 1}<Tabs label="{section} pages" {tabs} look={groups.length > 1 ? "pills" : "tabs"} />{/if}
  {#if description}<p class="muted">{description}</p>{/if}
</div>

<style>
  .page-header {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 6px;
    > :global(nav + :is(p, nav)) {
      margin-top: 10px;
    }
  }
  h1 {
    margin-right: 4px;
    font-size: var(--text-xl);
    letter-spacing: -0.02em;
    line-height: var(--control-height);
    overflow-wrap: anywhere;
  }
  p {
    max-width: 820px;
    font-size: var(--text-sm);
  }
  .back {
    display: flex;
    align-items: center;
    justify-self: start;
    gap: 2px;
    margin-left: -3px;
    color: var(--muted);
    font-size: var(--text-sm);
  }
</style>
