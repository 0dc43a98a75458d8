// Finds rules about a recipient's attribute that are valid, but probably select the wrong people.
import type { KnownAttribute, KnownAttributes } from "../../api/attributes";
import { formatNumber } from "../../ui/format";
import { attributeOf, ATTRIBUTES, fromLiteral, toLiteral, type Rule } from "../definition/conditions";

export interface RuleWarning {
  message: string;
  /** What the user probably meant. */
  fix?: { label: string; changes: Partial<Rule> };
}

/** The server lists no more than this. */
const MAX_LISTED_ATTRIBUTES = 100;
/** The server compares numbers, dates, times, versions and booleans by meaning, so their spelling proves nothing. */
const TYPED_VALUE = /^(["']?[-+v]?\d|true$|false$)/;

const simplify = (text: string): string => text.toLowerCase().replace(/[\s_-]/g, "");

const nobody = ({ complete, checked }: KnownAttributes): string =>
  complete ? "No recipient" : `None of the first ${formatNumber(checked)} recipients`;

function unknownAttribute(name: string, known: KnownAttributes): RuleWarning | undefined {
  const similar = known.data.find((attribute) => simplify(attribute.name) === simplify(name))?.name;
  if (!similar && known.data.length >= MAX_LISTED_ATTRIBUTES) return undefined;
  return {
    message: `${nobody(known)} has the attribute “${name}”.`,
    fix: similar ? { label: `Use “${similar}”`, changes: { variable: ATTRIBUTES + similar } } : undefined,
  };
}

function unknownValue(text: string, attribute: KnownAttribute, known: KnownAttributes): RuleWarning | undefined {
  const { values, recipients } = attribute;
  if (values.some(({ value }) => value === text)) return undefined;
  const similar = values.find(({ value }) => simplify(value) === simplify(text))?.value;
  const fix = similar ? { label: `Use “${similar}”`, changes: { literal: toLiteral(similar) } } : undefined;
  const listsAllValues = values.reduce((sum, value) => sum + value.recipients, 0) === recipients;
  if (listsAllValues) return { message: `${nobody(known)} has the value “${text}”.`, fix };
  return fix && { message: `“${text}” does not match “${similar}”, which is more common.`, fix };
}

export function warningAbout(rule: Rule, known: KnownAttributes): RuleWarning | undefined {
  const name = attributeOf(rule);
  if (!name) return undefined;
  const attribute = known.data.find((attribute) => attribute.name === name);
  if (!attribute) return unknownAttribute(name, known);
  const text = fromLiteral(rule.literal);
  if (!text || TYPED_VALUE.test(text)) return undefined;
  if (/[<>]/.test(rule.operator)) {
    return { message: `“${text}” is not a number, date, time or version, so values are ordered by letter.` };
  }
  return rule.operator === "==" || rule.operator === "!=" ? unknownValue(text, attribute, known) : undefined;
}
