// The shapes of `/v1`, which scripts/generate-clients makes from the OpenAPI document. Only `/admin/api` has its own.
import type { components } from "../../../clients/typescript/generated/schema";

export type Schemas = components["schemas"];

/** `T` with more precise fields, where the document allows values that this release does not send. */
export type Narrowed<T, Fields extends Partial<T>> = Omit<T, keyof Fields> & Fields;
