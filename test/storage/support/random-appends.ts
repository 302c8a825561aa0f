/**
 * What clients, the transaction coordinator and a leader append in a random life: plain records, producers, some of them in
 * transactions, with sequences that wrap and times at their limits.
 */

import { errorCode } from '../../../src/protocol/errors.ts'
import type { Log } from '../../../src/storage/log.ts'
import { sequenceAfter } from '../../../src/storage/producer-entry.ts'
import { markerBatch, type TestBatch, testBatch } from './batches.ts'
import type { ModelBatch, ModelProducer, PartitionModel } from './partition-model.ts'

const PRODUCERS = 4
/** Those below send in transactions only. */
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

  /** Throws where the log takes what it should refuse, or refuses what it should take. */
  some(log: Log, model: PartitionModel, moment: Moment): void {
    for (let count = 1 + this.#roll(4); count > 0; count--) {
      const producerId = this.#roll(PRODUCERS + 1) - 1
      if (producerId >= 0 && this.#roll(5) === 0 && this.#repeat(log, model, producerId, moment)) continue
      const isInTransactions = producerId >= 0 && producerId < IN_TRANSACTIONS
      if (isInTransactions && this.#endTransaction(log, model, producerId, moment)) continue
      this.#appendNew(log, model, producerId, moment)
    }
  }

  /** What a producer goes on from; where the log may have forgotten it, as it is known there. */
  #known(log: Log, model: PartitionModel, producerId: number): ModelProducer | undefined {
    if (!model.forgetsProducers) return model.producers().get(producerId)
    const told = log.activeProducers().find((producer) => Number(producer.producerId) === producerId)
    if (told === undefined) return undefined
    const { producerEpoch: epoch, lastSequence, currentTransactionStartOffset: transactionStartOffset } = told
    return { epoch, lastSequence, transactionStartOffset }
  }

  #timestamp(nowMs: number): number {
    const times = [0, nowMs - this.#roll(2_000), Number.MAX_SAFE_INTEGER]
    return this.#roll(8) > 0 ? nowMs : (times[this.#roll(3)] ?? nowMs)
  }

  #appendNew(log: Log, model: PartitionModel, producerId: number, moment: Moment): void {
    const known = this.#known(log, model, producerId)
    const isNewEpoch = known !== undefined && known.transactionStartOffset < 0 && this.#roll(10) === 0
    // Now and then one that is not written at once.
    const sizeBytes = this.#roll(40) === 0 ? 70_000 : 1 + this.#roll(400)
    const first = this.#roll(3) === 0 ? SEQUENCE_MAX - this.#roll(4) : 0
    // One whose first batch was taken back begins with it again.
    const begins = log.activeProducers().some((told) => Number(told.producerId) === producerId) ? 0 : first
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
    // Where the leader has compacted its log.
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

  /** Sends a producer's last batch again; false where there is none. */
  #repeat(log: Log, model: PartitionModel, producerId: number, moment: Moment): boolean {
    const last = model.batches.findLast((batch) => batch.producerId === producerId)
    if (last?.kind !== 'data' || model.forgetsProducers) return false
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
