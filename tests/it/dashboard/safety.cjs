const assert = require("node:assert/strict");

async function roles({ url, link, api, send, twice, until, KEY, PASSWORD }) {
  const ask = (call, headers, body) =>
    fetch(url + call.split(" ")[1], {
      method: call.split(" ")[0],
      body: JSON.stringify(body),
      headers: { "content-type": "application/json", ...headers },
    });
  const status = async (...asked) => (await ask(...asked)).status;
  async function signIn(name) {
    const set = (await ask("POST /admin/login", {}, { name, password: PASSWORD })).headers.getSetCookie();
    for (const line of set) assert.match(line, /SameSite=Strict.*HttpOnly/);
    const cookie = set.map((line) => line.split(";")[0]).join("; ");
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
  const read = async (...asked) => (await ask(...asked)).json();
  const audit = async () =>
    (await read("GET /admin/api/audit", all.admin)).data
      .map((it) => `${it.who}|${it.what}|${it.why}|${it.status}`)
      .join("\n");
  assert.match(await audit(), /^the first link\|make ada@shop.test an admin\|\|204$/m);

  await api("POST", "/v1/codes", { recipient: "hal@example.com", purpose: "login", to: { email: "hal@example.com" } });
  const outbox = await until("a code in the outbox", async () => {
    const rows = await read("GET /admin/api/outbox", all.viewer);
    return rows.some((it) => it.code) && rows;
  });
  assert.doesNotMatch(JSON.stringify(outbox), /\w@example|1042/);
  const opening = (isCode) => `POST /admin/api/outbox/${outbox.find((it) => it.code === isCode).seq}`;
  const message = (of) => `POST /admin/api/messages/${of.deliveries[0].id}`;
  for (const [call, who, body] of [
    ["GET /v1/notifications", "admin viewer support editor operator"],
    ["POST /v1/notifications/search", "admin support operator", {}],
    [`POST /v1/notifications/${twice}/cancel`, "admin support operator", {}],
    [message(await api("GET", `/v1/notifications/${twice}`)), "admin operator"],
    [message((await api("GET", "/v1/notifications?class=code")).data[0]), ""],
    [opening(false), "admin operator"],
    [opening(true), ""],
    ["PUT /v1/outbox/misbehaviour", "admin operator", {}],
    ["POST /v1/pauses", "admin operator", {}],
    ["POST /admin/api/templates/receipt", "admin editor", {}],
    ["POST /admin/api/users", "admin", {}],
    ["POST /v1/keys", "admin", {}],
    ["POST /v1/exports", "admin", {}],
    ["POST /v1/erasures", "admin", {}],
    ["GET /admin/api/audit", "admin"],
    ["POST /admin/api/reconcile", "admin operator", {}],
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

  // Who helps nobody is told no recipient's name, and no metadata.
  const named = {
    class: "receipt",
    to: { recipient: "ann" },
    metadata: { of: "ann" },
    content: { subject: "s", text: "t" },
  };
  const id = await send(named);
  for (const [role, recipient, metadata] of [
    ["viewer", "a…"],
    ["editor", "a…"],
    ["support", "ann", named.metadata],
  ])
    for (const it of [
      await read(`GET /v1/notifications/${id}`, all[role]),
      (await read("GET /v1/notifications", all[role])).data[0],
    ])
      assert.deepEqual([it.recipient, it.metadata], [recipient, metadata], role);

  await ask("POST /v1/codes/unlock", all.support, { recipient: "cy", purpose: "login" });
  const written = await audit();
  assert.match(written, /^support\|POST \/v1\/codes\/unlock .*recipient="#[0-9a-f]{12}"/m);
  assert.match(written, /^viewer\|POST \/v1\/pauses\|Denied: Your role.*\|403$/m);
  assert.match(written, /^ada@shop.test\|POST \/admin\/api\/reload\|Denied: The Belfry-Csrf header/m);
  assert.match(written, /^viewer\|GET \/v1\/inbox\/\{recipient\}\|/m);
  // Who is denied in a loop does not fill it.
  for (let tries = 0; tries < 30; tries++) await ask("GET /admin/api/users", all.viewer);
  const newest = await audit();
  assert.match(newest, /^viewer\|GET \/admin\/api\/users\|Denied \(further denials/);
  assert(newest.match(/^viewer\|GET \/admin\/api\/users/gm).length < 30);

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

  // Nor a browser that has signed in under that name before; its own guesses do.
  const asAda = (cookie, password = PASSWORD) =>
    status("POST /admin/login", { cookie }, { name: "ada@shop.test", password });
  for (let tries = 0; tries < 5; tries++) await asAda("", "a guess");
  const [own, anothers] = [all.admin, all.viewer].map((it) => it.cookie.split("; ")[1]);
  const renamed = `${own.split("=")[0]}=${anothers.split("=")[1]}`;
  assert.deepEqual([await asAda(""), await asAda(renamed), await asAda(own)], [429, 429, 204]);
  for (let tries = 0; tries < 5; tries++) assert.equal(await asAda(own, "a guess"), 403);
  assert.equal(await asAda(own), 429);

  await logIn({ name: "a-password-in-the-wrong-field" });
  const denied = await audit();
  assert.match(denied, /^a stranger\|sign in as ada@shop.test\|Denied: wrong password: throttled/m);
  assert.match(denied, /^a stranger\|make an admin\|/m);
  assert.match(denied, /^the first link\|make operator an admin\|\|409$/m);
  assert.match(denied, /^a stranger\|sign in as an unknown user\|/m);
}

/** A lane's views, from the due index. */
async function waiting({ api, open, sees, picture }) {
  await api("POST", "/v1/notifications", {
    class: "transactional",
    to: { email: "gil+sim-temporary@example.com" },
    content: { subject: "s", text: "t" },
  });
  await open("activity/retrying");
  await sees("g…@example.com");
  // The sale's 120 are of one moment: they are one page, and none of them is retrying.
  await sees("More deliveries are due at exactly that time");
  await picture("retrying");
  await open("activity/stuck");
  await sees("Nothing is stuck");
}

require("./stage.cjs")(async (stage) => {
  await waiting(stage);
  await roles(stage);
}, 'classes.transactional.retry = { base = "1h", cap = "1h" }');
