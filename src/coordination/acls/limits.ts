/** Bounds on ACLs. They keep every ACL request, and the index update that follows it, short. */
export const aclLimits = {
  /** In the cluster. Kafka has no limit. */
  aclsMax: 100_000,
  /** ACLs that one request may create or delete, and its filters. This is Kafka's limit on records per batch. */
  aclsPerRequestMax: 10_000,
  /** Of a resource name, a principal or a host. */
  textCharactersMax: 1_024,
  /** Comparisons of a filter with an ACL in one DeleteAcls request. */
  comparisonsPerRequestMax: 2_000_000,
  /** Names per resource type whose patterns the index caches, and the length of such a name. */
  cachedNamesMax: 20_000,
  cachedNameCharactersMax: 255,
} as const
