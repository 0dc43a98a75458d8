<!-- A button that opens the confirmation dialog. Users without `permission` do not see it. -->
<script lang="ts">
  import type { ComponentProps } from "svelte";
  import { can, type Permission } from "../shell/session.svelte";
  import Button from "./Button.svelte";
  import { confirmAction, type Action } from "./confirm.svelte";

  interface Props extends Action, Pick<ComponentProps<typeof Button>, "variant" | "size" | "icon"> {
    permission?: Permission;
  }

  let { permission = "operate", variant, size, icon, ...action }: Props = $props();
</script>

{#if can(permission)}
  <Button
    variant={variant ?? (action.danger ? "danger" : "secondary")}
    {size}
    {icon}
    onclick={() => confirmAction(action)}
  >
    {action.label}
  </Button>
{/if}
