<script>
  import Lines from "../parts/Lines.svelte";
</script>

<p class="faint">All that was done on the dashboard, and what was denied, for 400 days.</p>
<Lines of="audit" empty="Nothing yet." />
