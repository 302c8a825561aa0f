/**
 * Which broker is each client's gateway. A client id hashes to a slot, and the metadata records a broker for each slot.
 *
 * A slot keeps its broker until that broker stops or fails, or an operator spreads the clients. It never returns to a broker that has
 * come back, because a running kafkajs client cannot change its gateway safely:
 *
 * 1. A producer has sends queued for broker 1. Its refresh names broker 2, where later sends overtake them.
 * 2. A consumer is handling records from broker 1. Its refresh names broker 2, which returns the same records.
 */
import { assert } from '../../common/assert.ts'
import { javaHashCode } from '../coordinator-partition.ts'
import { hasReplicaImpairment, impairmentsOf } from '../health/impairments.ts'
import { type BrokerImage, configsOf, type MetadataImage } from './image/image.ts'
import { isActive } from './partitions/new-partition.ts'
import { isCordoned } from './partitions/placement.ts'
import { privateResourceType } from './private-resources.ts'
import type { MetadataRecord } from './record.ts'
import { isInternalTopic } from './topic-name.ts'

/** The broker id of each slot. */
export type GatewayTable = readonly number[]

export const NO_GATEWAY = -1
/** Part of the stored format. It divides evenly among most numbers of brokers. */
const SLOT_COUNT = 240
/** In a cluster of this size, a broker usually has a replica of every partition. One gateway can then lead them all, and forwards nothing. */
const SINGLE_GATEWAY_BROKERS_MAX = 3

const RESOURCE = { type: privateResourceType.gateways, name: '' }
const KEY = 'slots'
const UNASSIGNED: GatewayTable = Array(SLOT_COUNT).fill(NO_GATEWAY)
const cache = new WeakMap<MetadataImage, GatewayTable>()

/** MurmurHash3's finalizer gives similar client ids unrelated slots. The client's address does not count, because each broker may see another one. */
export function slotOf(clientId: string | null): number {
  let hash = javaHashCode(clientId ?? '')
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return ((hash ^ (hash >>> 16)) >>> 0) % SLOT_COUNT
}

/** Null until the cluster has had a topic. No client has a gateway before that, so the brokers that join meanwhile get their share. */
export function recordedTable(image: MetadataImage): GatewayTable | null {
  return configsOf(image, RESOURCE).get(KEY)?.split(',').map(Number) ?? null
}

export function gatewayTable(image: MetadataImage): GatewayTable {
  return cache.getOrInsertComputed(image, () => withSuccessors(recordedTable(image) ?? UNASSIGNED, image))
}

/** The share of the slots that each gateway has, by broker id in ascending order. */
export function gatewayShares(table: GatewayTable): Map<number, number> {
  const assigned = table.filter((id) => id !== NO_GATEWAY).sort((a, b) => a - b)
  return new Map(
    Map.groupBy(assigned, Number)
      .entries()
      .map(([id, { length }]) => [id, length / SLOT_COUNT]),
  )
}

/** Whether the clients belong on all brokers. A small cluster keeps spreading them once an operator has asked for that. */
export function spreadsClients(image: MetadataImage, table: GatewayTable): boolean {
  return image.brokers.size > SINGLE_GATEWAY_BROKERS_MAX || gatewayShares(table).size > 1
}

function preferring<Item>(items: Item[], isPreferred: (item: Item) => boolean): Item[] {
  return items.some(isPreferred) ? items.filter(isPreferred) : items
}

/** The brokers that may remain gateways, in the order of their ids. An impaired broker is the last resort. */
function ableBrokers(image: MetadataImage): BrokerImage[] {
  const impairments = impairmentsOf(image)
  const active = [...image.brokers.values()].filter(isActive).sort((a, b) => a.id - b.id)
  return preferring(active, ({ id }) => !hasReplicaImpairment(impairments, id))
}

/** Leaders do not gather on a cordoned broker, so it gets no further clients. */
function successorIds(brokers: BrokerImage[]): number[] {
  return preferring(brokers, (broker) => !isCordoned(broker)).map(({ id }) => id)
}

/** Gives each slot that must move to the successor with the fewest slots. `keptCount` is the number that its broker has kept so far. */
function reassign(
  table: GatewayTable,
  successors: readonly number[],
  mayKeep: (brokerId: number, keptCount: number) => boolean,
): GatewayTable {
  if (successors.length === 0) return table
  const counts = new Map<number, number>()
  const countOf = (id: number): number => counts.get(id) ?? 0
  const add = (id: number): number => {
    counts.set(id, countOf(id) + 1)
    return id
  }
  return table
    .map((id) => (mayKeep(id, countOf(id)) ? add(id) : null))
    .map((id) => id ?? add(successors.reduce((a, b) => (countOf(b) < countOf(a) ? b : a))))
}

/** Replaces the gateways that have stopped or failed, and those that `isUsable` rejects. */
export function withSuccessors(
  table: GatewayTable,
  image: MetadataImage,
  isUsable: (broker: BrokerImage) => boolean = () => true,
): GatewayTable {
  const able = preferring(ableBrokers(image), isUsable)
  const ableIds = new Set(able.map(({ id }) => id))
  if (table.every((id) => ableIds.has(id))) return table

  const successors = successorIds(able).slice(0, spreadsClients(image, table) ? undefined : 1)
  return reassign(table, successors, (id) => ableIds.has(id))
}

/** Gives every broker its share, and moves as few slots as that takes. */
export function spreadEvenly(table: GatewayTable, image: MetadataImage): GatewayTable {
  const successors = successorIds(ableBrokers(image))
  const countMax = Math.ceil(SLOT_COUNT / successors.length)
  return reassign(table, successors, (id, keptCount) => successors.includes(id) && keptCount < countMax)
}

export function tableRecords(image: MetadataImage, table: GatewayTable): MetadataRecord[] {
  assert(table.length === SLOT_COUNT, 'a gateway table has every slot')
  const value = table.join()
  if (value === configsOf(image, RESOURCE).get(KEY)) return []
  return [
    { type: 'ConfigRecord', value: { resourceType: RESOURCE.type, resourceName: '', name: KEY, value } },
  ]
}

/**
 * The records that follow a command which has turned `before` into `after`. They must be in the command's batch: a gateway that
 * returned before a separate command was decided would get its clients back.
 */
export function successorRecords(before: MetadataImage, after: MetadataImage): MetadataRecord[] {
  const recorded = recordedTable(after)
  if (recorded === null && after.topics.values().every(({ name }) => isInternalTopic(name))) return []
  return tableRecords(after, withSuccessors(recorded ?? gatewayTable(before), after))
}
