<!-- Where the user is in setting up a broadcast. -->
<script lang="ts">
  import Check from "@lucide/svelte/icons/check";
  let { current }: { current: "Message" | "Audience" | "Review" } = $props();

  const STEPS = ["Message", "Audience", "Review"];
</script>

<ol aria-label="Steps">
  {#each STEPS as step, index (step)}
    {const isDone = $derived(index < STEPS.indexOf(current))}
    <li aria-current={step === current ? "step" : undefined} class={{ done: isDone }}>
      <span class="number">
        {#if isDone}<Check size={13} />{:else}{index + 1}{/if}
      </span>{step}
    </li>
  {/each}
</ol>

<style>
  ol {
    display: flex;
    gap: 10px;
    max-width: 480px;
    margin: 0 0 4px;
    padding: 0;
  }
  li {
    display: flex;
    align-items: center;
    gap: 8px;
    color: var(--muted);
    font-size: var(--text-sm);
    font-weight: 500;
    &:not(:last-child) {
      flex: auto;
      &::after {
        content: "";
        flex: 1;
        border-top: 1px solid var(--border-strong);
      }
    }
  }
  .number {
    display: grid;
    place-items: center;
    width: 22px;
    height: 22px;
    border-radius: 50%;
    background: var(--hover);
    font-size: var(--text-xs);
  }
  [aria-current] {
    color: var(--text);
    .number {
      background: var(--text);
      color: var(--bg);
    }
  }
  .done .number {
    color: var(--success);
  }
</style>
