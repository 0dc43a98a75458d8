// Stands in for Slack on the loopback interface: its consent page, and the methods that Belfry calls.

import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { html } from "hono/html";

import type { SlackPost } from "../model.ts";

const PAGE_SIZE = 5;
const CHANNELS = "general announcements design engineering finance hiring launch marketing random sales support"
  .split(" ")
  .map((name, index) => ({ id: `C${10_000_000 + index}`, name, is_private: name === "finance" }));

export interface MockSlack {
  url: string;
  /** Newest first. */
  posts: SlackPost[];
}

function consentPage({ redirect_uri, state, scope }: Record<string, string | undefined>) {
  return html`<!doctype html>
    <html lang="en">
      <title>Mock Slack</title>
      <form action="${redirect_uri}" style="font-family: system-ui; margin: 48px">
        <h1>Let Margin post to Demo Slack?</h1>
        <input type="hidden" name="state" value="${state}" />
        <button name="code" value="${scope}">Allow</button>
        <button name="error" value="access_denied">Cancel</button>
      </form>
    </html>`;
}

export function startMockSlack(): Promise<MockSlack> {
  const posts: SlackPost[] = [];
  const slack = new Hono();

  slack.get("/oauth/v2/authorize", (c) => c.html(consentPage(c.req.query())));

  // The code is the list of scopes that were allowed.
  slack.post("/api/oauth.v2.access", async (c) => {
    const { code } = await c.req.parseBody();
    return c.json({ ok: true, access_token: "xoxb-demo", scope: code, team: { id: "T10000000", name: "Demo Slack" } });
  });

  slack.post("/api/conversations.list", async (c) => {
    const start = Number((await c.req.parseBody()).cursor ?? 0);
    const end = start + PAGE_SIZE;
    const next_cursor = end < CHANNELS.length ? String(end) : "";
    return c.json({ ok: true, channels: CHANNELS.slice(start, end), response_metadata: { next_cursor } });
  });

  slack.post("/api/chat.postMessage", async (c) => {
    const { channel, text = "", blocks = "[]" } = await c.req.parseBody<Record<string, string>>();
    const name = CHANNELS.find(({ id }) => id === channel)?.name;
    if (!name) return c.json({ ok: false, error: "channel_not_found" });
    const ts = `${Math.floor(Date.now() / 1000)}.${String(posts.length).padStart(6, "0")}`;
    posts.unshift({ ts, channel: name, text, blocks: JSON.parse(blocks) });
    return c.json({ ok: true, channel, ts });
  });

  return new Promise((resolve) => {
    serve({ fetch: slack.fetch, hostname: "127.0.0.1", port: 0 }, ({ port }) =>
      resolve({ url: `http://127.0.0.1:${port}`, posts }),
    );
  });
}
