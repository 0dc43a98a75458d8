// Starts a Belfry server for the demo and fills it. Your own app would only call `new Belfry({ url, apiKey })`.

import { spawn } from "node:child_process";
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";

import { Belfry, type components, unwrap } from "belfry-client";
import { parse } from "smol-toml";

import { DOCS, USERS, topicOf } from "../model.ts";

type Workflow = components["schemas"]["WorkflowDefinition"];

/** Starts Belfry with an in-memory store on a free port, and lets pages at `appUrl` call it. */
export async function startBelfry(appUrl: string): Promise<{ url: string; apiKey: string }> {
  const apiKey = crypto.randomUUID();
  const options = ["--output", "json", "serve", "--ephemeral", "--port", "0", "--config", "belfry.toml"];
  const server = spawn(process.env.BELFRY_PROGRAM ?? "belfry", options, {
    env: {
      ...process.env,
      BELFRY_BOOTSTRAP_KEY: apiKey,
      BELFRY__HTTP__CORS_ORIGINS: JSON.stringify([appUrl]),
      BELFRY__LOG__LEVEL: "warn",
    },
    stdio: ["ignore", "pipe", "inherit"],
  });
  process.on("exit", () => server.kill());
  server.on("exit", (code) => process.exit(code ?? 1));

  let output = "";
  for await (const line of createInterface(server.stdout)) {
    output += line;
    const url = /"api": ?"(.+?)\/v1"/.exec(line)?.[1];
    if (url) return { url, apiKey };
  }
  throw new Error(`Belfry did not start: ${output}`);
}

/** Stores the users, makes everyone watch every document, and stores the comment workflow. */
export async function seed(belfry: Belfry): Promise<void> {
  for (const { id, email } of USERS) await belfry.putRecipient(id, { email });
  const everyone = USERS.map(({ id }) => id);
  for (const doc of DOCS) await belfry.subscribe(topicOf(doc), everyone);

  const workflow = parse(await readFile("../workflows/comment.toml", "utf8")) as unknown as Workflow;
  // Nobody wants to wait ten minutes in a demo.
  const sooner = { window: process.env.BATCH_WINDOW ?? "30s", max_items: Number(process.env.BATCH_SIZE ?? 100) };
  for (const { batch } of workflow.steps) if (batch) Object.assign(batch, sooner);
  unwrap(await belfry.api.PUT("/v1/workflows/{name}", { params: { path: { name: "comment" } }, body: workflow }));
}
