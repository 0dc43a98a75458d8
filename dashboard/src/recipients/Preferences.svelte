<!-- A person's general preferences, or those in the workspace that the link names. -->
<script lang="ts">
  import { listBrands } from "../api/brands";
  import type { Preferences } from "../api/preferences";
  import { readRecipient } from "../api/recipients";
  import { navigate, router, withQuery } from "../shell/router.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import ActorName from "../ui/ActorName.svelte";
  import Card from "../ui/Card.svelte";
  import ChannelIcon from "../ui/ChannelIcon.svelte";
  import FilterChip from "../ui/FilterChip.svelte";
  import Load from "../ui/Load.svelte";
  import { Resource } from "../ui/resource.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { removeQuietHours, setQuietHours } from "./preference-actions";
  import PreferenceTable from "./PreferenceTable.svelte";

  let { general, isBlocked }: { general: Preferences; isBlocked: boolean } = $props();

  /** With more brands than a menu can offer, the id is typed. */
  const MAX_MENU_OPTIONS = 100;

  const recipient = $derived(general.recipient);
  const brand = $derived(router.query.brand);
  const workspaces = new Resource(async () => {
    const brands = await listBrands(MAX_MENU_OPTIONS);
    if (brands.length >= MAX_MENU_OPTIONS) return undefined;
    return brands.filter(({ workspace }) => workspace).map(({ id, name }) => ({ value: id, label: `${name} (${id})` }));
  });
</script>

{#snippet author(id: string)}
  {#if id === "page"}the person, on the hosted page{:else if id === "recipient"}the person, in the app{:else}<ActorName
      {id}
    />{/if}
{/snippet}

{#snippet details(preferences: Preferences)}
  {const { quiet_hours, effective_quiet_hours: hours, consents, changed_at, changed_by } = $derived(preferences)}
  <PreferenceTable {preferences} {isBlocked} />
  {#if changed_at && changed_by}<small>
      Last changed <Time at={changed_at} /> by {@render author(changed_by)}.
    </small>{/if}
  <Card title="Quiet hours">
    {#snippet actions()}
      {#if quiet_hours}<ActionButton {...removeQuietHours(preferences)} permission="help" size="sm" />{/if}
      <ActionButton {...setQuietHours(preferences)} permission="help" size="sm" />
    {/snippet}
    {#if hours}
      <p>
        {hours.start} to {hours.end}, {hours.time_zone}
        {#if !quiet_hours}<small>From their general settings</small>{/if}
      </p>
    {:else}<p class="muted">None of their own</p>{/if}
  </Card>
  {#if consents.length}
    <Card plain title="Consent records" hint="Each one undid an unsubscribe.">
      <Table
        label="Consents"
        rows={consents.toReversed()}
        columns={["Category", "Channel", "Workspace", "By", { label: "Time", align: "end" }]}
      >
        {#snippet row({ category, channel, brand, by, at })}
          {const title = $derived(preferences.effective.find((entry) => entry.category === category)?.title)}
          <td>{category === "*" ? "All" : (title ?? category)}</td>
          <td><ChannelIcon {channel} labelled /></td>
          <td>{brand ?? "All"}</td>
          <td>{@render author(by)}</td>
          <td class="muted"><Time {at} exact /></td>
        {/snippet}
      </Table>
    </Card>
  {/if}
{/snippet}

{#if brand || workspaces.error || (workspaces.hasLoaded && workspaces.value?.length !== 0)}
  <div class="row">
    <FilterChip
      label="Workspace"
      value={brand}
      options={workspaces.value}
      onchange={(brand) => navigate(withQuery({ brand }))}
    />
    <small class="row">
      {#if !brand}These are the general settings.{/if}
      {#if general.workspaces.length}The person has settings in:{/if}
      {#each general.workspaces as id (id)}<a href={withQuery({ brand: id })}>{id}</a>{/each}
    </small>
  </div>
{/if}
{#if brand}
  {#key brand}<Load from={async () => (await readRecipient(recipient, brand)).preferences} children={details} />{/key}
{:else}{@render details(general)}{/if}
