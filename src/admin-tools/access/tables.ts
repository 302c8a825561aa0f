/** The parts of an ACL, the roles and the kinds of quota. The console's pages import this file, so it must run in a browser. */
import { aclOperation } from '../../protocol/acl-codes.ts'

export const RESOURCE_NOUNS = {
  Topic: 'a topic',
  Group: 'a group',
  TransactionalId: 'a transactional id',
  DelegationToken: 'a delegation token',
  User: 'a user',
  Cluster: 'the cluster',
} as const

export const RESOURCE_TYPE_NAMES = Object.keys(RESOURCE_NOUNS) as (keyof typeof RESOURCE_NOUNS)[]

export type OperationName = keyof typeof aclOperation

export const OPERATION_NAMES = Object.keys(aclOperation) as OperationName[]

/** What `kafka-acls --producer` and `--consumer` grant, so that it, the CLI and the console can remove what the others added. */
export const GRANTED_BY_ROLE = {
  producer: { Topic: ['WRITE', 'DESCRIBE', 'CREATE'], TransactionalId: ['WRITE', 'DESCRIBE'] },
  consumer: { Topic: ['READ', 'DESCRIBE'], Group: ['READ'] },
} as const

export type Role = keyof typeof GRANTED_BY_ROLE

export const ROLES = Object.keys(GRANTED_BY_ROLE) as Role[]

export const QUOTAS = [
  {
    flag: 'produce',
    key: 'producer_byte_rate',
    unit: 'bytes',
    meaning: 'produced bytes per second and broker, such as 10MB',
  },
  {
    flag: 'consume',
    key: 'consumer_byte_rate',
    unit: 'bytes',
    meaning: 'fetched bytes per second and broker',
  },
  {
    flag: 'request',
    key: 'request_percentage',
    unit: 'percent',
    meaning: "share of a broker's request handling time",
  },
  {
    flag: 'mutations',
    key: 'controller_mutation_rate',
    unit: 'count',
    meaning: 'partitions created or deleted per second',
  },
  {
    flag: 'connections',
    key: 'connection_creation_rate',
    unit: 'count',
    meaning: 'new connections per second and broker, for an address',
  },
] as const

export type QuotaKind = (typeof QUOTAS)[number]

/** Such as `user alice, client id <default>`. */
export function entityText(entity: object): string {
  const parts = Object.entries(entity).map(
    ([type, name]) => `${type.replace('clientId', 'client id')} ${name ?? '<default>'}`,
  )
  return parts.join(', ')
}
