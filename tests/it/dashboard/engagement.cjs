// A workflow is promoted from staging to live, where its messages are read and clicked, and then counted.
const assert = require("node:assert/strict");
const { checkScreen } = require("./page-checks.cjs");

const SETTINGS = `channels.inbox.providers = ["bell"]
  providers.bell.kind = "inbox"
  environments.staging.outbox = true
  http.public_url = "https://notify.shop.test"`;

const FILES = {
  "meta.toml": 'description = "A tip"\nchannels = ["email", "inbox"]\nlocale = "en"\n',
  "body.md": '[Read on](https://shop.test/tip "button")\n',
  "push.json": '{"title": "A tip"}',
  "sample.json": "{}",
};

async function publishTip(api, subject) {
  const { version } = await api("PUT", "/v1/templates/tip", { files: { ...FILES, "subject.txt": subject } });
  await api("POST", "/v1/templates/tip/publish", { version });
}

async function prepareStaging({ api, url }) {
  const { key } = await api("POST", "/v1/keys", {
    name: "staging",
    environment: "staging",
    can: ["admin", "templates", "read"],
  });
  async function staging(method, path, body) {
    const headers = { authorization: `Bearer ${key}`, "content-type": "application/json" };
    const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) });
    assert(response.ok, await response.clone().text());
    return response.json();
  }
  await publishTip(api, "An old tip");
  await api("PUT", "/v1/templates/tip", { files: { ...FILES, "subject.txt": "An abandoned draft" } });
  await publishTip(staging, "A <i>new</i> tip");
  await staging("PUT", "/v1/categories/tips", { class: "transactional", titles: { en: "Tips" }, track: ["opens"] });
  for (const name of ["Acme", "North"]) await staging("PUT", `/v1/brands/${name.toLowerCase()}`, { name });
  const steps = ["inbox", "email"].map((channel) => ({
    name: `by_${channel}`,
    send: { template: "tip", channels: [channel] },
  }));
  await staging("PUT", "/v1/workflows/tips", { category: "tips", steps });
  return staging;
}

async function turnsOnTracking({ page, url, click, confirm, sees, picture }) {
  await page.goto(`${url}/admin#default/staging/categories`);
  await page.reload();
  await click("New category");
  await page.getByLabel("Class", { exact: true }).selectOption("security");
  await page.getByLabel("Track clicks").and(page.locator(":disabled")).waitFor();
  await click("Cancel");
  await click("Edit");
  await click("Follow the class");
  await confirm();
  await page.getByText("Tracks opens").waitFor({ state: "detached" });
  await click("Edit");
  await page.getByLabel("Track clicks").check();
  await picture("category-tracking");
  await confirm();
  await sees("Tracks clicks");
}

async function promotes(stage, staging) {
  const { page, url, api, click, enter, confirm, sees, open } = stage;
  await page.goto(`${url}/admin#default/staging/editor`);
  await click("Promote");
  await sees("+ A <i>new</i> tip");
  await sees("- An old tip");
  await page.getByLabel("Acme").check();
  await sees("4 changes in live");
  await checkScreen(stage, "promote");

  await publishTip(staging, "The newest tip");
  await enter("Reason", "launch");
  await sees("Someone made a change in the meantime");
  await sees("+ The newest tip");
  const liveSubject = async () => (await api("GET", "/v1/templates/tip")).files["subject.txt"];
  assert.equal(await liveSubject(), "An old tip");
  await confirm("launch");
  assert.equal(await liveSubject(), "The newest tip");
  assert.deepEqual(
    (await api("GET", "/v1/brands")).data.map(({ id }) => id),
    ["acme"],
  );
  await click("Promote");
  await sees("live is up to date");
  await click("Cancel");
  await open("audit");
  await sees("Promoted changes from staging to live");
}

/** Four people get both messages. Two read the one in their inbox, and one clicks the email's link twice. */
async function readsAndClicks({ page, api, url, until, open, sees, picture }) {
  const recipients = ["r1", "r2", "r3", "r4"].map((id) => ({ id, email: `${id}@example.com` }));
  await api("POST", "/v1/workflows/tips/trigger", { to: { recipients } });
  for (const { id } of recipients.slice(0, 2)) {
    const message = await until("an inbox message", async () => (await api("GET", `/v1/inbox/${id}`)).data[0]);
    await api("PUT", `/v1/inbox/${id}/state`, { ids: [message.id], state: "read" });
  }
  const [email] = (await api("GET", "/v1/outbox?to=r1@example.com&wait=30")).messages;
  const [link] = /\/u\/[^/]+\/click/.exec(email.message.html);
  const follow = () => fetch(url + link, { redirect: "manual" });
  await follow().then(follow);
  await until(
    "the click is recorded",
    async () => (await api("GET", `/v1/notifications/${email.notification}`)).deliveries[0].clicked_at,
  );
  await open(`notification/${email.notification}`);
  await sees("A link was clicked");
  assert.equal((await page.getByRole("region", { name: "Outcome" }).innerText()).trim(), "Not sent: it is in the outbox");
  await picture("delivery-clicked");
}

async function showsFigures(stage) {
  const { page, url, open, click, picture } = stage;
  async function funnelShows(...stages) {
    for (const hasText of stages) await page.getByRole("list", { name: "Funnel" }).locator("li", { hasText }).waitFor();
  }
  const whole = ["Sent 8", "Delivered 5 at least 62.5%", "Read 2 50% of 4", "Opened 1 25% of 4", "Clicked 1 25% of 4"];
  await open("workflows/tips?view=engagement");
  await funnelShows(...whole);
  await checkScreen(stage, "engagement-workflow");
  await click("by_email");
  await funnelShows("Sent 4", "Read Not applicable", "Clicked 1 25%");
  await picture("engagement-step");
  await click("by_inbox");
  await funnelShows("Delivered 4 100%", "Read 2 50%", "Clicked Not applicable");
  await open("edit-workflow/tips");
  await stage.sees("has a newer draft");
  await open("editor/tip");
  await stage.sees("This draft is older than the live version");
  await picture("template-old-draft");
  await click("History");
  await click("Unpublish");
  await page.getByText("These workflows send it: tips.").waitFor();
  await click("Cancel");
  await click("Engagement");
  await funnelShows("Sent 8", "Read 2 50% of 4", "Clicked 1 25% of 4");
  await picture("engagement-template");
  await open("engagement");
  await click("order_shipped");
  await funnelShows("Opened Not tracked", "Clicked None recorded");
  await click(/^tips$/);
  await funnelShows(...whole);
  await picture("engagement");

  await open("overview?only=channels/inbox");
  await page.locator(".stat", { hasText: "Delivered 4 100% of sent" }).waitFor();
  await picture("overview");
  await page.goto(`${url}/admin#default/staging/overview`);
  await page.locator(".stat", { hasText: "Sent 0" }).waitFor();
}

async function explainsARenderFailure({ page, api, open, sees, picture }) {
  await publishTip(api, "For {{ belfry.recipient.attributes.team }}");
  const { id } = await api("POST", "/v1/workflows/tips/trigger", { to: { recipients: ["r1"] } });
  await open(`trigger/${id}`);
  await page.getByRole("row", { name: "Failed" }).getByRole("link").click();
  await sees("tips, for r1");
  await sees(/subject\.txt:1.*attributes\.team/);
  await picture("workflow-render-failure");
}

require("./stage.cjs")(async (stage) => {
  const staging = await prepareStaging(stage);
  await turnsOnTracking(stage);
  await promotes(stage, staging);
  await readsAndClicks(stage);
  await showsFigures(stage);
  await explainsARenderFailure(stage);
}, SETTINGS);
