// A new API key with its secret, which is kept in memory until the user has seen it.

interface CreatedKey {
  secret: string;
  /** `tenant/environment` */
  owner: string;
  permissions: string[];
}

export const createdKey = $state<{ value?: CreatedKey }>({});
