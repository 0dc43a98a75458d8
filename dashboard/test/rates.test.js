import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { ratesOf } = await importSource("broadcasts/rates.ts");

const SEND = { isBroadcast: true, channels: ["email", "inbox"], track: ["opens", "clicks"], unmeasured: [] };
const EMAILS = { sent: 88, emails: 88, readable: 0, delivered: 42, read: 0, opened: 42, clicked: 11, unsubscribed: 0 };

const shown = (counts, confirmed) =>
  ratesOf({ ...EMAILS, ...counts }, SEND, confirmed).map(({ label, value }) => `${label} ${value}`);

test("delivered is absent unless a provider confirms delivery", () => {
  const engagement = ["Opened 47.7%", "Clicked 12.5%", "Unsubscribed 0%"];
  assert.deepEqual(shown({}, []), engagement);
  assert.deepEqual(shown({ delivered: 43 }, ["sms"]), engagement);
  assert.deepEqual(shown({}, ["email"]), engagement);
  assert.deepEqual(shown({ delivered: 66 }, ["email"]), ["Delivered 75%", ...engagement]);
});
