<!-- A message as its recipient sees it. An email's frame runs no scripts, and fetches images only on request. -->
<script lang="ts" module>
  export interface RenderedMessage {
    kind?: string;
    /** Why the message could not be rendered. */
    problem?: string;
    to?: { email: string }[];
    subject?: string;
    text?: string;
    html?: string;
    attachments?: { filename: string }[];
    /** The JSON of a push, inbox or WhatsApp message. */
    payload?: string;
    /** The JSON of a chat message's Slack layout. */
    blocks?: string;
    segments?: number;
    body?: string;
  }
</script>

<script lang="ts">
  import Callout from "./Callout.svelte";
  import Disclosure from "./Disclosure.svelte";
  import { frameSource } from "./email-images";
  import EmailFrame, { ownLayout } from "./EmailFrame.svelte";
  import { plural } from "./format";
  import LoadImages from "./LoadImages.svelte";
  import Segmented from "./Segmented.svelte";
  import SlackMessage from "./SlackMessage.svelte";
  import WhatsAppMessage from "./WhatsAppMessage.svelte";

  let { message }: { message: RenderedMessage } = $props();
  /** The email whose images the user has asked for. */
  let loadedHtml = $state<string>();
  let layout = $state(ownLayout());

  function bannerOf(payload: string): { title?: string; body?: string } {
    const push = JSON.parse(payload);
    const alert = push.aps?.alert ?? push.notification ?? push;
    return typeof alert === "string" ? { body: alert } : alert;
  }
</script>

<div class="stack" style:--gap="12px">
  {#if message.problem}<Callout tone="danger">{message.problem}</Callout>
  {:else if message.kind === "email"}
    <dl class="facts">
      <dt>To</dt>
      <dd>{message.to?.map(({ email }) => email).join(", ")}</dd>
      <dt>Subject</dt>
      <dd><b>{message.subject}</b></dd>
      {#each message.attachments ?? [] as { filename }, index (index)}
        <dt>Attachment</dt>
        <dd>{filename}</dd>
      {/each}
    </dl>
    {#if message.html}
      {const html = $derived(message.html ?? "")}
      <div class="row spread">
        <Segmented label="Width" options={["Desktop", "Phone"]} bind:value={layout} />
        <LoadImages {html} bind:isLoaded={() => loadedHtml === html, () => (loadedHtml = html)} />
      </div>
      <EmailFrame title="Email" source={frameSource(html, loadedHtml === html)} {layout} />
      <Disclosure label="Plain text"><pre>{message.text}</pre></Disclosure>
    {:else}<pre>{message.text}</pre>{/if}
  {:else if message.kind === "whatsapp" && message.payload}<WhatsAppMessage payload={message.payload} />
  {:else if message.blocks}<SlackMessage blocks={message.blocks} text={message.text} />
  {:else if message.payload}
    {const { title, body } = $derived(bannerOf(message.payload))}
    <div class="banner"><b>{title}</b>{body}</div>
    <Disclosure label="Payload"><pre>{message.payload}</pre></Disclosure>
  {:else if message.text}
    <p class="bubble">{message.text}</p>
    {#if message.segments}<small>{plural(message.segments, "segment")}</small>{/if}
  {:else}<pre>{message.body}</pre>{/if}
</div>

<style>
  .banner,
  .bubble {
    max-width: 340px;
    padding: 10px 14px;
    border-radius: 16px;
    background: var(--hover);
    font-size: var(--text-sm);
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
  .banner b {
    display: block;
  }
  .bubble {
    align-self: start;
    border-bottom-left-radius: 4px;
  }
</style>
