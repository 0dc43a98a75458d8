// XSS strings in every field that a caller, a user or a provider writes and a screen shows: each has to be seen as text.
const assert = require("node:assert/strict");

// The default size takes two strings for each way out, which together use each tag once in each case.
const FULL = process.env.BELFRY_TEST_FULL === "1";
const CORPUS = require("./xss-strings.cjs").filter((_, at) => FULL || at % 10 === Math.floor(at / 20));
const starts = (size) => [...CORPUS.keys()].filter((at) => at % size === 0);
/** With the field's name before it, so that each field is known to have been shown. */
const of = (field, at) => `${field}:${CORPUS[at]}`;
const all = (...fields) => fields.flatMap((field) => CORPUS.map((_, at) => of(field, at)));

async function each(does, numbers = [...CORPUS.keys()]) {
  const done = [];
  for (let from = 0; from < numbers.length; from += 25)
    done.push(...(await Promise.all(numbers.slice(from, from + 25).map(does))));
  return done;
}

/** Refuses the mail for `x<number>@…` in the words of that number. */
async function mailServer(listening) {
  const server = require("node:net").createServer((socket) => {
    let [number, inBody] = [];
    const say = (line) => socket.write(`${line}\r\n`);
    say("220 here");
    require("node:readline")
      .createInterface({ input: socket, crlfDelay: Infinity })
      .on("error", () => {})
      .on("line", (line) => {
        if (inBody && line !== ".") return;
        if (line.startsWith("RCPT")) number = line.match(/<x(\d+)@/)?.[1];
        // The code blames the message. Ten similar refusals with no known cause would open a circuit.
        if (inBody) say(number ? `554 5.3.4 ${of("answer", number)}` : "250 ok");
        else say(line === "DATA" ? "354 go on" : "250 ok");
        inBody = !inBody && line === "DATA";
      });
  });
  return `channels.email.providers = ["mail"]
    channels.sms.providers = ["outbox"]
    http.public_url = "https://notify.shop.example"
    providers.mail = { kind = "smtp", url = "smtp://127.0.0.1:${await listening(server)}", from = "shop@example.com" }`;
}

const request = (at) => ({
  class: "receipt",
  to: { email: `x${at}@example.com`, recipient: of("recipient", at) },
  ...Object.fromEntries(["reference", "group", "scope", "collapse", "unique"].map((it) => [it, of(it, at)])),
  metadata: { [of("member", at)]: of("metadata", at) },
  channels: ["email"],
  content: { subject: of("subject", at), text: of("text", at) },
});

const file = (at) => of("file", at).replaceAll("/", "");
/** Ten strings in each of its parts. */
function message(number) {
  const ten = Array.from({ length: 10 }, (_, at) => number * 10 + at);
  const [subject, text] = ["subject", "text"].map((field) => ten.map((at) => of(field, at)).join(" "));
  const attachments = ten.map((at) => ({ filename: file(at), content_type: "text/plain", base64: "aGk=" }));
  return { class: "receipt", to: { email: "x@example.com" }, content: { subject, text, attachments } };
}

// In the page, where a step takes no round trip.
function watcher() {
  window.evil = 0;
  new MutationObserver(() => (evil += document.querySelectorAll("[evil]").length)).observe(document, {
    childList: true,
    subtree: true,
  });
  const text = () => document.querySelector("main").textContent;
  const missing = (strings, shown = text()) => strings.filter((it) => !shown.includes(it));
  window.comes = async (what, so = () => !missing(what).length) => {
    for (const end = Date.now() + 120_000; !so(); await new Promise((on) => setTimeout(on, 8)))
      if (Date.now() > end) throw new Error(`never shown: ${missing(what).slice(0, 3)}`);
  };
  /** Goes through all pages of the list on this screen. Each of `rows` is the strings that one row has to show. */
  window.listed = async (rows) => {
    const further = () => [...document.querySelectorAll("main button")].find((it) => it.innerText.trim() === "Next");
    const onPage = (shown = text()) => rows.filter(([first]) => shown.includes(first));
    while (rows.length) {
      await comes(rows.flat(), () => onPage().length);
      // Some cells, such as subjects, are loaded after their rows.
      const current = onPage();
      await comes(current.flat());
      rows = rows.filter((row) => !current.includes(row));
      further()?.click();
    }
  };
}

async function markup({ url, page, api, send, redis, until, sees, open, find, click, act }) {
  const ran = [];
  page.on("dialog", (dialog) => ran.push(dialog.dismiss()));
  await page.route(/evil\.test/, (route) => ran.push(route.abort()));
  await page.evaluate(watcher);
  // Drawing is most of its time.
  await page.setViewportSize({ width: 900, height: 240 });
  const lists = async (screen, ...fields) => {
    const rows = CORPUS.map((_, at) => fields.map((field) => of(field, at)));
    await open(screen);
    await page.evaluate((it) => listed(it), rows);
  };
  const { user } = await page.evaluate(() => fetch("/admin/api/session").then((it) => it.json()));
  const [{ name, value }] = await page.context().cookies(url);
  const ask = async (method, path, headers, body) => {
    headers = { "content-type": "application/json", "idempotency-key": crypto.randomUUID(), ...headers };
    await until(`the store answers ${path}`, async () => {
      const answer = await fetch(url + path, { method, headers, body: JSON.stringify(body) });
      const text = await answer.text();
      // On an overloaded machine, a store call can time out.
      assert(answer.ok || (answer.status === 503 && text.includes("store_unavailable")), `${path}: ${text}`);
      return answer.ok;
    });
  };
  const session = { cookie: `${name}=${value}`, "belfry-csrf": user.csrf };
  assert.equal(new Set(CORPUS).size, FULL ? 200 : 20);

  // Requests, and what the provider answers.
  const ids = await each((at) => send(request(at), `key-${at}`));
  for (const id of ids)
    await until("refused", async () => (await api("GET", `/v1/notifications/${id}`)).state === "failed");
  await lists("activity/failed", "recipient", "subject", "reference", "group");
  const details = ["recipient", "subject", "reference", "group", "scope", "member", "metadata", "answer"];
  await page.evaluate(
    async (all) => {
      for (const [id, texts] of all) await comes(((location.hash = `default/live/notification/${id}`), texts));
    },
    ids.map((id, at) => [id, details.map((it) => of(it, at))]),
  );
  await find(of("reference", 0));
  await sees(of("group", 0));

  // Events.
  const data = { email: "y@example.com", order: 1 };
  const made = await each(async (at) => {
    const event = { specversion: "1.0", source: "/shop", id: of("event", at), type: "shipped", data };
    redis("XADD", "events", "*", "data", JSON.stringify(event));
    const found = async () => (await api("POST", "/v1/notifications/search", { event_id: event.id })).data[0];
    return [(await until("it is accepted", found)).id, [event.id]];
  });
  await page.evaluate(async (all) => {
    for (const [id, texts] of all) await comes(((location.hash = `default/live/notification/${id}`), texts));
  }, made);

  // Messages, in the outbox.
  const bearer = {
    authorization: `Bearer ${(await api("POST", "/v1/keys", { environment: "test", can: ["send"] })).key}`,
  };
  await each((number) => ask("POST", "/v1/notifications", bearer, message(number)), [...starts(10).keys()]);
  const shown = await page.evaluate(async (count) => {
    location.hash = "default/test/outbox";
    const [buttons, shown] = [() => document.querySelectorAll("tbody button"), []];
    const card = () => document.querySelector("main [role=dialog] .stack .stack:has(dl)");
    await comes(["all messages"], () => buttons().length === count);
    for (const button of buttons()) {
      const before = card();
      button.click();
      await comes(["a message"], () => card() && card() !== before);
      shown.push(card().textContent);
      document.querySelector("[role=dialog] [aria-label=Close]").click();
      await comes(["no panel"], () => !card());
    }
    return shown.join();
  }, CORPUS.length / 10);
  for (const text of [...all("subject", "text"), ...CORPUS.map((_, at) => file(at))])
    assert(shown.includes(text), text);
  await act("Empty the outbox");
  await sees("The outbox is empty");
  // All of them as the HTML of one mail.
  const html = `<p>Hello</p><script>alert(1)</script>${CORPUS.toReversed().join("\n")}`;
  await open(
    `notification/${await send({ class: "receipt", to: { email: "y@example.com" }, content: { subject: "s", text: "t", html } })}`,
  );
  await act("Show content");
  await page.frameLocator("iframe").getByText("Hello").waitFor();

  // Devices, forty to a recipient.
  for (const from of starts(40)) {
    const numbers = [...CORPUS.keys()].slice(from, from + 40);
    const device = (at) => ({ kind: "fcm", token: `${at}:${"t".repeat(150)}`, app: of("app", at) });
    await each((at) => api("PUT", `/v1/recipients/r${from}/devices/d${at}`, device(at)), numbers);
    await open("recipients");
    await click(new RegExp(`^r${from}$`));
    await click("Devices");
    await page.evaluate(
      (it) => comes(it),
      numbers.map((at) => of("app", at)),
    );
  }

  // What users and their keys write. From another screen: a list is read when its own is opened.
  await open("nodes");
  await each((at) =>
    api("POST", "/v1/suppressions", { channel: "email", address: `z${at}@example.com`, note: of("note", at) }),
  );
  await lists("suppressions", "note");
  await each((at) => api("POST", "/v1/keys", { name: of("key", at), can: ["read"] }));
  await lists("api-keys", "key");
  const later = { class: "receipt", content: { subject: "s", text: "t" } };
  await each((at) => api("POST", "/v1/broadcasts", { name: of("broadcast", at), notification: later }));
  await lists("broadcasts", "broadcast");
  await each((at) =>
    ask(
      "POST",
      "/v1/pauses",
      { ...session, "belfry-why": encodeURIComponent(of("reason", at)) },
      { what: "group", name: of("paused", at), why: of("why", at) },
    ),
  );
  await lists("pauses", "paused", "why");
  await lists("audit", "reason");
  // The overview has the newest hundred.
  for (const from of starts(50)) {
    const numbers = [...CORPUS.keys()].slice(from, from + 50);
    await open("nodes");
    await each(
      (at) => ask("POST", "/admin/api/notes", { ...session, "belfry-why": "a note" }, { why: of("mark", at) }),
      numbers,
    );
    await open("overview");
    await page.getByRole("button", { name: "Show all" }).click();
    await page.evaluate(
      (it) => comes(it),
      numbers.map((at) => of("mark", at)),
    );
  }
  await sees("Sending is paused for the group paused:");
  assert.deepEqual([ran, await page.evaluate(() => evil)], [[], 0]);
}

require("./stage.cjs")(markup, mailServer);
