<!-- What a promotion creates and replaces, in the order in which it is applied. -->
<script lang="ts">
  import type { Change } from "../api/promotions";
  import Badge from "../ui/Badge.svelte";
  import { capitalize } from "../ui/format";

  let { changes }: { changes: Change[] } = $props();

  const TONES: Record<string, string> = { "+": "success", "-": "danger" };

  /** Reduces each file's header to its name, and leaves out the line numbers. */
  const linesOf = (diff: string) =>
    diff
      .replace(/^--- .*\n\+\+\+ [^/]*\/(.*)\n@@.*/gm, "@$1")
      .replace(/^@@.*/gm, "@…")
      .split("\n")
      .filter((line) => line && !line.startsWith("\\"));
</script>

<ul class="bare" aria-label="Changes">
  {#each changes as { kind, name, action, diff } (`${kind}/${name}`)}
    <li>
      <details open={action === "update"}>
        <summary>
          <span class="muted">{capitalize(kind)}</span>
          <b>{name}</b>
          <span class="action">
            {#if action === "create"}<Badge tone="success">New</Badge>{:else}<Badge tone="warning">Changed</Badge>{/if}
          </span>
        </summary>
        <div class="mono">
          {#each linesOf(diff) as line, index (index)}
            {#if line.startsWith("@")}<p class="muted heading">{line.slice(1)}</p>
            {:else}<p data-tone={TONES[line.charAt(0)]}>{line.charAt(0)} {line.slice(1)}</p>{/if}
          {/each}
        </div>
      </details>
    </li>
  {/each}
</ul>

<style>
  ul {
    max-height: 40vh;
    overflow-y: auto;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    font-size: var(--text-sm);
  }
  li + li,
  .mono {
    border-top: 1px solid var(--border);
  }
  summary {
    padding: 9px 12px;
    outline-offset: -2px;
    cursor: pointer;
    &::marker {
      color: var(--muted);
    }
  }
  .action {
    float: right;
  }
  p {
    padding: 1px 12px;
    background: var(--tone-bg);
    white-space: pre-wrap;
    &.heading {
      padding-block: 4px;
      background: var(--bg-subtle);
    }
  }
</style>
