<script lang="ts">
  import Badge from "../ui/Badge.svelte";
  import { router } from "./router.svelte";
</script>

<Badge dot={false} tone={router.environment === "live" ? "success" : "warning"}>
  <span class="truncate" style:max-width="72px">{router.environment}</span>
</Badge>
