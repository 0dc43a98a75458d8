// A new API key's secret, which is kept in memory until the user has seen it.

export const createdKey = $state<{ secret?: string }>({});
