<!-- A log with a search field. The text is kept out of the URL, because it may be personal. -->
<script lang="ts">
  import SearchInput from "../ui/SearchInput.svelte";
  import LogTable from "./LogTable.svelte";

  let { log, label, empty }: { log: "audit" | "refused"; label: string; empty: string } = $props();
  let text = $state("");
  let find = $state("");

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    find = text.trim();
  }
</script>

<form class="row" {onsubmit}>
  <SearchInput
    {label}
    maxlength={255}
    bind:value={text}
    oninput={({ currentTarget }) => currentTarget.value || (find = "")}
  />
</form>
{#key find}<LogTable {log} {find} empty={find ? `Nothing matches “${find}”` : empty} />{/key}
