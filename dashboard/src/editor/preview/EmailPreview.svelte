<!-- The frame's sandbox lets nothing run, and it fetches images only on request. -->
<script lang="ts">
  import type { Email } from "../../api/templates";
  import { frameSource, hasBlockedImages } from "../../ui/email-images";
  import LoadImages from "../../ui/LoadImages.svelte";
  import Segmented from "../../ui/Segmented.svelte";
  import { formatMailbox, withColorScheme, withInlineImages } from "./messages";

  let { email }: { email: Email } = $props();

  const WIDTHS = { Desktop: 680, Phone: 375 };
  let layout = $state<"Desktop" | "Phone" | "Text">(innerWidth < WIDTHS.Desktop ? "Phone" : "Desktop");
  let scheme = $state<"Light" | "Dark">("Light");
  let loadsImages = $state(false);
  let availableWidth = $state(0);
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
    {#if layout !== "Text"}<Segmented label="Colour scheme" options={["Light", "Dark"]} bind:value={scheme} />{/if}
  </div>
{/if}
{#if html && layout !== "Text"}
  {const width = $derived(layout === "Desktop" ? Math.max(WIDTHS.Desktop, availableWidth) : WIDTHS.Phone)}
  {const scale = $derived(Math.min(1, (availableWidth || width) / width))}
  <div class="canvas" bind:clientWidth={availableWidth}>
    <!-- A new frame for each version, because changing `srcdoc` would add to the browser's history. -->
    {#key source}
      <iframe
        sandbox=""
        title="Email preview"
        srcdoc={source}
        style:width="{width}px"
        style:height="{100 / scale}%"
        style:margin-left="{-width / 2}px"
        style:scale
        style:color-scheme={scheme.toLowerCase()}
      ></iframe>
    {/key}
  </div>
  <div class="note" hidden={loadsImages || !hasBlockedImages(html)}>
    <LoadImages {html} bind:isLoaded={loadsImages} />
  </div>
{:else}<pre class="plain">{email.text}</pre>{/if}
