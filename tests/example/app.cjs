// Starts the example app, and does over HTTP what needs no browser.
const assert = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { mkdtempSync, rmSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { createInterface } = require("node:readline");
const { setTimeout: pause } = require("node:timers/promises");

const USERS = {
  ann: "auth0|64f/x+y=",
  bob: "auth0|650b0b",
  cat: "google-oauth2|1087",
  dan: "auth0|651da2",
  eve: "github|58213",
  fay: "samlp|acme|fay",
};
const TIMEOUT_MS = 180_000;

async function call(url, options) {
  const response = await fetch(url, options);
  const text = await response.text();
  assert(response.ok, `${url}: ${response.status} ${text}`);
  return text && JSON.parse(text);
}

/** Calls `read` until its result passes `isDone`, and returns that result. */
async function eventually(read, isDone) {
  const deadline = Date.now() + TIMEOUT_MS;
  for (;;) {
    const result = await read();
    if (isDone(result)) return result;
    assert(Date.now() < deadline, `${isDone} never held for ${JSON.stringify(result)}`);
    await pause(50);
  }
}

class App {
  static async start() {
    const child = spawn("node", ["dist/server.js"], {
      env: { ...process.env, PORT: "0" },
      stdio: ["ignore", "pipe", "inherit"],
    });
    process.on("exit", () => child.kill());
    let output = "";
    for await (const line of createInterface(child.stdout)) {
      output += `${line}\n`;
      const printed = /Example app +(?<url>\S+).*reference +(?<belfryUrl>\S+)\/docs.*key +(?<key>\S+)/s.exec(output);
      if (printed) return Object.assign(new App(), printed.groups);
    }
    assert.fail("the app printed no address");
  }

  belfry(method, path, body) {
    const headers = { authorization: `Bearer ${this.key}`, "content-type": "application/json" };
    return call(`${this.belfryUrl}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
  }

  request(user, method, path, body) {
    return call(`${this.url}/api/${path}`, { method, headers: { "x-demo-user": USERS[user] }, body });
  }

  comment(user, doc, text) {
    return this.request(user, "PUT", `docs/${doc}/comments/${crypto.randomUUID()}`, text);
  }

  /** Makes the comment workflow's batches close by their size, so that no test depends on time. */
  async setBatchSizes(sizes) {
    const { definition } = await this.belfry("GET", "workflows/comment");
    for (const { name, batch } of definition.steps)
      if (batch) Object.assign(batch, { window: "1d", max_items: sizes[name] });
    await this.belfry("PUT", "workflows/comment", definition);
  }

  /** Waits for the user's only email that contains `text`. */
  async mailWith(user, text) {
    const read = async () =>
      (await this.request(user, "GET", `mail/${user}@example.com`)).filter(({ html }) => html.includes(text));
    const mails = await eventually(read, ({ length }) => length > 0);
    assert.equal(mails.length, 1);
    return mails[0];
  }

  /** Waits for an email to the user to be in `state`. `filter` narrows the search. */
  async emailIn(user, state, filter) {
    const search = () =>
      this.belfry("POST", "notifications/search", { recipient: USERS[user], channel: "email", ...filter });
    await eventually(search, ({ data }) => data.some(({ deliveries }) => deliveries[0].state === state));
  }

  /** Waits for a run of the user to be in the batch of `step`, and returns it. */
  async batchedAt(user, step) {
    const list = () => this.belfry("GET", `recipients/${encodeURIComponent(USERS[user])}/runs`);
    const isBatched = (run) => run.state === "batched" && run.current_step === step;
    return (await eventually(list, ({ data }) => data.some(isBatched))).data.find(isBatched);
  }
}

/** Starts Belfry alone, for the pages at `url`. `settings` are more environment variables. */
async function startBelfry(url, settings = {}) {
  const key = crypto.randomUUID();
  const cwd = mkdtempSync(`${tmpdir()}/belfry-example-`);
  const env = {
    ...process.env,
    BELFRY_BOOTSTRAP_KEY: key,
    BELFRY__HTTP__CORS_ORIGINS: JSON.stringify([url]),
    BELFRY__LOG__LEVEL: "error",
    ...settings,
  };
  const options = ["--output", "json", "serve", "--ephemeral", "--port", "0"];
  const server = spawn(process.env.BELFRY_PROGRAM, options, { cwd, env, stdio: ["ignore", "pipe", "inherit"] });
  process.on("exit", () => (server.kill(), rmSync(cwd, { recursive: true })));
  for await (const line of createInterface(server.stdout)) {
    const belfryUrl = /"api": ?"(.+?)\/v1"/.exec(line)?.[1];
    if (belfryUrl) return Object.assign(new App(), { url, belfryUrl, key });
  }
  assert.fail("Belfry printed no address");
}

module.exports = { App, eventually, startBelfry, TIMEOUT_MS, USERS };
