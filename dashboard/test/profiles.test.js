import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { toForm, toPatch } = await importSource("recipients/profile-patch.ts");
const { formatMapping, mergeColumns, withoutFlags, withUse } = await importSource("recipients/import/columns.ts");

test("a patch has only the edited fields, so a masked address is never saved", () => {
  const before = toForm({ name: "Ann", email: "a…@example.com", phone: "+46…06", attributes: { plan: "pro", a: "1" } });
  const attributes = [
    { name: "plan", value: "pro" },
    { name: "city ", value: "Lund" },
    { name: "", value: "" },
  ];
  assert.deepEqual(toPatch(before, before), {});
  assert.deepEqual(toPatch(before, { ...before, name: "Ann Lee ", phone: "", attributes }), {
    name: "Ann Lee",
    phone: null,
    attributes: { a: null, city: "Lund" },
  });
});

test("a field moves to the column that the user chose, and the choice survives the next check", () => {
  const check = {
    columns: [
      { name: "id", field: "recipient" },
      { name: "Mail, work", field: null },
      { name: "subscribed", field: null },
    ],
    consent: [{ column: "subscribed" }],
  };
  const detected = mergeColumns([], check);
  assert.equal(formatMapping(detected), "");
  const edited = withUse(withUse(detected, "Mail, work", "email_and_id"), "subscribed", "attribute");
  assert.equal(formatMapping(edited), "id=ignore,Mail  work=recipient,Mail  work=email");
  assert.deepEqual(mergeColumns(edited, check), edited);
});

test("advice about command line flags is left out", () => {
  assert.equal(withoutFlags("not imported: a; keep a column with --attribute COLUMN"), "not imported: a");
  assert.equal(withoutFlags("no row has a value for --attribute plan"), "no row has a value for the attribute plan");
});
