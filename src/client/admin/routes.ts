/** Finds the broker that serves each item of an admin operation. */

import { reportedElsewhere } from '../../common/errors.ts'
import { partitionName } from '../../common/partitions.ts'
import { type ClientError, noLeaderError } from '../client-error.ts'
import type { Cluster, CoordinatorType, TopicMetadata } from '../cluster.ts'
import type { TopicPartition } from '../types.ts'

export interface Route<Item> {
  /** Called for each attempt. The function returns an item's broker, or null for any. */
  locator(
    cluster: Cluster,
    items: readonly Item[],
  ): (item: Item, lastError: ClientError | null) => Promise<number | null>
  /** Invalidates what led to the broker, and returns whether to retry the item. */
  onFailed(cluster: Cluster, item: Item, error: ClientError): boolean
}

/** Kafka calls a missing topic retriable because a producer may be about to create it. An admin call should not wait. */
function isTransient({ retriable, code }: ClientError): boolean {
  return retriable && code !== 'UNKNOWN_TOPIC_OR_PARTITION'
}

function memoized<Value>(load: (key: string) => Promise<Value>): (key: string) => Promise<Value> {
  const loaded = new Map<string, Promise<Value>>()
  return (key) => {
    const value = loaded.get(key) ?? load(key)
    loaded.set(key, value)
    return value
  }
}

/** `brokerOf` returns null if any broker will do. */
export function toBroker<Item>(brokerOf: (item: Item) => number | null): Route<Item> {
  return {
    locator(cluster) {
      let refreshing: Promise<unknown> | undefined
      return async (item, lastError) => {
        const broker = brokerOf(item)
        // A broker of a ZooKeeper cluster does not forward to the controller.
        const needsController = broker === null && lastError?.code === 'NOT_CONTROLLER'
        if (lastError === null || (broker === null && !needsController)) return broker
        refreshing ??= cluster.refresh([])
        await refreshing
        return broker ?? cluster.controllerId
      }
    },
    onFailed: (_cluster, _item, error) => isTransient(error),
  }
}

export const anyBroker: Route<unknown> = toBroker(() => null)

export const toLeader: Route<TopicPartition> = {
  locator(cluster, items) {
    const missing = [...new Set(items.map(({ topic }) => topic))].filter((name) => !cluster.cachedTopic(name))
    // One request for all topics. If it fails, the look-up of each topic reports why.
    const prefetched = missing.length > 1 ? reportedElsewhere(cluster.refresh(missing)) : Promise.resolve()
    const leadersOf = memoized(async (name) => {
      await prefetched
      return leadersByPartition(await cluster.topic(name))
    })
    return async ({ topic, partition }) => {
      const leader = (await leadersOf(topic)).get(partition) ?? (await cluster.leader(topic, partition))
      if (leader >= 0) return leader
      const known = cluster.cachedTopic(topic)?.partitions.find((one) => one.partitionIndex === partition)
      throw noLeaderError(partitionName({ topic, partition }), known)
    }
  },
  onFailed(cluster, { topic }, error) {
    cluster.forget(topic)
    return error.retriable
  },
}

function leadersByPartition({ partitions }: TopicMetadata): Map<number, number> {
  return new Map(partitions.map(({ partitionIndex, leaderId }) => [partitionIndex, leaderId]))
}

export function toCoordinator<Item>(type: CoordinatorType, keyOf: (item: Item) => string): Route<Item> {
  return {
    locator(cluster) {
      const coordinatorOf = memoized((key) => cluster.coordinator(key, type))
      return (item) => coordinatorOf(keyOf(item))
    },
    onFailed(cluster, item, error) {
      if (isTransient(error)) cluster.forgetCoordinator(keyOf(item), type)
      return isTransient(error)
    },
  }
}
