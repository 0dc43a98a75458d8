// Actions that the user confirms in a dialog, with a reason for the audit log.
import type { Snippet } from "svelte";
import type { HTMLInputAttributes } from "svelte/elements";
import type { Permission } from "../shell/session.svelte";
import { dismissToast } from "./toast.svelte";
import type { Icon, MenuItem, Option } from "./types";

export interface ActionField extends Pick<
  HTMLInputAttributes,
  "type" | "autocomplete" | "min" | "max" | "maxlength" | "pattern" | "placeholder"
> {
  name: string;
  label: string;
  hint?: string;
  value?: string | number;
  /** Makes the field a select. */
  options?: readonly Option[];
  optional?: boolean;
  /** How a checkbox starts. */
  checked?: boolean;
}

/** Spread this into the options of `request`. */
export interface Confirmation {
  /** The reason for the audit log. */
  why: string;
  /** The idempotency key, which stays the same if the user confirms again after a failure. */
  key: string;
  /** The tenant and environment that were selected when the dialog opened. */
  owner: string;
}

export interface Action {
  /** The confirm button's text. */
  label: string;
  /** Defaults to `label`. */
  title?: string;
  description: string;
  /** Each is shown as a notice above the fields. */
  warnings?: { text: string; isError?: boolean }[];
  danger?: boolean;
  /** A fixed reason for the audit log. Without it, the dialog asks for one. */
  reason?: string;
  /** What the dialog's reason starts as. */
  suggestedReason?: string;
  /** True for routine work, such as publishing. */
  isReasonOptional?: boolean;
  /** True if the action changes nothing on the server, and so needs no reason. */
  isLocal?: boolean;
  fields?: ActionField[];
  /** These are under "More options". */
  advancedFields?: ActionField[];
  /** Shown after the fields. Its controls that have a `name` count as fields. */
  content?: Snippet;
  /** Loads a sentence about what the action would affect. */
  impact?: () => Promise<string>;
  /** `values` has the fields that are not empty. If the result is a string, it is shown as a toast. */
  run: (confirmation: Confirmation, values: Record<string, string>, progress: (text: string) => void) => unknown;
}

/** What the audit log gets when the user leaves an optional reason empty. */
export const NO_REASON = "no reason given";

let pending = $state.raw<Action>();

export const pendingAction = () => pending;

export function confirmAction(action: Action): void {
  dismissToast();
  pending = { ...action };
}

export function menuItemFor(action: Action, permission: Permission, icon?: Icon): MenuItem {
  return { label: action.label, danger: action.danger, permission, icon, onselect: () => confirmAction(action) };
}

export function buttonFor(action: Action, permission: Permission, icon?: Icon): MenuItem {
  return { ...menuItemFor(action, permission, icon), button: "secondary" };
}

export function closeConfirmation(): void {
  pending = undefined;
}
