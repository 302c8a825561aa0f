/**
 * A write whose producer may reuse its sequence numbers after an error (`storage/producers/sequence-reuse.ts`).
 *
 * The leader appends the records that it lacks, and acknowledges those that it has. Kafka would take them all for a retry, or refuse them.
 */
import { reusesSequences } from '../../../coordination/client-profile.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { appendFailure, type InspectedBatches } from '../../../storage/log/append/append-outcome.ts'
import type { Validation } from '../../../storage/log/append/append-validation.ts'
import type { ProducerEntry } from '../../../storage/producers/producer-entry.ts'
import {
  classifyReusedSequence,
  maySkipSequences,
  reusesSequence,
  type SequenceReuse,
} from '../../../storage/producers/sequence-reuse.ts'
import type { VerificationGuard } from '../../../storage/producers/transaction-verification.ts'
import type { BatchInfo } from '../../../storage/segment/batch-info.ts'
import type { PendingVerification } from '../../coordinators/transactions/partition-verifier.ts'
import type { Partition } from '../../partitions/partition.ts'
import { PartitionWrite, type StoredRange, type TopicData, type WriteRequest } from './partition-write.ts'

/** How long a batch of kafkajs waits for the one with the preceding sequence numbers, before it is stored without it. */
export const PREDECESSOR_WAIT_MS = 250

export interface SequencedRequest extends WriteRequest {
  /** The client sent the records with Produce v7 or below, to this broker or to the forwarding broker. */
  readonly mayReuseSequences: boolean
}

export abstract class SequencedWrite<Origin extends SequencedRequest> extends PartitionWrite<Origin> {
  reusesSequences: boolean
  /** How the records that are being appended reuse sequence numbers. */
  #reuse: SequenceReuse | null = null

  constructor(origin: Origin, topic: TopicData, index: number, records: Buffer) {
    super(origin, topic, index, records)
    this.reusesSequences = origin.mayReuseSequences && reusesSequences(origin.call.connection, records)
  }

  /** Awaits the ack of the records that this attempt has appended. */
  protected abstract awaitNew(partition: Partition, stored: StoredRange): void

  /** `result` is the code with which the write is settled. */
  protected abstract onAcknowledged(result: number): void

  protected override mayBeStored(partition: Partition, headers: InspectedBatches): boolean {
    return this.#producerIfSequenceReused(partition, headers) !== null
  }

  /** `isSettled` runs after the last wait, and may end the write in another way. */
  protected async appendBySequence(
    partition: Partition,
    validated: Validation,
    verification: PendingVerification | null,
    isSettled: (verdict: SequenceReuse | null) => boolean,
  ): Promise<void> {
    let verdict: SequenceReuse | null = null
    let compared: ProducerEntry | null = null
    // A transaction marker or a failed write may change the producer's entry during the comparison, which is then
    // repeated. Other Produce requests cannot change it, because their appends wait for this one.
    while (validated.ok && partition.isLeader) {
      const entry = this.#producerIfSequenceReused(partition, validated)
      if (entry === compared) break
      compared = entry
      verdict = entry === null ? null : await this.#compareWithStoredBatches(partition, entry, validated)
    }

    if (isSettled(verdict)) return
    if (verdict === null) return await super.appendInTurn(partition, validated, verification)
    if (this.checkWritable(partition) && this.checkVerified(partition, verification))
      this.#applyVerdict(partition, validated, verification?.guard ?? null, verdict)
  }

  /** For records with the sequence numbers of a stored batch. */
  #applyVerdict(
    partition: Partition,
    validated: Validation,
    guard: VerificationGuard | null,
    verdict: SequenceReuse,
  ): void {
    if (verdict.kind === 'retry') this.#completeRetry(partition, verdict, guard)
    else if (verdict.kind === 'delayed') {
      const reason = 'The batch is older than a stored batch with its sequence number and other records'
      this.reject(partition, appendFailure(errorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, reason))
    } else this.#appendReused(partition, validated, guard, verdict)
  }

  protected async awaitWritten(partition: Partition, endOffset: number): Promise<void> {
    if (partition.log.writtenOffset < endOffset)
      await new Promise((settle) => partition.whenWritten({ endOffset, settle }))
  }

  /** The producer's state if the records must be compared with its recent batches. kafkajs sends one batch per partition. */
  #producerIfSequenceReused({ log }: Partition, { batches }: InspectedBatches): ProducerEntry | null {
    const batch = batches[0] as BatchInfo
    if (!this.origin.mayReuseSequences || !batch.hasProducer || batches.length > 1) return null
    const entry = log.producerEntry(batch.producerId)
    if (entry === undefined) return null
    if (reusesSequence(entry, batch, this.reusesSequences)) return entry
    const waitedMs = this.origin.call.broker.world.clock.monotonicMs() - this.arrivedMs
    return this.reusesSequences && waitedMs >= PREDECESSOR_WAIT_MS && maySkipSequences(entry, batch)
      ? entry
      : null
  }

  async #compareWithStoredBatches(
    partition: Partition,
    entry: ProducerEntry,
    validated: InspectedBatches,
  ): Promise<SequenceReuse> {
    await this.awaitWritten(partition, (entry.batches.at(-1)?.lastOffset ?? -1) + 1)
    return await classifyReusedSequence(partition.log, entry, validated, this.reusesSequences)
  }

  /** Appends the records that the log lacks, if any, and acknowledges them together with the stored ones. */
  #completeRetry(
    partition: Partition,
    retry: SequenceReuse & { kind: 'retry' },
    guard: VerificationGuard | null,
  ): void {
    const { baseOffset, lastOffset, timestampMs, isIdentical } = retry.stored
    const { inexactRetries } = this.origin.call.broker.producerConnections
    if (!isIdentical)
      inexactRetries.warn({ topic: this.topicName, partition: this.index, offset: baseOffset })

    const logAppendTimeMs = partition.log.config.timestampType === 'LogAppendTime' ? timestampMs : -1
    if (retry.rest === null) this.awaitMatched(partition, { baseOffset, lastOffset, logAppendTimeMs })
    else this.#appendReused(partition, retry.rest, guard, retry)
  }

  #appendReused(
    partition: Partition,
    validated: Validation,
    guard: VerificationGuard | null,
    reuse: SequenceReuse,
  ): void {
    this.#reuse = reuse
    this.appendValidated(partition, validated, guard, true)
    this.#reuse = null
  }

  protected override onAppended(partition: Partition, appended: StoredRange, isNew: boolean): void {
    const reuse = this.#reuse
    if (reuse?.kind === 'new') this.origin.call.broker.producerConnections.reusedSequences.add()
    const stored = reuse?.kind === 'retry' ? { ...appended, baseOffset: reuse.stored.baseOffset } : appended
    if (isNew) this.awaitNew(partition, stored)
    else this.awaitMatched(partition, stored)
  }

  /** Awaits the ack of records that an earlier append stored. `result` is the code with which it settles the write. */
  protected awaitStored(partition: Partition, stored: StoredRange, result = 0): void {
    this.awaitAck(partition, stored, (code) => {
      if (code === 0) this.onAcknowledged(result)
    })
  }

  /** Like `awaitStored`, for stored records that only equal this write's. */
  protected awaitMatched(partition: Partition, stored: StoredRange, result = 0): void {
    if (this.#mayHaveMissedAbort()) this.failAttempt(partition, errorCode.NOT_LEADER_OR_FOLLOWER)
    else this.awaitStored(partition, stored, result)
  }

  /**
   * The ack of committed records involves no follower, so a deposed leader could give it:
   *
   * 1. This leader stores a transaction's batch. It is cut off or paused, and another broker takes over.
   * 2. The client aborts, and the new leader writes the marker.
   * 3. In its next transaction, kafkajs sends the same records here with the same sequence numbers. This leader takes them for a retry.
   *
   * So the write is retried until a heartbeat from after its arrival has confirmed this broker's metadata.
   */
  #mayHaveMissedAbort(): boolean {
    // Without an arrival time no broker would retry the write, as in a cluster of one.
    if (this.origin.transactionalId === null || this.arrivedMs === Number.POSITIVE_INFINITY) return false
    const { controllerLease, settings, world } = this.origin.call.broker
    const sessionMs = settings.number('broker.session.timeout.ms')
    return !controllerLease.isRenewedSince(this.arrivedMs, world.clock.monotonicMs(), sessionMs)
  }
}
