/** Shows that each transaction invariant fails on a hand-made history, and accepts what Kafka allows. */
import { expect, it } from 'vitest'
import { History } from '../../../src/simulation/history.ts'
import { transactionInvariants } from '../../../src/simulation/invariants/transactions.ts'
import {
  FINAL_READER,
  outputLabel,
  type RecordedTransaction,
  TAIL_READER,
  type TransactionLogEntry,
} from '../../../src/simulation/transaction-history.ts'
import { BALANCES, LEDGER, OUTPUTS } from '../../../src/simulation/workload/topics.ts'
import { violated } from './valid-history.ts'

const WRITTEN_MS = 10
const ENDED_MS = 20
const READ_MS = 30
const TOPIC = 'events'

type Ending = 'commit' | 'abort' | 'unacknowledged commit'

/** Builds a history in which each transaction has its own producer. */
class Scene {
  readonly history = new History()
  readonly #logs = new Map<string, TransactionLogEntry[]>()

  /** `labels` are written to `topic`, followed by the marker. The final reader sees them if they commit. */
  transaction(
    name: string,
    ending: Ending,
    labels: readonly string[],
    topic = TOPIC,
    key: string | null = null,
  ): RecordedTransaction {
    const { transactions } = this.history.transactional
    const isCommit = ending !== 'abort'
    const transaction: RecordedTransaction = {
      name,
      process: 'p',
      transactionalId: name,
      protocol: 'epoch-bump',
      producerId: BigInt(transactions.length),
      producerEpoch: 1,
      writes: [],
      offsets: [],
      reads: [],
      ends: [{ isCommit, invokedMs: ENDED_MS, isAcknowledged: ending !== 'unacknowledged commit' }],
      repeatedEnds: [],
    }
    transactions.push(transaction)
    for (const label of labels) {
      const offset = this.append(transaction, { label }, topic)
      transaction.writes.push({ topic, partition: 0, label, key, invokedMs: WRITTEN_MS, offset })
      if (isCommit) this.read(FINAL_READER, label)
    }
    this.append(transaction, { kind: isCommit ? 'commit' : 'abort', producerEpoch: 2 }, topic)
    return transaction
  }

  log(topic = TOPIC): TransactionLogEntry[] {
    const entries = this.#logs.get(topic) ?? []
    if (!this.#logs.has(topic))
      this.history.transactional.logs.push({ topic, partition: 0, node: 1, entries })
    this.#logs.set(topic, entries)
    return entries
  }

  append(
    { producerId, producerEpoch }: RecordedTransaction,
    entry: Partial<TransactionLogEntry>,
    topic = TOPIC,
  ): number {
    const offset = this.log(topic).length
    this.log(topic).push({ offset, producerId, producerEpoch, kind: 'record', label: '', ...entry })
    return offset
  }

  change(offset: number, change: Partial<TransactionLogEntry>): void {
    Object.assign(this.log()[offset] ?? {}, change)
  }

  read(reader: string, label: string, atMs = READ_MS): void {
    const { transactions, reads } = this.history.transactional
    const write = transactions.flatMap(({ writes }) => writes).find((one) => one.label === label)
    reads.push({
      reader,
      topic: write?.topic ?? TOPIC,
      partition: 0,
      offset: write?.offset ?? 0,
      label,
      atMs,
    })
  }

  hide(label: string): void {
    const { reads } = this.history.transactional
    reads.splice(
      reads.findIndex((read) => read.label === label),
      1,
    )
  }

  fence({ transactionalId, producerId }: RecordedTransaction, endedMs: number): void {
    this.history.transactional.inits.push({ transactionalId, producerId, producerEpoch: 3, endedMs })
  }

  /** Commits one output for `input`. */
  process(name: string, input: string): void {
    this.transaction(name, 'commit', [outputLabel(input, name)], OUTPUTS)
  }
}

/** Each case starts with a committed transaction (offsets 0 to 2) and an aborted one (3 and 4). */
type Case = (scene: Scene, committed: RecordedTransaction, aborted: RecordedTransaction) => void

function violatedBy(change: Case): string[] {
  const scene = new Scene()
  change(scene, scene.transaction('c', 'commit', ['c.0', 'c.1']), scene.transaction('a', 'abort', ['a.0']))
  return violated(scene.history)
}

const pendingOffset = { partition: 0, offset: 7, invokedMs: WRITTEN_MS, isAcknowledged: true }

const violations: Record<string, Record<string, Case>> = {
  'no reads of aborted transactions': {
    'an aborted record is read': (scene) => scene.read('r', 'a.0'),
    'a record that was never written is read': (scene) => scene.read('r', 'x'),
  },
  'no precommitted reads': {
    'a record is read before its commit': (scene) => scene.read('r', 'c.0', ENDED_MS - 1),
  },
  'transactions are atomic': {
    'a committed record is missing': (scene) => scene.hide('c.1'),
    'half of an unacknowledged commit is visible': (scene) => {
      scene.transaction('u', 'unacknowledged commit', ['u.0', 'u.1'])
      scene.hide('u.0')
    },
    'a reader skips a committed record': (scene) => scene.read(TAIL_READER, 'c.1'),
    'compaction keeps an older value': (scene) => {
      scene.transaction('k', 'commit', ['k.0', 'k.1'], BALANCES, 'key')
      scene.hide('k.1')
    },
    'a committed offset is lost': ({ history }, committed) => {
      committed.offsets.push(pendingOffset)
      history.transactional.finalOffsets.set(0, 0)
    },
    'an aborted offset takes effect': ({ history }, _, aborted) => {
      aborted.offsets.push(pendingOffset)
      history.transactional.finalOffsets.set(0, 7)
    },
  },
  'no circular information flow': {
    'three transactions read from each other': (scene, committed) => {
      committed.reads.push('d.0')
      scene.transaction('d', 'commit', ['d.0']).reads.push('e.0')
      scene.transaction('e', 'commit', ['e.0']).reads.push('c.0')
    },
  },
  'one marker per transaction': {
    'a record follows its marker': (scene, _, aborted) => {
      scene.append(aborted, { label: 'a.0' })
      scene.append(aborted, { kind: 'abort', producerEpoch: 2 })
    },
    'one marker ends two transactions': (scene, _, { producerId }) => {
      scene.transaction('b', 'abort', ['b.0'])
      for (const offset of [5, 6]) scene.change(offset, { producerId })
      scene.log().splice(4, 1)
    },
    'the marker does not bump the epoch': (scene) => scene.change(2, { producerEpoch: 1 }),
  },
  'no hanging transactions': {
    'the last stable offset is stuck': ({ history }) => {
      history.transactional.stillOpen.push({
        topic: TOPIC,
        partition: 0,
        lastStableOffset: 3,
        highWatermark: 5,
      })
    },
    'a replica lacks a marker': (scene) => scene.log().pop(),
  },
  'zombies are fenced': {
    'a zombie writes': (scene, _, aborted) => scene.fence(aborted, WRITTEN_MS - 1),
    'a zombie commits': (scene, committed) => scene.fence(committed, ENDED_MS - 1),
    'a zombie sends offsets': (scene, _, aborted) => {
      scene.fence(aborted, WRITTEN_MS + 1)
      aborted.offsets.push({ ...pendingOffset, invokedMs: WRITTEN_MS + 2 })
    },
  },
  'transaction outcomes are final': {
    'the marker contradicts the response': (scene) => scene.change(4, { kind: 'commit' }),
    'the opposite EndTxn succeeds': (_, committed) =>
      committed.repeatedEnds.push({ isCommit: false, error: null }),
    'a repeated EndTxn fails although the producer is current': (scene, committed) => {
      committed.repeatedEnds.push({ isCommit: true, error: 'PRODUCER_FENCED' })
      scene.transaction('d', 'commit', ['d.0'])
    },
  },
  'exactly-once processing': {
    'an input has no output': (scene) => scene.transaction('i', 'commit', ['i.0'], LEDGER),
    'an output has no input': (scene) => scene.process('o', 'i.0'),
    'an input has two outputs': (scene) => {
      scene.transaction('i', 'commit', ['i.0'], LEDGER)
      for (const name of ['o', 'p']) scene.process(name, 'i.0')
    },
  },
}

const allowed: Record<string, Case> = {
  'a repeated marker': (scene, committed) => scene.append(committed, { kind: 'commit', producerEpoch: 2 }),
  'a commit that began before the fencing': (scene, committed) => scene.fence(committed, ENDED_MS + 1),
  'a repeated EndTxn of a fenced producer': (_, committed) =>
    committed.repeatedEnds.push({ isCommit: true, error: 'PRODUCER_FENCED' }),
  'a value that compaction has replaced': (scene) => {
    scene.transaction('k', 'commit', ['k.0', 'k.1'], BALANCES, 'key')
    scene.hide('k.0')
  },
  'one output for each input': (scene) => {
    scene.transaction('i', 'commit', ['i.0'], LEDGER)
    scene.transaction('failed', 'abort', [outputLabel('i.0', 'failed')], OUTPUTS)
    scene.process('o', 'i.0')
  },
}

for (const [invariant, cases] of Object.entries(violations))
  it.each(Object.entries(cases))(`"${invariant}" fails if %s`, (_, change) => {
    expect(violatedBy(change)).toEqual([invariant])
  })

it('covers every transaction invariant', () => {
  expect(Object.keys(violations)).toEqual(Object.keys(transactionInvariants))
})

it.each(Object.entries(allowed))('every invariant accepts %s', (_, change) => {
  expect(violatedBy(change)).toEqual([])
})
