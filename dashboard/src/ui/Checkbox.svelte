<script lang="ts">
  let { label, checked = $bindable() }: { label: string; checked: boolean } = $props();
</script>

<label><input type="checkbox" bind:checked />{label}</label>

<style>
  label {
    display: flex;
    align-items: start;
    gap: 8px;
    font-size: var(--text-sm);
  }
  input {
    margin: 3px 0 0;
  }
</style>
