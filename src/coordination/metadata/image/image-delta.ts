/**
 * Computes the delta between two arbitrary images, at startup and after a snapshot is loaded.
 *
 * Values are compared structurally across the whole cluster, which is slow. `apply` returns the incremental
 * delta.
 */
import type { OrderedKey, OrderedMap } from '../../ordered-map.ts'
import type { MetadataDelta, PartitionChange } from './delta.ts'
import type { MetadataImage, PartitionImage, TopicImage } from './image.ts'

/** Each list has the deleted entries first, and is otherwise in key order. */
export function deltaBetween(before: MetadataImage, after: MetadataImage): MetadataDelta {
  const differs = <K extends OrderedKey, V>(a: OrderedMap<K, V>, b: OrderedMap<K, V>): boolean =>
    changedKeys(a, b).length > 0
  return {
    topicsCreated: [...after.topics.values()].filter(({ id }) => !before.topics.has(id)),
    topicsDeleted: [...before.topics.values()].filter(({ id }) => !after.topics.has(id)),
    partitionsChanged: partitionChanges(before, after),
    configsChanged: changedKeys(before.configs, after.configs).flatMap(
      (key) => (after.configs.get(key) ?? before.configs.get(key))?.resource ?? [],
    ),
    brokersChanged: changedKeys(before.brokers, after.brokers).map((id) => ({
      id,
      before: before.brokers.get(id),
      after: after.brokers.get(id),
    })),
    featuresChanged: changedKeys(before.features, after.features),
    producerIdsChanged: !isSame(before.producerIds, after.producerIds),
    quotasChanged: changedKeys(before.quotas, after.quotas),
    aclsChanged: differs(before.acls, after.acls),
    scramUsersChanged: differs(before.scramUsers, after.scramUsers),
    delegationTokensChanged: differs(before.delegationTokens, after.delegationTokens),
    controllersChanged: differs(before.controllers, after.controllers),
  }
}

/** Returns the deleted keys, followed by the changed and added keys. */
function changedKeys<K extends OrderedKey, V>(before: OrderedMap<K, V>, after: OrderedMap<K, V>): K[] {
  if (before === after) return []
  const deleted = [...before.keys()].filter((key) => !after.has(key))
  const changed = [...after.entries()].filter(
    ([key, value]) => !before.has(key) || !isSame(before.get(key), value),
  )
  return [...deleted, ...changed.map(([key]) => key)]
}

function partitionChanges(before: MetadataImage, after: MetadataImage): PartitionChange[] {
  const deleted = [...before.topics.values()].filter(({ id }) => !after.topics.has(id))
  return [
    ...deleted.flatMap((topic) => changesOf(topic, undefined)),
    ...[...after.topics.values()].flatMap((topic) => changesOf(before.topics.get(topic.id), topic)),
  ]
}

function changesOf(before: TopicImage | undefined, after: TopicImage | undefined): PartitionChange[] {
  const topic = after ?? before
  if (before === after || topic === undefined) return []
  const numbers = new Set([...(before?.partitions.keys() ?? []), ...(after?.partitions.keys() ?? [])])
  const changes: PartitionChange[] = []
  for (const partition of [...numbers].sort((a, b) => a - b)) {
    const was: PartitionImage | undefined = before?.partitions.get(partition)
    const is: PartitionImage | undefined = after?.partitions.get(partition)
    if (!isSame(was, is))
      changes.push({ topicName: topic.name, topicId: topic.id, partition, before: was, after: is })
  }
  return changes
}

/** Deep equality for the values of an image. */
function isSame(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
  if (isIterable(a) && isIterable(b)) {
    const left = [...a]
    const right = [...b]
    return left.length === right.length && left.every((value, index) => isSame(value, right[index]))
  }
  const left = Object.entries(a)
  const right = new Map<string, unknown>(Object.entries(b))
  return (
    left.length === right.size &&
    left.every(([key, value]) => right.has(key) && isSame(value, right.get(key)))
  )
}

function isIterable(value: object): value is Iterable<unknown> {
  return Symbol.iterator in value
}
