// From a comment to the bell to one batched email.
const assert = require("node:assert/strict");
const XSS_STRINGS = require("../it/dashboard/xss-strings.cjs");
const { bell, check, go, saved } = require("./steps.cjs");

const TITLE = "Spring launch plan";
const FIRST = "Could we move the press preview to the second week?";
// One string for each kind of tag, each with another way out of its context.
const HOSTILE = [0, 22, 44, 66, 88, 110, 132, 154, 176, 198].map((index) => XSS_STRINGS[index]);
const [SECOND, THIRD] = [HOSTILE.slice(0, 5).join(" "), HOSTILE.slice(5).join(" ")];

async function comment(page, text, clickCount = 1) {
  await page.getByLabel("Your comment").fill(text);
  await page.getByRole("button", { name: "Comment", exact: true }).click({ clickCount });
  await page.getByRole("article").getByText(text).waitFor();
}

/** Waits for the user's only email, and returns its text. */
async function onlyMail(page, subject) {
  await go(page, "Email");
  await page.getByRole("article").waitFor();
  assert.deepEqual(await page.getByRole("article").getByRole("heading").allInnerTexts(), [subject]);
  await page.frameLocator("iframe").getByRole("link", { name: "Reply" }).waitFor();
  return page.frameLocator("iframe").locator("body").innerText();
}

async function commentsReachTheBellAndOneEmail({ app, ann, bob, cat }) {
  await app.setBatchSizes({ burst: 1, unread: 3 });
  await go(ann, "Budget");
  await comment(bob, FIRST, 2);
  // Ann reads the first comment in the app, which leads her to its document.
  await bell(ann, 1).click();
  const message = ann.getByRole("dialog").getByRole("link", { name: `Bob Okafor commented on ${TITLE}` });
  await saved(ann, "PUT", message.click());
  await ann.getByRole("article").getByText(FIRST).waitFor();
  await bell(ann, 0).waitFor();

  await comment(bob, SECOND);
  await comment(bob, THIRD);
  await check(bob, "document");
  assert.equal(await bob.getByRole("article").count(), 3, "a double click adds one comment");
  await bell(cat, 3).click();
  await cat.getByRole("dialog").getByText(THIRD).waitFor();
  await check(cat, "bell");
  await cat.keyboard.press("Escape");

  const catsMail = await onlyMail(cat, "Bob Okafor left 3 comments in Acme");
  for (const text of ["Hello Cat Rivera", FIRST, SECOND, THIRD]) assert(catsMail.includes(text), catsMail);
  await check(cat, "mail");
  assert(!(await onlyMail(ann, "Bob Okafor left 2 comments in Acme")).includes(FIRST));
}

async function preferencesAreSavedAndRepliesArrive({ bob, cat }) {
  await go(cat, "Preferences");
  await saved(cat, "PATCH", cat.getByRole("switch", { name: "Comments: Email", checked: true }).click());
  await saved(cat, "PUT", cat.getByRole("button", { name: `Mute: ${TITLE}` }).click());
  await cat.reload();
  await cat.getByRole("switch", { name: "Comments: Email", checked: false }).waitFor();
  await cat.getByRole("button", { name: `Unmute: ${TITLE}` }).waitFor();
  await go(cat, TITLE);
  await cat.getByRole("button", { name: "Watch", exact: true }).click();
  await cat.getByRole("button", { name: "Unwatch" }).waitFor();

  // Bob has heard nothing of his own comments, so Cat's reply is his only message.
  await comment(cat, "That works for me.");
  await bell(bob, 1).click();
  await bob.getByRole("dialog").getByText("That works for me.").waitFor();
  await bell(bob, 1).waitFor();
  await cat.getByRole("button", { name: "Delete" }).click();
  await cat.getByRole("article").getByText("That works for me.").waitFor({ state: "detached" });
}

module.exports = [commentsReachTheBellAndOneEmail, preferencesAreSavedAndRepliesArrive];
