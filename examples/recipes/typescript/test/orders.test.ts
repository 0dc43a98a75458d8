import assert from "node:assert/strict";
import { beforeEach, describe, test } from "node:test";
import { type Appointment, appointmentChanged } from "../appointments.js";
import { type Order, orderChanged } from "../orders.js";
import {
  belfry,
  categories,
  inDays,
  inEveryOrder,
  reset,
  settle,
  subjects,
  throughBelfryOutage,
  throughProviderOutage,
  TIMESTAMP,
  waiting,
  withOneTimestamp,
} from "./support.js";

const PLACED: Order = { id: "42", version: 1, changeId: "c1", status: "placed", customerId: "ann", isNew: true };
const SHIPPED: Order = { ...PLACED, version: 2, changeId: "c2", status: "shipped", isNew: false };
const DELIVERED: Order = { ...SHIPPED, version: 3, changeId: "c3", status: "delivered" };
const SUBJECTS = {
  placed: "We have received order 42",
  shipped: "Order 42 has shipped",
  delivered: "Order 42 was delivered",
  cancelled: "Order 42 was cancelled",
};

const BOOKED: Appointment = {
  id: "8",
  version: 1,
  changeId: "c1",
  status: "booked",
  customerId: "ann",
  title: "Haircut",
  startsAt: inDays(5),
};
const MOVED: Appointment = { ...BOOKED, version: 2, changeId: "c2", startsAt: inDays(7) };
const CANCELLED: Appointment = { ...MOVED, version: 3, changeId: "c3", status: "cancelled" };

function notice({ status, startsAt }: Appointment): string {
  const day = startsAt.toLocaleDateString("en-US", { dateStyle: "medium", timeZone: "UTC" });
  return `${status === "booked" ? "Booked" : "Cancelled"}: Haircut on ${day} UTC`;
}

describe("orders", () => {
  beforeEach(reset);

  test("the status never goes back and the confirmation always arrives", () =>
    inEveryOrder(orderChanged, [PLACED, SHIPPED, DELIVERED], async (current) => {
      const sent = await subjects("ann");
      assert.deepEqual(sent.splice(sent.indexOf(SUBJECTS.placed), 1), [SUBJECTS.placed]);
      assert.deepEqual(
        sent,
        current.filter((order) => order !== PLACED).map(({ status }) => SUBJECTS[status]),
      );
    }));

  test("a Belfry outage loses and doubles nothing", async () => {
    for (const order of [PLACED, SHIPPED]) {
      await throughBelfryOutage(orderChanged, order);
      await settle();
    }
    assert.deepEqual(await subjects("ann"), [SUBJECTS.placed, SUBJECTS.shipped]);
  });

  test("statuses with one timestamp are all sent", async () => {
    await withOneTimestamp(orderChanged, [PLACED, SHIPPED, DELIVERED]);
    assert.deepEqual(await subjects("ann"), [SUBJECTS.placed, SUBJECTS.shipped, SUBJECTS.delivered]);
    assert.deepEqual(await categories("order-42"), ["orders", "orders", "receipt"]);
  });

  test("placed, cancelled and placed ends as placed", async () => {
    const changes: Order[] = [PLACED, { ...SHIPPED, status: "cancelled" }, { ...DELIVERED, status: "placed" }];
    await inEveryOrder(orderChanged, changes, async () => {
      const statuses = (await subjects("ann")).filter((subject) => subject !== SUBJECTS.placed);
      assert.equal(statuses.at(-1), "Order 42 was placed again");
    });
  });

  test("the confirmation and the last status follow a provider outage", async () => {
    await throughProviderOutage(orderChanged, [PLACED, SHIPPED, { ...DELIVERED, status: "cancelled" }]);
    assert.deepEqual((await subjects("ann")).sort(), [SUBJECTS.cancelled, SUBJECTS.placed]);
  });
});

describe("appointments", () => {
  beforeEach(reset);

  test("a move leaves only the reminders of the new time", () =>
    inEveryOrder(appointmentChanged, [BOOKED, MOVED], async (current) => {
      assert.deepEqual(await subjects("ann"), current.map(notice));
      assert.deepEqual(await waiting("appointment"), ["ann at day_before, version 2"]);
    }));

  test("the cancellation is the last message in every order", () =>
    inEveryOrder(appointmentChanged, [BOOKED, MOVED, CANCELLED], async (current) => {
      assert.deepEqual(await subjects("ann"), current.map(notice));
      assert.deepEqual(await waiting("appointment"), []);
    }));

  test("a Belfry outage loses and doubles nothing", async () => {
    await throughBelfryOutage(appointmentChanged, BOOKED);
    assert.deepEqual(await subjects("ann"), [notice(BOOKED)]);
    assert.deepEqual(await waiting("appointment"), ["ann at day_before, version 1"]);
  });

  test("an appointment that is cancelled and rebooked with one timestamp is reminded", async () => {
    await withOneTimestamp(appointmentChanged, [CANCELLED, MOVED]);
    assert.deepEqual(await subjects("ann"), [CANCELLED, MOVED].map(notice));
    assert.deepEqual(await waiting("appointment"), [`ann at day_before, version ${TIMESTAMP}`]);
    assert.deepEqual(await categories("appointment-8"), ["appointments", "appointments"]);
  });

  test("a call that arrives after the start sends nothing", async () => {
    await appointmentChanged(belfry, { ...BOOKED, startsAt: new Date(Date.now() - 60_000) });
    assert.deepEqual([await subjects("ann"), await waiting("appointment")], [[], []]);
  });

  test("only the new time follows a provider outage", async () => {
    await throughProviderOutage(appointmentChanged, [BOOKED, MOVED]);
    assert.deepEqual(await subjects("ann"), [notice(MOVED)]);
  });
});
