<!-- A button that opens the confirmation dialog. -->
<script lang="ts">
  import type { ComponentProps } from "svelte";
  import type { Permission } from "../shell/session.svelte";
  import Button from "./Button.svelte";
  import { confirmAction, type Action } from "./confirm.svelte";

  interface Props extends Action, Pick<ComponentProps<typeof Button>, "variant" | "size" | "icon"> {
    permission?: Permission;
  }

  let { permission = "operate", variant, size, icon, ...action }: Props = $props();
</script>

<Button
  variant={variant ?? (action.danger ? "danger" : "secondary")}
  {size}
  {icon}
  {permission}
  onclick={() => confirmAction(action)}
>
  {action.label}
</Button>
