<!-- A person's initials, beside their name. Screen readers skip it. -->
<script lang="ts">
  let { name }: { name: string } = $props();
  const initials = $derived((name.match(/(?<!\S)[\p{L}\p{N}]/gu) ?? ["?"]).slice(0, 2).join(""));
</script>

<span aria-hidden="true">{initials}</span>

<style>
  span {
    display: grid;
    flex: none;
    place-items: center;
    width: 28px;
    height: 28px;
    border-radius: 50%;
    background: var(--selected);
    color: var(--muted);
    font-size: 11px;
    font-weight: 600;
    text-transform: uppercase;
  }
</style>
