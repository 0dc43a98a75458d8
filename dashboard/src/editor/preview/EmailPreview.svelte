<!-- The frame's sandbox lets nothing run, and the page's policy, which it inherits, lets it fetch nothing. -->
<script lang="ts">
  import type { Email } from "../../api/templates";
  import { hasBlockedImages, withImagePlaceholders } from "../../ui/email-images";
  import Segmented from "../../ui/Segmented.svelte";
  import { formatMailbox, withColorScheme, withInlineImages } from "./messages";

  let { email }: { email: Email } = $props();

  const WIDTHS = { Desktop: 680, Phone: 375 };
  let layout = $state<"Desktop" | "Phone" | "Text">(innerWidth < WIDTHS.Desktop ? "Phone" : "Desktop");
  let scheme = $state<"Light" | "Dark">("Light");
  let availableWidth = $state(0);
  const html = $derived(withInlineImages(email));
  const frameSource = $derived(withColorScheme(withImagePlaceholders(html), scheme.toLowerCase()));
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
    {#key frameSource}
      <iframe
        sandbox=""
        title="Email preview"
        srcdoc={frameSource}
        style:width="{width}px"
        style:height="{100 / scale}%"
        style:margin-left="{-width / 2}px"
        style:scale
        style:color-scheme={scheme.toLowerCase()}
      ></iframe>
    {/key}
  </div>
  {#if hasBlockedImages(html)}
    <small class="note">The preview does not load images from other hosts. A test email shows them.</small>
  {/if}
{:else}<pre class="plain">{email.text}</pre>{/if}
