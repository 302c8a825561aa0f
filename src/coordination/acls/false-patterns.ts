/**
 * Recognizes names that look like patterns in ACLs and quotas, where a broker compares them letter for letter.
 *
 * Kafka's own APIs accept them, as in Kafka: a group may really have such a name, and tools copy rules between clusters.
 */
import { aclPatternType, aclResourceType } from '../../protocol/acl-codes.ts'
import { type Acl, WILDCARD } from './acl.ts'

/** The name of a wildcard certificate has a star too, but not at its end. */
function isUserPattern(name: string): boolean {
  return name.endsWith(WILDCARD)
}

/** Why the ACL does not match what it seems to, or null. */
export function aclPatternProblem({
  principal,
  resourceType,
  resourceName: name,
  patternType,
}: Pick<Acl, 'principal' | 'resourceType' | 'resourceName' | 'patternType'>): string | null {
  const user = principal.slice(principal.indexOf(':') + 1)
  if (user !== WILDCARD && isUserPattern(user))
    return `${user} is no pattern in an ACL; name each user, or all with "*"`
  if (name === WILDCARD)
    return patternType === aclPatternType.PREFIXED ? '"*" already matches every name, and is no prefix' : null
  const isPattern = resourceType === aclResourceType.User ? isUserPattern(name) : name.includes(WILDCARD)
  return isPattern ? `${name} is no pattern in an ACL; give the start of the names as a prefix` : null
}

/** Why the quota does not limit whom it seems to, or null. */
export function quotaPatternProblem({
  user,
  clientId,
}: {
  readonly user?: string | null | undefined
  readonly clientId?: string | null | undefined
}): string | null {
  if (user && isUserPattern(user))
    return `${user} is no pattern in a quota; name each user, or limit all as the default user`
  if (clientId?.includes(WILDCARD))
    return `${clientId} is no pattern in a quota; name each client id, or limit all as the default client id`
  return null
}
