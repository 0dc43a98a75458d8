<!-- What a new broadcast says, and on which channels. The wording is written in the template editor. -->
<script lang="ts">
  import Pencil from "@lucide/svelte/icons/pencil";
  import Plus from "@lucide/svelte/icons/plus";
  import type { TemplateSummary } from "../api/templates";
  import { createTemplate } from "../editor/templates/create";
  import { formatHash } from "../shell/location";
  import { router } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import Button from "../ui/Button.svelte";
  import { channelLabel, factsOf, groupOf, groupsWhere } from "../ui/channels";
  import Checkbox from "../ui/Checkbox.svelte";
  import Field from "../ui/Field.svelte";
  import Fieldset from "../ui/Fieldset.svelte";
  import Select from "../ui/Select.svelte";
  import type { Draft } from "./draft.svelte";
  import PlainTextFields from "./PlainTextFields.svelte";

  type Props = { draft: Draft; templates: TemplateSummary[]; className: string };
  let { draft = $bindable(), templates, className }: Props = $props();

  const CHANNELS = groupsWhere(({ parts }) => parts.length);

  const { channels, template: chosen, name: title } = $derived(draft.form);
  const names = $derived(templates.map(({ name }) => name).filter((name) => name !== "login_code"));
  const template = $derived(templates.find(({ name }) => name === chosen));
  const options = $derived([{ value: "", label: "Choose a template" }, ...new Set([...names, chosen].filter(Boolean))]);
  const unwritten = $derived(
    channels.filter((channel) => !draft.form.plain && template && !template.channels.map(groupOf).includes(channel)),
  );
  const editorQuery = $derived({ broadcast: draft.id ?? "new", class: className, channels: channels.join() });

  function setChannel(channel: string, isChosen: boolean) {
    draft.form.channels = CHANNELS.filter((other) => (other === channel ? isChosen : channels.includes(other)));
  }

  /** Never an existing name, because the editor would open that template, which others may send. */
  function suggestName(): string {
    const words = title.toLowerCase().match(/[a-z][a-z0-9]*/g) ?? ["broadcast"];
    const base = words.join("_").slice(0, 60);
    let name = base;
    for (let number = 2; templates.some((other) => other.name === name); number++) name = `${base}_${number}`;
    return name;
  }

  function useNewTemplate(name: string) {
    draft.form.template = name;
    // The editor replaces this screen before its effect can save the draft, and a reload there would lose the choice.
    draft.save();
  }

  const write = () => createTemplate({ name: suggestName(), query: editorQuery, onnamed: useNewTemplate });
</script>

<Fieldset
  legend="Channels"
  hint={channels.length
    ? [
        "Each person gets it on those where they can be reached.",
        ...channels.flatMap((channel) => factsOf(channel)?.hint ?? []),
      ].join(" ")
    : "If you choose none, each person gets it on the first channel for which they have an address, usually email."}
  error={unwritten.length ? `The template has no wording for: ${unwritten.map(channelLabel).join(", ")}.` : undefined}
>
  <div class="row channels">
    {#each CHANNELS as channel (channel)}
      <Checkbox
        label={channelLabel(channel)}
        bind:checked={() => channels.includes(channel), (isChosen) => setChannel(channel, isChosen)}
      />
    {/each}
  </div>
</Fieldset>
{#if (!can("edit") || draft.form.plain) && !draft.form.extra?.content}
  <Checkbox
    label="Write the same text for everyone, without a template"
    bind:checked={
      () => !!draft.form.plain,
      (isPlain) => (draft.form.plain = isPlain ? { subject: "", text: "", html: "" } : undefined)
    }
  />
{/if}
{#if draft.form.extra?.content}
  <div class="row">
    <span class="muted">It has the content of the original, which cannot be edited here.</span>
    <Button size="sm" onclick={() => delete draft.form.extra?.content}>Use a template instead</Button>
  </div>
{:else if draft.form.plain}<PlainTextFields bind:plain={draft.form.plain} {channels} />{:else}
  <div class="stack" style:--gap="8px">
    <Field
      label="Template"
      hint={template?.description}
      error={chosen && !template?.origin ? "It is not published yet. Edit the message, and publish it." : undefined}
    >
      {#snippet children(control)}<Select {...control} required {options} bind:value={draft.form.template} />{/snippet}
    </Field>
    {#if can("edit")}
      <div class="row">
        {#if chosen}
          <Button size="sm" icon={Pencil} href={formatHash(router.owner, ["editor", chosen], editorQuery)}>
            Edit message
          </Button>
        {/if}
        <Button size="sm" icon={Plus} onclick={write}>Write a new message</Button>
      </div>
    {/if}
  </div>
{/if}

<style>
  .channels {
    flex-wrap: wrap;
    gap: 8px 20px;
  }
</style>
