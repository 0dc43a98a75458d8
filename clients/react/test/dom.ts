// Makes a jsdom window global. Import it before React DOM and Testing Library.

import { JSDOM } from "jsdom";

const { window } = new JSDOM("<!doctype html><body></body>", { url: "http://localhost/", pretendToBeVisual: true });
const globals = globalThis as Record<string, unknown>;
// jsdom accepts only its own events, and the localStorage of Node.js is undefined unless it is given a file.
// Everything else that Node.js has, such as fetch, stays as it is.
const replaced = ["Event", "CustomEvent", "localStorage"];
for (const name of Object.getOwnPropertyNames(window)) {
  if (!(name in globals) || replaced.includes(name)) globals[name] = window[name];
}
