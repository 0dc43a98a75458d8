// Conditions as lists of rules. One that is not a plain `and` or `or` of simple rules stays text.

export const STRING_LITERAL = String.raw`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'`;

export const OPERATORS = {
  "==": "is",
  "!=": "is not",
  ">": "is more than",
  ">=": "is at least",
  "<": "is less than",
  "<=": "is at most",
  in: "contains",
  "not in": "does not contain",
  true: "is true or set",
  false: "is false or not set",
};

export type Operator = keyof typeof OPERATORS;

/** What can be known about an earlier step, and its opposite. */
export const FACTS = new Map([
  ["seen", ["was seen", "was not seen"]],
  ["clicked", ["was clicked", "was not clicked"]],
  ["opened", ["was opened", "was not opened"]],
  ["delivered", ["was delivered", "was not delivered"]],
  ["sent", ["was sent", "was not sent"]],
  ["failed", ["failed", "did not fail"]],
  ["matched", ["happened in time", "did not happen in time"]],
  ["past", ["was already past", "was not past"]],
  ["throttled", ["was over its limit", "was within its limit"]],
]);

export const ATTRIBUTES = "recipient.attributes.";

export interface Rule {
  /** An attribute's name follows a dot here, even if the expression needs brackets around it. */
  variable: string;
  operator: Operator;
  /** As in the expression, so text has its quotes. */
  literal?: string;
  /** The rule as it was written, which is kept until it is edited. */
  source?: string;
}

export interface Rules {
  joiner: "and" | "or";
  rules: Rule[];
}

const UNQUOTED = String.raw`-?(?:0|[1-9]\d{0,14})(?:\.\d+)?|true|false`;
const LITERAL = String.raw`(?<literal>"(?:[^"\\]|\\["\\])*"|'[^'\\]*'|${UNQUOTED})`;
const VARIABLE = String.raw`(?<variable>recipient\.attributes\["[^"\\]+"\]|(?:data|recipient|steps)\.[\w.]*|actor|brand|count)`;
const OPTIONAL = String.raw`(?:\s*\|\s*default\((?:""|'')\))?`;
const GUARDS = String.raw`(?<guards>(?:[\w.]+ is (?:defined and|undefined or) )+)`;
const RULE_PATTERNS = [
  String.raw`(?<negation>not\s+)?${VARIABLE}`,
  String.raw`${VARIABLE}${OPTIONAL}\s*(?<operator>[=!]=|[<>]=?)\s*${LITERAL}`,
  String.raw`${LITERAL}\s+(?<operator>in|not in)\s+${VARIABLE}${OPTIONAL}`,
]
  .flatMap((pattern) => [pattern, String.raw`\(${GUARDS}${pattern}\)`])
  .map((pattern) => new RegExp(String.raw`^(?<source>${pattern})(?:$|\s+(?<joiner>and|or)\s+)`));

export function parseRules(condition: string): Rules | undefined {
  const rules: Rule[] = [];
  const joiners = new Set<string>();
  for (let rest = condition.trim(); rest;) {
    const match = RULE_PATTERNS.map((pattern) => pattern.exec(rest)).find(Boolean);
    if (!match?.groups) return undefined;
    const { variable = "", negation, operator = String(!negation), literal, source, joiner, guards } = match.groups;
    const rule = { variable: variable.replace(/\["(.*)"\]$/s, ".$1"), operator: operator as Operator, literal, source };
    if (guards && guards !== guardsOf(rule)) return undefined;
    rules.push(rule);
    if (joiner) joiners.add(joiner);
    rest = rest.slice(match[0].length);
  }
  return joiners.size > 1 ? undefined : { joiner: joiners.has("or") ? "or" : "and", rules };
}

export const takesValue = (operator: Operator): boolean => operator !== "true" && operator !== "false";

/** The name of the recipient's attribute that a rule reads, which is empty until the user has typed one. */
export const attributeOf = ({ variable }: Rule): string | undefined =>
  variable.startsWith(ATTRIBUTES) ? variable.slice(ATTRIBUTES.length) : undefined;

/** The part of a variable below the data of the trigger or of a step. */
const DATA_FIELD = /(?<=^(steps\.\w+\.)?data\.).*/;

/** Ordering missing data, or reading a member of it, would fail the run. A wait that timed out has no data at all. */
function guardsOf({ variable, operator }: Rule): string {
  const depth = DATA_FIELD.exec(variable)?.[0].split(".").length ?? 0;
  const names = variable.split(".");
  const paths = names.map((_, index) => names.slice(0, index + 1).join(".")).slice(names.length - depth);
  const guard = ["!=", "not in", "false"].includes(operator) ? "is undefined or" : "is defined and";
  return (/[<>]/.test(operator) ? paths : paths.slice(0, -1)).map((path) => `${path} ${guard} `).join("");
}

function formatRule(rule: Rule): string {
  const guards = guardsOf(rule);
  return guards ? `(${guards}${formatTest(rule)})` : formatTest(rule);
}

function formatVariable(rule: Rule): string {
  const name = attributeOf(rule);
  return name && !/^[a-z_]\w*$/i.test(name) ? `recipient.attributes["${name}"]` : rule.variable;
}

function formatTest(rule: Rule): string {
  const { operator, literal = '""' } = rule;
  const variable = formatVariable(rule);
  if (!takesValue(operator)) return operator === "true" ? variable : `not ${variable}`;
  // Comparing missing data is an error, unless it has a default.
  const isOptional = DATA_FIELD.test(variable) && !/[<>]/.test(operator);
  const operand = isOptional ? `${variable} | default("")` : variable;
  return operator.endsWith("in") ? `${literal} ${operator} ${operand}` : `${operand} ${operator} ${literal}`;
}

export const formatRules = ({ joiner, rules }: Rules): string =>
  rules.map((rule) => rule.source ?? formatRule(rule)).join(` ${joiner} `);

/** Text that would be a number or a boolean without its quotes. */
const QUOTED = new RegExp(String.raw`^(["'])(${UNQUOTED})\1$`);

export const toLiteral = (text: string): string =>
  new RegExp(`^(${UNQUOTED})$`).test(text) || QUOTED.test(text) ? text : `"${text.replace(/["\\]/g, "\\$&")}"`;

const unquote = (literal = ""): string =>
  /^["']/.test(literal) ? literal.slice(1, -1).replace(/\\(.)/g, "$1") : literal;

export const fromLiteral = (literal = ""): string => (QUOTED.test(literal) ? literal : unquote(literal));

/** The step and the fact of a rule such as `not steps.mail.seen`. */
export function factOf({ variable, operator }: Rule): { step: string; fact: string } | undefined {
  const [, step = "", fact = ""] = /^steps\.(\w+)\.(\w+)$/.exec(variable) ?? [];
  return FACTS.has(fact) && !takesValue(operator) ? { step, fact } : undefined;
}

function describeRule(rule: Rule): string {
  const { variable, operator, literal } = rule;
  const known = factOf(rule);
  if (known) return `${known.step} ${FACTS.get(known.fact)?.[operator === "true" ? 0 : 1]}`;
  const subject = variable
    .replace(/\.$/, ".…")
    .replace(/^recipient\.(attributes\.)?/, "the recipient’s ")
    .replace(/^steps\.(\w+)\.data\.(.*)/, "$2 from $1")
    .replace(/^data\./, "");
  const value = literal === unquote(literal) ? literal : `“${unquote(literal)}”`;
  return `${subject} ${OPERATORS[operator]}${takesValue(operator) ? ` ${value}` : ""}`;
}

/** In words, or else as code in backticks. */
export function describeCondition(condition: string): string {
  const parsed = condition.includes("`") ? undefined : parseRules(condition);
  return parsed ? parsed.rules.map(describeRule).join(` ${parsed.joiner} `) || "…" : `\`${condition}\``;
}
