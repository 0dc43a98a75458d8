<script lang="ts">
  import Pencil from "@lucide/svelte/icons/pencil";
  import Plus from "@lucide/svelte/icons/plus";
  import { toApiError } from "../../api/errors";
  import type { Send } from "../../api/workflows";
  import { confirmPublish } from "../../editor/templates/actions";
  import { createTemplate } from "../../editor/templates/create";
  import { TemplateDraft } from "../../editor/templates/draft.svelte";
  import { formatHash } from "../../shell/location";
  import { router } from "../../shell/router.svelte";
  import Button from "../../ui/Button.svelte";
  import ChannelIcon from "../../ui/ChannelIcon.svelte";
  import { CHANNEL_GROUPS, factsOf, servicesOf } from "../../ui/channels";
  import Fieldset from "../../ui/Fieldset.svelte";
  import { toast } from "../../ui/toast.svelte";
  import { allSteps, followsBatch } from "../definition/tree";
  import type { Catalog } from "../editor/catalog.svelte";
  import type { WorkingCopy } from "../editor/working-copy.svelte";
  import ChoiceField from "../fields/ChoiceField.svelte";
  import DataValueField from "../fields/DataValueField.svelte";
  import TextField from "../fields/TextField.svelte";
  import ClassFields from "./ClassFields.svelte";

  interface Props {
    copy: WorkingCopy;
    catalog: Catalog;
    workflow: string;
    send: Send;
    dataFields: string[];
    /** Called once the step's template is published. */
    onpublished: () => unknown;
  }
  let { copy, catalog, workflow, send, dataFields, onpublished }: Props = $props();

  let showsAll = $state(false);
  const channels = $derived(send.channels ?? []);
  const templates = $derived(catalog.lists.value?.templates ?? []);
  const names = $derived(templates.map(({ name }) => name));
  const template = $derived(templates.find(({ name }) => name === send.template));
  const senders = $derived(
    allSteps(copy.definition).filter((step) => template && step.send?.template === template.name),
  );
  const draftVersion = $derived(template?.origin ? undefined : template?.latest);
  const field = $derived(copy.required("send.template"));

  function toggle(channel: string) {
    const next = channels.includes(channel) ? channels.filter((other) => other !== channel) : [...channels, channel];
    copy.set({ "send.channels": next.length ? next : undefined });
  }

  const classOf = (source: Pick<Send, "class" | "category">) =>
    source.class ?? catalog.lists.value?.categories.find(({ name }) => name === source.category)?.class;
  const editorQuery = $derived({
    workflow,
    step: copy.selectedName,
    class: classOf(send) ?? classOf(copy.definition),
    channels: channels.join(),
    batch: followsBatch(copy.definition, copy.selected?.path ?? []) ? "1" : undefined,
  });
  const editorLink = $derived(formatHash(router.owner, ["editor", send.template], editorQuery));

  const publish = (version: string) =>
    TemplateDraft.open(router.owner, send.template, {})
      .then((draft) => confirmPublish(draft, version, "Publish template", onpublished))
      .catch((error) => toast(toApiError(error).message, "danger"));

  const create = () =>
    createTemplate({
      name: `${workflow}_${copy.selectedName}`.replaceAll(".", "_"),
      description: "This step will send it. The workflow’s draft is kept while you write.",
      query: editorQuery,
      onnamed(name) {
        if (names.includes(name)) throw new Error(`A template named ${name} already exists.`);
        field.onchange(name);
      },
    });
</script>

<Fieldset
  legend="Channels"
  hint={channels.length
    ? channels.flatMap((channel) => factsOf(channel)?.hint ?? []).join(" ")
    : "The first of the class’s channels for which the recipient has an address."}
  error={copy.errorAt("send.channels")}
>
  <div class="toggles">
    {#each new Set([...CHANNEL_GROUPS, ...(showsAll ? servicesOf("push") : []), ...channels]) as channel (channel)}
      <button type="button" aria-pressed={channels.includes(channel)} onclick={() => toggle(channel)}>
        <ChannelIcon {channel} labelled />
      </button>
    {/each}
    <button type="button" aria-label="More channels" aria-expanded={showsAll} onclick={() => (showsAll = !showsAll)}>
      …
    </button>
  </div>
</Fieldset>
<div class="stack" style:--gap="8px">
  <ChoiceField
    label="Template"
    empty="Choose…"
    hint={senders.length > 1
      ? `${senders.length} steps send it. Make a new template to give this one its own wording.`
      : template?.description}
    options={names}
    {...field}
  />
  <div class="row">
    {#if draftVersion}<Button size="sm" onclick={() => publish(draftVersion)}>Publish template</Button>{/if}
    {#if send.template}<Button size="sm" icon={Pencil} href={editorLink}>Edit template</Button>{/if}
    <Button size="sm" icon={Plus} onclick={create}>New template</Button>
  </div>
</div>
<ClassFields {copy} {catalog} prefix="send." />
<DataValueField
  label="Expires at"
  hint="A time in the data. The message is not sent after it, even if quiet hours have held it."
  suggestions={dataFields}
  {...copy.optional("send.expires_at")}
/>
<TextField
  label="App"
  placeholder="com.example.courier"
  hint="A push goes only to the devices of this app."
  {...copy.optional("send.app")}
/>
<TextField
  label="Collapse key"
  placeholder={"build-{{ data.build }}"}
  hint="A later Slack or push message with the same key replaces this one."
  {...copy.optional("send.collapse")}
/>
{#if send.collapse || send.version}
  <TextField
    label="Collapse version"
    placeholder={"{{ data.revision }}"}
    hint="A whole number. A lower one never replaces a higher one."
    {...copy.optional("send.version")}
  />
{/if}
