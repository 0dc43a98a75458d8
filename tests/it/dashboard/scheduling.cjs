// A product manager schedules a newsletter, looks at its pictures, moves it and duplicates it.
const assert = require("node:assert/strict");
const { checkScreen, switchToNewUser } = require("./page-checks.cjs");

const PICTURE = "https://pictures.invalid/chair.svg";
const inDays = (days) => `${new Date(Date.now() + days * 864e5).toISOString().slice(0, 10)}T09:00`;

async function schedules(stage) {
  const { page, open, click, sees, confirm } = stage;
  const field = (label) => page.getByLabel(label, { exact: true });
  await open("new-broadcast");
  await field("Name").fill("Spring news");
  await field("Template").selectOption("news");
  assert.equal(await field("Class").count(), 0, "it is under Advanced");
  await field("Send").selectOption("later");
  await field("Date and time").fill(inDays(3));
  await click("Continue");
  await page.getByRole("radio", { name: "A topic" }).check();
  await field("Topic").fill("readers");
  await click("Continue");
  await sees("Hello Alex Sample");
  assert.doesNotMatch(await page.locator("main").innerText(), /Hopper|grace@/);
  await click("Schedule broadcast");
  await page.locator("dialog[open]").getByRole("button", { name: "Schedule" }).waitFor();
  await confirm("");
  await sees("Spring news was scheduled");
  await sees("Hello Alex Sample");
  await sees("they subscribe to the topic “readers”");
  assert.equal(await page.locator("iframe").evaluate((frame) => frame.clientWidth), 680, "a desktop's width");
  await checkScreen(stage, "broadcast-scheduled");
}

async function loadsPicturesOnRequest({ page, click, until }) {
  const requests = [];
  await page.context().route("https://pictures.invalid/**", async (route) => {
    requests.push([route.request().url(), (await route.request().allHeaders()).referer]);
    const body = '<svg xmlns="http://www.w3.org/2000/svg" width="400" height="200"><rect width="400" height="200"/></svg>';
    await route.fulfill({ contentType: "image/svg+xml", body });
  });
  await page.reload();
  const picture = page.frameLocator("iframe").getByAltText("A chair");
  await picture.waitFor();
  await page.frames()[1].waitForLoadState();
  assert.deepEqual(requests, []);
  await click("Load images");
  await until("the picture has its size", () => picture.evaluate((image) => image.naturalHeight === 200));
  assert.deepEqual(requests.toSorted(), [
    [PICTURE.replace("chair", "background"), undefined],
    [PICTURE, undefined],
  ]);
}

async function movesAndDuplicates(stage) {
  const { page, api, click, sees, confirm } = stage;
  const field = (label) => page.getByLabel(label, { exact: true });
  await click("Reschedule");
  assert.equal(await field("Date and time").inputValue(), inDays(3));
  await field("Date and time").fill(inDays(5));
  await confirm("");
  await sees("Spring news is scheduled for");
  const [{ starts_at }] = (await api("GET", "/v1/broadcasts")).data;
  assert.equal(Date.parse(starts_at), new Date(inDays(5)).getTime());

  await stage.choose("More actions", "Duplicate");
  await field("Template").waitFor();
  const values = await Promise.all(["Name", "Template", "Send"].map((label) => field(label).inputValue()));
  assert.deepEqual(values, ["Spring news (copy)", "news", "now"]);
  await click("Advanced");
  await checkScreen(stage, "broadcast-advanced");
  await click("Continue");
  assert.equal(await field("Topic").inputValue(), "readers");
  await stage.open("broadcasts");
  await page.getByRole("row", { name: /^Spring news marketing Scheduled .* 09:00/ }).waitFor();
  await stage.choose(/^Actions for Spring news$/, "Cancel broadcast");
  await confirm("");
  await page.getByRole("row", { name: /^Spring news marketing Cancelled/ }).waitFor();
}

require("./stage.cjs")(async (stage) => {
  await stage.api("PUT", "/v1/recipients/u1091", { name: "Grace Hopper", email: "grace@shop.test" });
  await stage.api("POST", "/v1/topics/readers/subscribers", { add: ["u1091"] });
  const background = `<p style="background: url(${PICTURE.replace("chair", "background")})">Our news</p>`;
  await stage.publishEmail("news", {
    "subject.txt": "Hello {{ belfry.recipient.name }}",
    "html.html": `<img alt="A chair" src="${PICTURE}">${background}<img alt="" src="https://pictures.invalid/u/abc/open">`,
    "text.txt": "Our news",
  });
  await switchToNewUser(stage, "pam", "manager");
  await schedules(stage);
  await loadsPicturesOnRequest(stage);
  await movesAndDuplicates(stage);
});
