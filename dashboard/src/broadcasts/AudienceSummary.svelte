<!-- The rule that selected stored recipients, and the first few people that it found. -->
<script lang="ts">
  import { listSamplePeople, type AudienceRule, type SamplePerson } from "../api/broadcasts";
  import Card from "../ui/Card.svelte";
  import { plural } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import { personLabel } from "../ui/sample-names";
  import Table from "../ui/Table.svelte";
  import Sentence from "../ui/Sentence.svelte";
  import { describeRule } from "./audience-rule";

  let { id, rule, rows }: { id: string; rule: AudienceRule; rows: number } = $props();

  const attributeNames = (people: SamplePerson[]) => people[0]?.attributes.map(({ name }) => name) ?? [];
</script>

<Card plain title="Audience">
  <p class="wraps">
    <b>{plural(rows, "recipient")}.</b>
    <Sentence text={describeRule(rule)} />
  </p>
  <Load from={() => listSamplePeople(id)}>
    {#snippet children(people)}
      {#if people.length}
        <Table label="Sample people" columns={["For example", "Address", ...attributeNames(people)]} rows={people}>
          {#snippet row({ recipient, name, email, phone, attributes })}
            <td class="wraps">
              {name ?? personLabel(recipient, JSON.stringify([email, phone, attributes]))}{#if name}<small>
                  {recipient}
                </small>{/if}
            </td>
            <td class="wraps">{email ?? phone ?? "–"}</td>
            {#each attributes as { value, hidden }, index (index)}
              <td class={["wraps", { muted: value === null }]}>{value ?? (hidden ? "Hidden" : "Not set")}</td>
            {/each}
          {/snippet}
        </Table>
      {/if}
    {/snippet}
  </Load>
</Card>
