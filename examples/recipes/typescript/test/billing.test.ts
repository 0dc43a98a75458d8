import assert from "node:assert/strict";
import { beforeEach, describe, test } from "node:test";
import { type Invoice, invoiceChanged } from "../invoices.js";
import { type Subscription, subscriptionChanged } from "../renewals.js";
import {
  belfry,
  categories,
  inDays,
  inEveryOrder,
  reset,
  subjects,
  throughBelfryOutage,
  throughProviderOutage,
  TIMESTAMP,
  waiting,
  withOneTimestamp,
} from "./support.js";

const dateIn = (days: number) => inDays(days).toISOString().slice(0, 10);

const FAILED: Invoice = {
  id: "7",
  version: 1,
  changeId: "c1",
  status: "failed",
  customerId: "ann",
  paymentId: "p1",
  cents: 4900,
  currency: "EUR",
  payBy: dateIn(14),
};
const FAILED_AGAIN: Invoice = { ...FAILED, version: 2, changeId: "c2" };
const PAID: Invoice = { ...FAILED, version: 3, changeId: "c3", status: "paid" };
const RETURNED: Invoice = { ...FAILED, version: 4, changeId: "c4" };
const PAID_AGAIN: Invoice = { ...PAID, version: 5, changeId: "c5", paymentId: "p2" };
const VOID: Invoice = { ...PAID, status: "void" };
const NOTICE = "The payment of invoice 7 failed";
const RECEIPT = "Receipt for invoice 7";

const ACTIVE: Subscription = {
  id: "5",
  version: 1,
  changeId: "c1",
  status: "active",
  customerId: "ann",
  plan: "Team",
  renewsOn: dateIn(30),
};
const DUE_SOON: Subscription = { ...ACTIVE, renewsOn: dateIn(3) };
const UPGRADED: Subscription = { ...ACTIVE, version: 2, changeId: "c2", plan: "Business" };
const CANCELLED: Subscription = { ...ACTIVE, version: 3, changeId: "c3", status: "cancelled" };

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

  test("changes with one timestamp are all reported", async () => {
    await withOneTimestamp(invoiceChanged, [FAILED, { ...FAILED_AGAIN, cents: 5400 }, PAID]);
    assert.deepEqual([await subjects("ann"), await waiting("dunning")], [[NOTICE, NOTICE, RECEIPT], []]);
    assert.deepEqual(await categories("invoice-7"), ["billing", "billing", "billing"]);
  });

  test("a payment that fails after the last day is reported", async () => {
    await invoiceChanged(belfry, { ...FAILED, payBy: dateIn(-3) });
    assert.deepEqual([await subjects("ann"), await waiting("dunning")], [[NOTICE], []]);
  });

  test("paid, returned and paid ends with a receipt", async () => {
    await inEveryOrder(invoiceChanged, [PAID, RETURNED, PAID_AGAIN], async (current) => {
      const sent = await subjects("ann");
      assert.deepEqual([sent.at(-1), await waiting("dunning")], [RECEIPT, []]);
      assert.deepEqual(sent.sort(), [RECEIPT, RECEIPT, ...notices(current)]);
    });
  });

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
    await throughProviderOutage(invoiceChanged, [FAILED, PAID, { ...PAID, version: 4, changeId: "c4" }]);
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

  test("an annual plan that is renewed early waits for its new date", async () => {
    await subscriptionChanged(belfry, ACTIVE);
    await subscriptionChanged(belfry, { ...UPGRADED, renewsOn: dateIn(30 + 365) });
    assert.deepEqual(await waiting("renewal"), ["ann at week_before, version 2"]);
  });

  test("a subscription that is cancelled and restarted with one timestamp is reminded", async () => {
    await withOneTimestamp(subscriptionChanged, [DUE_SOON, CANCELLED, UPGRADED]);
    assert.deepEqual(await waiting("renewal"), [`ann at week_before, version ${TIMESTAMP}`]);
    assert.deepEqual(await categories("subscription-5"), ["billing"]);
  });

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
