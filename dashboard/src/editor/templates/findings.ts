// Collects a template's compile errors, render errors and lint findings in one list.
import type { ApiError } from "../../api/client";
import type { Finding, Preview, PublicationFindings } from "../../api/templates";

const LEVELS = ["error", "warning", "info"];

/** Returns the findings of the newest preview, the most severe first. */
export function findingsOf(preview: Preview | undefined, failure: ApiError | undefined): Finding[] {
  const findings: Finding[] = failure?.errors?.length
    ? failure.errors.map(({ pointer, detail, file = "", line = 0, column }) => ({
        level: "error",
        file,
        line,
        column,
        message: file ? detail : `${pointer.slice(1)}: ${detail}`,
      }))
    : [
        ...(preview?.messages ?? []).flatMap(({ error }) => (error ? { ...error, level: "error" as const } : [])),
        ...(preview?.lint ?? []),
      ];
  return distinctBySeverity(findings);
}

function distinctBySeverity(findings: Finding[]): Finding[] {
  // Channels that share a file report the same error.
  const distinct = new Map(findings.map((finding) => [`${finding.file}:${finding.line}:${finding.message}`, finding]));
  return [...distinct.values()].sort((one, other) => LEVELS.indexOf(one.level) - LEVELS.indexOf(other.level));
}

/** The server repeats a lint error among its warnings about callers. It is shown once. */
export function warningsBeforePublishing({ lint = [], warnings }: PublicationFindings) {
  const findings = distinctBySeverity(lint).filter(({ level }) => level !== "info");
  const otherRisks = warnings.filter((risk) => !findings.some(({ message }) => risk.message.endsWith(message)));
  return [
    ...findings.map(({ level, file, message }) => ({
      text: file ? `\`${file}\`: ${message}` : message,
      isError: level === "error",
    })),
    ...otherRisks.map(({ message }) => ({ text: `it ${message}.` })),
  ];
}
