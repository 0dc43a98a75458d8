// The colour theme, which the browser remembers.

export type Theme = "system" | "light" | "dark";

const stored = localStorage.getItem("theme");
let current = $state<Theme>(stored === "light" || stored === "dark" ? stored : "system");

export const currentTheme = (): Theme => current;

export function applyTheme(): void {
  document.documentElement.style.colorScheme = current === "system" ? "" : current;
}

export function setTheme(theme: Theme): void {
  current = theme;
  localStorage.setItem("theme", theme);
  applyTheme();
}
