import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { healthIssues } = await importSource("overview/health.ts");

const NOW = Date.UTC(2026, 5, 15, 12);
const NODE = {
  node: "node-1",
  roles: "api,worker,scheduler",
  at: NOW,
  counters: {},
  over_ms: 3000,
  lasting: { paces: {}, certificates: {} },
  latest_calls: {},
  circuits: [],
  flows: [],
};
const HEALTHY = {
  now: NOW,
  read_at: NOW,
  unfit: [],
  findings: [],
  lanes: [],
  recent: {},
  nodes: [NODE],
  orders: {},
  providers: { mail: "email" },
  stand_ins: {},
  backups: {},
  differing_sections: [],
  pauses: [],
};

const issuesOf = (changes) => healthIssues({ ...HEALTHY, ...changes }).map(({ tone, to }) => `${tone} ${to.join("/")}`);

test("a few failures among many messages are not an issue", () => {
  assert.deepEqual(issuesOf({ recent: { "end/accepted": 1000, "end/failed": 3 } }), []);
  assert.deepEqual(issuesOf({ recent: { "end/accepted": 10, "end/failed": 3 } }), ["warning dead-letters"]);
});

test("failed and expired messages lead to where they can be redriven, and bounces to the activity", () => {
  const issues = healthIssues({ ...HEALTHY, recent: { "end/failed": 4, "end/bounced": 4, "end/expired": 4 } });
  assert.deepEqual(
    issues.map(({ to, query }) => [to.join("/"), query?.kind]),
    [
      ["dead-letters", "delivery"],
      ["activity/bounced", undefined],
      ["dead-letters", "expired"],
    ],
  );
});

test("an outage does not mention waiting messages if there are none", () => {
  const nodes = [{ ...NODE, circuits: [{ provider: "mail", hint: "it is unreachable" }] }];
  assert.equal(healthIssues({ ...HEALTHY, nodes })[0].text, "Provider mail is stopped: it is unreachable.");
});

test("urgent issues come first, and an open circuit hides the backlog that it causes", () => {
  const lanes = [{ provider: "mail", waiting: 6, oldest_due: NOW - 600_000 }];
  const nodes = [
    { ...NODE, node: "node-2", at: NOW - 60_000 },
    { ...NODE, circuits: [{ provider: "mail", hint: "the provider is unreachable" }] },
  ];
  assert.deepEqual(issuesOf({ lanes }), ["warning providers"]);
  assert.deepEqual(issuesOf({ lanes, nodes }), ["danger providers", "warning nodes"]);
});

test("a configuration warning leads an admin to the screen that changes its key", () => {
  const screenFor = (text, isAdmin) =>
    healthIssues({ ...HEALTHY, nodes: [{ ...NODE, warnings: [{ text }] }] }, isAdmin)[0].to[0];
  for (const [key, screen] of [
    ["channels.sms", "providers"],
    ["senders.shop", "senders"],
    ["caps.daily", "classes"],
    ["alerts.to", "alerts"],
    ["environments.staging", "general"],
    ["http.max_streams", "nodes"],
  ]) {
    assert.equal(screenFor(`${key} has a problem`, true), screen);
    assert.equal(screenFor(`${key} has a problem`, false), "nodes");
  }
});

test("a public URL without HTTPS is urgent only while live messages of an affected class are sent", () => {
  const text = "http.public_url is not https: emails of digest, marketing have an unsubscribe link";
  const nodes = [{ ...NODE, warnings: [{ text, is_serious: true }] }];
  const toneWith = (recent) => healthIssues({ ...HEALTHY, nodes, recent })[0].tone;
  assert.equal(toneWith({ "in/receipt": 5, "in/marketing": 1, "test_in/marketing": 1 }), "warning");
  assert.equal(toneWith({ "in/marketing": 1 }), "danger");
});

test("nodes are not reported missing while the store is unavailable", () => {
  assert.deepEqual(issuesOf({ nodes: [] }), ["danger nodes", "danger nodes"]);
  assert.deepEqual(issuesOf({ nodes: [], away: "timeout" }), ["danger nodes"]);
});

test("a store's finding is an issue for a day", () => {
  assert.deepEqual(issuesOf({ findings: ["possibly lost until 2026-06-14 13:00:00 UTC"] }), ["danger nodes"]);
  assert.deepEqual(issuesOf({ findings: ["possibly lost until 2026-06-14 11:00:00 UTC"] }), []);
});

test("a provider whose latest calls all failed is an outage, even with its circuit closed", () => {
  const lanes = [{ provider: "mail", waiting: 29, oldest_due: NOW }];
  const withCalls = (calls) => issuesOf({ lanes, nodes: [{ ...NODE, latest_calls: { mail: calls } }] });
  assert.deepEqual(withCalls({ accepted_at: NOW - 9000, failed_at: NOW, failures: 63 }), ["danger providers"]);
  assert.deepEqual(withCalls({ accepted_at: NOW, failed_at: NOW - 9000, failures: 0 }), []);
});
