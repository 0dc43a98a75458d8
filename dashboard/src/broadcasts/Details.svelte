<!-- To whom a broadcast goes, when, and with which template. -->
<script lang="ts">
  import { readSetup, type Broadcast } from "../api/broadcasts";
  import { findNames } from "../api/notifications";
  import { link } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import Card from "../ui/Card.svelte";
  import { channelLabel } from "../ui/channels";
  import ErrorState from "../ui/ErrorState.svelte";
  import { plural, toMillis } from "../ui/format";
  import { Resource } from "../ui/resource.svelte";
  import Sentence from "../ui/Sentence.svelte";
  import Time from "../ui/Time.svelte";
  import { describeRule } from "./audience-rule";
  import { totalRows } from "./labels";
  import SendTime from "./SendTime.svelte";

  let { broadcast }: { broadcast: Broadcast } = $props();

  /** For this long, an audience without a rule is known to be a file. */
  const RULE_RETENTION_MS = 30 * 86_400_000;

  const { id, by, created_at, ended_at } = $derived(broadcast);
  const setup = new Resource(async () => (can("broadcast") ? readSetup(id) : undefined));
  const authors = new Resource(() => findNames([by]));
  const { template, channels, category }: { template?: string; channels?: string[]; category?: string } = $derived(
    setup.value?.request?.notification ?? {},
  );
  const rows = $derived(totalRows(broadcast));
</script>

<Card title="Details">
  {#if setup.error}<ErrorState message={setup.error.message} onretry={setup.reload} />{/if}
  <dl class="facts">
    <dt>Audience</dt>
    <dd>
      {rows ? plural(rows, "recipient") : "Nobody was processed"}
      {#if setup.value?.recipients}<small><Sentence text={describeRule(setup.value.recipients)} /></small>
      {:else if setup.value && rows && Date.now() - toMillis(created_at) < RULE_RETENTION_MS}<small>
          From a file.
        </small>{/if}
    </dd>
    <SendTime {broadcast} />
    {#if template}
      <dt>Template</dt>
      <dd><a href={link("editor", template)}>{template}</a></dd>
    {/if}
    {#if channels}
      <dt>Channels</dt>
      <dd>{channels.map(channelLabel).join(", ")}</dd>
    {/if}
    {#if category}
      <dt>Category</dt>
      <dd>{category}</dd>
    {/if}
    <dt>Created</dt>
    <dd><Time at={created_at} exact /> by {authors.value?.get(by) ?? by}</dd>
    {#if ended_at}
      <dt>Ended</dt>
      <dd><Time at={ended_at} exact /></dd>
    {/if}
  </dl>
</Card>
