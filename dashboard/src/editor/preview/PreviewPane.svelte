<!-- A rendered template as its recipients see it, one channel at a time. -->
<script lang="ts">
  import { can } from "../../shell/session.svelte";
  import Button from "../../ui/Button.svelte";
  import Disclosure from "../../ui/Disclosure.svelte";
  import { plural } from "../../ui/format";
  import Segmented from "../../ui/Segmented.svelte";
  import SlackMessage from "../../ui/SlackMessage.svelte";
  import WhatsAppMessage from "../../ui/WhatsAppMessage.svelte";
  import EmailPreview from "./EmailPreview.svelte";
  import { bannerOf, buttonsOf, tabOf, tabsOf } from "./messages";
  import type { Previewer } from "./previewer.svelte";

  let { previewer, tab = $bindable("Email") }: { previewer: Previewer; tab?: string } = $props();

  const messages = $derived(previewer.preview?.messages ?? []);
  const tabs = $derived(tabsOf(messages.map(({ channel }) => channel)));
  const shownTab = $derived(tabs.includes(tab) ? tab : (tabs[0] ?? ""));
  const shown = $derived(messages.filter(({ channel }) => tabOf(channel) === shownTab));
  const first = $derived(shown.find(({ message }) => message) ?? shown[0]);
  const message = $derived(first?.message);
</script>

<section class="pane preview" aria-label="Preview" aria-busy={previewer.isPending || undefined}>
  <div class="bar">
    <h2>Preview</h2>
    {#if tabs.length}<Segmented
        label="Channel"
        options={tabs}
        bind:value={() => shownTab, (next) => (tab = next)}
      />{/if}
  </div>
  {#if previewer.error?.status === 422}
    <p class="note" data-tone="warning">Fix the errors to update the preview.</p>
  {:else if previewer.error}
    <p class="note" data-tone="danger" role="alert">
      {previewer.error.message}
      <Button size="sm" onclick={previewer.refresh}>Try again</Button>
    </p>
  {/if}
  {#if !can("edit")}
    <p class="note">Previews need the editor or admin role.</p>
  {:else if first?.error}
    <p class="note" data-tone="danger">This message cannot be rendered: {first.error.message}</p>
  {:else if message?.kind === "email"}
    <EmailPreview email={message} />
  {:else if message}
    <div class="device-area">
      {#if message.kind === "whatsapp"}
        <div class="device"><WhatsAppMessage payload={message.payload} /></div>
      {:else if message.kind === "chat" && message.blocks}<SlackMessage blocks={message.blocks} text={message.text} />
      {:else if "payload" in message}
        {const banner = $derived(bannerOf(shown))}
        <div class={["device", message.kind]}>
          <div class="banner"><small>now</small><b>{banner.title}</b>{banner.body}</div>
          {#each message.kind === "inbox" ? buttonsOf(message.payload) : [] as label, index (index)}<span
              class="action"
            >
              {label}
            </span>{/each}
        </div>
        {#each shown as { channel, message, error } (channel)}
          <div class="payload">
            <Disclosure label="Payload for {channel}">
              <pre>{message && "payload" in message ? message.payload : error?.message}</pre>
            </Disclosure>
          </div>
        {/each}
      {:else if "text" in message}
        <div class="device">
          {#if message.kind === "sms" && message.from}<small class="sender">{message.from}</small>{/if}
          <p class="bubble">{message.text}</p>
        </div>
        {#if first?.segments}
          <p class="sender">
            {plural([...message.text].length, "character")} · <b>{plural(first.segments, "segment")}</b>
          </p>
        {/if}
      {:else}<pre>{message.body}</pre>{/if}
    </div>
  {/if}
</section>
