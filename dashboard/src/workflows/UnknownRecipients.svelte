<!-- Warns about ids that are not stored. For a single one, it adds the form field `email`. -->
<script lang="ts">
  import { readRecipient } from "../api/recipients";
  import Callout from "../ui/Callout.svelte";
  import Field from "../ui/Field.svelte";

  let { ids }: { ids: string[] } = $props();

  const TYPING_PAUSE_MS = 300;
  const MAX_CHECKED = 10;

  let checked = $state.raw<{ ids: string[]; unknown: string[] }>();
  const unknown = $derived(checked?.ids === ids ? checked.unknown : []);

  /** The trigger itself reports invalid ids and outages. */
  const isUnknown = (id: string) =>
    readRecipient(id).then(
      ({ stored }) => !stored,
      () => false,
    );

  async function check(wanted: string[]) {
    const answers = await Promise.all(wanted.slice(0, MAX_CHECKED).map(isUnknown));
    if (wanted === ids) checked = { ids, unknown: ids.filter((_, index) => answers[index]) };
  }

  $effect(() => {
    const timer = setTimeout(check, TYPING_PAUSE_MS, ids);
    return () => clearTimeout(timer);
  });
</script>

{#if unknown.length && ids.length === 1}
  <Field
    label="Email of the new recipient"
    hint="Nobody has this id. Without an email, only the inbox reaches them."
    name="email"
    type="email"
  />
{:else if unknown.length}
  <Callout tone="warning">These ids are not stored, so they get only inbox messages: {unknown.join(", ")}.</Callout>
{/if}
