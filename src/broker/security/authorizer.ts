/** Applies the ACLs of the metadata image to clients and to other nodes, and reports denials to the audit log. */
import { CLUSTER_NAME, canonicalHost, formatAcl, type Operation } from '../../coordination/acls/acl.ts'
import { AclIndex } from '../../coordination/acls/acl-index.ts'
import {
  type Authorization,
  type AuthorizerPolicy,
  authorize,
  authorizeByResourceType,
  type Client,
} from '../../coordination/acls/authorize.ts'
import type { ServedResourceType } from '../../coordination/authorized-operations.ts'
import { parseAuthorizerConfig } from '../../coordination/configs/authorizer-config.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { AuditLog } from './audit-log.ts'

/** What the client of one request may do. Every call consults the current ACLs. */
export interface Permissions {
  /** Records a denial in the audit log. */
  authorize(operation: Operation, resourceType: ServedResourceType, name: string): boolean
  /** Records nothing. For filtering a listing, and for a permission that has an alternative. */
  allows(operation: Operation, resourceType: ServedResourceType, name: string): boolean
  /** Whether the operation is allowed on at least one resource of the type. Records a denial. */
  authorizeAny(operation: Operation, resourceType: ServedResourceType): boolean
}

/** The permissions of a super user, and of every client if there is no authorizer. */
export const unrestricted: Permissions = {
  authorize: () => true,
  allows: () => true,
  authorizeAny: () => true,
}

interface AclSource {
  readonly policy: AuthorizerPolicy
  readonly audit: Pick<AuditLog, 'denied'>
  currentIndex(): AclIndex
}

class AclPermissions implements Permissions {
  readonly #source: AclSource
  readonly #client: Client
  readonly #api: string

  constructor(source: AclSource, client: Client, api: string) {
    this.#source = source
    this.#client = client
    this.#api = api
  }

  authorize(operation: Operation, resourceType: ServedResourceType, name: string): boolean {
    const authorization = this.#decide(operation, resourceType, name)
    if (authorization.isAllowed) return true
    const resource = `${resourceType}:${name}`
    const denying = authorization.rule === 'acl' ? `ACL: ${formatAcl(authorization.acl)}` : null
    this.#audit(operation, resource, denying ?? this.#missingAcl(operation, resource))
    return false
  }

  allows(operation: Operation, resourceType: ServedResourceType, name: string): boolean {
    return this.#decide(operation, resourceType, name).isAllowed
  }

  authorizeAny(operation: Operation, resourceType: ServedResourceType): boolean {
    const source = this.#source
    if (authorizeByResourceType(source.currentIndex(), source.policy, this.#client, operation, resourceType))
      return true
    this.#audit(operation, resourceType, this.#missingAcl(operation, `any ${resourceType}`))
    return false
  }

  #decide(operation: Operation, resourceType: ServedResourceType, name: string): Authorization {
    const source = this.#source
    return authorize(source.currentIndex(), source.policy, this.#client, operation, resourceType, name)
  }

  #missingAcl(operation: Operation, resource: string): string {
    return `Missing ACL: ALLOW ${this.#client.principal} ${operation} on ${resource}`
  }

  #audit(operation: Operation, resource: string, reason: string): void {
    const { principal, host: address } = this.#client
    this.#source.audit.denied({ principal, address, api: this.#api, operation, resource, reason })
  }
}

export class Authorizer {
  /** About the configs, for the node's log. */
  readonly warnings: readonly string[]
  readonly #source: AclSource | null
  readonly #superUsers: ReadonlySet<string>
  readonly #image: () => MetadataImage | null

  /**
   * `image` returns null until the node has its metadata. Throws if the authorizer configs are invalid, so that a
   * node never runs with less protection than was configured.
   */
  constructor(
    statics: ReadonlyMap<string, string>,
    image: () => MetadataImage | null,
    audit: AclSource['audit'],
  ) {
    const { policy, superUsers, problems, warnings } = parseAuthorizerConfig(statics)
    if (problems.length > 0) throw new Error(problems.join('\n'))
    const index = new AclIndex()
    const currentIndex = (): AclIndex => {
      const acls = image()?.acls
      if (acls !== undefined) index.follow(acls)
      return index
    }
    this.warnings = warnings
    this.#superUsers = superUsers
    this.#image = image
    this.#source = policy === null ? null : { policy, audit, currentIndex }
  }

  get isEnabled(): boolean {
    return this.#source !== null
  }

  /** Indexes the current ACLs now. Otherwise the next request that needs them would. */
  refresh(): void {
    this.#source?.currentIndex()
  }

  /** Returns `unrestricted`, and allocates nothing, unless ACLs apply to the client. `api` is for the audit log. */
  permissionsOf(principal: string, address: string, api: string): Permissions {
    const source = this.#source
    if (source === null || source.policy.superUsers.has(principal)) return unrestricted
    return new AclPermissions(source, { principal, host: canonicalHost(address) }, api)
  }

  /** Whether `super.users` names the client, or an ACL gives it CLUSTER_ACTION. Records nothing. */
  isSuperUserOrNode(principal: string, address: string): boolean {
    if (this.#superUsers.has(principal)) return true
    const source = this.#source
    if (source === null) return false
    const policy = { ...source.policy, allowsEveryoneIfNoAcl: false }
    const client = { principal, host: canonicalHost(address) }
    return authorize(source.currentIndex(), policy, client, 'CLUSTER_ACTION', 'Cluster', CLUSTER_NAME)
      .isAllowed
  }

  /** Whether a peer of the quorum is a super user or has CLUSTER_ACTION. Records a denial. */
  mayActAsNode(principal: string, address: string): boolean {
    const source = this.#source
    if (source === null || source.policy.superUsers.has(principal)) return true
    // Without the metadata every resource seems to have no ACLs, which must not allow everyone.
    const policy = this.#image() === null ? { ...source.policy, allowsEveryoneIfNoAcl: false } : source.policy
    const peer = new AclPermissions(
      { ...source, policy },
      { principal, host: canonicalHost(address) },
      'Quorum',
    )
    return peer.authorize('CLUSTER_ACTION', 'Cluster', CLUSTER_NAME)
  }
}
