/**
 * Delivers the markers of prepared transactions to the partition leaders, locally or with WriteTxnMarkers.
 *
 * Each partition is retried, across leader changes, until its marker has committed or its topic is deleted. The sender
 * gives up only when its coordinator unloads, because the next coordinator sends all markers again.
 */
import { backoffMs } from '../../../common/backoff.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import type { TransactionEvent, WriteMarkers } from '../../../coordination/transactions/decision.ts'
import { type PartitionSet, union } from '../../../coordination/transactions/partition-set.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import { limits } from '../../../runtime/limits.ts'
import { BrokerChannel, type ChannelServices } from '../../peers/broker-channel.ts'
import type { EffectHost } from '../runtime/state-machine.ts'
import {
  type MarkerEntry,
  type MarkerResult,
  type MarkerWriterServices,
  writeMarkers,
} from './marker-writer.ts'

export type MarkerSenderServices = ChannelServices & MarkerWriterServices

interface Delivery {
  readonly markers: WriteMarkers
  readonly host: EffectHost<TransactionEvent>
  /**
   * One entry for each step: a request in flight, or a retry in its back-off. The delivery is complete when none is
   * left.
   */
  readonly pending: Set<PartitionSet>
  hasWarned: boolean
}

/** With the back-off, this attempt is made about ten seconds after the first. */
const ATTEMPTS_BEFORE_WARNING = 45

export class MarkerSender {
  readonly channel: BrokerChannel<MarkerEntry, MarkerResult>
  /** Transactions that wait for a partition to get a leader. */
  leaderlessCount = 0
  readonly #services: () => MarkerSenderServices
  /** By transactional id. */
  readonly #deliveries = new Map<string, Delivery>()

  constructor(services: () => MarkerSenderServices) {
    this.#services = services
    this.channel = new BrokerChannel(
      services,
      'txn-markers',
      (connection, markers) =>
        connection.request(writeTxnMarkers, { markers }, (response) => response.markers),
      ({ topics }) => topics.reduce((sum, { partitionIndexes }) => sum + 1 + partitionIndexes.length, 1),
    )
  }

  send(markers: WriteMarkers, host: EffectHost<TransactionEvent>): void {
    const delivery = { markers, host, pending: new Set([markers.partitions]), hasWarned: false }
    this.#deliveries.set(markers.transactionalId, delivery)
    this.#route(delivery, markers.partitions, 0)
  }

  /** The partitions whose marker has not committed. Null unless the markers of that id are being delivered. */
  partitionsAwaitingMarker(transactionalId: string): PartitionSet | null {
    const delivery = this.#deliveries.get(transactionalId)
    return delivery?.host.isActive() ? union([...delivery.pending].flat()) : null
  }

  /** Replaces one pending step of the delivery with a request to each leader. */
  #route(delivery: Delivery, partitions: PartitionSet, attempt: number): void {
    if (!delivery.host.isActive()) {
      this.#forget(delivery)
      return
    }

    for (const [leader, led] of this.#byLeader(partitions)) {
      delivery.pending.add(led)
      if (leader < 0) this.leaderlessCount++
      void this.#write(delivery, leader, led).then((failed) => {
        if (failed.length === 0) return this.#finishStep(delivery, led)
        delivery.pending.delete(led)
        delivery.pending.add(failed)
        this.#retry(delivery, leader, failed, attempt + 1)
      })
    }
    this.#finishStep(delivery, partitions)
  }

  #forget(delivery: Delivery): void {
    const { transactionalId } = delivery.markers
    if (this.#deliveries.get(transactionalId) === delivery) this.#deliveries.delete(transactionalId)
  }

  #finishStep(delivery: Delivery, partitions: PartitionSet): void {
    delivery.pending.delete(partitions)
    if (delivery.pending.size > 0) return
    this.#forget(delivery)
    delivery.host.submit({ type: 'markers-written', transactionalId: delivery.markers.transactionalId })
  }

  #retry(delivery: Delivery, leader: number, partitions: PartitionSet, attempt: number): void {
    const { clock, log } = this.#services().world
    if (attempt >= ATTEMPTS_BEFORE_WARNING && !delivery.hasWarned) {
      delivery.hasWarned = true
      log.warn('A transaction cannot complete until its markers are written; retrying', {
        transactionalId: delivery.markers.transactionalId,
        topics: partitions.map(({ topic }) => topic).join(','),
        leader,
      })
    }
    clock.schedule(backoffMs({ initialMs: 1, maxMs: limits.transactionRetryBackoffMsMax }, attempt), () => {
      if (leader < 0) this.leaderlessCount--
      this.#route(delivery, partitions, attempt)
    })
  }

  /** Omits deleted partitions. The key is -1 for partitions without a leader. */
  #byLeader(partitions: PartitionSet): Map<number, PartitionSet> {
    const { image } = this.#services().quorum
    const led = partitions.flatMap(({ topic, partitionIds }) =>
      partitionIds.flatMap((index) => {
        const leader = topicByName(image, topic)?.partitions.get(index)?.leader
        return leader === undefined ? [] : [{ leader, topic, partitionIds: [index] }]
      }),
    )
    const leaders = new Set(led.map(({ leader }) => leader))
    return new Map([...leaders].map((id) => [id, union(led.filter(({ leader }) => leader === id))]))
  }

  /** Returns the partitions to retry. */
  async #write({ markers, host }: Delivery, leader: number, partitions: PartitionSet): Promise<PartitionSet> {
    const services = this.#services()
    const entry: MarkerEntry = {
      producerId: markers.producerId,
      producerEpoch: markers.producerEpoch,
      transactionResult: markers.committed,
      coordinatorEpoch: host.coordinatorEpoch,
      transactionVersion: markers.transactionVersion,
      topics: partitions.map(({ topic, partitionIds }) => ({ name: topic, partitionIndexes: partitionIds })),
    }
    const isLocal = leader === services.config.nodeId
    const result = await (isLocal ? writeMarkers(services, entry) : this.channel.send(leader, entry))
    if (result === null) return partitions

    const failed = result.topics.map(({ name: topic, partitions: results }) => ({
      topic,
      partitionIds: results
        .filter((partition) => this.#mustRetry(markers, topic, partition.partitionIndex, partition.errorCode))
        .map(({ partitionIndex }) => partitionIndex),
    }))
    return failed.filter(({ partitionIds }) => partitionIds.length > 0)
  }

  #mustRetry({ transactionalId }: WriteMarkers, topic: string, partition: number, code: number): boolean {
    if (code !== errorCode.INVALID_PRODUCER_EPOCH) return code !== 0
    // The partition already has a later producer epoch, for example after a manual abort. No retry can succeed, and
    // retrying would block the transactional id forever.
    this.#services().world.log.warn(
      'Skipped a transaction marker: the partition has a later producer epoch',
      {
        transactionalId,
        topic,
        partition,
      },
    )
    return false
  }
}
