<!-- A button, or with `href` a link that looks like one. Without children it needs an `aria-label`. -->
<script lang="ts">
  import LoaderCircle from "@lucide/svelte/icons/loader-circle";
  import Lock from "@lucide/svelte/icons/lock";
  import type { HTMLButtonAttributes } from "svelte/elements";
  import { missingRole, type Permission } from "../shell/session.svelte";
  import type { Icon } from "./types";

  interface Props extends HTMLButtonAttributes {
    variant?: "primary" | "secondary" | "ghost" | "danger" | "danger-solid";
    size?: "sm" | "md" | "lg";
    icon?: Icon;
    href?: string;
    busy?: boolean;
    /** A user without it sees the button disabled, with the role that has it. */
    permission?: Permission;
  }

  let {
    variant = "secondary",
    size = "md",
    icon,
    href,
    busy,
    permission,
    disabled,
    children,
    ...rest
  }: Props = $props();
  const role = $derived(missingRole(permission));
  const Leading = $derived(role ? Lock : busy ? LoaderCircle : icon);
  const isLink = $derived(!!href && !role);
  const attributes = $derived(
    isLink ? { href } : { type: rest.type ?? "button", disabled: disabled || busy || !!role },
  );
</script>

<svelte:element
  this={isLink ? "a" : "button"}
  {...rest}
  {...attributes}
  class={["button", role ? "locked" : variant, size, { busy, square: !children }, rest.class]}
>
  {#if Leading}<Leading size={size === "sm" ? 14 : 15} />{/if}
  {@render children?.()}
  {#if role && children}<span class="role">{role} role</span>{/if}
</svelte:element>

<style>
  .button {
    --height: var(--control-height);
    display: inline-flex;
    flex: none;
    align-items: center;
    justify-content: center;
    gap: 6px;
    height: var(--height);
    padding: 0 12px;
    overflow: hidden;
    border: 1px solid var(--border-strong);
    border-radius: var(--radius);
    background: var(--surface);
    box-shadow: var(--shadow-sm);
    color: var(--text);
    font-size: var(--text-sm);
    font-weight: 500;
    text-decoration: none;
    white-space: nowrap;
    &:hover {
      background: var(--hover);
    }
    &:disabled {
      opacity: 0.5;
      pointer-events: none;
    }
  }
  .locked:disabled {
    border-style: dashed;
    box-shadow: none;
    color: var(--muted);
    opacity: 1;
  }
  .role {
    font-size: 11px;
    font-weight: 400;
    &::before {
      content: "· ";
    }
  }
  .sm {
    --height: calc(var(--control-height) - 4px);
    padding: 0 10px;
  }
  .lg {
    --height: 38px;
    font-size: var(--text-md);
  }
  .square {
    width: var(--height);
    padding: 0;
  }
  .primary,
  .danger-solid {
    --fill: var(--text);
    border-color: transparent;
    background: var(--fill);
    color: var(--bg);
    &:hover {
      background: color-mix(in srgb, var(--fill) 88%, var(--bg));
    }
  }
  .danger-solid {
    --fill: var(--danger);
  }
  .danger {
    color: var(--danger);
  }
  .ghost {
    border-color: transparent;
    background: none;
    box-shadow: none;
    color: var(--muted);
    &:hover {
      color: var(--text);
    }
  }
</style>
