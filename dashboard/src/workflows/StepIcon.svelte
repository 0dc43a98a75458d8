<script lang="ts">
  import Clock from "@lucide/svelte/icons/clock";
  import Gauge from "@lucide/svelte/icons/gauge";
  import Layers from "@lucide/svelte/icons/layers";
  import OctagonMinus from "@lucide/svelte/icons/octagon-minus";
  import Send from "@lucide/svelte/icons/send";
  import Zap from "@lucide/svelte/icons/zap";
  import type { StepKind } from "../api/workflows";

  let { kind }: { kind: StepKind | "trigger" } = $props();

  const ICONS = { trigger: Zap, send: Send, delay: Clock, batch: Layers, throttle: Gauge, stop_if: OctagonMinus };
  const Icon = $derived(ICONS[kind]);
</script>

<span class="step-icon {kind}"><Icon size="55%" /></span>
