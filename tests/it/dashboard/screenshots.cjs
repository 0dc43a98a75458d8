// Takes the screenshots that the README and the manual show. scripts/generate/screenshots runs it.
const { execFile } = require("node:child_process");
const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const { join } = require("node:path");
const { promisify } = require("node:util");
const { runInEmptyFolder } = require("./empty-folder.cjs");
const { createSmtpServer } = require("./smtp-server.cjs");
const { folder: serverFolder, until } = require("./stage.cjs");
const { editorGestures } = require("./workflow-gestures.cjs");

const folder = process.argv[3];

/** An hour of sample traffic for one channel. A new server has only its first minute to chart. */
function sampleGroup(name, perMinute) {
  const series = (value) => Array.from({ length: 60 }, (_, minute) => Math.round(value(minute)));
  const wave = (minute) => 1 + 0.25 * Math.sin(minute / 7) + 0.08 * Math.sin(minute * 1.7);
  const sent = series((minute) => perMinute * (wave(minute) + 1.1 * Math.exp(-(((minute - 38) / 4) ** 2))));
  const share = (rate) => series((minute) => sent[minute] * rate * (1 + 0.03 * Math.sin(minute * 2.3)));
  const counts = {
    sent,
    delivered: share(0.94),
    bounced: share(0.012),
    complained: share(0.0008),
    failed: share(0.003),
  };
  const sums = Object.entries(counts).map(([outcome, values]) => [outcome, values.reduce((sum, n) => sum + n)]);
  const [p50_ms, p95_ms] = [62, 170].map((millis) => series((minute) => millis * wave(minute + 20)));
  return {
    name,
    ...counts,
    p50_ms,
    p95_ms,
    totals: { ...Object.fromEntries(sums), p50_ms: 62, p95_ms: 170, p99_ms: 240 },
  };
}

async function fillCharts(route) {
  const outcomes = await (await route.fetch()).json();
  const channels = [sampleGroup("email", 260), sampleGroup("inbox", 110), sampleGroup("sms", 50)];
  await route.fulfill({ json: { ...outcomes, all: sampleGroup("all", 420), channels } });
}

/** A week of sample figures for the ready onboarding workflow. */
async function fillFunnel(route) {
  const figures = await (await route.fetch()).json();
  const steps = Object.entries({
    welcome: {
      sent: 8420,
      emails: 8420,
      readable: 0,
      delivered: 8310,
      read: 0,
      opened: 5140,
      clicked: 2870,
      unsubscribed: 21,
    },
    first_steps: {
      sent: 4630,
      emails: 0,
      readable: 4630,
      delivered: 4630,
      read: 3480,
      opened: 0,
      clicked: 0,
      unsubscribed: 0,
    },
    reminder: {
      sent: 3150,
      emails: 3150,
      readable: 0,
      delivered: 3090,
      read: 0,
      opened: 1370,
      clicked: 540,
      unsubscribed: 34,
    },
  }).map(([name, totals]) => ({ name, totals }));
  for (const count of Object.keys(figures.totals))
    figures.totals[count] = steps.reduce((sum, { totals }) => sum + totals[count], 0);
  for (const [stage, { length }] of Object.entries(figures.series)) {
    const total = figures.totals[stage];
    const wave = (index) => 1 + 0.3 * Math.sin((14 * Math.PI * index) / length);
    figures.series[stage] = Array.from({ length }, (_, index) => Math.round((total / length) * wave(index)));
  }
  await route.fulfill({ json: { ...figures, steps } });
}

/** Starts a mail server that never confirms Bob's first email, and refuses two other addresses. Returns its URL. */
async function startMailServer() {
  const messages = [];
  const refusals = { "cy@example.com": "550 5.1.1 No such user", "di@example.com": "452 4.2.2 Mailbox full" };
  async function answer({ to }) {
    const isFirst = messages.every((message) => message.to !== to);
    return to === "bob@example.com" && isFirst ? undefined : (refusals[to] ?? "250 ok");
  }
  const server = createSmtpServer({ messages, answer });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `smtp://127.0.0.1:${server.address().port}`;
}

/** Adds providers and sends a few emails. Returns the id of the notification that was sent twice. */
async function setUpShop(url) {
  const apiKey = readFileSync(join(serverFolder, ".belfry/api-key"), "utf8").trim();
  async function belfry(command) {
    const options = { cwd: serverFolder, env: { BELFRY_API_KEY: apiKey } };
    return (await promisify(execFile)(process.argv[1], [...command.split(" "), "--server", url], options)).stdout;
  }
  await belfry(`settings set providers.smtp kind=smtp url=${await startMailServer()} from=shop@example.com`);
  await belfry("settings set providers.bell kind=inbox");
  await belfry("settings set http.public_url https://notify.example.com");
  const message = '--class receipt --template order_shipped --data {"order":42} --reference order-42';
  const send = (name) => belfry(`send --key order-42/shipped/${name} --to ${name}@example.com ${message}`);
  const [id] = (await send("bob")).match(/ntf_\w+/);
  for (const name of ["ann", "cy", "di", "eve"]) await send(name);
  await until("the email is sent again", async () => (await belfry(`explain ${id}`)).includes("ended: accepted"));
  return id;
}

void runInEmptyFolder({ admin: "ada@shop.test" }, async (stage) => {
  const { page, confirm, sees, click, open, find } = stage;
  await click("Dismiss the checklist");
  const twice = await setUpShop(stage.url);
  await page.reload();
  await stage.loaded();
  const { create, press } = editorGestures(stage);
  async function save(name, colorScheme) {
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: join(folder, `${name}.png`), animations: "disabled" });
  }
  await page.setViewportSize({ width: 1280, height: 660 });
  await find("order-42");
  await sees("order_shipped");
  await save("find", "light");
  await open(`notification/${twice}`);
  await save("notification", "light");
  await page.setViewportSize({ width: 1280, height: 1080 });
  await open("workflows");
  await create("onboarding", "Onboarding");
  await press("follow_up");
  await save("workflow-editor", "light");
  await press("Publish");
  await confirm();
  await page.reload();
  await page.setViewportSize({ width: 1280, height: 880 });
  await page.route("**/v1/engagement?*", fillFunnel);
  await open("workflows/onboarding?view=engagement");
  await page.getByRole("img", { name: /^Chart: Engagement/ }).waitFor();
  await save("funnel", "light");
  await page.setViewportSize({ width: 1280, height: 820 });
  await page.emulateMedia({ colorScheme: "dark" });
  await page.route("**/admin/api/outcomes/*", fillCharts);
  await open("overview");
  await page.getByRole("img", { name: /^Chart: Messages/ }).waitFor();
  await save("overview", "dark");
});
