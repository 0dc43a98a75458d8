import "./dom.js";

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Script } from "node:vm";

import { act, render, renderHook, waitFor } from "@testing-library/react";
import { BelfryProvider, usePush } from "belfry-react";

import { MockBelfry } from "./mock-belfry.js";

test("the service worker is a classic script", () => {
  const source = readFileSync(new URL(import.meta.resolve("belfry-react/service-worker.js")), "utf8");
  assert.doesNotThrow(() => new Script(source));
});

test("usePush reports a browser without web push, and asks for no token", async () => {
  const { result, unmount } = renderHook(usePush, {
    wrapper: ({ children }) => (
      <BelfryProvider url="https://notify.invalid" vapidKey="key" getToken={() => assert.fail("no request is needed")}>
        {children}
      </BelfryProvider>
    ),
  });
  await waitFor(() => assert.equal(result.current.status, "ready"));
  assert.equal(await act(() => result.current.subscribe()), false);
  assert.deepEqual([result.current.permission, result.current.isSubscribed], ["unsupported", false]);
  unmount();
});

test("a page without usePush renews a subscription that the browser has ended", async (t) => {
  const mock = await MockBelfry.start(t);
  const scope = "http://localhost/belfry-push/";
  const subscription = { toJSON: () => ({ endpoint: "https://push.example/2" }) };
  const pushManager = { getSubscription: async () => null, subscribe: async () => subscription };
  const findRegistration = async () => ({ scope, active: {}, pushManager });
  Object.assign(globalThis, { PushManager: {}, Notification: { permission: "granted" } });
  Object.assign(navigator, { serviceWorker: { getRegistration: findRegistration, register: findRegistration } });
  t.after(() => Reflect.deleteProperty(globalThis, "PushManager"));
  localStorage.setItem(`belfry-push:${scope}`, "recipients/{id}/devices/web-old");

  t.after(render(<BelfryProvider {...mock.options} vapidKey="key" />).unmount);
  await mock.until(() => mock.count("DELETE /v1/recipients/ann/devices/web-old") === 1);
  assert.match(mock.requests.at(-2) ?? "", /^PUT \/v1\/recipients\/ann\/devices\/web-\w{32}$/);
});
