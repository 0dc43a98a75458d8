<script lang="ts">
  import Badge from "../ui/Badge.svelte";
  import { channelLabel } from "../ui/channels";
  import type { Setting } from "./switches";

  let { group, setting }: { group: string; setting: Setting } = $props();
</script>

<Badge tone={setting === "on" ? "success" : "warning"}>{channelLabel(group)} {setting}</Badge>
