/**
 * Keeps a consumer that has fallen behind retention from skipping the records that are left.
 *
 * After OFFSET_OUT_OF_RANGE, a consumer that starts at the end looks that end up. If this is its connection's next request for the
 * partition, it gets the log start offset instead. It has read nothing from there on, so it repeats nothing.
 */
import { partitionName } from '../../../common/partitions.ts'
import { connectionNeeds } from '../../../coordination/client-profile.ts'
import { type FetchRequest, fetch } from '../../../protocol/messages/fetch.ts'
import {
  type ListOffsetsRequest,
  type ListOffsetsResponseInput,
  listOffsets,
} from '../../../protocol/messages/list-offsets.ts'
import type { FetchedPartition } from '../../fetch/partition-fetch.ts'
import type { RequestContext, RequestInterceptor } from '../../requests/interceptor.ts'

const LATEST = -1n

type Connection = RequestContext['connection']

interface Miss {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly logStartOffset: bigint
}

export class LogStartResets implements RequestInterceptor {
  /** By `partitionName`. */
  readonly #misses = new WeakMap<Connection, Map<string, Miss>>()

  /** Call when a client gets OFFSET_OUT_OF_RANGE for a fetch below the log start offset. Sluice's own client chooses for itself. */
  onMissed(connection: Connection, topic: string, { target, logStartOffset }: FetchedPartition): void {
    if (connectionNeeds(connection).extensions) return
    const miss = {
      topic,
      topicId: target.topicId,
      partition: target.index,
      logStartOffset: BigInt(logStartOffset),
    }
    this.#misses.getOrInsertComputed(connection, () => new Map()).set(partitionName(miss), miss)
  }

  onRequest(request: unknown, { api, connection }: RequestContext): boolean {
    const misses = api.key === fetch.key ? this.#misses.get(connection) : undefined
    for (const [name, miss] of misses ?? []) {
      const fetched = (request as FetchRequest).topics.find(({ topic, topicId }) =>
        topic === '' ? topicId === miss.topicId : topic === miss.topic,
      )
      if (fetched?.partitions.some(({ partition }) => partition === miss.partition)) misses?.delete(name)
    }
    return true
  }

  onResponse(body: unknown, { api, connection, request }: RequestContext): unknown {
    const misses = api.key === listOffsets.key ? this.#misses.get(connection) : undefined
    if (!misses?.size) return body

    const atEnd = new Set(
      (request as ListOffsetsRequest).topics.flatMap(({ name: topic, partitions }) =>
        partitions
          .filter(({ timestamp }) => timestamp === LATEST)
          .map(({ partitionIndex: partition }) => partitionName({ topic, partition })),
      ),
    )
    const response = body as ListOffsetsResponseInput
    const topics = response.topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((found) => {
        const name = partitionName({ topic: topic.name, partition: found.partitionIndex })
        const offset = misses.get(name)?.logStartOffset
        if (offset === undefined || found.errorCode !== 0) return found
        misses.delete(name)
        return atEnd.has(name) && offset < (found.offset ?? -1n)
          ? { ...found, offset, leaderEpoch: -1 }
          : found
      }),
    }))
    return { ...response, topics }
  }
}
