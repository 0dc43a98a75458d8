// Each preference is set in the browser, and then decides what Belfry sends.
const assert = require("node:assert/strict");
const { USERS } = require("./app.cjs");
const { check, enter, go, saved, toggle } = require("./steps.cjs");

async function anUnsubscribeHoldsInOneWorkspaceUntilTheSwitchUndoesIt({ app, ann }) {
  const { subject } = await app.mailWith("ann", "The migration guide");
  await go(ann, "Email");
  await ann.getByTitle(subject).contentFrame().getByRole("link", { name: "Unsubscribe" }).click();
  await saved(ann, "POST", ann.getByRole("button", { name: "Unsubscribe" }).first().click());
  await app.comment("bob", "budget", "Not by email.");
  await app.emailIn("ann", "suppressed", { brand: "acme", category: "comments" });
  await app.comment("bob", "offsite", "Still by email.");
  await app.mailWith("ann", "Still by email.");

  await ann.goto(`${app.url}/globex/preferences`);
  await toggle(ann, "Comments: Email", true).waitFor();
  await enter(ann, "Acme");
  await toggle(ann, "Mentions: Email", true).waitFor();
  const email = toggle(ann, "Comments: Email", false);
  const description = await email.evaluate(
    (input) => document.getElementById(input.getAttribute("aria-describedby")).textContent,
  );
  assert.match(description, /You unsubscribed on .* Turn it on/);
  await check(ann, "unsubscribed");
  await saved(ann, "POST", email.press("Space"));
  await app.comment("bob", "budget", "By email again.");
  await app.mailWith("ann", "By email again.");
  const { consents } = await app.belfry("GET", `preferences/${encodeURIComponent(USERS.ann)}?brand=acme`);
  assert.deepEqual(
    consents.map(({ by, brand, category }) => [by, brand, category]),
    [["recipient", "acme", "comments"]],
  );
}

async function aTopicMutedMeanwhileIsLeftOut({ app, ann }) {
  await app.setBatchSizes({ burst: 1, unread: 2 });
  await app.comment("bob", "budget", "Muted meanwhile.");
  await app.batchedAt("ann", "unread");
  await saved(ann, "PUT", ann.getByRole("button", { name: "Mute: Budget" }).press("Enter"));
  await app.comment("eve", "launch", "Still watched.");
  assert.equal((await app.mailWith("ann", "Still watched.")).subject, "Eve Sato left 1 comment in Acme");
}

async function quietHoursDeferEmail({ app, ann }) {
  const inHours = (hours) => new Date(Date.now() + hours * 3_600_000).toISOString().slice(11, 16);
  await saved(ann, "PATCH", toggle(ann, "Quiet hours", false).press("Space"));
  await ann.getByLabel("From").fill(inHours(-1));
  await ann.getByLabel("Until").fill(inHours(2));
  await saved(ann, "PATCH", ann.keyboard.press("Enter"));
  await check(ann, "preferences");
  await app.comment("bob", "launch", "@Ann this can wait.");
  await app.emailIn("ann", "deferred", { brand: "acme", category: "mentions" });
}

async function aWorkspaceHasItsOwnDefaultsAndTopics({ app, ann }) {
  await enter(ann, "Globex");
  await toggle(ann, "Mentions: Email", false).waitFor();
  await toggle(ann, "Quiet hours", false).waitFor();
  await ann.getByRole("button", { name: "Mute: Team offsite" }).waitFor();
  assert.equal(await ann.getByRole("listitem").count(), 1);
  await app.comment("bob", "offsite", "@Ann in the app only.");
  await app.emailIn("ann", "suppressed", { brand: "globex", category: "mentions" });
}

async function theFrequencyPicksTheWindow({ app, ann }) {
  await saved(ann, "PATCH", ann.getByRole("combobox", { name: "Mentions: Frequency" }).press("End"));
  await app.comment("bob", "offsite", "@Ann for your weekly email.");
  const closesAt = new Date((await app.batchedAt("ann", "frequency")).waiting_until);
  assert.deepEqual([closesAt.getUTCDay(), closesAt.getUTCHours()], [1, 8]);
}

module.exports = [
  anUnsubscribeHoldsInOneWorkspaceUntilTheSwitchUndoesIt,
  aTopicMutedMeanwhileIsLeftOut,
  quietHoursDeferEmail,
  aWorkspaceHasItsOwnDefaultsAndTopics,
  theFrequencyPicksTheWindow,
];
