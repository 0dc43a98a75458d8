// Types that several components share.
import type { Component } from "svelte";
import type { Permission } from "../shell/session.svelte";
import { capitalize } from "./format";

export type Tone = "success" | "warning" | "danger" | "info" | "neutral";

/** An icon from `@lucide/svelte/icons`. */
export type Icon = Component<{ size?: number }>;

/** A plain string is both the value and the label. */
export type Option<T extends string = string> = T | { value: T; label: string };

export const valueOf = <T extends string>(option: Option<T>): T => (typeof option === "string" ? option : option.value);

export const labelOf = (option: Option): string => (typeof option === "string" ? option : option.label);

export const capitalized = <T extends string>(values: readonly T[]): Option<T>[] =>
  values.map((value) => ({ value, label: capitalize(value) }));

export interface MenuItem {
  label: string;
  icon?: Icon;
  danger?: boolean;
  /** Makes the item one of a set of choices. */
  checked?: boolean;
  /** A user without it sees the item disabled, with the role that has it. */
  permission?: Permission;
  /** Makes `Actions` show the item as a button. */
  button?: "primary" | "secondary";
  onselect: () => void;
}

/** Falsy entries are left out, so that a list can say `isPaused && { … }`. */
export type MenuEntry = MenuItem | "separator" | false | null | undefined;

export interface Column {
  label: string;
  /** `end` is for numbers and actions. */
  align?: "end";
  /** A CSS width. */
  width?: string;
  /** Shows the heading to screen readers only. */
  hideLabel?: boolean;
  /** On a phone, the cell gets no label and a whole line (`full`), no label (`inline`), or is left out (`hidden`). */
  phone?: "full" | "inline" | "hidden";
}

export const ACTIONS_COLUMN: Column = { label: "Actions", align: "end", width: "1%", hideLabel: true };
