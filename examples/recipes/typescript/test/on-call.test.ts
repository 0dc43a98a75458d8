import assert from "node:assert/strict";
import { beforeEach, describe, test } from "node:test";
import { type Incident, incidentChanged } from "../incidents.js";
import {
  belfry,
  categories,
  inbox,
  inEveryOrder,
  reset,
  subjects,
  texts,
  throughBelfryOutage,
  throughProviderOutage,
  TIMESTAMP,
  waiting,
  withOneTimestamp,
} from "./support.js";

const OPENED: Incident = {
  id: "3",
  version: 1,
  changeId: "c1",
  status: "open",
  title: "Checkout is down",
  primaryId: "ann",
  backupId: "bob",
  unansweredSince: new Date(),
};
const ACKNOWLEDGED: Incident = { ...OPENED, version: 2, changeId: "c2", status: "acknowledged" };
const RESOLVED: Incident = { ...OPENED, version: 3, changeId: "c3", status: "resolved" };
const PAGE = "Incident 3: Checkout is down. Acknowledge: https://app.example/incidents/3";
const SUBJECTS = {
  open: "Open: Checkout is down",
  acknowledged: "Acknowledged: Checkout is down",
  resolved: "Resolved: Checkout is down",
};

async function assertEscalating(version: number) {
  assert.deepEqual([await texts("ann"), await texts("bob")], [[PAGE], []]);
  const runs = [`ann at no_answer, version ${version}`, `bob at backup_waits, version ${version}`];
  assert.deepEqual(await waiting("incident"), runs);
}

describe("incidents", () => {
  beforeEach(reset);

  test("a late opening pages nobody", () =>
    inEveryOrder(incidentChanged, [OPENED, ACKNOWLEDGED, RESOLVED], async (current) => {
      assert.deepEqual([await texts("ann"), await texts("bob")], [current.includes(OPENED) ? [PAGE] : [], []]);
      assert.deepEqual(
        await subjects("bob"),
        current.map(({ status }) => SUBJECTS[status]),
      );
      assert.deepEqual(await inbox("ann"), ["Resolved: Checkout is down | Incident 3"]);
      assert.deepEqual(await waiting("incident"), []);
    }));

  test("an acknowledgement stops the escalation", () =>
    inEveryOrder(incidentChanged, [OPENED, ACKNOWLEDGED], async () => {
      assert.deepEqual(await waiting("incident"), []);
    }));

  test("a late resolution does not silence a reopened incident", () =>
    inEveryOrder(incidentChanged, [RESOLVED, { ...OPENED, version: 4, changeId: "c4" }], () => assertEscalating(4)));

  test("an incident that is reopened with the same timestamp pages", async () => {
    await withOneTimestamp(incidentChanged, [RESOLVED, OPENED]);
    await assertEscalating(TIMESTAMP);
    assert.deepEqual(await inbox("ann"), ["Open: Checkout is down | Incident 3"]);
    assert.deepEqual(await categories("incident-3"), Array(5).fill("security"));
  });

  test("an incident that has flapped for ten minutes pages the backup", async () => {
    const unansweredSince = new Date(Date.now() - 11 * 60_000);
    await incidentChanged(belfry, { ...RESOLVED, unansweredSince });
    await incidentChanged(belfry, { ...OPENED, version: 4, changeId: "c4", unansweredSince });
    assert.deepEqual([await texts("ann"), await texts("bob")], [[PAGE], [PAGE]]);
  });

  test("the page makes a sound", async () => {
    const token = "ab".repeat(32);
    await belfry.registerDevice("ann", "phone", { kind: "apns", token });
    await incidentChanged(belfry, OPENED);
    const { message } = await belfry.mailbox(token).next();
    assert.match(JSON.stringify(message), /sound\W+default/);
  });

  test("someone who is their own backup is paged at once", async () => {
    await incidentChanged(belfry, { ...OPENED, backupId: "ann" });
    assert.deepEqual(await texts("ann"), [PAGE]);
  });

  test("a Belfry outage loses and doubles nothing", async () => {
    await throughBelfryOutage(incidentChanged, OPENED);
    await assertEscalating(1);
  });

  test("the page follows a provider outage", async () => {
    await throughProviderOutage(incidentChanged, [OPENED]);
    await assertEscalating(1);
  });

  test("an incident that is resolved during a provider outage pages nobody", async () => {
    await throughProviderOutage(incidentChanged, [OPENED, RESOLVED]);
    assert.deepEqual([await texts("ann"), await subjects("ann")], [[], [SUBJECTS.resolved]]);
  });
});
