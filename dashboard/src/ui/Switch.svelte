<!-- A setting that takes effect when it is toggled. While `busy`, it ignores clicks but keeps the focus. -->
<script lang="ts">
  interface Props {
    label: string;
    checked: boolean;
    disabled?: boolean;
    busy?: boolean;
    onchange: (checked: boolean) => unknown;
  }

  let { label, checked, disabled, busy, onchange }: Props = $props();
</script>

<button
  type="button"
  role="switch"
  aria-checked={checked}
  aria-disabled={busy || undefined}
  {disabled}
  onclick={() => busy || onchange(!checked)}
>
  <span class="track"></span>{label}
</button>

<style>
  button {
    display: inline-flex;
    align-items: center;
    gap: 8px;
    min-height: 28px;
    font-size: var(--text-sm);
    text-align: start;
    &:disabled {
      opacity: 0.6;
      cursor: default;
    }
    &[aria-disabled] {
      cursor: progress;
    }
  }
  .track {
    display: flex;
    flex: none;
    width: 30px;
    padding: 2px;
    border-radius: 9px;
    background: var(--muted);
    &::before {
      content: "";
      width: 14px;
      height: 14px;
      border: 7px solid var(--surface);
      border-radius: 50%;
      transition: translate 0.1s;
    }
    [aria-checked="true"] > & {
      background: var(--accent);
      &::before {
        translate: 12px;
      }
    }
  }
</style>
