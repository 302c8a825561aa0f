/** Access control entries, and the protocol's codes for their parts (KIP-140, KIP-290). */
import type { AccessControlEntryRecord } from '../metadata/record.ts'

export type Acl = Omit<AccessControlEntryRecord, 'id'>

export const aclOperation = {
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
  CREATE_TOKENS: 13,
  DESCRIBE_TOKENS: 14,
  TWO_PHASE_COMMIT: 15,
} as const

export const aclResourceType = {
  Topic: 2,
  Group: 3,
  Cluster: 4,
  TransactionalId: 5,
  DelegationToken: 6,
  User: 7,
} as const

export const aclPatternType = { LITERAL: 3, PREFIXED: 4 } as const
export const aclPermission = { DENY: 2, ALLOW: 3 } as const

/** In a filter, the code that matches every resource type, pattern type, operation or permission. */
export const ANY = 1
/** In a filter, the pattern type that selects all patterns that apply to a name. */
export const MATCH = 2

/** What a client can attempt. ALL appears only in ACLs. */
export type Operation = Exclude<keyof typeof aclOperation, 'ALL'>
export type ResourceType = keyof typeof aclResourceType

/** The name of the only resource of type Cluster. */
export const CLUSTER_NAME = 'kafka-cluster'
/** As a literal resource name or a host. */
export const WILDCARD = '*'
export const WILDCARD_PRINCIPAL = 'User:*'

export function nameOfCode(codes: Readonly<Record<string, number>>, code: number): string {
  return Object.keys(codes).find((name) => codes[name] === code) ?? 'UNKNOWN'
}

/** For example `DENY User:eve READ on Topic:PREFIXED:orders from *`. */
export function formatAcl(acl: Acl): string {
  const permission = nameOfCode(aclPermission, acl.permissionType)
  const operation = nameOfCode(aclOperation, acl.operation)
  const resource = `${nameOfCode(aclResourceType, acl.resourceType)}:${nameOfCode(aclPatternType, acl.patternType)}`
  return `${permission} ${acl.principal} ${operation} on ${resource}:${acl.resourceName} from ${acl.host}`
}

/**
 * Writes an IP address as Java does, because ACLs that were made for Kafka contain that form: IPv6 without `::` or
 * leading zeros, and an IPv4-mapped address as IPv4.
 */
export function canonicalHost(host: string): string {
  if (!host.includes(':')) return host
  const address = host.toLowerCase().replace(/%.*/s, '')
  const mapped = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/.exec(address)?.[1]
  if (mapped !== undefined) return mapped
  const [head = [], tail = [], ...rest] = address
    .split('::')
    .map((half) => (half === '' ? [] : half.split(':')))
  const omitted = address.includes('::') ? Math.max(0, 8 - head.length - tail.length) : 0
  const groups = [...head, ...Array.from({ length: omitted }, () => '0'), ...tail]
  const isValid =
    rest.length === 0 && groups.length === 8 && groups.every((group) => /^[\da-f]{1,4}$/.test(group))
  return isValid ? groups.map((group) => group.replace(/^0+(?=.)/, '')).join(':') : host
}
