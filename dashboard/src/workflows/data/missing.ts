// The data that a refused trigger lacks.
import { errorFromResponse, toApiError, type FieldError } from "../../api/errors";

/** A template's error points at the field, and an expression's only names it. */
function missingField({ pointer, missing_variable }: FieldError): string | undefined {
  if (!missing_variable || pointer === "/data") return missing_variable;
  return /^\/data\/(.+)/.exec(pointer)?.[1]?.replaceAll("/", ".");
}

export const missingFields = (error: unknown): string[] => [
  ...new Set(toApiError(error).errors?.flatMap((cause) => missingField(cause) ?? [])),
];

/** Names each missing field once, instead of each place that reads it. */
export function summarizeMissing(error: unknown): Error {
  const refusal = toApiError(error);
  const fields = missingFields(refusal);
  if (!fields.length) return refusal;
  const errors = refusal.errors?.filter((other) => !missingField(other));
  const rest = errors?.length ? ` ${errorFromResponse(422, { errors }).message}` : "";
  return new Error(`The data needs a value for ${fields.join(", ")}.${rest}`, { cause: error });
}
