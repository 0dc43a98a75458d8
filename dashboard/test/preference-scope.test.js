import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { changesForClass, storedSettings } = await importSource("recipients/preference-scope.ts");

test("a class's stored settings are told apart by what they cover", () => {
  const preferences = {
    categories: { marketing: { email: false, sms: false } },
    row_only: { marketing: { email: false, unaffected: ["news"], replaces: { email: true } } },
  };
  assert.deepEqual(storedSettings(preferences, "marketing"), [
    { group: "email", setting: "on", scope: "class" },
    { group: "sms", setting: "off", scope: "class" },
    { group: "email", setting: "off", scope: "row" },
  ]);
});

test("turning a class off ends its categories' opt-ins, and turning it on keeps their opt-outs", () => {
  const row = (category, email, inClass = "marketing") => ({ category, class: inClass, channels: { email } });
  const marketing = row("marketing", true);
  const preferences = {
    categories: { news: { email: true }, tips: { email: false }, replies: { email: true } },
    effective: [marketing, row("news", true), row("tips", false), row("sales", true), row("replies", true, "digest")],
  };
  const changed = (email) => changesForClass(preferences, marketing, { email }).categories;
  assert.deepEqual(changed(false), { marketing: { email: false }, news: { email: false } });
  assert.deepEqual(changed(true), { marketing: { email: true } });
});
