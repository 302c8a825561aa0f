/** Reads the authorizer's configs. */
import type { AuthorizerPolicy } from '../acls/authorize.ts'

/** The configs behind `AuthorizerPolicy`. */
export const policyConfigNames: readonly string[] = ['super.users', 'allow.everyone.if.no.acl.found']

export const STANDARD_AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'

/** AclAuthorizer, from the time of ZooKeeper, makes the same decisions. */
const AUTHORIZER_CLASSES = [
  STANDARD_AUTHORIZER,
  'StandardAuthorizer',
  'kafka.security.authorizer.AclAuthorizer',
]

export interface AuthorizerConfig {
  /** Null without an authorizer. */
  readonly policy: AuthorizerPolicy | null
  /** Also without an authorizer, when they decide only which certificates may join the quorum. */
  readonly superUsers: ReadonlySet<string>
  /** A node must not start if there are any. */
  readonly problems: readonly string[]
  readonly warnings: readonly string[]
}

export function parseAuthorizerConfig(statics: ReadonlyMap<string, string>): AuthorizerConfig {
  const valueOfConfig = (name: string): string => statics.get(name)?.trim() ?? ''
  const problems: string[] = []
  const className = valueOfConfig('authorizer.class.name')
  if (className !== '' && !AUTHORIZER_CLASSES.includes(className))
    problems.push(
      `authorizer.class.name: ${JSON.stringify(className)} is not supported, and ignoring it would give every client full access; use ${STANDARD_AUTHORIZER}`,
    )
  const allowsEveryone = valueOfConfig('allow.everyone.if.no.acl.found')
  if (!/^(true|false|)$/i.test(allowsEveryone))
    problems.push(
      `allow.everyone.if.no.acl.found: ${JSON.stringify(allowsEveryone)} is neither true nor false`,
    )
  const superUsers = valueOfConfig('super.users')
    .split(';')
    .map((principal) => principal.trim())
    .filter((principal) => principal !== '')
  problems.push(...superUsers.flatMap(superUserProblems))
  const common = { superUsers: new Set(superUsers), problems }
  if (className !== '') {
    const allowsEveryoneIfNoAcl = allowsEveryone.toLowerCase() === 'true'
    return { ...common, policy: { superUsers: common.superUsers, allowsEveryoneIfNoAcl }, warnings: [] }
  }
  const warnings = policyConfigNames
    .filter((name) => valueOfConfig(name) !== '')
    .map(
      (name) =>
        `${name} has no effect on clients without authorizer.class.name: every client has full access`,
    )
  return { ...common, policy: null, warnings }
}

function superUserProblems(principal: string): string[] {
  const quoted = JSON.stringify(principal)
  if (!/^[^:]+:./s.test(principal))
    return [`super.users: ${quoted} is not a principal; write it as User:NAME`]
  // Commas alone are valid, because distinguished names contain them.
  if (/,\s*User:/.test(principal))
    return [`super.users: separate the principals in ${quoted} with semicolons`]
  return []
}
