// Failed requests.
import { capitalize } from "../ui/format";
import type { Schemas } from "./schema";

/** One cause of a 422. `line` and `column` start at 1. */
export type FieldError = Schemas["FieldProblem"];

/** A failed request. It has no `status` if the server did not respond. */
export interface ApiError extends Error {
  status?: number;
  code?: string;
  errors?: FieldError[];
}

export type Problem = Partial<Schemas["Problem"]>;

export function errorFromResponse(status: number, problem: Problem | null): ApiError {
  const { code, detail, errors } = problem ?? {};
  const fields = errors?.map(({ pointer, detail }) => `${pointer.slice(1)} ${detail}.`).join(" ");
  const outage = code === "store_unavailable" && "The store is unavailable. The overview shows since when.";
  const message = outage || fields || detail || `The server responded with status ${status}.`;
  return Object.assign(new Error(message), { status, code, errors });
}

export const toApiError = (error: unknown): ApiError => (error instanceof Error ? error : new Error(String(error)));

/** Resolves to `undefined` instead of failing with a 404. */
export const unlessMissing = <T>(response: Promise<T>): Promise<T | undefined> =>
  response.catch((error: ApiError) => (error.status === 404 ? undefined : Promise.reject(error)));

/** The first error at `pointer` or below it. */
export const errorAt = (errors: FieldError[], pointer: string): FieldError | undefined =>
  errors.find((error) => `${error.pointer}/`.startsWith(`${pointer}/`));

/** That error as a sentence to show below its field. */
export function messageAt(errors: FieldError[], pointer: string): string | undefined {
  const error = errorAt(errors, pointer);
  return error && `${capitalize(error.detail)}.`;
}
