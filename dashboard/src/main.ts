import { mount } from "svelte";
import "./ui/base.css";
import "./shell/frame.css";
import "uplot/dist/uPlot.min.css";
import App from "./shell/App.svelte";
import { router } from "./shell/router.svelte";
import { applyTheme } from "./shell/theme.svelte";

// After single sign-on, continue to the screen that the user had asked for.
const wanted = sessionStorage.getItem("wanted");
if (!location.hash && wanted) history.replaceState(null, "", `/admin#${wanted}`);
sessionStorage.removeItem("wanted");

function start(): void {
  // The page's inline script has done this already, unless a proxy's stricter policy blocked it.
  applyTheme();
  router.sync();
  mount(App, { target: document.body });
}

// Let the browser paint the static frame first. A hidden tab does not paint.
if (document.hidden || performance.getEntriesByType("paint").length) start();
else requestAnimationFrame(() => setTimeout(start));
