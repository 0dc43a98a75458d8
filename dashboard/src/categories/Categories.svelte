<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import Tags from "@lucide/svelte/icons/tags";
  import { deleteCategory, type Category } from "../api/categories";
  import { pagesOf } from "../api/client";
  import ActionButton from "../ui/ActionButton.svelte";
  import Button from "../ui/Button.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import { capitalize } from "../ui/format";
  import PagedTable from "../ui/PagedTable.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";
  import CategoryDialog from "./CategoryDialog.svelte";
  import SwitchBadge from "./SwitchBadge.svelte";
  import { defaultOf, groupsIn } from "./switches";

  let dialog = $state.raw<{ stored?: Category }>();
</script>

<PageHeader
  description="What people can turn on and off, such as mentions. Each class is also a category of its own name."
>
  {#snippet actions()}
    <Button permission="edit" variant="primary" icon={Plus} onclick={() => (dialog = {})}>New category</Button>
  {/snippet}
</PageHeader>
<PagedTable
  label="Categories"
  load={pagesOf<Category>("/v1/categories")}
  key={({ name }) => name}
  columns={["Category", "Class", "Languages", "Defaults", "Frequency", ACTIONS_COLUMN]}
>
  {#snippet row(category: Category)}
    {const { name, titles, defaults, frequencies } = $derived(category)}
    <td>{titles.en ?? Object.values(titles)[0] ?? name}<small class="mono">{name}</small></td>
    <td>
      {category.class}{#if category.track}<small>Tracks {category.track.join(" and ") || "nothing"}</small>{/if}
    </td>
    <td>{Object.keys(titles).join(", ") || "–"}</td>
    <td>
      <div class="row">
        {#each groupsIn(defaults) as group (group)}<SwitchBadge {group} setting={defaultOf(defaults, group)} />
        {:else}<span class="muted">As the class</span>{/each}
      </div>
    </td>
    <td>
      {capitalize(frequencies[0] ?? "instant")}
      {#if frequencies.length > 1}<small>Also {frequencies.slice(1).join(" or ")}</small>{/if}
    </td>
    <td>
      <div class="row">
        <Button permission="edit" size="sm" onclick={() => (dialog = { stored: category })}>Edit</Button>
        <ActionButton
          label="Delete"
          title="Delete the category {name}?"
          description="New requests that name it are rejected, as are triggers of workflows that use it. People's opt-outs are kept, and apply if you create it again."
          permission="edit"
          size="sm"
          danger
          run={(confirmation) => deleteCategory(name, confirmation)}
        />
      </div>
    </td>
  {/snippet}
  {#snippet empty()}
    <EmptyState icon={Tags} title="No categories yet">
      Create one, and name it in the <code>category</code> of a notification or a workflow.
    </EmptyState>
  {/snippet}
</PagedTable>
{#if dialog}<CategoryDialog stored={dialog.stored} onclose={() => (dialog = undefined)} />{/if}
