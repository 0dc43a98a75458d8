import assert from "node:assert/strict";
import { beforeEach, describe, test } from "node:test";
import { type Invoice, invoiceChanged } from "../invoices.js";
import { type Subscription, subscriptionChanged } from "../renewals.js";
import {
  belfry,
  inDays,
  inEveryOrder,
  reset,
  subjects,
  throughBelfryOutage,
  throughProviderOutage,
  waiting,
} from "./support.js";

const dateIn = (days: number) => inDays(days).toISOString().slice(0, 10);

const FAILED: Invoice = {
  id: "7",
  version: 1,
  status: "failed",
  customerId: "ann",
  cents: 4900,
  currency: "EUR",
  payBy: dateIn(14),
};
const FAILED_AGAIN: Invoice = { ...FAILED, version: 2 };
const PAID: Invoice = { ...FAILED, version: 3, status: "paid" };
const VOID: Invoice = { ...PAID, status: "void" };
const NOTICE = "The payment of invoice 7 failed";
const RECEIPT = "Receipt for invoice 7";

const ACTIVE: Subscription = { id: "5", version: 1, customerId: "ann", plan: "Team", renewsOn: dateIn(30) };
const DUE_SOON: Subscription = { ...ACTIVE, renewsOn: dateIn(3) };
const UPGRADED: Subscription = { ...ACTIVE, version: 2, plan: "Business" };
const CANCELLED: Subscription = { ...ACTIVE, version: 3, renewsOn: null };

const notices = (invoices: Invoice[]) => invoices.filter(({ status }) => status === "failed").map(() => NOTICE);

describe("invoices", () => {
  beforeEach(reset);

  test("a failed payment is reported", async () => {
    await invoiceChanged(belfry, FAILED);
    const { message } = await belfry.mailbox("ann@example.com").next();
    assert(message.kind === "email");
    assert.equal(message.subject, "The payment of invoice 7 failed");
    assert.match(message.text ?? "", /€49\.00/);
  });

  test("a failure that arrives after the payment sends nothing", async () => {
    await invoiceChanged(belfry, PAID);
    await invoiceChanged(belfry, FAILED);
    assert.deepEqual(await subjects("ann"), ["Receipt for invoice 7"]);
  });

  test("every order ends with one receipt and no reminders", () =>
    inEveryOrder(invoiceChanged, [FAILED, FAILED_AGAIN, PAID], async (current) => {
      assert.deepEqual(await subjects("ann"), [...notices(current), RECEIPT]);
      assert.deepEqual(await waiting("dunning"), []);
    }));

  test("two failures leave one series of reminders", () =>
    inEveryOrder(invoiceChanged, [FAILED, FAILED_AGAIN], async (current) => {
      assert.deepEqual(await subjects("ann"), notices(current));
      assert.deepEqual(await waiting("dunning"), ["ann at week_before, version 2"]);
    }));

  test("a void invoice has no receipt and no reminders", () =>
    inEveryOrder(invoiceChanged, [FAILED, VOID], async (current) => {
      assert.deepEqual(await subjects("ann"), notices(current));
      assert.deepEqual(await waiting("dunning"), []);
    }));

  test("a Belfry outage loses and doubles nothing", async () => {
    await throughBelfryOutage(invoiceChanged, FAILED);
    assert.deepEqual(await subjects("ann"), [NOTICE]);
    await throughBelfryOutage(invoiceChanged, PAID);
    assert.deepEqual(await subjects("ann"), [NOTICE, RECEIPT]);
    assert.deepEqual(await waiting("dunning"), []);
  });

  test("only the receipt follows a provider outage", async () => {
    await throughProviderOutage(invoiceChanged, [FAILED, PAID, { ...PAID, version: 4 }]);
    assert.deepEqual(await subjects("ann"), [RECEIPT]);
  });
});

describe("renewals", () => {
  beforeEach(reset);

  test("the newest version waits", () =>
    inEveryOrder(subscriptionChanged, [ACTIVE, UPGRADED], async () => {
      assert.deepEqual(await waiting("renewal"), ["ann at week_before, version 2"]);
      assert.deepEqual(await subjects("ann"), []);
    }));

  test("a cancelled subscription is not reminded", () =>
    inEveryOrder(subscriptionChanged, [ACTIVE, CANCELLED], async () => {
      assert.deepEqual(await waiting("renewal"), []);
    }));

  test("a call that a Belfry outage has delayed reminds at once", async () => {
    await throughBelfryOutage(subscriptionChanged, DUE_SOON);
    assert.match((await subjects("ann")).join("\n"), /^Your Team plan renews on .*$/);
  });

  test("a renewal in the past is not announced", async () => {
    await subscriptionChanged(belfry, { ...ACTIVE, renewsOn: dateIn(-3) });
    assert.deepEqual(await subjects("ann"), []);
  });

  test("a cancellation during a provider outage stops the reminder", async () => {
    await throughProviderOutage(subscriptionChanged, [DUE_SOON, CANCELLED]);
    assert.deepEqual(await subjects("ann"), []);
  });
});
