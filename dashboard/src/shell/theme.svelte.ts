// The colour theme, which the browser remembers. The script in index.html applies it when the page loads.

export type Theme = "system" | "light" | "dark";

const stored = localStorage.getItem("theme");
let current = $state<Theme>(stored === "light" || stored === "dark" ? stored : "system");

export const currentTheme = (): Theme => current;

export function setTheme(theme: Theme): void {
  current = theme;
  localStorage.setItem("theme", theme);
  document.documentElement.style.colorScheme = theme === "system" ? "" : theme;
}
