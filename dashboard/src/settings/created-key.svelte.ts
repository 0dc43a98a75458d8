// A new API key with its secret, which is kept in memory until the user has seen it.

export interface KeyLimits {
  classes?: string[];
  templates?: string[];
}

export interface ApiKey {
  id: string;
  name?: string;
  tenant: string;
  environment: string;
  can: string[];
  /** Present for a restricted key. */
  only?: KeyLimits;
  created_at: string;
  expires_at?: string;
  last_used_at?: string;
  revoked_at?: string;
}

interface CreatedKey {
  secret: string;
  /** `tenant/environment` */
  owner: string;
  permissions: string[];
  only?: KeyLimits;
}

export const createdKey = $state<{ value?: CreatedKey }>({});
