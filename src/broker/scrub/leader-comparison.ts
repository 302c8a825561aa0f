/**
 * Compares this broker's replicas with their leaders', as part of the background check.
 *
 * Valid checksums do not show a misdirected write, or an offset that has moved within a gap. Every follower compares, so every
 * difference between ISR members is reported. Which replica is right is left to the operator.
 */
import { assert } from '../../common/assert.ts'
import { messageOf } from '../../common/errors.ts'
import { type OffsetRange, offsetsText } from '../../common/reports/corruption.ts'
import type { ImpairedPartition } from '../../coordination/health/impairments.ts'
import { digestReplica, NO_SEGMENT, verifyReplica } from '../../protocol/extensions/verification.ts'
import {
  compareReplicas,
  type DigestSource,
  type ReplicaDifference,
} from '../../protocol/records/batch-comparison.ts'
import type { LogManager } from '../../storage/directories/log-manager.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { BrokerConnection, ChannelServices } from '../peers/broker-channel.ts'
import { ReusedConnections } from '../peers/reused-connections.ts'
import { scrubLimits } from './limits.ts'
import { digestLog, mayBeCompacted } from './log-digest.ts'

export interface ComparisonServices extends ChannelServices {
  readonly partitions: Pick<PartitionRegistry, 'byName'>
  readonly logs: Pick<LogManager, 'directories'>
}

/** Waits until that many bytes may be read. Resolves with whether to continue. */
export type Pace = (sizeBytes: number) => Promise<boolean>

export class LeaderComparison {
  readonly #connections: ReusedConnections
  readonly #services: () => ComparisonServices
  /** The offsets that were compared when a partition was found to differ. */
  readonly #differing = new Map<Partition, OffsetRange>()

  constructor(services: () => ComparisonServices) {
    this.#services = services
    this.#connections = new ReusedConnections(services, 'comparison', scrubLimits.comparisonTimeoutMs)
  }

  close(): void {
    this.#connections.close()
  }

  get differing(): ImpairedPartition[] {
    return [...this.#differing.keys()].map(({ topic, index }) => ({ topic, partition: index }))
  }

  /** Does nothing unless this broker follows the partition and is in its ISR. A failure leaves the range for the next pass. */
  async compare(topic: string, index: number, range: OffsetRange, pace: Pace): Promise<void> {
    const partition = this.#services().partitions.byName(topic, index)
    if (typeof partition === 'number' || this.#differing.has(partition)) return
    const [first] = (await this.#findDifferences(partition, range, pace)) ?? []
    if (first === undefined) return

    this.#differing.set(partition, range)
    this.#services().world.log.error(
      `The replicas of ${topic}-${index} on brokers ${first.brokerIds.join(' and ')} differ at ${offsetsText(first)}. Run \`sluice partition verify ${topic} --partitions ${index}\`.`,
      { topic, partition: index, kind: first.kind },
    )
  }

  /** Forgets the differences that a replaced replica, on either side, or retention has ended. */
  async recheck(pace: Pace): Promise<void> {
    for (const [partition, range] of this.#differing) {
      const { partitions, config } = this.#services()
      // A new leader's followers find the difference in their next pass.
      const isFollowed =
        partitions.byName(partition.topic, partition.index) === partition &&
        partition.assigned.leader !== config.nodeId
      if (!isFollowed || (await this.#findDifferences(partition, range, pace))?.length === 0)
        this.#differing.delete(partition)
    }
  }

  /** Null if the replicas could not be compared. */
  async #findDifferences(
    partition: Partition,
    range: OffsetRange,
    pace: Pace,
  ): Promise<ReplicaDifference[] | null> {
    const services = this.#services()
    const { leader, isr } = partition.assigned
    if (leader < 0 || leader === services.config.nodeId || !isr.includes(services.config.nodeId)) return null

    try {
      return await this.#connections.use(leader, (connection) =>
        this.#compareWith(connection, leader, partition, range, pace),
      )
    } catch (error) {
      const fields = { topic: partition.topic, partition: partition.index, reason: messageOf(error) }
      services.world.log.debug('Cannot compare a replica with its leader', fields)
      return null
    }
  }

  async #compareWith(
    connection: BrokerConnection,
    leader: number,
    partition: Partition,
    range: OffsetRange,
    pace: Pace,
  ): Promise<ReplicaDifference[]> {
    const { config, logs } = this.#services()
    assert(leader !== config.nodeId, 'only a follower compares its replica')
    const id = { topic: partition.topic, partition: partition.index }
    const checked = <Response extends { errorCode: number }>(response: Response): Response => {
      if (response.errorCode !== 0) throw new Error(`the leader returned error ${response.errorCode}`)
      return response
    }
    const own: DigestSource = {
      brokerId: config.nodeId,
      async digest(offsets) {
        const found = await digestLog(partition.log, offsets)
        if (!found.ok) throw new Error(found.message)
        if (!(await pace(found.sizeBytes))) throw new Error('the check has stopped')
        return found
      },
    }
    const leaders: DigestSource = {
      brokerId: leader,
      digest: (offsets, listsBatches) =>
        connection.request(digestReplica, { ...id, ...offsets, listsBatches }, checked),
    }

    const { isCompacted } = await connection.request(verifyReplica, { ...id, offset: NO_SEGMENT }, checked)
    const toOffset = Math.min(range.toOffset, partition.log.highWatermark)
    return await compareReplicas(
      [own, leaders],
      { ...range, toOffset },
      isCompacted || mayBeCompacted(logs, partition.log),
    )
  }
}
