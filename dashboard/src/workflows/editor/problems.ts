// Ties the server's validation errors to steps by name, so that they stay with a step that is moved.
import type { Definition, DraftProblem } from "../../api/workflows";
import { capitalize, humanize } from "../../ui/format";
import { getAt, parsePath } from "../definition/json";

export interface Problem {
  /** Absent for the workflow's settings. */
  step?: string;
  /** Within the step or the settings, such as `send.template`. */
  field: string;
  message: string;
  code?: string;
}

/** What to say about an empty field, by its last name. */
const PROMPTS: Record<string, string> = {
  template: "Choose a template",
  event: "Enter the event’s name",
  url: "Enter a URL",
  until: "Enter the data field that has the time",
  if: "Add a rule",
  stop_if: "Add a rule",
  condition: "Add a rule",
};

export function locateProblem(definition: Definition, problem: DraftProblem): Problem {
  const dotted = problem.field.slice(1).replaceAll("/", ".");
  const [, stepPath, field = dotted] = /^(.*steps\.\d+)\.?(.*)$/.exec(dotted) ?? [];
  const path = parsePath(dotted);
  const step = stepPath && getAt(definition, [...parsePath(stepPath), "name"]);
  const prompt = getAt(definition, path) === "" && PROMPTS[String(path.at(-1))];
  const cause = problem.message
    .replace(/^(step `[^`]*`: )?(`[^`]*`: )?/, "")
    .replace(/^unknown template.*/s, "the template is not published");
  const subject = dotted === "steps" ? "the workflow" : humanize(/[a-z_]+$/.exec(field)?.[0] ?? "it");
  const message = prompt || capitalize(/^(must|has|is|needs|cannot) /.test(cause) ? `${subject} ${cause}` : cause);
  return {
    step: typeof step === "string" ? step : undefined,
    field,
    ...(problem.code && { code: problem.code }),
    message: message.replace(/(?<![.?])$/, "."),
  };
}
