// People, workspaces and categories against a real server, in the test environment of a tenant of their own.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Belfry, attachment, unwrap } from "belfry-client";

import { belfry as operator, collect, url } from "./server.js";

const ID = "auth0|64f/x+y='#å";

async function newTenant(tenant: string): Promise<Belfry> {
  const { key } = unwrap(await operator.api.POST("/v1/keys", { body: { tenant, environment: "test", can: ["send", "read", "templates"] } }));
  const belfry = new Belfry({ url, apiKey: key, timeoutMs: 60_000 });
  await belfry.putBrand("acme", { name: "Acme", workspace: true });
  await belfry.putCategory("comments", { class: "marketing", titles: { en: "Comments" }, frequencies: ["instant", "daily"] });
  return belfry;
}

test("an id with reserved characters names a recipient, a device and a topic", async () => {
  const belfry = await newTenant("profiles");
  await belfry.putRecipient(ID, { name: "Mia", locale: "sv", attributes: { plan: "pro", team: "a" } });
  await belfry.updateRecipient(ID, { locale: null, attributes: { plan: null } });
  const { name, locale, attributes } = await belfry.readRecipient(ID);
  assert.deepEqual([name, locale, attributes], ["Mia", undefined, { team: "a" }]);
  assert.equal((await belfry.registerDevice(ID, ID, { kind: "fcm", token: "a".repeat(64) })).id, ID);
  await belfry.removeDevice(ID, ID);
  const destination = await belfry.putDestination(ID, ID, { brand: "acme", slack: { channel: "C10000001" } });
  assert.deepEqual([destination.id, await collect(belfry.destinations(ID))], [ID, [destination]]);
  await belfry.removeDestination(ID, ID);
  assert.deepEqual(await collect(belfry.destinations(ID)), []);
  assert.equal((await belfry.updateRecipients([{ id: "bo", name: "Bo" }])).created, 1);
  assert.deepEqual((await collect(belfry.recipients())).map(({ id }) => id), [ID, "bo"]);

  await belfry.putTopic(ID, { title: "Budget", brand: "acme" });
  await belfry.subscribe(ID, [ID]);
  await belfry.muteTopic(ID, ID);
  assert.deepEqual(await collect(belfry.recipientTopics(ID)), [{ topic: ID, title: "Budget", brand: "acme", subscribed: true, muted: true }]);
  await belfry.unmuteTopic(ID, ID);
  assert.equal((await belfry.readTopic(ID)).title, "Budget");
  assert.equal((await collect(belfry.subscribers(ID)))[0]?.recipient, ID);
  await belfry.deleteRecipient(ID);
  await assert.rejects(belfry.readRecipient(ID), { code: "not_found" });
});

test("preferences, resubscribing and tokens are scoped to a workspace", async () => {
  const belfry = await newTenant("choices");
  const acme = { brand: "acme" };
  const quiet_hours = { start: "22:00", end: "07:00" };
  await belfry.putPreferences(ID, { frequency: { comments: "daily" }, quiet_hours }, acme);
  assert.deepEqual((await belfry.readPreferences(ID)).frequency, {});
  assert.deepEqual((await belfry.readPreferences(ID, acme)).quiet_hours, quiet_hours);
  const cleared = await belfry.updatePreferences(ID, { frequency: { comments: null }, quiet_hours: null }, acme);
  assert.deepEqual([cleared.brand, cleared.frequency, cleared.quiet_hours], ["acme", {}, undefined]);
  assert.match((await belfry.preferencesLink(ID, acme)).url, /\/u\/.+/);

  await belfry.updateRecipient(ID, { email: "mia@example.com" });
  const consent = { category: "comments", channel: "email" } as const;
  unwrap(await belfry.api.POST("/v1/suppressions", { body: { ...consent, ...acme, address: "mia@example.com", kind: "unsubscribe" } }));
  assert.deepEqual((await belfry.resubscribe(ID, consent, acme)).consents.map(({ brand }) => brand), ["acme"]);
  const { token } = await belfry.recipientToken(ID, ["preferences"], acme);
  const browser = new Belfry({ url, apiKey: token, timeoutMs: 60_000 });
  assert.equal((await browser.updatePreferences(ID, { quiet_hours })).brand, "acme");

  await belfry.updatePreferences(ID, { every: { sms: false } });
  await belfry.resetPreferences(ID, acme);
  const { every, workspaces } = await belfry.readPreferences(ID);
  assert.deepEqual([every, workspaces], [{ sms: false }, []]);
  assert.deepEqual(await collect(belfry.categories()), [await belfry.readCategory("comments")]);
  await belfry.deleteCategory("comments");
  assert.deepEqual(await collect(belfry.categories()), []);
});

test("one trigger carries its people and a file, and sends again after a reset", async () => {
  const belfry = await newTenant("invitations");
  const body = { class: "marketing", category: "comments", steps: [{ name: "mail", send: { template: "welcome" } }] };
  unwrap(await belfry.api.PUT("/v1/workflows/{name}", { params: { path: { name: "invite" } }, body }));
  const file = Buffer.alloc(20_000, "Grüße");
  const invite = () =>
    belfry.trigger("invite", "invite-1", {
      to: { recipients: [{ id: ID, name: "Mia", email: "mia@example.com" }] },
      actor: { id: "bo", name: "Bo" },
      attachments: [attachment("terms.txt", "text/plain", file)],
    });
  await invite();
  const { message } = await belfry.mailbox("mia@example.com").next(60_000);
  assert.equal(message.kind === "email" && message.attachments[0]?.base64, file.toString("base64"));
  assert.equal((await collect(belfry.search({ recipient: ID, category: "comments" }))).length, 1);
  assert.equal((await invite()).replayed, true);
  await belfry.resetTestEnvironment();
  assert.equal((await invite()).replayed, false);
  await assert.rejects(operator.resetTestEnvironment(), { status: 403 });
});

test("bulk updates, resubscribing and resets are retried", async () => {
  let attempts = 0;
  const fetch = async () => Response.json({}, { status: ++attempts % 2 === 1 ? 503 : 200 });
  const flaky = new Belfry({ url, apiKey: "key", retry: { baseMs: 1 }, fetch });
  await flaky.updateRecipients([{ id: ID }]);
  await flaky.resubscribe(ID, { category: "comments", channel: "email" }, { brand: "acme" });
  await flaky.resetTestEnvironment();
  assert.equal(attempts, 6);
});
