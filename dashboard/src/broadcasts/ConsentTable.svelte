<!-- Each value of a file's consent columns, and whether its rows are sent. With `onanswer`, the user can decide that. -->
<script lang="ts">
  import type { ConsentEffect, ConsentValue } from "../api/broadcasts";
  import Badge from "../ui/Badge.svelte";
  import Card from "../ui/Card.svelte";
  import { formatNumber } from "../ui/format";
  import Select from "../ui/Select.svelte";
  import Table from "../ui/Table.svelte";

  interface Props {
    values: ConsentValue[];
    /** The answers that the server has not applied yet, by key. */
    pending?: Record<string, ConsentEffect>;
    onanswer?: (key: string, effect: ConsentEffect) => void;
    /** The words for another use of the file than sending. */
    wording?: Record<ConsentEffect | "description", string>;
  }

  let { values, pending = {}, onanswer, wording }: Props = $props();

  const MEANINGS: Record<ConsentValue["meaning"], string> = {
    subscribed: "Subscribed",
    neutral: "No opt-out",
    unsubscribed: "Unsubscribed",
    bounced: "Bounced",
    complained: "Reported spam",
    unknown: "Not understood",
  };
  const UNANSWERED = { value: "", label: "Choose…" } as const;

  const words = $derived(
    wording ?? { send: "Send", skip: "Skip", description: "A row is sent only if none of its values is set to Skip." },
  );
  const effects = $derived((["send", "skip"] as const).map((value) => ({ value, label: words[value] })));
  const isRequiredClass = $derived(
    values.some(
      ({ meaning, effect }) => effect === "send" && ["unsubscribed", "bounced", "complained"].includes(meaning),
    ),
  );
</script>

<Card
  plain
  title="Consent in the file"
  description={isRequiredClass ? "This class is required, so these columns skip nobody." : words.description}
>
  <Table
    label="Consent values"
    columns={[
      "Column",
      "Value",
      { label: "Rows", align: "end" },
      "Read as",
      { label: "Effect", width: wording ? "210px" : "150px" },
    ]}
    rows={values}
  >
    {#snippet row({ column, value, key, rows, meaning, effect, undecided })}
      {const choice = $derived(pending[key] ?? (undecided ? "" : effect))}
      <td class="wraps">{column}</td>
      <td class="wraps">{value}</td>
      <td>{formatNumber(rows)}</td>
      <td>
        {#if undecided}<Badge tone="warning">{MEANINGS.unknown}</Badge>{:else}{MEANINGS[meaning]}{/if}
      </td>
      <td>
        {#if onanswer && !isRequiredClass}
          <Select
            aria-label="Rows whose {column} is {value}"
            aria-invalid={!choice}
            options={choice ? effects : [UNANSWERED, ...effects]}
            bind:value={() => choice, (answer) => answer && onanswer(key, answer)}
          />
        {:else}{words[effect]}{/if}
      </td>
    {/snippet}
  </Table>
</Card>
