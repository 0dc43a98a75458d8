<!-- An email at a desktop's or a phone's width, scaled down to fit. The sandbox lets nothing run. -->
<script lang="ts" module>
  const WIDTHS = { Desktop: 680, Phone: 375 };

  export const ownLayout = (): string => (innerWidth < WIDTHS.Desktop ? "Phone" : "Desktop");
</script>

<script lang="ts">
  let { title, source, layout, scheme }: { title: string; source: string; layout: string; scheme?: string } = $props();
  let availableWidth = $state(0);

  const width = $derived(layout === "Desktop" ? Math.max(WIDTHS.Desktop, availableWidth) : WIDTHS.Phone);
  const scale = $derived(Math.min(1, (availableWidth || width) / width));
</script>

<div class="email-frame" bind:clientWidth={availableWidth}>
  <!-- A new frame for each version, because changing `srcdoc` would add to the browser's history. -->
  {#key source}
    <iframe
      sandbox=""
      {title}
      srcdoc={source}
      style:width="{width}px"
      style:height="{100 / scale}%"
      style:margin-left="{-width / 2}px"
      style:scale
      style:color-scheme={scheme ?? "light"}
    ></iframe>
  {/key}
</div>

<style>
  .email-frame {
    position: relative;
    flex: 1;
    min-height: var(--email-height, 480px);
    overflow: hidden;
    background: color-mix(in srgb, var(--border) 55%, var(--bg-subtle));
  }
  iframe {
    position: absolute;
    left: 50%;
    border: 0;
    background: Canvas;
    box-shadow: 0 0 16px #0002;
    transform-origin: top;
  }
</style>
