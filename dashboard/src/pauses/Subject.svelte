<!-- What a pause applies to: its icon, its display name and its kind. -->
<script lang="ts">
  import Globe from "@lucide/svelte/icons/globe";
  import KeyRound from "@lucide/svelte/icons/key-round";
  import Layers from "@lucide/svelte/icons/layers";
  import LayoutTemplate from "@lucide/svelte/icons/layout-template";
  import Megaphone from "@lucide/svelte/icons/megaphone";
  import Plug from "@lucide/svelte/icons/plug";
  import Radio from "@lucide/svelte/icons/radio";
  import Tag from "@lucide/svelte/icons/tag";
  import Workflow from "@lucide/svelte/icons/workflow";
  import type { PauseKind } from "../api/pauses";
  import { isBroadcast, kindLabel } from "./labels";

  let { what, name, label, note }: { what: PauseKind; name?: string; label: string; note?: string } = $props();

  const ICONS_BY_KIND = {
    all: Globe,
    channel: Radio,
    class: Tag,
    group: Layers,
    key: KeyRound,
    provider: Plug,
    template: LayoutTemplate,
    workflow: Workflow,
  };
  const Icon = $derived(isBroadcast({ what, name }) ? Megaphone : ICONS_BY_KIND[what]);
</script>

<div class="subject">
  <span class="tile"><Icon size={15} /></span>
  <div>
    <b title={label === name ? undefined : name}>{label}</b>
    <small>
      {[what !== "all" && kindLabel({ what, name }), what === "key" && label !== name && name, note]
        .filter(Boolean)
        .join(" · ")}
    </small>
  </div>
</div>

<style>
  .subject {
    display: flex;
    align-items: center;
    gap: 12px;
    overflow-wrap: anywhere;
  }
  b {
    font-weight: 500;
  }
</style>
