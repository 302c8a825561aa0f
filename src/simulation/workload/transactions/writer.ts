/**
 * A process that writes transactions to several partitions, one of them compacted. A transaction may read before
 * it ends, and it commits, aborts or outlasts its timeout.
 */

import type { ProducerOptions } from '../../../client/index.ts'
import { LATEST, lookUpOffset } from '../../../client/internal.ts'
import type { SeededRandom } from '../../../runtime/seeded-random.ts'
import type { RecordedTransaction, TransactionHistory } from '../../transaction-history.ts'
import { BALANCES, LEDGER, LEDGER_PARTITIONS } from '../topics.ts'
import { CommittedReader } from './committed-reader.ts'
import { type PlannedWrite, RecordingProducer } from './recording-producer.ts'
import type { ProcessBody } from './supervisor.ts'

export const TRANSACTION_TIMEOUT_MS = 1_500
const PAUSE_MS_MAX = 500
const WORK_MS_MAX = 150
const READ_WAIT_MS = 20
const SENDS_MAX = 2
const RECORDS_MAX = 3
const KEYS = 4
/** The key range advances by one at this interval, so the last value of an old key must survive compaction. */
const KEY_MS = 1_000
const SHARES = { compacted: 0.3, read: 0.3, stall: 0.04, abort: 0.25, repeatEnd: 0.25, backToBack: 0.4 }

function planWrites(
  { name, writes }: RecordedTransaction,
  random: SeededRandom,
  nowMs: number,
): PlannedWrite[] {
  return Array.from({ length: 1 + random.below(RECORDS_MAX) }, (_, index) => {
    const label = `${name}.${writes.length + index}`
    return random.chance(SHARES.compacted)
      ? { topic: BALANCES, partition: 0, label, key: `k${Math.floor(nowMs / KEY_MS) + random.below(KEYS)}` }
      : { topic: LEDGER, partition: random.below(LEDGER_PARTITIONS.length), label, key: null }
  })
}

export function writer(history: TransactionHistory, options: ProducerOptions): ProcessBody {
  return async (cluster, name, random) => {
    const producer = new RecordingProducer(cluster, history, name, options)
    const reader = new CommittedReader(cluster, history, name, {
      maxWaitMs: READ_WAIT_MS,
      maxBytes: 64 * 1024,
    })
    for (const partition of LEDGER_PARTITIONS) {
      const offset = await lookUpOffset(cluster, LEDGER, partition, LATEST, true)
      reader.assign([...reader.positions, { topic: LEDGER, partition, offset }])
    }
    await producer.init()
    const work = async (transaction: RecordedTransaction): Promise<boolean> => {
      for (let sends = 1 + random.below(SENDS_MAX); sends > 0; sends--) {
        await producer.send(transaction, planWrites(transaction, random, cluster.world.clock.monotonicMs()))
        await cluster.pause(
          random.between(0, random.chance(SHARES.stall) ? 2 * TRANSACTION_TIMEOUT_MS : WORK_MS_MAX),
        )
      }
      if (random.chance(SHARES.read))
        transaction.reads.push(...(await reader.poll()).map(({ label }) => label))
      return !random.chance(SHARES.abort)
    }
    for (;;) {
      const transaction = await producer.transact(work)
      if (random.chance(SHARES.repeatEnd)) await producer.repeatEnd(transaction, random.chance(0.5))
      if (!random.chance(SHARES.backToBack)) await cluster.pause(random.between(0, PAUSE_MS_MAX))
    }
  }
}
