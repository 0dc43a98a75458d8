const assert = require("node:assert/strict");

require("./stage.cjs")(async ({ page, api, send, apns, broker, redis, pushes, until, ...gestures }) => {
  const { sees, click, choose, confirm, open, find, enter, act, picture } = gestures;
  // She got it twice: a search, and the first row.
  for (const [address, verdict] of [
    ["ann@example.com", "Two requests"],
    ["bob+sim-unknown@example.com", "Resent after an unknown outcome"],
    ["di+sim-delivered@example.com", "Sent at most once"],
  ]) {
    await find(address);
    await page.locator("tbody").getByText(address).first().waitFor();
    await page.keyboard.press("j");
    await page.keyboard.press("Enter");
    await sees(verdict);
    // Case 50: only a receipt says delivered.
    await page.getByRole("region", { name: "Outcome" }).getByText(address.includes("delivered") ? /^Delivered$/ : /^Not sent/).waitFor();
    await page.keyboard.press("Escape");
  }
  await find("ann+shop@example.com");
  await sees("Results for a similar spelling");
  // Case 92: what was refused is on record too.
  await click("Show all rejected requests");
  await sees("/to/email");

  // He never got the code: a search says why, and the desk the rest.
  await find("+12025550142");
  await sees("asked by phone");
  await click("One-time codes");
  await enter("Recipient, phone", "+12025550142");
  await sees("Attempts left");
  await sees("suppressed");
  await picture("code-desk");

  // The key of APNs is dead. Case 23: what waits cannot be sent again.
  await open(`notification/${pushes[0]}`);
  await sees("ios is stopped");
  assert.equal(await page.getByRole("button", { name: "Send again" }).count(), 0);
  await open("overview");
  await click("ios is stopped");
  await sees("the credentials were rejected");
  apns.mend();
  await act("Reload credentials");
  await page.getByText("circuit open").waitFor({ state: "detached" });
  for (const id of pushes)
    await until("it drains", async () => (await api("GET", `/v1/notifications/${id}`)).state === "accepted");

  // This one expires during a pause, and is found further down.
  await api("POST", "/v1/pauses", { what: "group", name: "offers" });
  const offer = { class: "receipt", group: "offers", to: { email: "eve@example.com" }, content: { subject: "s", text: "t" } };
  await send({ ...offer, expires_at: new Date(Date.now() + 4_000).toISOString() });

  // A blast by mistake: two clicks.
  await click("Pause sending");
  await act("Stop spring-sale", "wrong prices");
  await page.getByRole("row", { name: /^spring-sale .*wrong prices/ }).waitFor();
  // Cancelling it for good is a separate choice.
  await choose("More actions for spring-sale", "Cancel held messages");
  // It stays this tenant's, though the browser goes to another's page meanwhile.
  await page.route("**/v1/pauses", async (route) => {
    if (route.request().method() === "POST")
      await page
        .evaluate(() => (location.hash = "other/live/pauses"))
        .then(() => page.locator("dialog[open]").waitFor({ state: "detached" }));
    await route.continue();
  });
  await confirm("wrong prices");
  await sees("120 cancelled, 0 in flight, 0 already sent");
  await open("audit");
  await page
    .getByRole("row", { name: /ada@shop.test.*cancellations.*spring-sale.*wrong prices.*200/ })
    .first()
    .waitFor();

  await open("dead-letters");
  await click("Preview a redrive");
  await page.getByText("More options").click();
  await enter("Dead letters per second", "5");
  await sees("Redrive of 1 out of 2");
  await act("Start");
  await sees("The redrive was started.");
  await sees("1 redriven");
  await picture("redrive");
  await until("it expires", async () => (await api("GET", "/v1/dead-letters?kind=expired")).data.length);
  await click("Show expired messages");
  await sees("Expired before it could be sent");
  await click("Preview a redrive");
  await enter("Only from the last hours", "2");
  await sees("Redrive of 0 out of 1 expired message");
  await sees("Past their own expiry");
  await picture("redrive-expired");

  // Redis is silent, and comes back without its last writes, as a replica that was behind.
  redis("SAVE");
  await send({ class: "receipt", to: { email: "late@example.com" }, content: { subject: "s", text: "t" } });
  await open("overview");
  broker.kill("SIGSTOP");
  await page.reload();
  await sees("The store is not responding. The figures here are");
  await picture("store-away");
  broker.kill("SIGCONT");
  redis("DEBUG", "RELOAD", "NOSAVE");
  await click("Notifications may be lost");
  await sees(/possibly lost from .* lost notifications accepted by this node: 1/);
  await picture("failover");
  await click("Reconcile that period");
  await click("Reconcile this period");
  await page.locator("dialog[open]").getByRole("button", { name: "Reconcile this period" }).click();
  await sees(/sends? compared/);
  await picture("reconciled");
  assert.equal((await api("GET", "/v1/notifications?group=spring-sale&state=scheduled")).data.length, 0);
});
