<!-- An email's envelope and body. It fetches images only on request. -->
<script lang="ts">
  import type { Email } from "../../api/templates";
  import { frameSource } from "../../ui/email-images";
  import EmailFrame, { ownLayout } from "../../ui/EmailFrame.svelte";
  import LoadImages from "../../ui/LoadImages.svelte";
  import Segmented from "../../ui/Segmented.svelte";
  import { formatMailbox, withColorScheme, withInlineImages } from "./messages";

  let { email }: { email: Email } = $props();

  let layout = $state(ownLayout());
  let scheme = $state<"Light" | "Dark">("Light");
  let loadsImages = $state(false);
  const html = $derived(withInlineImages(email));
  const source = $derived(withColorScheme(frameSource(html, loadsImages), scheme.toLowerCase()));
  const files = $derived(email.attachments.filter((attachment) => !attachment.cid));
</script>

<dl class="facts envelope">
  {#if email.from}<dt>From</dt>
    <dd>{formatMailbox(email.from)}</dd>{/if}
  {#if email.reply_to.length}<dt>Reply to</dt>
    <dd>{email.reply_to.map(formatMailbox).join(", ")}</dd>{/if}
  <dt>Subject</dt>
  <dd><b>{email.subject}</b></dd>
  {#if files.length}<dt>Attached</dt>
    <dd>{files.map((file) => file.filename).join(", ")}</dd>{/if}
</dl>
{#if html}
  <div class="bar">
    <Segmented label="Layout" options={["Desktop", "Phone", "Text"]} bind:value={layout} />
    {#if layout !== "Text"}
      <LoadImages {html} bind:isLoaded={loadsImages} />
      <Segmented label="Colour scheme" options={["Light", "Dark"]} bind:value={scheme} />
    {/if}
  </div>
{/if}
{#if html && layout !== "Text"}
  <EmailFrame title="Email preview" {source} {layout} scheme={scheme.toLowerCase()} />
{:else}<pre class="plain">{email.text}</pre>{/if}
