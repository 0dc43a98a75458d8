// Two nodes on one Redis, as behind a balancer: whichever is asked tells the same.
const assert = require("node:assert/strict");
const fs = require("node:fs");

require("./stage.cjs")(async ({ url, page, api, another, until, sees, click, open, picture, KEY, PASSWORD }) => {
  const second = await another('classes.news.guarantee = "at_least_once"\ntraces.sample = 0.5');
  const ask = (at, call, headers, body) =>
    fetch(at + call.split(" ")[1], {
      method: call.split(" ")[0],
      body: JSON.stringify(body),
      headers: { "content-type": "application/json", "belfry-why": "a test", ...headers },
    });
  const read = async (...asked) => (await ask(...asked)).json();
  const logIn = (at, name, password = PASSWORD) => ask(at, "POST /admin/login", {}, { name, password });
  async function signIn(at, name) {
    const cookie = (await logIn(at, name)).headers.getSetCookie()[0].split(";")[0];
    return { cookie, "belfry-csrf": (await read(at, "GET /admin/api/session", { cookie })).user.csrf };
  }

  await open("nodes");
  await until(
    "both are shown",
    async () =>
      (await page
        .locator("tbody tr")
        .getByText(/^node-/)
        .count()) === 2,
  );
  await sees("The nodes' configurations differ");
  assert.equal(new Set(await page.getByText(/^classes [0-9a-f]{8}$/).allTextContents()).size, 2);
  const warning = /traces.sample has no effect: traces.endpoint is not set \(on node-/;
  await sees(warning);
  await picture("nodes-differ");
  await open("overview");
  await page.getByRole("button", { name: /more warning/ }).click();
  await page.getByRole("list", { name: "Needs attention" }).getByText(warning).waitFor();
  await picture("overview-configuration-warning");

  // What one has counted, the other shows: 6 of the shop's, and 3 more with a repeat.
  const data = JSON.parse(fs.readFileSync("templates/order_shipped/sample.json"));
  for (const key of ["a", "b", "c", "c"]) {
    const body = { class: "receipt", template: "order_shipped", data, to: { email: "fay@example.com" } };
    await ask(second.url, "POST /v1/notifications", { authorization: `Bearer ${KEY}`, "idempotency-key": key }, body);
  }
  const ada = await signIn(second.url, "ada@shop.test");
  const counted = async (name) =>
    (await read(url, "GET /admin/api/history/60", ada)).steps.reduce(
      (all, it) => all + (it[`template/order_shipped/${name}`] ?? 0),
      0,
    );
  await until(
    "all are counted",
    async () => `${await Promise.all(["asked", "accepted", "failed"].map(counted))}` === "9,8,1",
  );
  await open("templates");
  await page.getByRole("row", { name: /^order_shipped 9 8 1 0 0/ }).waitFor();

  // A user of one is a user of the other, tries are counted together, and a removal reaches both.
  await ask(url, "POST /admin/api/users", ada, { name: "bo", role: "operator", password: PASSWORD });
  const bo = await signIn(second.url, "bo");
  for (const at of [url, second.url, url, second.url, url])
    assert.equal((await logIn(at, "bo", "a guess")).status, 403);
  assert.equal((await logIn(second.url, "bo")).status, 429);

  // An action on one node is in the audit log of the other.
  assert.equal((await ask(second.url, "POST /admin/api/reload", bo, {})).status, 200);

  await ask(url, "POST /admin/api/users", ada, { name: "bo", role: "none" });
  await until("bo is out", async () => (await ask(second.url, "GET /admin/api/session", bo)).status === 401);
  await open("audit");
  await page.getByRole("row", { name: /bo .*POST \/admin\/api\/reload .*a test 200/ }).waitFor();

  second.child.kill("SIGTERM");
  await open("nodes");
  await until(
    "one is left",
    async () =>
      (await page
        .locator("tbody tr")
        .getByText(/^node-/)
        .count()) === 1,
  );
});
