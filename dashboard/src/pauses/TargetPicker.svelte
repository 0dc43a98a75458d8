<!-- Chooses what to pause. Names are suggested where they are known, and any other can be typed. -->
<script lang="ts">
  import { get, listUpTo } from "../api/client";
  import type { PauseKind } from "../api/pauses";
  import type { Schemas } from "../api/schema";
  import { router } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import Field from "../ui/Field.svelte";
  import Select from "../ui/Select.svelte";
  import { KIND_LABELS } from "./labels";

  let { what = $bindable(), name = $bindable() }: { what: PauseKind; name: string } = $props();

  interface Suggestion {
    value: string;
    label?: string;
  }

  const MAX_SUGGESTIONS = 500;
  const KINDS = Object.entries(KIND_LABELS).map(([value, label]) => ({ value: value as PauseKind, label }));
  const listId = $props.id();

  async function suggest(what: PauseKind): Promise<Suggestion[]> {
    const list = <T,>(path: string) => listUpTo<T>(path, MAX_SUGGESTIONS);
    if (what === "template" || what === "workflow") {
      return (await list<Schemas["TemplateSummary" | "WorkflowView"]>(`/v1/${what}s`)).map(({ name }) => ({
        value: name,
      }));
    }
    if (what === "key" && can("administer")) {
      const keys = await list<Schemas["ApiKey"]>("/v1/keys");
      return keys.filter(({ tenant }) => tenant === router.tenant).map(({ id, name }) => ({ value: id, label: name }));
    }
    if (what !== "class" && what !== "channel" && what !== "provider") return [];
    const choices = await get<Record<string, string[]>>("/admin/api/choices");
    return (choices[what === "class" ? "classes" : `${what}s`] ?? []).map((value) => ({ value }));
  }

  // A name can be typed without suggestions, so a failure to load them is not shown.
  const suggestions = $derived(suggest(what).catch(() => []));
</script>

<div class="target">
  <Field label="Applies to">
    {#snippet children(control)}<Select
        {...control}
        options={KINDS}
        bind:value={what}
        onchange={() => (name = "")}
      />{/snippet}
  </Field>
  {#if what !== "all"}
    <Field
      label={what === "key" ? "Key ID" : "Name"}
      placeholder={what === "key" ? "key_…" : ""}
      required
      list={listId}
      bind:value={name}
    />
    <datalist id={listId}>
      {#await suggestions then options}
        {#each options as { value, label } (value)}<option {value}>{label}</option>{/each}
      {/await}
    </datalist>
  {/if}
</div>

<style>
  .target {
    display: grid;
    grid-template-columns: 130px minmax(0, 1fr);
    gap: 12px;
  }
</style>
