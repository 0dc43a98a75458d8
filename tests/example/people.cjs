// People who are given inline, their names in templates, and the test reset.
const assert = require("node:assert/strict");
const { bell, check, go } = require("./steps.cjs");

async function aGuestIsInvitedOnceUntilTheReset({ app, ann, bob, cat }) {
  async function invite(status) {
    await ann.getByLabel("Email address").fill("gus@example.com");
    await ann.keyboard.press("Enter");
    await ann.getByRole("status").getByText(status).waitFor();
    await ann.getByRole("heading", { name: "Ann Lee invited you to join Acme" }).waitFor();
    await ann.getByText("Attached: getting-started.txt").waitFor();
  }
  for (const page of [bob, cat]) await page.close();
  await go(ann, "Invite");
  await invite("You have invited");
  await invite("You have already invited");
  await Promise.all([ann.waitForEvent("load"), ann.getByRole("button", { name: "Reset demo" }).click()]);
  assert.deepEqual(await app.request("ann", "GET", "mail/gus@example.com"), []);
  await invite("You have invited");
  await check(ann, "invitation");
}

async function twoBatchesNameTheirActors({ app, ann }) {
  await app.setBatchSizes({ burst: 5, unread: 10 });
  await go(ann, "Spring launch plan");
  for (const [doc, text] of [
    ["launch", "The date works for me."],
    ["budget", "The numbers add up."],
  ]) {
    for (const user of ["bob", "cat", "dan", "eve", "fay"]) await app.comment(user, doc, text);
  }
  await bell(ann, 2).click();
  await ann.getByText(/^\w+ \w+, \w+ \w+ and 3 others commented on Budget$/).waitFor();
  await ann.keyboard.press("Escape");
  const { subject } = await app.mailWith("ann", "The numbers add up.");
  assert.match(subject, /^\w+ \w+, \w+ \w+ and 3 others left 10 comments in Acme$/);
}

module.exports = [aGuestIsInvitedOnceUntilTheReset, twoBatchesNameTheirActors];
