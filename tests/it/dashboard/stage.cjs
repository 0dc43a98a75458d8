// A real node with a shop's traffic, an APNs that knows one key, a Redis for events (and for the store), and a browser.
// Arguments: the program, the store's kind, a folder for pictures.
const assert = require("node:assert/strict");
const { execFileSync, spawn } = require("node:child_process");
const crypto = require("node:crypto");
const { once } = require("node:events");
const fs = require("node:fs");
const { setTimeout: pause } = require("node:timers/promises");
const { chromium } = require("playwright-core");

const [program, store, pictures] = process.argv.slice(1);
const [KEY, PASSWORD] = ["an-operators-key-of-0123456789-abcdef", "correct horse battery"];
const folder = fs.mkdtempSync(`${require("node:os").tmpdir()}/dashboard`);
const children = [];
process.on("exit", () => {
  children.forEach((it) => it.kill("SIGKILL"));
  fs.rmSync(folder, { recursive: true, maxRetries: 5 });
});

function start(...command) {
  children.push(
    spawn(command[0], command.slice(1), {
      cwd: folder,
      env: { PATH: process.env.PATH, BELFRY_BOOTSTRAP_KEY: KEY },
      stdio: ["pipe", "pipe", "ignore"],
    }),
  );
  return children.at(-1);
}

async function until(what, so) {
  for (const end = Date.now() + 60_000; Date.now() < end; await pause(50)) {
    const found = await so();
    if (found) return found;
  }
  assert.fail(`never: ${what}`);
}

function said(child, pattern) {
  let text = "";
  child.stdout.on("data", (more) => (text += more));
  return until(`it says ${pattern}`, () => (assert.equal(child.exitCode, null, text), text.match(pattern)));
}

const listening = (server) => once(server.listen(0, "127.0.0.1"), "listening").then(() => server.address().port);

async function apple() {
  const [wrong, right] = [0, 1].map(() => crypto.generateKeyPairSync("ec", { namedCurve: "P-256" }));
  const give = (pair) =>
    fs.writeFileSync(`${folder}/apns.p8`, pair.privateKey.export({ type: "pkcs8", format: "pem" }));
  give(wrong);
  const own = "-subj /CN=apns -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:false";
  execFileSync("openssl", `req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.pem ${own}`.split(" "), {
    cwd: folder,
    stdio: "ignore",
  });
  const [key, cert] = ["key", "pem"].map((it) => fs.readFileSync(`${folder}/tls.${it}`));
  const server = require("node:http2").createSecureServer({ key, cert }, (request, response) => {
    const [, signed, signature] = request.headers.authorization.match(/ (.*)\.(.*)/);
    const good = crypto.verify(
      "sha256",
      Buffer.from(signed),
      { key: right.publicKey, dsaEncoding: "ieee-p1363" },
      Buffer.from(signature, "base64url"),
    );
    request
      .resume()
      .on("end", () => response.writeHead(good ? 200 : 403).end(good ? "" : '{"reason":"InvalidProviderToken"}'));
  });
  return { port: await listening(server), mend: () => give(right) };
}

/** One more node on the same store, which has to be Redis. */
async function another(more = "") {
  fs.writeFileSync(`${folder}/another.toml`, `${fs.readFileSync(`${folder}/belfry.toml`)}\n${more}`);
  const child = start(program, "--output", "json", "serve", "--port", "0", "--config", "another.toml");
  return { child, url: (await said(child, /"(http:[^"]+)\/admin\/outbox"/))[1] };
}

async function servers(settings) {
  const [probe, apns] = [require("node:net").createServer(), await apple()];
  const port = await listening(probe);
  await once(probe.close(), "close");
  const broker = start(
    "redis-server",
    "--port",
    port,
    "--bind",
    "127.0.0.1",
    "--save",
    "",
    "--enable-debug-command",
    "yes",
  );
  await said(broker, /Ready to accept/);
  const [redisAt, apnsAt] = [`redis://127.0.0.1:${port}`, `https://127.0.0.1:${apns.port}`];
  fs.writeFileSync(
    `${folder}/belfry.toml`,
    `store = { kind = "${store}", redis.url = "${redisAt}", redis.allow_snapshots = ${store === "redis"} }
    outbox.fallback = true
    channels.apns.providers = ["ios"]
    providers.ios = { kind = "apns", topic = "com.example.shop", team_id = "TEAM000001", key_id = "KEY0000001", key_file = "apns.p8", ca_file = "tls.pem", url = "${apnsAt}" }
    classes.receipt.retry = { base = "50ms", cap = "100ms" }
    settings.dns_servers = []
    transports.main.url = "${redisAt}"
    sources.shop = { transport = "main", from = "events" }
    routes.shipped = { sources = ["shop"], type = "*", class = "receipt", template = "order_shipped", to.email = "/data/email" }
    ${settings}`,
  );
  // On a terminal, where it prints the first link; it ends with that.
  const [link, url] = await said(
    start(
      "script",
      "-qfec",
      `exec setpriv --pdeathsig KILL ${program} serve --port 0 --config belfry.toml`,
      "/dev/null",
    ),
    /(http:\S+)\/admin#first\S+(?=\s)/,
  );
  return { link, url, apns, broker, redis: (...words) => execFileSync("redis-cli", ["-e", "-p", port, ...words]) };
}

async function traffic({ api, send, redis }) {
  const data = JSON.parse(fs.readFileSync("templates/order_shipped/sample.json"));
  const shipped = (email, more) => ({
    class: "receipt",
    template: "order_shipped",
    data,
    to: { email },
    reference: "order-1042",
    ...more,
  });
  const offer = (email) => ({
    class: "marketing",
    to: { email },
    content: { subject: "Spring sale", text: "Half price." },
  });
  await api("POST", "/v1/suppressions", {
    channel: "sms",
    address: "+12025550142",
    kind: "manual",
    note: "asked by phone",
  });
  await api("POST", "/v1/codes", { recipient: "cy", purpose: "login", to: { phone: "+12025550142" } });
  await api("PUT", "/v1/recipients/ann", { email: "ann@example.com" });
  await api("PUT", "/v1/schedules/monday", {
    cron: "0 9 * * 1",
    time_zone: "Europe/Berlin",
    notification: offer("ann@example.com"),
  });
  for (const number of [1, 1, 1, 2]) await send(shipped("ann@example.com"), `ann-${number}`);
  const twice = await send(shipped("bob+sim-unknown@example.com"));
  for (const kind of ["permanent", "delivered", "bounced"]) await send(shipped(`di+sim-${kind}@example.com`));
  await send(offer("eve+sim-unknown@example.com"));
  const push = (number) => ({
    class: "receipt",
    channels: ["apns"],
    to: { devices: [{ kind: "apns", token: `${number}`.repeat(64) }] },
    content: { push: { title: "Shipped" } },
  });
  const pushes = await Promise.all([1, 2, 3, 4, 5, 6].map((number) => send(push(number))));
  const later = { group: "spring-sale", send_at: new Date(Date.now() + 36e5) };
  await api("POST", "/v1/notifications/batch", {
    items: Array.from({ length: 120 }, (_, at) => ({ key: `s${at}`, ...offer(`p${at}@example.com`), ...later })),
  });
  await send(shipped("no address")).catch(() => {});
  redis(
    "XADD",
    "events",
    "*",
    "data",
    JSON.stringify({ specversion: "1.0", source: "/shop", id: "1", type: "shipped", data: {} }),
  );
  return { twice, pushes };
}

function gestures(page, url) {
  const sees = (text) => page.locator("main").getByText(text).first().waitFor();
  const click = (name) => page.getByRole("link", { name }).or(page.getByRole("button", { name })).first().click();
  const loaded = async () => {
    await page.locator("main h1").waitFor({ state: "attached" });
    await page.locator("[aria-busy]").first().waitFor({ state: "detached" });
  };
  const enter = async (label, text) => {
    await page.getByLabel(label).fill(text);
    await page.keyboard.press("Enter");
  };
  /** Fills in the reason of the open dialog, and confirms it. */
  const confirm = async (why = "as agreed") => {
    await page.locator("dialog[open]").getByLabel("Reason").fill(why);
    await page.keyboard.press("Enter");
    await page.locator("dialog[open]").waitFor({ state: "detached" });
  };
  /** Opens the menu whose button is named `menu`, and selects an item. */
  const choose = async (menu, name) => {
    await page.getByRole("button", { name: menu }).first().click();
    // A menu moves with its button when the page above it loads, and a click could then end on another item.
    await page.getByRole("menuitem", { name }).or(page.getByRole("menuitemradio", { name })).first().press("Enter");
    await page.getByRole("menu").waitFor({ state: "detached" });
  };
  /** Types into the command palette, and selects the entry named `name`. */
  const command = async (text, name = text) => {
    const palette = page.getByRole("dialog", { name: "Command palette" });
    await page.keyboard.press("Control+k");
    await palette.getByRole("combobox").fill(text);
    await palette.getByRole("option", { name }).first().click();
    await palette.waitFor({ state: "detached" });
  };
  return {
    sees,
    click,
    loaded,
    enter,
    confirm,
    choose,
    command,
    open: async (screen) => {
      await page.goto(`${url}/admin#default/live/${screen}`);
      // The screen may have navigated on, so it is compared with the location as it is now.
      await page.waitForFunction(
        () => document.querySelector("main")?.dataset.screen === location.hash.slice(1).split("?")[0],
      );
      await loaded();
    },
    find: (text) => command(text, /^(Search for|Open \w+ \w{3}_)/),
    act: async (name, why) => {
      await page.getByRole("button", { name }).first().click();
      await confirm(why);
    },
    signOut: async () => {
      await choose("Account", "Sign out");
      await sees("First time");
    },
    // No check reads these, and they are slow to render.
    picture: async (name) =>
      process.env.BELFRY_TEST_SCREENSHOTS &&
      page.screenshot({ path: `${pictures}/${name}.png`, fullPage: true, animations: "disabled" }),
  };
}

/** With BELFRY_DASHBOARD_DIST, the browser gets the dashboard from that folder instead of from the program. */
async function useLocalBuild(context) {
  const dist = process.env.BELFRY_DASHBOARD_DIST;
  if (!dist) return;
  await context.route(/\/admin(\/(assets\/.*|app\.js))?$/, async (route) => {
    const url = new URL(route.request().url());
    const file = url.pathname.slice("/admin/".length);
    const page = file ? undefined : await fetch(url);
    const headers = page && {
      "content-security-policy": `${page.headers.get("content-security-policy")}; font-src 'self'`,
    };
    await route.fulfill({ path: `${dist}/${file || "index.html"}`, headers, contentType: page && "text/html" });
  });
}

// `settings`: further lines of the configuration, or what makes them.
module.exports = async (play, settings = "") => {
  const it = await servers(await (settings instanceof Function ? settings(listening, folder) : settings));
  it.another = another;
  it.api = async (method, path, body, key = crypto.randomUUID(), retries = 10) => {
    const answer = await fetch(it.url + path, {
      method,
      body: JSON.stringify(body),
      headers: { authorization: `Bearer ${KEY}`, "content-type": "application/json", "idempotency-key": key },
    });
    const text = await answer.text();
    // On an overloaded machine, a store call can time out.
    if (answer.status === 503 && text.includes("store_unavailable") && retries > 0)
      return pause(1000).then(() => it.api(method, path, body, key, retries - 1));
    assert(answer.ok, `${path}: ${text}`);
    return text && JSON.parse(text);
  };
  it.send = async (body, key) => (await it.api("POST", "/v1/notifications", body, key)).id;
  it.publishEmail = async (name, parts) => {
    const files = {
      "meta.toml": 'description = "News."\nchannels = ["email"]\nlocale = "en"\n',
      "sample.json": "{}",
      ...parts,
    };
    const { version } = await it.api("PUT", `/v1/templates/${name}`, { files });
    await it.api("POST", `/v1/templates/${name}/publish`, { version });
  };
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    // Without site isolation, each sandboxed preview frame does not start a process of its own.
    args: ["--no-sandbox", "--no-proxy-server", "--disable-site-isolation-trials"],
  });
  const newContext = browser.newContext.bind(browser);
  browser.newContext = async (options) => {
    const context = await newContext(options);
    context.setDefaultTimeout(120_000);
    await useLocalBuild(context);
    return context;
  };
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  const rate = Number(process.env.BELFRY_TEST_BROWSER_SLOWDOWN);
  if (rate) await (await page.context().newCDPSession(page)).send("Emulation.setCPUThrottlingRate", { rate });
  const wrong = [];
  page.on("pageerror", (error) => wrong.push(error));
  page.on(
    "request",
    (request) =>
      /example\.com|2025550/.test(request.url() + page.url()) && wrong.push(`an address in ${request.url()}`),
  );
  Object.assign(it, gestures(page, it.url), await traffic(it), { page, until, KEY, PASSWORD });
  try {
    await page.goto(it.link);
    await page.getByLabel("Name").fill("ada@shop.test");
    await it.enter("Password", PASSWORD);
    await it.sees("ios is stopped");
    await play(it);
    assert.deepEqual(wrong, []);
  } catch (error) {
    console.error(
      error,
      wrong,
      (await page.locator("main").innerText()).slice(0, 1500),
      await page.locator("dialog[open]").allInnerTexts(),
    );
    process.exitCode = 1;
  }
  await browser.close();
  process.exit();
};

// For a script that starts its own node.
Object.assign(module.exports, { PASSWORD, folder, gestures, said, start, until, useLocalBuild });
