<!-- A choice between a few options that each need a sentence of explanation. -->
<script lang="ts" generics="T extends string">
  interface Props {
    /** The accessible name. */
    label: string;
    options: readonly { value: T; label: string; description: string }[];
    value: T;
    disabled?: boolean;
  }

  let { label, options, value = $bindable(), disabled }: Props = $props();
  const name = $props.id();
</script>

<div class="choices" role="radiogroup" aria-label={label}>
  {#each options as option (option.value)}
    <label>
      <input type="radio" {name} value={option.value} bind:group={value} {disabled} />
      <span>{option.label}<small>{option.description}</small></span>
    </label>
  {/each}
</div>

<style>
  .choices {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(210px, 100%), 1fr));
    gap: 8px;
  }
  label {
    display: flex;
    align-items: start;
    gap: 10px;
    padding: 10px 12px;
    border: 1px solid var(--border-strong);
    border-radius: 10px;
    font-size: var(--text-sm);
    font-weight: 500;
    cursor: pointer;
    &:hover {
      background: var(--bg-subtle);
    }
    &:has(:checked) {
      border-color: var(--accent);
      background: color-mix(in srgb, var(--accent) 5%, var(--surface));
    }
  }
  input {
    margin: 3px 0 0;
  }
</style>
