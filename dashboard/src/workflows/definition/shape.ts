// A draft can be any JSON object. This decides whether the diagram and the forms can show it; the server validates it.
import type { Definition } from "../../api/workflows";
import { isObject } from "./json";
import { allSteps, STEP_KINDS } from "./tree";

type Check = (value: unknown) => boolean;

const text: Check = (value) => typeof value === "string";

const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);

/** Every member is optional, and unknown ones are allowed. */
const objectOf =
  (texts: string[], others: Record<string, Check> = {}): Check =>
  (value) =>
    isObject(value) &&
    texts.every((key) => !(key in value) || text(value[key])) &&
    Object.entries(others).every(([key, check]) => !(key in value) || check(value[key]));

const step: Check = (value) =>
  isObject(value) && text(value.name) && STEP_KINDS.filter((kind) => kind in value).length === 1 && stepFields(value);

const stepFields = objectOf(["if", "stop_if"], {
  send: objectOf(["template", "class", "category", "expires_at"], { channels: listOf(text) }),
  delay: (value) => text(value) || objectOf(["duration", "local_time", "until", "before", "after", "if_past"])(value),
  wait_for: objectOf(["event", "condition", "timeout", "until"]),
  branch: listOf(objectOf(["if"], { steps: listOf(step) })),
  batch: objectOf(["window", "key", "drop_if"], {
    windows: (value) => isObject(value) && Object.values(value).every(text),
  }),
  throttle: objectOf(["window", "key", "on_limit"]),
  fetch: objectOf(["endpoint", "url", "method", "timeout", "on_error"]),
});

export function isDrawable(value: Definition): boolean {
  const settings = objectOf(["description", "class", "category", "zone"], {
    exit_on: listOf(text),
    keep_messages: (value) => typeof value === "boolean",
  });
  if (!settings(value) || !listOf(step)(value.steps)) return false;
  const names = allSteps(value).map(({ name }) => name);
  return new Set(names).size === names.length;
}
