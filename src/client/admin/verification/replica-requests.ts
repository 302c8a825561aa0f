/** Sends requests to single replicas. They can take minutes, so they have connections of their own. */

import { partitionName } from '../../../common/partitions.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Fields, StructInput, StructValue } from '../../../protocol/schema/field.ts'
import type { Api } from '../../../protocol/schema/message.ts'
import { brokerError, ClientError } from '../../client-error.ts'
import type { Cluster, Lane } from '../../cluster.ts'
import type { TopicPartition } from '../../types.ts'
import { checked } from '../batch.ts'
import { type PlacedPartition, placesOf } from '../reassignment/plan.ts'
import { describeTopics } from '../topics.ts'

/** Enough to read a segment of 1 GiB from a slow disk. */
const TIMEOUT_MS = 300_000
const RETRY_MS = 2_000
/** For this long, an unreachable broker is not tried again. It would delay each of its partitions. */
const OUTAGE_MS = 30_000
const OUTAGE_CODES = ['BROKER_NOT_AVAILABLE', 'CONNECTION_FAILED', 'TIMED_OUT']

/** Rejects if a partition does not exist. */
export async function fetchPlaces(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
): Promise<PlacedPartition[]> {
  const topics = await describeTopics(cluster, [...new Set(partitions.map(({ topic }) => topic))])
  const places = new Map(placesOf(topics).map((place) => [partitionName(place), place]))
  return [...new Set(partitions.map(partitionName))].map((name) => {
    const place = places.get(name)
    if (place === undefined) throw brokerError(errorCode.UNKNOWN_TOPIC_OR_PARTITION, name)
    return place
  })
}

export class ReplicaRequests {
  readonly #cluster: Cluster
  readonly #lane: Lane
  readonly #signal: AbortSignal | undefined
  readonly #outages = new Map<number, { readonly untilMs: number; readonly problem: string }>()

  constructor(cluster: Cluster, signal: AbortSignal | undefined) {
    this.#cluster = cluster
    this.#lane = cluster.lane()
    this.#signal = signal
  }

  /** Resolves with the response, or with why this replica gave none. Rejects if the client lacks a right, or was stopped. */
  async send<Q extends Fields, R extends Fields>(
    brokerId: number,
    api: Api<Q, R>,
    body: StructInput<Q> & TopicPartition,
    retryMs = RETRY_MS,
  ): Promise<StructValue<R> | string> {
    this.#signal?.throwIfAborted()
    const { clock } = this.#cluster.world
    const outage = this.#outages.get(brokerId)
    if (outage !== undefined && clock.monotonicMs() < outage.untilMs) return outage.problem

    const attempt = async (): Promise<StructValue<R>> => {
      const connection = await this.#lane.connection(brokerId)
      const response = await connection.request(api, body, { timeoutMs: TIMEOUT_MS })
      return checked(response as StructValue<R> & { errorCode: number }, partitionName(body))
    }
    try {
      return await this.#cluster.retrying(attempt, retryMs, this.#signal)
    } catch (error) {
      if (
        !(error instanceof ClientError) ||
        error.code === 'CLOSED' ||
        error.code.endsWith('AUTHORIZATION_FAILED')
      )
        throw error
      if (error.code === 'UNSUPPORTED')
        return 'it runs Apache Kafka, or a release of Sluice that is too old for this command'
      if (!OUTAGE_CODES.includes(error.code)) return error.message
      const problem = `it is down or unreachable (${error.message})`
      this.#outages.set(brokerId, { untilMs: clock.monotonicMs() + OUTAGE_MS, problem })
      return problem
    }
  }

  close(): Promise<void> {
    return this.#lane.close()
  }
}
