// A new API key with its secret, which is kept in memory until the user has seen it.
import type { Schemas } from "../api/schema";

export type KeyLimits = Schemas["KeyLimits"];

export type ApiKey = Schemas["ApiKey"];

interface CreatedKey {
  secret: string;
  /** `tenant/environment` */
  owner: string;
  permissions: string[];
  only?: KeyLimits;
}

export const createdKey = $state<{ value?: CreatedKey }>({});
