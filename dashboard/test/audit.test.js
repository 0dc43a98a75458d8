import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { describeAction } = await importSource("settings/audit-actions.ts");

test("a request is described by its route and fields", () => {
  for (const [entry, expected] of [
    ['POST /v1/pauses in default/live name="marketing" what="class"', "Paused class marketing"],
    ['POST /v1/cancellations in default/live filter group="sale"', "Cancelled the unsent messages of sale"],
    ["POST /v1/templates/welcome/publish in default/live", "Published template welcome"],
    ["POST /v1/codes/unlock in default/live", "Unlocked one-time codes"],
    ['POST /admin/api/users in default/live name="bo" password=… role="editor"', "Changed user bo (role editor)"],
    ['POST /v1/promotions in default/staging from="staging" to="live"', "Promoted changes from staging to live"],
    [
      'POST /v1/workflows/intro/publish in default/live version="wfv_1"',
      "Published an earlier version of workflow intro",
    ],
    ["PUT /v1/settings/providers/main in default/live url=…", "Saved provider main"],
    [
      "PUT /v1/settings/caps/daily in default/live changed=limit,per.scope",
      "Saved cap daily: changed limit, per.scope",
    ],
    ["PUT /v1/settings/caps/daily in default/live changed=", "Saved cap daily: nothing changed"],
    ["PUT /v1/settings/caps/daily in default/live changed=…", "Saved cap daily"],
    ["POST /v1/settings/providers/main/test in default/live to=…", "Sent a test through provider main"],
    ["DELETE /v1/settings/http/public_url in default/live", "Deleted the public URL"],
    [
      'POST /admin/api/recipient/block in default/live reason=… recipient="#0a"',
      "Blocked all messages to recipient #0a",
    ],
    ['POST /admin/api/recipient/unblock in default/live recipient="#0a"', "Unblocked recipient #0a"],
    ['DELETE /v1/recipients/{id}/block in default/live recipient="#0a"', "Unblocked recipient #0a"],
    ["signed in", undefined],
    ["GET /v1/unknown", undefined],
  ]) {
    assert.equal(describeAction(entry, 200), expected);
  }
});

test("an action that failed or has no result is only an attempt", () => {
  assert.equal(describeAction("DELETE /v1/keys/{id}", 403), "Tried to revoke API key");
  assert.equal(describeAction("PUT /v1/settings/{section}/{name}", 403), "Tried to save a setting");
  assert.equal(describeAction("POST /v1/erasures in default/live", null), "Tried to erase a person's data");
});

test("a value cannot pass for another field", () => {
  const name = 'x" what="all $1';
  const entry = `POST /v1/pauses in default/live name=${JSON.stringify(name)} what="group"`;
  assert.equal(describeAction(entry, 201), `Paused group ${name}`);
});

test("a dry run is not reported as done, and a value cannot pass for one", () => {
  const publish = "POST /v1/templates/sale/publish in default/live";
  assert.equal(describeAction(`${publish} dry_run=true`, 200), "Checked what it would do to publish template sale");
  assert.equal(describeAction(`${publish} name="a dry_run=true b"`, 200), "Published template sale");
});
