/** The entities that can have quotas, and their quota keys (KIP-546). */
import type { ClientQuotaRecord } from '../metadata/record.ts'

/** One or two parts. A null name stands for the default entity of that type. */
export type QuotaEntity = ClientQuotaRecord['entity']

export const entityType = { user: 'user', clientId: 'client-id', ip: 'ip' } as const

export const quotaKey = {
  produce: 'producer_byte_rate',
  fetch: 'consumer_byte_rate',
  request: 'request_percentage',
  mutation: 'controller_mutation_rate',
  connection: 'connection_creation_rate',
} as const

export function isEntityType(text: string): boolean {
  return Object.values<string>(entityType).includes(text)
}

/** The name of the entity's part of that type, or undefined if it has none. */
export function nameOf(entity: QuotaEntity, type: string): string | null | undefined {
  return entity.find((part) => part.entityType === type)?.entityName
}

/** The form in which sockets report an address, or null if `text` is not an IP address. */
export function canonicalAddress(text: string): string | null {
  const octets = text.split('.')
  if (octets.length === 4 && octets.every((octet) => /^\d{1,3}$/.test(octet) && Number(octet) <= 255))
    return octets.map(Number).join('.')
  const url = `http://[${text}]`
  return /^[\da-f:.]+$/i.test(text) && URL.canParse(url) ? new URL(url).hostname.slice(1, -1) : null
}

/** In the order of Kafka's responses: the client id before the user. */
export function sortedEntity(entity: QuotaEntity): QuotaEntity {
  return entity
    .map((part) => ({ entityType: part.entityType, entityName: part.entityName }))
    .sort((a, b) => (a.entityType < b.entityType ? -1 : 1))
}
