// The client and the helpers that every test uses. `with-belfry` sets the two variables.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { Belfry, NoAnswer, unwrap } from "belfry-client";

const options = { url: process.env.BELFRY_SERVER ?? "", apiKey: process.env.BELFRY_API_KEY ?? "" };
export const belfry = new Belfry(options);

const WORKFLOWS = unwrap(await belfry.api.GET("/v1/workflows")).data.map(({ name }) => name);
const PHONES = { ann: "+12025550111", bob: "+12025550112", cat: "+12025550113" };
export const TIMESTAMP = 1_800_000_000_000;

type Person = keyof typeof PHONES;
type Job<Row> = (belfry: Belfry, change: Row) => Promise<void>;

export const inDays = (days: number): Date => new Date(Date.now() + days * 86_400_000);

export async function reset(): Promise<void> {
  await belfry.resetTestEnvironment();
  await belfry.updateRecipients(
    Object.entries(PHONES).map(([id, phone]) => ({ id, email: `${id}@example.com`, phone })),
  );
}

/** Whether a run is between two waits, or a delivery is in one of `states`. */
async function isBusy(states: string[]): Promise<boolean> {
  for (const workflow of WORKFLOWS) {
    for await (const { id } of belfry.triggers(workflow)) {
      const trigger = await belfry.readTrigger(id);
      if (trigger.state === "fanning_out" || trigger.runs.running) return true;
    }
  }
  for await (const { deliveries } of belfry.search({})) {
    if (deliveries.some(({ state }) => states.includes(state))) return true;
  }
  return false;
}

/** Waits until Belfry has done everything that is due now. */
export async function settle(states = ["queued", "sending", "deferred"]): Promise<void> {
  const deadline = Date.now() + 60_000;
  while (await isBusy(states)) {
    assert(Date.now() < deadline, "Belfry is still busy");
    await setTimeout(100);
  }
}

/** The subject of every email to the recipient, oldest first. */
export async function subjects(recipient: Person): Promise<string[]> {
  await settle();
  const emails = await belfry.mailbox(`${recipient}@example.com`).all();
  return emails.flatMap(({ message }) => (message.kind === "email" ? message.subject : []));
}

/** The text of every SMS to the recipient, oldest first. */
export async function texts(recipient: Person): Promise<string[]> {
  await settle();
  const messages = await belfry.mailbox(PHONES[recipient]).all();
  return messages.flatMap(({ message }) => (message.kind === "sms" ? message.text : []));
}

/** The title and body of each message in the recipient's inbox. */
export async function inbox(recipient: Person): Promise<string[]> {
  await settle();
  const { data } = unwrap(await belfry.api.GET("/v1/inbox/{recipient}", { params: { path: { recipient } } }));
  return data.map(({ content }) => `${content.title} | ${content.body}`);
}

/** The category, or else the class, of each notification with this reference. */
export async function categories(reference: string): Promise<string[]> {
  await settle();
  const names = [];
  for await (const found of belfry.search({ reference })) names.push(found.category ?? found.class);
  return names.sort();
}

/** Each run that can still send, with the step at which it waits and the sequence of its trigger. */
export async function waiting(workflow: string): Promise<string[]> {
  await settle();
  const runs = [];
  for await (const trigger of belfry.triggers(workflow)) {
    for await (const run of belfry.runs(trigger.id)) {
      if (!run.ended_at) runs.push(`${run.recipient} at ${run.current_step}, version ${trigger.sequence}`);
    }
  }
  return runs.sort();
}

function permutations<Item>(items: Item[]): Item[][] {
  if (items.length < 2) return [items];
  return items.flatMap((first) => permutations(items.filter((item) => item !== first)).map((rest) => [first, ...rest]));
}

/**
 * Runs the job for the changes in each order, and calls `check` with those that no newer one had overtaken.
 * After the order in which every change took effect, it repeats them all and checks again.
 */
export async function inEveryOrder<Row extends { version: number }>(
  job: Job<Row>,
  changes: Row[],
  check: (current: Row[]) => Promise<void>,
): Promise<void> {
  for (const order of permutations(changes)) {
    await reset();
    const current: Row[] = [];
    for (const change of order) {
      await job(belfry, change);
      await settle();
      if (current.every(({ version }) => version < change.version)) current.push(change);
    }
    await check(current);
    if (current.length < changes.length) continue;
    for (const change of order) await job(belfry, change);
    await check(current);
  }
}

/** Runs the job for each change in turn, with one timestamp as the version of them all, and then repeats the first. */
export async function withOneTimestamp<Row extends { version: number }>(job: Job<Row>, changes: Row[]): Promise<void> {
  for (const change of [...changes, ...changes.slice(0, 1)]) {
    await job(belfry, { ...change, version: TIMESTAMP });
    await settle();
  }
}

/** Loses one message. They count from 0: the first request, its response, the second request, and so on. */
function failingFetch(lost: number): (request: Request) => Promise<Response> {
  let number = 0;
  return async (request) => {
    if (number++ === lost) throw new TypeError("the request was lost");
    const response = await fetch(request);
    if (number++ !== lost) return response;
    await response.body?.cancel();
    throw new TypeError("the response was lost");
  };
}

/** Retries the job as a queue would. Each attempt gets a little further before the connection fails. */
export async function throughBelfryOutage<Row>(job: Job<Row>, change: Row): Promise<void> {
  for (let lost = 0; ; lost++) {
    try {
      await job(new Belfry({ ...options, retry: { attempts: 1 }, fetch: failingFetch(lost) }), change);
    } catch (error) {
      if (error instanceof NoAnswer) continue;
      throw error;
    }
    return assert(lost > 0, "the job hid an error from its queue");
  }
}

/** Runs the job for each change while every call to the outbox fails, and lets each message make its first attempt. */
export async function throughProviderOutage<Row>(job: Job<Row>, changes: Row[]): Promise<void> {
  unwrap(await belfry.api.PUT("/v1/outbox/misbehaviour", { body: { fail_next: 1000 } }));
  try {
    for (const change of changes) {
      await job(belfry, change);
      await settle(["queued", "sending"]);
    }
  } finally {
    unwrap(await belfry.api.PUT("/v1/outbox/misbehaviour", { body: { fail_next: 0 } }));
  }
}
