// The recipient and the actors of previews. They apply to every template until the page is reloaded.
import { toApiError } from "../../api/errors";
import type { Finding, SamplePeople } from "../../api/templates";

const MEMBERS = ["recipient", "actor", "actors"];

/** The server's own sample, which therefore need not be sent. */
const DEFAULT_PEOPLE = `{
  "recipient": { "name": "Ann Lee" },
  "actors": [{ "name": "Jonas Berg" }, { "name": "Maya Patel" }]
}
`;

export const samplePeople = $state({ text: DEFAULT_PEOPLE });

export function parsePeople(text: string): { people?: SamplePeople; findings: Finding[] } {
  if (text === DEFAULT_PEOPLE) return { findings: [] };
  try {
    const people: SamplePeople = JSON.parse(text.trim() || "{}") ?? {};
    if (Object.keys(people).every((name) => MEMBERS.includes(name))) return { people, findings: [] };
    throw new Error("use only `recipient`, `actor` and `actors`");
  } catch (error) {
    return {
      findings: [
        { level: "warning", file: "", line: 0, message: `The sample people are ignored: ${toApiError(error).message}` },
      ],
    };
  }
}
