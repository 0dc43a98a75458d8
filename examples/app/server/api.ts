// The app's own API. Everything that an app needs from Belfry's SDK is in this file.

import type { Belfry } from "belfry-client";
import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { HTTPException } from "hono/http-exception";

import {
  type Comment,
  DOCS,
  type Discussion,
  MAX_COMMENT_LENGTH,
  type Mail,
  USERS,
  type User,
  topicOf,
} from "../model.ts";

function findDoc(id: string) {
  const doc = DOCS.find((candidate) => candidate.id === id);
  if (!doc) throw new HTTPException(404, { message: "There is no such document." });
  return doc;
}

export function createApi(belfry: Belfry, appUrl: string) {
  const comments = new Map<string, Comment>();
  const api = new Hono<{ Variables: { user: User } }>();

  // The demo believes whoever the browser says it is. Your app must take the user from its session.
  api.use(bodyLimit({ maxSize: 10_000 }), async (c, next) => {
    const user = USERS.find(({ id }) => id === c.req.header("x-demo-user"));
    if (!user) throw new HTTPException(401, { message: "Choose a demo user." });
    c.set("user", user);
    c.header("cache-control", "no-store");
    await next();
  });

  // With this token the browser reaches the user's own inbox and preferences. The API key stays on the server.
  api.get("/belfry-token", async (c) =>
    c.json(await belfry.recipientToken(c.var.user.id, ["inbox", "preferences", "topics"])),
  );

  api.get("/docs/:doc", async (c) => {
    const doc = findDoc(c.req.param("doc"));
    const watchers: User[] = [];
    for await (const { recipient, muted } of belfry.subscribers(topicOf(doc))) {
      watchers.push(...USERS.filter(({ id }) => id === recipient && !muted));
    }
    const discussion = { watchers, comments: [...comments.values()].filter(({ docId }) => docId === doc.id) };
    return c.json(discussion satisfies Discussion);
  });

  api.put("/docs/:doc/watch", async (c) => {
    const topic = topicOf(findDoc(c.req.param("doc")));
    await belfry.subscribe(topic, [c.var.user.id]);
    await belfry.unmuteTopic(c.var.user.id, topic);
    return c.body(null, 204);
  });

  api.delete("/docs/:doc/watch", async (c) => {
    await belfry.unsubscribe(topicOf(findDoc(c.req.param("doc"))), [c.var.user.id]);
    return c.body(null, 204);
  });

  // The browser chooses the comment's id, which is also the idempotency key. A retry therefore notifies nobody twice.
  api.put("/docs/:doc/comments/:id{[0-9a-f-]{36}}", async (c) => {
    const [doc, id, author] = [findDoc(c.req.param("doc")), c.req.param("id"), c.var.user];
    const text = (await c.req.text()).trim();
    if (!text || text.length > MAX_COMMENT_LENGTH) {
      throw new HTTPException(422, { message: `A comment must have 1 to ${MAX_COMMENT_LENGTH} characters.` });
    }
    await belfry.trigger("comment", `comment-${id}`, {
      to: { topics: [topicOf(doc)] },
      actor: author.id,
      cancel_key: `comment-${id}`,
      data: { document: doc.id, title: doc.title, author: author.name, text, url: `${appUrl}/docs/${doc.id}` },
    });
    comments.set(id, { id, docId: doc.id, author, text, createdAt: new Date().toISOString() });
    return c.body(null, 204);
  });

  // A deleted comment is left out of the emails that have not been sent yet.
  api.delete("/docs/:doc/comments/:id", async (c) => {
    const id = c.req.param("id");
    if (comments.get(id)?.author !== c.var.user) throw new HTTPException(404, { message: "You have no such comment." });
    await belfry.cancelWorkflow("comment", `comment-${id}`);
    comments.delete(id);
    return c.body(null, 204);
  });

  // Stands in for the user's email program, by reading Belfry's outbox.
  api.get("/mail", async (c) => {
    const captured = await belfry.mailbox(c.var.user.email).all();
    const mails = captured.flatMap(({ seq, at, message }): Mail[] =>
      message.kind === "email" ? [{ id: seq, sentAt: at, subject: message.subject, html: message.html ?? "" }] : [],
    );
    return c.json(mails.reverse());
  });

  return api;
}
