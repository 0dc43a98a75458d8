// Takes the screenshots that the README and the quickstart show. scripts/screenshots runs it.
const { join } = require("node:path");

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

require("./stage.cjs")(async ({ page, twice, sees, open, find }) => {
  async function save(name, colorScheme) {
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: join(folder, `${name}.png`) });
  }
  await page.setViewportSize({ width: 1280, height: 820 });
  await find("order-1042");
  await sees("order_shipped");
  await save("find", "light");
  await open(`notification/${twice}`);
  await save("notification", "light");
  await page.emulateMedia({ colorScheme: "dark" });
  await page.route("**/admin/api/outcomes/*", fillCharts);
  await open("overview");
  await page.getByRole("img", { name: /^Chart: Messages/ }).waitFor();
  await save("overview", "dark");
});
