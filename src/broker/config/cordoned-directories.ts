/**
 * `cordoned.log.dirs`: the log directories that accept no new replicas (KIP-1066).
 *
 * It lists entries of `log.dirs`, or `*` for all. The controller places no replicas on a broker whose
 * directories are all cordoned. Existing replicas are still served.
 */
const ALL = '*'

export function cordonedAmong(configured: readonly string[], paths: readonly string[]): readonly string[] {
  return configured.includes(ALL) ? paths : paths.filter((path) => configured.includes(path))
}

/** Kafka's error message for an invalid list, or null. */
export function cordonProblem(configured: readonly string[], paths: readonly string[]): string | null {
  const missing = configured.filter((name) => name !== ALL && !paths.includes(name))
  if (missing.length === 0) return null
  const rule = 'All entries in cordoned.log.dirs must be present in log.dirs or log.dir'
  return `requirement failed: ${rule}. Missing entries : ${missing.join(', ')}`
}
