// The message that reports an action's result, which replaces the last one, and the server's warnings about the action.

export interface Toast {
  message: string;
  tone: "success" | "danger";
  link?: { label: string; href: string };
}

let current = $state.raw<Toast>();
let warnings = $state.raw<string[]>([]);

export const currentToast = () => current;
export const currentWarnings = () => warnings;

/** Does nothing if `message` is empty. */
export function toast(message: string, tone: Toast["tone"] = "success", link?: Toast["link"]): void {
  if (message) current = { message, tone, link };
}

/** Adds to those that are shown, because one action can make several requests. */
export function showWarning(message: string): void {
  if (!warnings.includes(message)) warnings = [...warnings, message];
}

/** Keeps the warnings, which must outlast a timeout and an action that opens another screen. */
export function dismissResult(): void {
  current = undefined;
}

export function dismissToast(): void {
  dismissResult();
  warnings = [];
}
