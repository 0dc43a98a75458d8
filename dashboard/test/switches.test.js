import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { defaultOf, settingOf, withSetting } = await importSource("categories/switches.ts");

test("push is one switch, which is mixed if its kinds differ or only some have a default", () => {
  assert.equal(settingOf({ apns: false, email: true }, "push"), "off");
  assert.equal(settingOf({ apns: false, expo: true }, "push"), "mixed");
  assert.equal(defaultOf({ apns: false }, "push"), "mixed");
  assert.equal(defaultOf({ apns: false, fcm: false, web_push: false }, "push"), "off");
  assert.equal(defaultOf({ email: false }, "push"), "inherit");
});

test("changing a switch keeps the others", () => {
  const switches = { all: false, expo: false };
  assert.deepEqual(withSetting(switches, "sms", "on"), { ...switches, sms: true });
  assert.deepEqual(withSetting(switches, "push", "on"), { all: false, apns: true, fcm: true, web_push: true });
  assert.deepEqual(withSetting(switches, "all", "inherit"), { expo: false });
});
