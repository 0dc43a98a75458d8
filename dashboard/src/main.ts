import { mount } from "svelte";
import "./ui/base.css";
import "./shell/frame.css";
import "uplot/dist/uPlot.min.css";
import App from "./shell/App.svelte";
import { router } from "./shell/router.svelte";

// After single sign-on, continue to the screen that the user had asked for.
const wanted = sessionStorage.getItem("wanted");
if (!location.hash && wanted) history.replaceState(null, "", `/admin#${wanted}`);
sessionStorage.removeItem("wanted");

router.sync();
mount(App, { target: document.body });
