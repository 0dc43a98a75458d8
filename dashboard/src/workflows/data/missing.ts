// The data that a refused trigger lacks.
import { errorFromResponse, toApiError, type FieldError } from "../../api/errors";

/** A template's error points at the field, and an expression's only names it. */
function missingField({ pointer, missing_variable }: FieldError): string | undefined {
  if (!missing_variable || pointer === "/data") return missing_variable;
  return /^\/data\/(.+)/.exec(pointer)?.[1]?.replaceAll("/", ".");
}

/** Names each missing field once, instead of each place that reads it. */
export function summarizeMissing(error: unknown, onmissing?: (fields: string[]) => unknown): Error {
  const refusal = toApiError(error);
  const fields = [...new Set(refusal.errors?.flatMap((cause) => missingField(cause) ?? []))];
  onmissing?.(fields);
  if (!fields.length) return refusal;
  const errors = refusal.errors?.filter((other) => !missingField(other));
  const rest = errors?.length ? ` ${errorFromResponse(422, { errors }).message}` : "";
  return new Error(`The data needs a value for ${fields.join(", ")}.${rest}`, { cause: error });
}
