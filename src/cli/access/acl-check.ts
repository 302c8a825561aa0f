/** `sluice acl check`: runs the broker's authorizer on the cluster's ACLs, and explains each decision. */

import {
  aclsOf,
  checkHost,
  checkOperation,
  principalOf,
  type Resource,
  rightsOf,
} from '../../admin-tools/access/acls.ts'
import { ClientError } from '../../client/index.ts'
import { type Cluster, listAcls, readAuthorizerConfigs } from '../../client/internal.ts'
import {
  CLUSTER_NAME,
  canonicalHost,
  formatAcl,
  type Operation,
  WILDCARD,
  WILDCARD_PRINCIPAL,
} from '../../coordination/acls/acl.ts'
import { everyAcl } from '../../coordination/acls/acl-filter.ts'
import { AclIndex } from '../../coordination/acls/acl-index.ts'
import {
  type Authorization,
  type AuthorizerPolicy,
  authorize,
  type Client,
} from '../../coordination/acls/authorize.ts'
import { supportedOperations } from '../../coordination/authorized-operations.ts'
import {
  parseAuthorizerConfig,
  policyConfigNames,
  STANDARD_AUTHORIZER,
} from '../../coordination/configs/authorizer-config.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { commandLine } from '../command-line.ts'
import { escapeControls, printRows } from '../output.ts'
import { type AclFlags, aclCommands, neededByRole, ruleOf } from './acl-selection.ts'

interface Attempt extends Resource {
  readonly operation: Operation
}

type Decision = Authorization | { readonly isAllowed: true; readonly rule: 'no-authorizer' }

const NO_POLICY: AuthorizerPolicy = { superUsers: new Set(), allowsEveryoneIfNoAcl: false }

export async function readPolicy(terminal: Terminal, cluster: Cluster): Promise<AuthorizerPolicy> {
  const configs = await readAuthorizerConfigs(cluster, policyConfigNames)
  const values = new Map([['authorizer.class.name', STANDARD_AUTHORIZER]])
  for (const name of policyConfigNames) {
    const value = configs === null ? null : configs.get(name)
    const reason =
      configs === null ? 'reading it needs DESCRIBE_CONFIGS on the cluster' : 'the broker hides it'
    if (value === null) terminal.writeError(`Assuming that ${name} is not set: ${reason}\n`)
    else if (value !== undefined) values.set(name, value)
  }
  return parseAuthorizerConfig(values).policy ?? NO_POLICY
}

async function decider(
  terminal: Terminal,
  cluster: Cluster,
  client: Client,
): Promise<(attempt: Attempt) => Decision> {
  const acls = await listAcls(cluster, everyAcl).catch((error: unknown) => {
    if (error instanceof ClientError && error.code === 'SECURITY_DISABLED') return null
    throw error
  })
  if (acls === null) return () => ({ isAllowed: true, rule: 'no-authorizer' })
  const own = acls.filter(
    ({ principal }) => principal === client.principal || principal === WILDCARD_PRINCIPAL,
  )
  if (client.host === WILDCARD && own.some(({ host }) => host !== WILDCARD))
    terminal.writeError('Ignoring the ACLs for specific hosts; use --host to include them\n')
  const index = AclIndex.of(acls)
  const policy = await readPolicy(terminal, cluster)
  return ({ operation, resourceType, name }) => {
    // The brokers accept these two operations on the cluster in place of the topic.
    if (resourceType === 'Topic' && (operation === 'CREATE' || operation === 'DELETE')) {
      const onCluster = authorize(index, policy, client, operation, 'Cluster', CLUSTER_NAME)
      if (onCluster.isAllowed) return onCluster
    }
    return authorize(index, policy, client, operation, resourceType, name)
  }
}

const explanations = {
  'super-user': 'listed in super.users',
  'allow-everyone': 'the resource has no ACLs, and allow.everyone.if.no.acl.found is true',
  'no-matching-acl': 'no ACL allows it',
  'no-authorizer': 'the cluster has no authorizer',
} as const

function fixFor(principal: string, attempt: Attempt, decision: Decision): string | null {
  if (decision.isAllowed) return null
  const commands =
    decision.rule === 'acl'
      ? aclCommands('remove', [decision.acl])
      : aclCommands('add', aclsOf(principal, { resources: [attempt], operations: [attempt.operation] }))
  return commands.map((words) => commandLine(words)).join()
}

/** Sets exit code 1 if any operation is denied. */
export async function checkAccess(
  terminal: Terminal,
  cluster: Cluster,
  user: string,
  flags: AclFlags & { readonly host?: string },
): Promise<void> {
  const principal = principalOf(user)
  const host = canonicalHost(flags.host ?? WILDCARD)
  const rights = rightsOf(ruleOf(flags), neededByRole)
  checkHost(host)
  for (const right of rights) checkOperation(right)
  const attempts = rights.flatMap(({ operation, ...resource }): Attempt[] =>
    (operation === 'ALL' ? supportedOperations[resource.resourceType] : [operation]).map((one) => ({
      ...resource,
      operation: one,
    })),
  )

  const decide = await decider(terminal, cluster, { principal, host })
  const rows = attempts.map((attempt) => {
    const decision = decide(attempt)
    // The missing ACL for READ or WRITE would also allow DESCRIBE.
    const isImplied =
      attempt.operation === 'DESCRIBE' &&
      decision.rule === 'no-matching-acl' &&
      attempts.some(
        (other) =>
          other.resourceType === attempt.resourceType &&
          other.name === attempt.name &&
          (other.operation === 'READ' || other.operation === 'WRITE') &&
          decide(other).rule === 'no-matching-acl',
      )
    return {
      principal,
      ...attempt,
      allowed: decision.isAllowed,
      rule: decision.rule,
      reason: decision.rule === 'acl' ? formatAcl(decision.acl) : explanations[decision.rule],
      fix: isImplied ? null : fixFor(principal, attempt, decision),
    }
  })

  await printRows(terminal, flags.output, rows, ['operation', 'resourceType', 'name', 'allowed', 'reason'])
  const fixes = [...new Set(rows.flatMap(({ fix }) => fix ?? []))]
  if (fixes.length === 0) return
  if (flags.output === 'table')
    await terminal.write(`\nTo allow it:\n${fixes.map((fix) => `  ${escapeControls(fix)}\n`).join('')}`)
  terminal.setExitCode(1)
}
