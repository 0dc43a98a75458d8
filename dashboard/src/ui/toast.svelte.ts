// The message that reports an action's result. A new one replaces the last.

export interface Toast {
  message: string;
  tone: "success" | "danger";
}

let current = $state.raw<Toast>();

export const currentToast = () => current;

/** Does nothing if `message` is empty. */
export function toast(message: string, tone: Toast["tone"] = "success"): void {
  if (message) current = { message, tone };
}

export function dismissToast(): void {
  current = undefined;
}
