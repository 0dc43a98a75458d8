const assert = require("node:assert/strict");

const WAYS_OUT = ["", '">', "'>", "</title>", "</textarea>", "</script>", "-->", "`${", "</iframe>", "]]>"];
const TAGS = [
  "img src=//evil.test/a onerror",
  "svg onload",
  "iframe onload",
  "details open ontoggle",
  "input autofocus onfocus",
  "video src=//evil.test/b onerror",
  "body onload",
  "a href=javascript:alert(1) onclick",
  "script src=//evil.test/c onerror",
  "link rel=stylesheet href=//evil.test/d onerror",
];
const CORPUS = WAYS_OUT.flatMap((out) =>
  TAGS.flatMap((tag) => [tag, tag.toUpperCase()].map((it) => `${out}<${it}=alert(1) evil>`)),
);

async function roles({ url, link, api, twice, KEY, PASSWORD }) {
  const ask = (call, headers, body) =>
    fetch(url + call.split(" ")[1], {
      method: call.split(" ")[0],
      body: JSON.stringify(body),
      headers: { "content-type": "application/json", ...headers },
    });
  const status = async (...asked) => (await ask(...asked)).status;
  async function signIn(name) {
    const cookie = (await ask("POST /admin/login", {}, { name, password: PASSWORD })).headers.get("set-cookie");
    assert.match(cookie, /HttpOnly; SameSite=Strict/);
    return {
      cookie,
      "belfry-csrf": (await (await ask("GET /admin/api/session", { cookie })).json()).user.csrf,
      "belfry-why": "a test",
      "idempotency-key": name,
    };
  }
  const all = { admin: await signIn("ada@shop.test") };
  for (const role of ["viewer", "support", "editor", "operator"]) {
    await ask("POST /admin/api/users", all.admin, { name: role, role, password: PASSWORD });
    all[role] = await signIn(role);
  }
  const message = (of) => `POST /admin/api/messages/${of.deliveries[0].id}`;
  for (const [call, who, body] of [
    ["GET /v1/notifications", "admin viewer support editor operator"],
    ["POST /v1/notifications/search", "admin support operator", {}],
    [`POST /v1/notifications/${twice}/cancel`, "admin support operator", {}],
    [message(await api("GET", `/v1/notifications/${twice}`)), "admin operator"],
    [message((await api("GET", "/v1/notifications?class=code")).data[0]), ""],
    ["POST /v1/pauses", "admin operator", {}],
    ["POST /admin/api/templates/receipt", "admin editor", {}],
    ["POST /admin/api/users", "admin", {}],
    ["POST /v1/keys", "admin", {}],
    ["GET /admin/api/audit", "admin"],
    ["GET /v1/outbox", ""],
    ["GET /v1/inbox/ann", ""],
    ["POST /v1/notifications", "", {}],
  ]) {
    for (const role in all)
      assert.equal((await status(call, all[role], body)) !== 403, who.includes(role), `${role}: ${call}`);
    assert.equal(await status(call, {}, body), 401, call);
  }
  for (const forged of [{ "belfry-csrf": all.viewer["belfry-csrf"] }, { "belfry-why": "" }])
    assert.equal(await status("POST /admin/api/reload", { ...all.admin, ...forged }), 403);
  assert.equal(
    await status("POST /admin/api/users", all.admin, { name: "ada@shop.test", role: "viewer" }),
    409,
    "the last admin",
  );
  assert(!(await (await ask("GET /admin/api/audit", all.admin)).text()).includes(PASSWORD));

  await ask("POST /admin/api/users", all.admin, { name: "support", role: "none" });
  await ask("DELETE /admin/api/session", all.viewer);
  await ask("POST /admin/api/password", all.editor, { old: PASSWORD, password: "another long password" });
  for (const role of ["support", "viewer", "editor"])
    assert.equal(await status("GET /v1/notifications", all[role]), 401, role);

  const logIn = (more, key) =>
    status("POST /admin/login", key && { authorization: `Bearer ${key}` }, {
      name: "operator",
      password: PASSWORD,
      ...more,
    });
  const tenants = (await api("POST", "/v1/keys", { can: ["admin"] })).key;
  assert.deepEqual(
    [
      await logIn({ first: link.split("/").at(-1) }),
      await logIn({ first: "x" }),
      await logIn({ first: "x" }, tenants),
      await logIn({ first: "x" }, KEY),
    ],
    [409, 403, 403, 204],
  );
  for (let tries = 0; tries < 5; tries++) assert.equal(await logIn({ password: "a guess" }), 403);
  assert.equal(await logIn({}), 429);
  assert.equal(await logIn({ first: "x" }, KEY), 204, "strangers do not lock the way back in");
}

async function markup({ page, api, send, sees, click, open, find, act }) {
  const ran = [];
  page.on("dialog", (dialog) => ran.push(dialog.dismiss()));
  await page.route(/evil\.test/, (route) => ran.push(route.abort()));
  const isText = async (text) => {
    await sees(text);
    assert.equal(await page.locator("[evil]").count(), 0);
  };
  const mail = (text) => ({
    class: "receipt",
    to: { email: "x@example.com" },
    reference: text,
    group: text,
    scope: text,
    content: { subject: text, text },
  });
  assert.equal(CORPUS.length, 200);
  for (const text of CORPUS) await send(mail(text));
  await open("notifications");
  for (const last of [199, 149, 99, 49]) await isText(CORPUS[last]).then(() => click("Further"));

  const [text] = CORPUS;
  const id = await send({
    ...mail(text),
    content: { subject: text, text, html: `<p>Hello</p><script>alert(1)</script>${CORPUS.toReversed().join("\n")}` },
  });
  await api("POST", "/v1/suppressions", { channel: "email", address: "y@example.com", note: text });
  await api("POST", "/v1/keys", { name: text, can: ["read"] });
  await open(`notification/${id}`);
  await act("Show what was sent", text);
  await page.frameLocator("iframe").getByText("Hello").waitFor();
  await act("Stop group", text);
  await isText(text);
  await find(text);
  for (const screen of ["find", "overview", "stop", "recipients", "access", "audit"])
    await open(screen).then(() => isText(text));
  assert.deepEqual(ran, []);
}

require("./stage.cjs")(async (stage) => {
  await markup(stage);
  await roles(stage);
});
