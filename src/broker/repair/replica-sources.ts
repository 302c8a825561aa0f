/** The other replicas of a partition, as sources for one round of repairs. */

import type { OffsetRange } from '../../common/reports/corruption.ts'
import { errorName } from '../../protocol/errors.ts'
import {
  type ReadReplicaRequest,
  type ReadReplicaResponse,
  readReplica,
} from '../../protocol/extensions/read-replica.ts'
import { limits } from '../../runtime/limits.ts'
import type { IntactCopy } from '../../storage/scrub/intact-copy.ts'
import type { Partition } from '../partitions/partition.ts'
import type { BrokerConnection, ChannelServices } from '../peers/broker-channel.ts'
import { connectTo } from '../peers/broker-request.ts'

/** Another replica may check a whole segment before it responds. */
const REPAIR_REQUEST_TIMEOUT_MS = 10_000
const REPAIR_CONNECT_TIMEOUT_MS = 3_000
/** Limits how long one slow response delays the repairs of other partitions. */
const SKIP_MS_MAX = 3_000

type Assignment = Pick<Partition, 'topic' | 'topicId' | 'index' | 'assigned'>

export class ReplicaSources {
  /** ISR members come first, because they are the most likely to respond. */
  readonly brokerIds: readonly number[]
  /** A broker that has failed is not tried again in this round. */
  readonly unreachable = new Set<number>()
  readonly logEndOffsets = new Map<number, number>()
  readonly #services: ChannelServices
  readonly #partition: Assignment
  readonly #connections = new Map<number, BrokerConnection>()
  readonly #skippedUntilMs: Map<number, number>
  #isClosed = false

  /** Rounds that share `skippedUntilMs` skip a broker that has just failed to respond to one of them. */
  constructor(services: ChannelServices, partition: Assignment, skippedUntilMs = new Map<number, number>()) {
    const { isr, replicas } = partition.assigned
    this.brokerIds = [...new Set([...isr, ...replicas])].filter((id) => id !== services.config.nodeId)
    this.#services = services
    this.#partition = partition
    this.#skippedUntilMs = skippedUntilMs
  }

  /** The intact parts of `wanted` on one broker. The returned `toOffset` is lower if the parts exceed `repairBytesMax`. */
  async fetchCopies(
    brokerId: number,
    wanted: OffsetRange,
  ): Promise<{ copies: IntactCopy[]; toOffset: number }> {
    const copies: IntactCopy[] = []
    let sizeBytes = 0
    for (let { fromOffset } = wanted; fromOffset < wanted.toOffset;) {
      if (sizeBytes > limits.repairBytesMax) return { copies, toOffset: fromOffset }
      const response = await this.#request(brokerId, { ...wanted, fromOffset }, 'records')
      if (response === null || response.fromOffset >= response.toOffset) break
      const { leaderEpoch, records } = response
      const offsets = { fromOffset: Number(response.fromOffset), toOffset: Number(response.toOffset) }
      copies.push({ ...offsets, leaderEpoch, purgedOffset: Number(response.purgedOffset), records })
      sizeBytes += records.length
      fromOffset = offsets.toOffset
    }
    return { copies, toOffset: wanted.toOffset }
  }

  /** The aborted transactions in `wanted` on one broker. Also empty if the request fails. */
  async fetchAborts(brokerId: number, wanted: OffsetRange): Promise<ReadReplicaResponse['aborts']> {
    return (await this.#request(brokerId, wanted, 'aborts'))?.aborts ?? []
  }

  /** Has the broker verify its log from `offset` up to its present end. Returns where that stopped, or null if all is intact. */
  async verifyFrom(brokerId: number, offset: number): Promise<number | null> {
    let rest = { fromOffset: offset, toOffset: Number.MAX_SAFE_INTEGER }
    while (rest.fromOffset < rest.toOffset) {
      const response = await this.#request(brokerId, rest, 'nothing')
      if (response === null) return rest.fromOffset
      const toOffset = Math.min(rest.toOffset, Number(response.logEndOffset))
      const expected = Math.max(rest.fromOffset, Number(response.logStartOffset))
      if (expected < toOffset && response.fromOffset > expected) return expected
      rest = { fromOffset: Number(response.toOffset), toOffset }
    }
    return null
  }

  close(): void {
    this.#isClosed = true
    for (const connection of this.#connections.values()) connection.close()
  }

  /**
   * Few rounds run at once. If each waited for a silent broker, the last partition would stay unusable for minutes. So after a
   * request without a response, they skip the broker for as long as that took, up to a limit.
   */
  async #exchange(brokerId: number, request: ReadReplicaRequest): Promise<ReadReplicaResponse> {
    const { clock } = this.#services.world
    const startMs = clock.monotonicMs()
    if (startMs < (this.#skippedUntilMs.get(brokerId) ?? startMs))
      throw new Error('it has just failed to respond')
    try {
      const connection =
        this.#connections.get(brokerId) ??
        (await connectTo(this.#services, brokerId, 'repair', REPAIR_CONNECT_TIMEOUT_MS))
      this.#connections.set(brokerId, connection)
      if (this.#isClosed) connection.close()
      const take = (received: ReadReplicaResponse): ReadReplicaResponse => ({
        ...received,
        records: Buffer.from(received.records),
      })
      return await connection.request(readReplica, request, take, REPAIR_REQUEST_TIMEOUT_MS)
    } catch (error) {
      const nowMs = clock.monotonicMs()
      this.#skippedUntilMs.set(brokerId, nowMs + Math.min(nowMs - startMs, SKIP_MS_MAX))
      throw error
    }
  }

  async #request(
    brokerId: number,
    wanted: OffsetRange,
    content: 'records' | 'aborts' | 'nothing',
  ): Promise<ReadReplicaResponse | null> {
    if (this.unreachable.has(brokerId)) return null
    const { topic, topicId, index: partitionIndex } = this.#partition
    const request = {
      topicId,
      partitionIndex,
      fromOffset: BigInt(wanted.fromOffset),
      toOffset: BigInt(wanted.toOffset),
      includeRecords: content === 'records',
      includeAborts: content === 'aborts',
    }
    try {
      const response = await this.#exchange(brokerId, request)
      if (response.errorCode !== 0) throw new Error(errorName(response.errorCode))
      if (response.toOffset <= request.fromOffset) throw new Error('the response does not advance')
      this.logEndOffsets.set(brokerId, Number(response.logEndOffset))
      return response
    } catch (error) {
      this.#services.world.log.debug(`Cannot read ${topic}-${partitionIndex} on broker ${brokerId}`, {
        reason: String(error),
      })
      this.unreachable.add(brokerId)
      return null
    }
  }
}
