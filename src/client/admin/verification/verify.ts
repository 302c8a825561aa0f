/** Has every replica of a partition check its segments, and then compares the replicas with each other. */

import { type OffsetRange, overlaps } from '../../../common/reports/corruption.ts'
import {
  type DigestReplicaResponse,
  digestReplica,
  NO_SEGMENT,
  type VerifyReplicaResponse,
  verifyReplica,
} from '../../../protocol/extensions/verification.ts'
import { compareReplicas, type ReplicaDifference } from '../../../protocol/records/batch-comparison.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { CallOptions } from '../../abort.ts'
import type { Cluster } from '../../cluster.ts'
import type { TopicPartition } from '../../types.ts'
import type { PlacedPartition } from '../reassignment/plan.ts'
import { fetchPlaces, ReplicaRequests } from './replica-requests.ts'

/** What the check of one replica found. */
export interface ReplicaVerification {
  readonly brokerId: number
  readonly checkedBytes: number
  /** `toOffset` is exclusive. `state` is `repaired`, `repairing`, `waiting` or `no-copy`. */
  readonly corruptRanges: readonly {
    readonly fromOffset: number
    readonly toOffset: number
    readonly state: string
    readonly reason: string
  }[]
  /** Why the replica was not fully checked and compared, or null. */
  readonly error: string | null
}

/** The result of `admin.verifyPartitions` for one partition. */
export interface PartitionVerification extends TopicPartition {
  /** The first of these that applies. */
  readonly status: 'corrupt' | 'different' | 'incomplete' | 'repaired' | 'valid'
  readonly replicas: readonly ReplicaVerification[]
  readonly differences: readonly ReplicaDifference[]
}

/** The partition that is being verified, and the totals so far. */
export interface VerifyProgress extends TopicPartition {
  readonly doneCount: number
  readonly partitionCount: number
  /** What the brokers have read, for the check and again for the comparison. */
  readonly readBytes: number
}

/** The options of `admin.verifyPartitions`. */
export interface VerifyOptions extends CallOptions {
  readonly onProgress?: (progress: VerifyProgress) => void
  /** @internal Receives each result at once, for a caller that reports them even if the call fails. */
  readonly onResult?: (result: PartitionVerification) => void
}

interface Run {
  readonly id: TopicPartition
  readonly requests: ReplicaRequests
  readonly clock: Clock
  readonly onRead: (sizeBytes: number) => void
}

const REPAIR_WAIT_MS = 10_000
const REPAIR_POLL_MS = 100

/** After its first failure, a replica takes no further part. */
class Replica {
  readonly brokerId: number
  latest: VerifyReplicaResponse | null = null
  error: string | null = null
  readonly #run: Run
  readonly #found: VerifyReplicaResponse['found'][number][] = []
  #checkedBytes = 0

  constructor(brokerId: number, run: Run) {
    this.brokerId = brokerId
    this.#run = run
  }

  get result(): ReplicaVerification {
    const open = this.latest?.corruptions ?? []
    const repaired = this.#found
      .filter((range) => !open.some((one) => overlaps(one, range) || one.fromOffset === range.fromOffset))
      .map((range) => ({ ...range, state: 'repaired' }))
    const corruptRanges = [...open, ...repaired].sort((a, b) => a.fromOffset - b.fromOffset)
    return { brokerId: this.brokerId, checkedBytes: this.#checkedBytes, corruptRanges, error: this.error }
  }

  /** Stops at the log end offset of its start, because producers may be faster than the check. */
  async checkSegments(): Promise<void> {
    let response = await this.#verify(0)
    const endOffset = response?.logEndOffset ?? 0
    let offset = 0
    while (response !== null && response.nextOffset > offset && response.nextOffset <= endOffset) {
      offset = response.nextOffset
      response = await this.#verify(offset)
    }
  }

  async awaitRepairs(): Promise<void> {
    const { clock } = this.#run
    const deadlineMs = clock.monotonicMs() + REPAIR_WAIT_MS
    const isRepairing = (): boolean =>
      this.latest?.corruptions.some(({ state }) => state === 'repairing') === true
    while (this.error === null && isRepairing() && clock.monotonicMs() < deadlineMs) {
      await pause(clock, REPAIR_POLL_MS)
      await this.#verify(NO_SEGMENT)
    }
  }

  /** Null if the replica has failed. */
  async digest(range: OffsetRange, listsBatches: boolean): Promise<DigestReplicaResponse | null> {
    if (this.error !== null) return null
    const { requests, id, onRead } = this.#run
    const response = await requests.send(this.brokerId, digestReplica, { ...id, ...range, listsBatches })
    if (typeof response === 'string') return this.#fail(response)
    if (!(response.nextOffset > range.fromOffset))
      return this.#fail(`its offsets do not ascend at ${range.fromOffset}`)
    onRead(response.sizeBytes)
    // The range may have become corrupt since the check.
    if (!response.isReadable && response.nextOffset > (this.latest?.logStartOffset ?? 0))
      await this.#verify(NO_SEGMENT)
    return response
  }

  async #verify(offset: number): Promise<VerifyReplicaResponse | null> {
    const { requests, id, onRead } = this.#run
    const response = await requests.send(this.brokerId, verifyReplica, { ...id, offset })
    if (typeof response === 'string') return this.#fail(response)
    this.latest = response
    this.#found.push(...response.found)
    this.#checkedBytes += response.checkedBytes
    onRead(response.checkedBytes)
    return response
  }

  #fail(problem: string): null {
    this.error = problem
    return null
  }
}

/** Compares each pair of replicas wherever both have committed records. */
function findDifferences(replicas: readonly Replica[]): Promise<ReplicaDifference[]> {
  const logs = replicas.flatMap(({ latest, error }) => (latest === null || error !== null ? [] : [latest]))
  const toOffset = logs.map((log) => log.highWatermark).sort((a, b) => b - a)[1] ?? 0
  const fromOffset = logs.map((log) => log.logStartOffset).sort((a, b) => a - b)[1] ?? 0
  return compareReplicas(
    replicas,
    { fromOffset, toOffset },
    logs.some((log) => log.isCompacted),
  )
}

function statusOf(
  replicas: readonly ReplicaVerification[],
  differences: readonly ReplicaDifference[],
): PartitionVerification['status'] {
  const ranges = replicas.flatMap(({ corruptRanges }) => corruptRanges)
  if (ranges.some(({ state }) => state !== 'repaired')) return 'corrupt'
  if (differences.length > 0) return 'different'
  if (replicas.some(({ error }) => error !== null)) return 'incomplete'
  return ranges.length > 0 ? 'repaired' : 'valid'
}

async function verifyPartition(place: PlacedPartition, run: Run): Promise<PartitionVerification> {
  const replicas = place.replicas.toSorted((a, b) => a - b).map((brokerId) => new Replica(brokerId, run))
  await Promise.all(replicas.map((replica) => replica.checkSegments()))
  await Promise.all(replicas.map((replica) => replica.awaitRepairs()))
  const differences = await findDifferences(replicas)
  const results = replicas.map(({ result }) => result)
  return { ...run.id, status: statusOf(results, differences), replicas: results, differences }
}

/** One partition at a time, so that each broker has at most one read in flight. */
export async function verifyPartitions(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  { signal, onProgress, onResult }: VerifyOptions,
): Promise<PartitionVerification[]> {
  const places = await fetchPlaces(cluster, partitions)
  const requests = new ReplicaRequests(cluster, signal)
  const results: PartitionVerification[] = []
  let readBytes = 0
  try {
    for (const place of places) {
      const id = { topic: place.topic, partition: place.partition }
      const onRead = (sizeBytes: number): void => {
        readBytes += sizeBytes
        onProgress?.({ ...id, doneCount: results.length, partitionCount: places.length, readBytes })
      }
      onRead(0)
      const result = await verifyPartition(place, { id, requests, clock: cluster.world.clock, onRead })
      results.push(result)
      onResult?.(result)
    }
    return results
  } finally {
    await requests.close()
  }
}
