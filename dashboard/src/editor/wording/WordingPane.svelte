<!-- One locale of a template as plain fields, with a tab for each channel. -->
<script lang="ts">
  import Languages from "@lucide/svelte/icons/languages";
  import Plus from "@lucide/svelte/icons/plus";
  import { untrack } from "svelte";
  import type { Finding, Place } from "../../api/templates";
  import { can } from "../../shell/session.svelte";
  import Button from "../../ui/Button.svelte";
  import Callout from "../../ui/Callout.svelte";
  import { channelIcon } from "../../ui/channel-icons";
  import { channelLabel, type ChannelGroup } from "../../ui/channels";
  import Disclosure from "../../ui/Disclosure.svelte";
  import Field from "../../ui/Field.svelte";
  import Menu from "../../ui/Menu.svelte";
  import { tabOf } from "../preview/messages";
  import type { TemplateDraft } from "../templates/draft.svelte";
  import { META, SAMPLE } from "../templates/files";
  import FindingList from "../templates/FindingList.svelte";
  import { localeLabel } from "../templates/labels";
  import { addLanguage, removeChannel, removeLanguage } from "./actions";
  import { CHANNELS, channelsOf, withChannel } from "./channels";
  import EmailNotice from "./EmailNotice.svelte";
  import { adviceFor, fieldOf } from "./fields";
  import SlackNotice from "./SlackNotice.svelte";
  import { Translation } from "./translation";
  import WhatsAppNotice from "./WhatsAppNotice.svelte";
  import { Wording } from "./wording";
  import WordingInput from "./WordingInput.svelte";

  interface Props {
    draft: TemplateDraft;
    findings: Finding[];
    locales: string[];
    locale: string;
    /** The channel's tab in the preview. */
    tab: string;
    hidden: boolean;
    /** Opens a place in the source view. */
    onsource: (place: Place) => void;
  }
  let { draft, findings, locales, locale = $bindable(), tab = $bindable(), hidden, onsource }: Props = $props();

  const SHARED_WORDING: { between: ChannelGroup[]; text: string }[] = [
    { between: ["inbox", "push"], text: "Inbox and Push share this wording." },
    { between: ["email", "chat"], text: "The chat message is also the email's plain-text version." },
  ];

  const translation = $derived(new Translation(draft.files, locale, locales));
  const wording = new Wording(
    untrack(() => draft),
    () => translation,
  );

  const channels = $derived(channelsOf(draft.files));
  const channel = $derived(channels.find((channel) => tabOf(channel) === tab) ?? channels[0]);
  const fields = $derived(channel ? wording.fieldsOf(channel) : []);
  const sourceOnly = $derived(fields.filter(({ value }) => value === undefined));
  const findingsByField = $derived(Map.groupBy(findings, (finding) => fieldOf(finding, fields)));
  const otherFindings = $derived(
    findings.filter((finding) => finding.level !== "info" && !channels.some((channel) => isIn(channel, finding))),
  );
  const sample = $derived(Object.entries(wording.valuesOf(SAMPLE)));
  const { description } = $derived(wording.valuesOf(META));

  $effect(() => {
    if (channel && !hidden && tab !== tabOf("webhook")) tab = tabOf(channel);
  });

  const isIn = (channel: ChannelGroup, finding: Finding) => !!fieldOf(finding, wording.fieldsOf(channel));
  const openFile = (file: string) => onsource({ file, line: 1 });

  function addChannel(added: ChannelGroup) {
    draft.files = withChannel(draft.files, added);
    tab = tabOf(added);
  }
</script>

{#snippet sourceNotice(text: string, path: string)}
  <Callout tone="neutral">
    {text}
    {#snippet actions()}<Button size="sm" onclick={() => openFile(path)}>Open the source</Button>{/snippet}
  </Callout>
{/snippet}

<section class="pane" aria-label="Wording" {hidden}>
  <div class="top">
    <div class="files tabs" role="group" aria-label="Channels">
      {#each channels as name (name)}
        {const hasError = $derived(findings.some((finding) => finding.level === "error" && isIn(name, finding)))}
        <button aria-pressed={name === channel} class={{ error: hasError }} onclick={() => (tab = tabOf(name))}>
          {channelLabel(name)}{#if hasError}<span role="img" aria-label="has errors">●</span>{/if}
        </button>
      {/each}
    </div>
    {#if can("edit")}
      <Menu
        label="Add a channel"
        items={CHANNELS.filter((name) => !channels.includes(name)).map((name) => ({
          label: channelLabel(name),
          icon: channelIcon(name),
          onselect: () => addChannel(name),
        }))}
      >
        {#snippet trigger(props)}<Button {...props} variant="ghost" size="sm" icon={Plus} aria-label="Add a channel">
            Channel
          </Button>{/snippet}
      </Menu>
      <Button
        variant="ghost"
        size="sm"
        icon={Languages}
        aria-label="Add a language"
        onclick={() => addLanguage(wording, locales, (added) => (locale = added))}
      >
        Language
      </Button>
      <Menu
        label="Remove a channel or language"
        items={[
          channel &&
            channels.length > 1 && {
              label: `Remove ${channelLabel(channel)}`,
              danger: true,
              onselect: () => removeChannel(wording, channel),
            },
          locale !== locales[0] && {
            label: `Remove ${localeLabel(locale)}`,
            danger: true,
            onselect: () => removeLanguage(wording, locale),
          },
        ]}
      />
    {/if}
  </div>
  <div class="stack form">
    {#if !channel}{@render sourceNotice("This template lists no channel that has wording.", META)}
    {:else if channel === "email"}<EmailNotice {wording} hasChat={channels.includes("chat")} onsource={openFile} />
    {:else if channel === "chat"}<SlackNotice {wording} onsource={openFile} />
    {:else if channel === "whatsapp"}<WhatsAppNotice {wording} />{/if}
    <div class="fields">
      {#each fields.filter(({ value }) => value !== undefined) as field (`${locale}/${field.part}/${field.name}`)}
        <WordingInput
          {wording}
          {field}
          {locale}
          findings={findingsByField.get(field) ?? []}
          advice={adviceFor(field, fields)}
        />
      {/each}
    </div>
    {#if sourceOnly[0]}
      {@render sourceNotice(
        `These use logic, so you can edit them only in the source: ${sourceOnly.map(({ label }) => label.toLowerCase()).join(", ")}.`,
        sourceOnly[0].path,
      )}
    {/if}
    {#each SHARED_WORDING as { between, text } (text)}
      {#if channel && between.includes(channel) && between.every((name) => channels.includes(name))}<small>
          {text}
        </small>{/if}
    {/each}
    <div class="stack details">
      {#if sample.length}
        <Disclosure label="Sample values ({sample.length})">
          <small>Used for previews and tests only.</small>
          <div class="halves">
            {#each sample as [name, value = ""] (name)}
              <Field
                label={name}
                readonly={!can("edit")}
                bind:value={() => value, (next) => wording.set(SAMPLE, name, next)}
              />
            {/each}
          </div>
        </Disclosure>
      {/if}
      {#if description !== undefined}
        <Disclosure label="About this template">
          <Field
            label="Description"
            hint="Shown in the list of templates."
            readonly={!can("edit")}
            bind:value={() => description, (next) => wording.set(META, "description", next)}
          />
        </Disclosure>
      {/if}
    </div>
  </div>
  {#if !hidden}<FindingList findings={otherFindings} files={draft.files} onreveal={onsource} />{/if}
</section>

<style>
  .top {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    padding: 0 8px 0 0;
    border-bottom: 1px solid var(--border);
    .files {
      margin-right: auto;
      box-shadow: none;
    }
  }
  .form {
    --gap: 12px;
    flex: 1;
    padding: 12px 16px;
    overflow-y: auto;
  }
  .fields {
    display: flex;
    flex-wrap: wrap;
    gap: 12px;
  }
  .details {
    --gap: 8px;
    margin-top: auto;
  }
</style>
