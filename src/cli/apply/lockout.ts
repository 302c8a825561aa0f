/** Keeps a cluster file from taking away the access that would be needed to correct it, or that the brokers need. */
import { fetchBrokerUsers } from '../../admin-tools/access/users.ts'
import type { Cluster, ClusterOptions } from '../../client/internal.ts'
import {
  type Acl,
  CLUSTER_NAME,
  canonicalHost,
  type Operation,
  WILDCARD,
  WILDCARD_PRINCIPAL,
} from '../../coordination/acls/acl.ts'
import { AclIndex } from '../../coordination/acls/acl-index.ts'
import { type AuthorizerPolicy, authorize } from '../../coordination/acls/authorize.ts'
import { aclOperation, aclResourceType } from '../../protocol/acl-codes.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { readPolicy } from '../access/acl-check.ts'

export type Login = Pick<ClusterOptions, 'ssl' | 'sasl'>

/** Null if only the broker knows it: it derives the principal from a certificate or a token. */
function principalOfLogin({ ssl, sasl }: Login): string | null {
  if (sasl === undefined) return typeof ssl === 'object' && ssl.cert !== undefined ? null : 'User:ANONYMOUS'
  return sasl.mechanism === 'oauthbearer' || sasl.tokenAuth ? null : `User:${sasl.username}`
}

export class Lockout {
  readonly #caller: string | null
  readonly #readPolicy: () => Promise<AuthorizerPolicy>
  readonly #fetchBrokerUsers: () => Promise<ReadonlySet<string>>

  constructor(terminal: Terminal, cluster: Cluster, login: Login) {
    this.#caller = principalOfLogin(login)
    let policy: Promise<AuthorizerPolicy> | undefined
    this.#readPolicy = () => (policy ??= cluster.retrying(() => readPolicy(terminal, cluster)))
    let brokerUsers: Promise<ReadonlySet<string>> | undefined
    this.#fetchBrokerUsers = () => (brokerUsers ??= fetchBrokerUsers(cluster))
  }

  /** Why a user's password must not be deleted or reset, or null if it may be. */
  async reasonToKeep(user: string): Promise<string | null> {
    const principal = `User:${user}`
    if (principal === this.#caller) return 'you are logged in with it'
    if ((await this.#fetchBrokerUsers()).has(user)) return 'the brokers log in to each other with it'
    return (await this.#readPolicy()).superUsers.has(principal) ? 'it is a super user' : null
  }

  /** Runs the broker's authorizer before and after the change, for each address that the client could have. */
  async aclProblem(before: readonly Acl[], after: readonly Acl[]): Promise<string | null> {
    const policy = await this.#readPolicy()
    const onCluster = [...before, ...after].filter((acl) => acl.resourceType === aclResourceType.Cluster)
    const hosts = [...new Set([WILDCARD, ...onCluster.map(({ host }) => canonicalHost(host))])]
    const indexBefore = AclIndex.of(before)
    const indexAfter = AclIndex.of(after)
    const loses = (principal: string, operation: Operation): boolean =>
      hosts.some((host) => {
        const isAllowed = (index: AclIndex): boolean =>
          authorize(index, policy, { principal, host }, operation, 'Cluster', CLUSTER_NAME).isAllowed
        return isAllowed(indexBefore) && !isAllowed(indexAfter)
      })

    const advice = 'keep that right in the file, or change it with sluice acl'
    // The wildcard stands for the principals that have no ACL of their own.
    const everyone = new Set([WILDCARD_PRINCIPAL, ...onCluster.map(({ principal }) => principal)])
    for (const principal of this.#caller === null ? everyone : [this.#caller]) {
      if (!loses(principal, 'ALTER')) continue
      const who = this.#caller === null ? `${principal}, which may be your login,` : `you, ${principal},`
      return `${who} would lose ALTER on the cluster, and could not change ACLs again; ${advice}`
    }

    const broker = onCluster.find(
      ({ principal, operation }) =>
        operation === aclOperation.CLUSTER_ACTION && loses(principal, 'CLUSTER_ACTION'),
    )
    if (broker === undefined) return null
    return `${broker.principal} would lose CLUSTER_ACTION, which brokers need to replicate; ${advice}`
  }
}
