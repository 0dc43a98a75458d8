import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { formatRules, parseRules } = await importSource("workflows/definition/conditions.ts");
const { warningAbout } = await importSource("workflows/fields/attribute-warnings.ts");

const counted = (counts) => Object.entries(counts).map(([value, recipients]) => ({ value, recipients }));
const KNOWN = {
  data: [
    { name: "plan", recipients: 9, values: counted({ free: 6, pro: 3 }) },
    { name: "Home city", recipients: 9, values: counted({ Oslo: 4 }) },
  ],
  checked: 2048,
  complete: true,
};

const warningFor = (condition, known = KNOWN) => warningAbout(parseRules(condition).rules[0], known);

test("a rule is warned of only if the known attributes show that it is doubtful", () => {
  for (const [condition, expected] of [
    ['recipient.attributes.Plan != "pro"', "No recipient has the attribute “Plan”."],
    ["not recipient.attributes.vip", "No recipient has the attribute “vip”."],
    ['recipient.attributes.plan == "gold"', "No recipient has the value “gold”."],
    ['recipient.attributes["Home city"] == "oslo"', "“oslo” does not match “Oslo”, which is more common."],
    [
      'recipient.attributes.plan > "free"',
      "“free” is not a number, date, time or version, so values are ordered by letter.",
    ],
    ['recipient.attributes["Home city"] == "Bergen"', undefined],
    ['recipient.attributes.plan == "pro"', undefined],
    ["recipient.attributes.plan == true", undefined],
    ['recipient.attributes.plan < "2.5.0"', undefined],
    ['"r" in recipient.attributes.plan', undefined],
    ['recipient.locale == "de"', undefined],
  ]) {
    assert.equal(warningFor(condition)?.message, expected, condition);
  }
  const { message } = warningFor("recipient.attributes.vip", { ...KNOWN, complete: false });
  assert.equal(message, "None of the first 2,048 recipients has the attribute “vip”.");
});

test("a suggested name that is not an identifier is written in brackets", () => {
  const { changes } = warningFor('recipient.attributes.home_city == "Oslo"').fix;
  const rules = [{ operator: "==", literal: '"Oslo"', ...changes }];
  assert.equal(formatRules({ joiner: "and", rules }), 'recipient.attributes["Home city"] == "Oslo"');
});
