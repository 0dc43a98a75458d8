// The toast and the inbox by keyboard alone, found by the roles and names that a screen reader gets.
const assert = require("node:assert/strict");
const { USERS } = require("./app.cjs");
const { bell, check, enter, saved } = require("./steps.cjs");

const MENTION = "Bob Okafor mentioned you in Budget";
const AVATAR_URL = "https://avatars.example/bob.svg";
const AVATAR = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 8 8"><path d="M0 0h8v8H0" fill="#fcd9a8"/>
  <circle cx="4" cy="8.4" r="3" fill="#0f766e"/><circle cx="4" cy="3.4" r="1.6" fill="#7c4a2d"/></svg>`;

/** Presses the keys, and waits for the focus to be on the element with this role and name. */
async function press(page, keys, role, name) {
  for (const key of keys.split(" ")) await page.keyboard.press(key);
  await page.getByRole(role, { name }).and(page.locator(":focus")).waitFor();
}

async function aMentionIsAnnouncedByAToast({ app, ann }) {
  await ann.route(AVATAR_URL, (route) => route.fulfill({ contentType: "image/svg+xml", body: AVATAR }));
  await app.belfry("PATCH", `recipients/${encodeURIComponent(USERS.bob)}`, { avatar_url: AVATAR_URL });
  const toasts = ann.getByRole("region", { name: "New notifications" });
  assert.equal(await toasts.getAttribute("aria-live"), "polite");
  await bell(ann, 2).focus();
  // The focus holds the toast from its first moment, however slow this machine is.
  await toasts.evaluate((region) => {
    new MutationObserver((_, observer) => {
      window.focusAtToast = document.activeElement.ariaLabel;
      region.querySelector("a").focus();
      observer.disconnect();
    }).observe(region, { childList: true });
  });
  await app.comment("bob", "budget", "@Ann can you confirm the research figure?");
  await toasts.getByRole("link", { name: MENTION }).locator(`img[src="${AVATAR_URL}"]`).waitFor();
  assert.equal(await ann.evaluate(() => window.focusAtToast), "Notifications, 3 unread", "a toast takes no focus");
  await ann.getByRole("status").getByText("3 unread").waitFor();
  await check(ann, "toast");
  await press(ann, "Tab Tab", "button", `Dismiss: ${MENTION}`);
  await press(ann, "Escape", "button", "Notifications, 3 unread");
}

async function aMessageIsSnoozedAndBroughtBack({ ann }) {
  await press(ann, "Enter", "dialog", "Notifications");
  await press(ann, "Tab Tab Tab", "tab", "Inbox, 3 unread");
  await press(ann, "Tab", "link", `Unread ${MENTION}`);
  await press(ann, "Tab Tab Tab Tab Enter", "button", "For an hour");
  await check(ann, "snooze");
  await press(ann, "Escape", "button", `Snooze: ${MENTION}`);
  await press(ann, "Enter", "button", "For an hour");
  await saved(ann, "POST", press(ann, "Tab Enter", "link", "3 others commented"));
  await press(ann, "Shift+Tab", "tab", "Inbox, 2 unread");
  await press(ann, "Shift+Tab Shift+Tab End", "combobox", "Filter");
  await ann.getByRole("link", { name: /Snoozed until .* 9:00/ }).waitFor();
  await press(ann, "Tab Tab Tab Tab Tab", "button", `End snooze: ${MENTION}`);
  await press(ann, "Enter", "tabpanel", "Inbox");
  await ann.getByLabel("Filter").press("Home");
  await ann
    .getByRole("dialog")
    .getByRole("link", { name: `Unread ${MENTION}` })
    .waitFor();
  assert.equal(await ann.getByRole("button", { name: "Dismiss" }).count(), 0, "no second toast");
}

async function tabsCountAndMarkTheirOwnMessages({ app, ann }) {
  await press(ann, "Tab Tab ArrowLeft", "tab", "Comments, 2 unread");
  await saved(ann, "POST", press(ann, "Shift+Tab Enter", "button", "Mark all as read"));
  await press(ann, "Tab", "tab", /^Comments$/);
  await press(ann, "Home ArrowRight", "tab", "Mentions, 1 unread");
  await ann
    .getByRole("tabpanel", { name: "Mentions" })
    .getByRole("listitem")
    .getByRole("link", { name: `Unread ${MENTION}` })
    .waitFor();
  assert.equal(await ann.getByRole("listitem").count(), 1);
  await saved(ann, "POST", press(ann, "Tab Tab Enter", "button", /^Notifications$/));

  await ann.reload();
  await bell(ann, 0).press("Enter");
  await ann.getByRole("button", { name: "Acknowledge: Done", disabled: true }).waitFor();
  await app.setBatchSizes({ burst: 1, unread: 1 });
  await app.comment("cat", "launch", "The migration guide is ready for review.");
  await ann.getByRole("tab", { name: "Comments, 1 unread", selected: false }).waitFor();
  await check(ann, "inbox");
  await press(ann, "Escape", "button", "Notifications, 1 unread");
}

async function eachWorkspaceHasItsOwnInbox({ app, ann }) {
  await enter(ann, "Globex");
  await bell(ann, 0).click();
  await ann.getByText("No notifications yet").waitFor();
  await app.comment("dan", "offsite", "I have booked the rooms.");
  await ann.getByRole("dialog").getByText("I have booked the rooms.").waitFor();
  await ann.getByRole("button", { name: "Snooze:" }).click();
  const lastChoice = await ann.getByRole("button", { name: "Until next week" }).elementHandle();
  // The menu reaches beyond so short a popover, which must not clip it.
  await ann.waitForFunction((button) => {
    const { x, y } = button.getBoundingClientRect();
    return document.elementFromPoint(x + 10, y + 10) === button;
  }, lastChoice);
  await press(ann, "Escape", "button", "Snooze:");
  await saved(ann, "POST", ann.getByRole("button", { name: "Mark all as read" }).click());
  await ann.keyboard.press("Escape");
  await bell(ann, 0).waitFor();
  await enter(ann, "Acme");
  await bell(ann, 1).waitFor();
}

module.exports = [
  aMentionIsAnnouncedByAToast,
  aMessageIsSnoozedAndBroughtBack,
  tabsCountAndMarkTheirOwnMessages,
  eachWorkspaceHasItsOwnInbox,
];
