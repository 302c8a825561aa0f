/**
 * Random appends from clients, the transaction coordinator and a leader: plain, idempotent and transactional
 * batches, with wrapping sequences and extreme timestamps.
 */

import { vi } from 'vitest'
import { errorCode } from '../../../src/protocol/errors.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { sequenceAfter } from '../../../src/storage/producers/producer-entry.ts'
import { markerBatch, type TestBatch, testBatch } from './batches.ts'
import type { ModelBatch, ModelProducer, PartitionModel } from './partition-model.ts'

const PRODUCERS = 4
/** Producer ids below this are transactional. */
const IN_TRANSACTIONS = 2
const SEQUENCE_MAX = 0x7fffffff

interface Moment {
  readonly leaderEpoch: number
  readonly nowMs: number
}

type Sent = Omit<ModelBatch, 'baseOffset' | 'leaderEpoch' | 'checksum' | 'kind'>

function encoded(sent: Sent, value: string, place: TestBatch = {}): Buffer {
  const batch: TestBatch = {
    records: Array.from({ length: sent.recordCount }, () => ({ key: sent.key, value })),
    baseTimestamp: sent.timestampMs,
    producerId: BigInt(sent.producerId),
    producerEpoch: sent.producerEpoch,
    baseSequence: sent.baseSequence,
    attributes: sent.isTransactional ? 0x10 : 0,
    ...place,
  }
  return testBatch(batch)
}

export class RandomAppends {
  readonly #roll: (limit: number) => number
  #values = 0

  constructor(roll: (limit: number) => number) {
    this.#roll = roll
  }

  /** Throws if the log accepts an invalid append or rejects a valid one. */
  appendRandom(log: Log, model: PartitionModel, moment: Moment): void {
    for (let count = 1 + this.#roll(4); count > 0; count--) {
      const producerId = this.#roll(PRODUCERS + 1) - 1
      if (producerId >= 0 && this.#roll(5) === 0 && this.#repeat(log, model, producerId, moment)) continue
      const isInTransactions = producerId >= 0 && producerId < IN_TRANSACTIONS
      if (isInTransactions && this.#endTransaction(log, model, producerId, moment)) continue
      this.#appendNew(log, model, producerId, moment)
    }
  }

  /** The producer's state in the model, or in the log if the log may have lost it. */
  #known(log: Log, model: PartitionModel, producerId: number): ModelProducer | undefined {
    if (!model.mayLoseProducers) return model.producers().get(producerId)
    const known = log.activeProducers().find((producer) => Number(producer.producerId) === producerId)
    if (known === undefined) return undefined
    const {
      producerEpoch: epoch,
      lastSequence,
      currentTransactionStartOffset: transactionStartOffset,
    } = known
    return { epoch, lastSequence, transactionStartOffset }
  }

  #timestamp(nowMs: number): number {
    const times = [0, nowMs - this.#roll(2_000), Number.MAX_SAFE_INTEGER]
    return this.#roll(8) > 0 ? nowMs : (times[this.#roll(3)] ?? nowMs)
  }

  #appendNew(log: Log, model: PartitionModel, producerId: number, moment: Moment): void {
    const known = this.#known(log, model, producerId)
    const isNewEpoch = known !== undefined && known.transactionStartOffset < 0 && this.#roll(10) === 0
    // Occasionally use a large batch, and have it written asynchronously.
    const isLarge = this.#roll(40) === 0
    if (isLarge) vi.spyOn(log.state.environment.writeLatency, 'isSlow').mockReturnValueOnce(true)
    const sizeBytes = isLarge ? 70_000 : 1 + this.#roll(400)
    const first = this.#roll(3) === 0 ? SEQUENCE_MAX - this.#roll(4) : 0
    // A producer whose first batch was rolled back resends it.
    const begins = log.activeProducers().some((known) => Number(known.producerId) === producerId) ? 0 : first
    const next = known === undefined ? begins : isNewEpoch ? 0 : sequenceAfter(known.lastSequence, 1)
    const sent: Sent = {
      recordCount: model.compacts ? 1 : 1 + this.#roll(3),
      key: `k${this.#roll(4)}`,
      producerId,
      producerEpoch: producerId < 0 ? -1 : (known?.epoch ?? 0) + (isNewEpoch ? 1 : 0),
      baseSequence: producerId < 0 ? -1 : next,
      isTransactional: producerId >= 0 && producerId < IN_TRANSACTIONS,
      timestampMs: this.#timestamp(moment.nowMs),
    }
    const isFetched = this.#roll(5) === 0
    // Simulate a compaction gap on the leader.
    const gap = isFetched && model.compacts ? this.#roll(3) : 0
    const place = isFetched ? { baseOffset: log.logEndOffset + gap, leaderEpoch: moment.leaderEpoch } : {}
    const bytes = encoded(sent, `${this.#values++}`.padEnd(sizeBytes, '.'), place)
    const outcome = log.append(bytes, { origin: isFetched ? 'replica' : 'client', ...moment })
    if (outcome.ok && !outcome.duplicate) {
      const { baseOffset } = outcome
      const checksum = bytes.readUInt32BE(17)
      model.append({ ...sent, kind: 'data', baseOffset, leaderEpoch: moment.leaderEpoch, checksum })
    } else if (outcome.ok || outcome.errorCode !== errorCode.KAFKA_STORAGE_ERROR)
      throw new Error(`producer ${producerId}: ${outcome.ok ? 'new, and a duplicate' : outcome.message}`)
  }

  /** Resends a producer's last batch. Returns false if there is none. */
  #repeat(log: Log, model: PartitionModel, producerId: number, moment: Moment): boolean {
    const last = model.batches.findLast((batch) => batch.producerId === producerId)
    if (last?.kind !== 'data' || model.mayLoseProducers) return false
    const outcome = log.append(encoded(last, 'again'), { origin: 'client', ...moment })
    if (outcome.ok && outcome.baseOffset !== last.baseOffset)
      throw new Error(`producer ${producerId} repeats ${last.baseOffset}, now at ${outcome.baseOffset} too`)
    return true
  }

  #endTransaction(log: Log, model: PartitionModel, id: number, moment: Moment): boolean {
    const known = this.#known(log, model, id)
    if (known === undefined || known.transactionStartOffset < 0 || this.#roll(3) > 0) return false
    const commits = this.#roll(2) === 0
    const producerEpoch = known.epoch + this.#roll(2)
    const producerId = BigInt(id)
    const bytes = markerBatch({ producerId, producerEpoch, commits, timestamp: moment.nowMs })
    const outcome = log.append(bytes, { origin: 'coordinator', ...moment })
    if (!outcome.ok) return true
    model.append({
      baseOffset: outcome.baseOffset,
      recordCount: 1,
      leaderEpoch: moment.leaderEpoch,
      checksum: bytes.readUInt32BE(17),
      key: '',
      kind: commits ? 'commit' : 'abort',
      producerId: id,
      producerEpoch,
      baseSequence: -1,
      isTransactional: true,
      timestampMs: moment.nowMs,
    })
    return true
  }
}
