/** The transaction state machine, under a host whose markers and timers the test controls. */

import { beforeEach, describe, expect, it } from 'vitest'
import { compileClientPattern } from '../../../src/broker/coordinators/client-pattern.ts'
import { applyDecision, applyRecord } from '../../../src/coordination/transactions/apply.ts'
import { decide, timersAfterLoad } from '../../../src/coordination/transactions/decide.ts'
import type {
  TransactionCommand,
  TransactionEvent,
  TransactionReply,
  TransactionsContext,
  TransactionsDecision,
} from '../../../src/coordination/transactions/decision.ts'
import { listTransactions } from '../../../src/coordination/transactions/describe.ts'
import { emptyTransactions, type TransactionsState } from '../../../src/coordination/transactions/state.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import {
  decodeTransactionRecord,
  encodeTransactionRecord,
  type TransactionRecord,
} from '../../../src/protocol/stored/transaction-log.ts'

const transactionalId = 'tx'
const TIMEOUT_MS = 1_000
const LAST_EPOCH = 32_766
const CLASSIC = 0
const BUMP = 2
const { PRODUCER_FENCED, INVALID_TXN_STATE, INVALID_PRODUCER_ID_MAPPING, CONCURRENT_TRANSACTIONS } = errorCode

let state: TransactionsState
let context: TransactionsContext
let log: TransactionRecord[]
let nextProducerId: bigint

function run(command: TransactionCommand): TransactionsDecision {
  const decision = decide(state, command, context)
  state = applyDecision(state, decision)
  log.push(...decision.records)
  return decision
}

function event(type: Exclude<TransactionEvent['type'], 'expire-ids'>): TransactionsDecision {
  return run({ type, transactionalId })
}

function init(producerEpoch = -1, producerId = producerEpoch < 0 ? -1n : 1n, overrides = {}) {
  const request = { token: 1, transactionalId, producerId, producerEpoch, newProducerId: nextProducerId++ }
  return run({ type: 'init-producer-id', ...request, timeoutMs: TIMEOUT_MS, ...overrides })
}

function add(producerEpoch: number, overrides = {}) {
  const request = { token: 2, transactionalId, producerId: 1n, producerEpoch, transactionVersion: CLASSIC }
  const partitions = [{ topic: 't', partitionIds: [0] }]
  return run({ type: 'add-partitions', ...request, partitions, verifyOnly: false, ...overrides })
}

function end(producerEpoch: number, committed: boolean, transactionVersion: number, producerId = 1n) {
  const request = { token: 3, transactionalId, producerId, producerEpoch, newProducerId: 99n }
  return run({ type: 'end-transaction', ...request, committed, transactionVersion })
}

function reload(): void {
  state = emptyTransactions
  for (const record of log) {
    const { key, value } = encodeTransactionRecord(record)
    const decoded = decodeTransactionRecord(key, value)
    const next = decoded.ok ? applyRecord(state, decoded.value) : null
    if (next === null) throw new Error('The record cannot be replayed')
    state = next
  }
}

function setEpoch(producerEpoch: number): void {
  const known = state.transactions.get(transactionalId)
  if (known === undefined) throw new Error('The id is unknown')
  state = { ...state, transactions: state.transactions.with(transactionalId, { ...known, producerEpoch }) }
}

function granted(producerId: bigint, producerEpoch: number): Partial<TransactionReply>[] {
  return [{ errorCode: 0, producerId, producerEpoch }]
}

function expectRejected(decision: TransactionsDecision, code: number): void {
  expect(decision).toMatchObject({ records: [], effects: [], timers: [], replies: [{ errorCode: code }] })
}

beforeEach(() => {
  state = emptyTransactions
  context = { nowMs: 10_000, featureLevel: 2, timeoutMsMax: 5_000, idExpirationMs: 60_000 }
  log = []
  nextProducerId = 1n
  init()
})

describe('InitProducerId', () => {
  it('bumps the epoch once for a retried request, until a new instance fences the producer', () => {
    expect(init(0).replies).toMatchObject(granted(1n, 1))
    expect(init(0).replies).toMatchObject(granted(1n, 1))
    expect(init().replies).toMatchObject(granted(1n, 2))
    expectRejected(init(1), PRODUCER_FENCED)
    expectRejected(init(2, 7n), PRODUCER_FENCED)
  })

  it('accepts the retry at a new coordinator, unless a new instance has fenced the producer', () => {
    init(0)
    reload()
    expect(init(0).replies).toMatchObject(granted(1n, 1))
    init()
    reload()
    expectRejected(init(1), PRODUCER_FENCED)
  })

  it('rejects invalid timeouts and ids', () => {
    for (const timeoutMs of [0, 5_001])
      expectRejected(init(-1, -1n, { timeoutMs }), errorCode.INVALID_TRANSACTION_TIMEOUT)
    for (const id of ['', 'é'.repeat(20_000)])
      expectRejected(init(-1, -1n, { transactionalId: id }), errorCode.INVALID_REQUEST)
  })

  it('aborts an ongoing transaction and replies after its markers', () => {
    add(0)
    expect(init()).toMatchObject({ replies: [], effects: [{ committed: false, producerEpoch: 1 }] })
    expect(event('markers-written').replies).toMatchObject(granted(1n, 2))
  })

  it.each(['before', 'after'])(
    'keeps a producer fenced by a new coordinator that loads %s the markers',
    (when) => {
      add(0)
      init()
      if (when === 'before') reload()
      event('markers-written')
      // The successor's request was lost with the coordinator, and so was the record of its epoch.
      if (when === 'after') log.pop()
      reload()
      expectRejected(init(0), PRODUCER_FENCED)
      expectRejected(end(0, false, BUMP), PRODUCER_FENCED)
      expect(init().replies).toMatchObject(granted(1n, 2))
    },
  )

  it('does not let a fenced producer abort the transaction of its successor', () => {
    init()
    add(1)
    expectRejected(init(0), PRODUCER_FENCED)
  })

  it('does not let a delayed retry abort the transaction that the producer has begun since', () => {
    init(0)
    add(1)
    expectRejected(init(0), PRODUCER_FENCED)
  })

  it('rotates the producer id at the last epoch, also for retries', () => {
    setEpoch(LAST_EPOCH)
    for (let attempt = 0; attempt < 3; attempt++)
      expect(init(LAST_EPOCH).replies).toMatchObject(granted(2n, 0))
  })

  it('never returns the epoch of the markers that ended the last transaction', () => {
    setEpoch(LAST_EPOCH)
    add(LAST_EPOCH)
    expect(event('transaction-timed-out').effects).toMatchObject([{ producerEpoch: LAST_EPOCH + 1 }])
    event('markers-written')
    expectRejected(end(LAST_EPOCH, false, BUMP), PRODUCER_FENCED)
    expect(init(LAST_EPOCH).replies).toMatchObject(granted(2n, 0))
  })
})

describe('AddPartitionsToTxn', () => {
  it('starts the timeout once, and writes only new partitions', () => {
    expect(add(0).timers).toMatchObject([{ delayMs: TIMEOUT_MS }])
    expect(add(0)).toMatchObject({ records: [], timers: [], replies: [{ errorCode: 0 }] })
    expect(add(0, { partitions: [{ topic: 't', partitionIds: [1, 1, 0] }] }).timers).toEqual([])
    expect(state.transactions.get(transactionalId)?.partitions).toEqual([
      { topic: 't', partitionIds: [0, 1] },
    ])
  })

  it('rejects other producers', () => {
    expectRejected(add(1), PRODUCER_FENCED)
    expectRejected(add(0, { producerId: 2n }), INVALID_PRODUCER_ID_MAPPING)
    expectRejected(add(0, { transactionalId: 'other' }), INVALID_PRODUCER_ID_MAPPING)
  })

  it('verifies without adding', () => {
    expect(add(0, { verifyOnly: true })).toMatchObject({
      records: [],
      replies: [{ unverified: [{ topic: 't' }] }],
    })
    add(0)
    expect(add(0, { verifyOnly: true }).replies).toMatchObject([{ errorCode: 0, unverified: [] }])
    end(0, true, CLASSIC)
    expectRejected(add(0, { verifyOnly: true }), CONCURRENT_TRANSACTIONS)
  })

  it('waits for the previous transaction, but not forever', () => {
    add(0)
    end(0, true, CLASSIC)
    expect(add(0).replies).toEqual([])
    expect(event('parked-requests-expired').replies).toMatchObject([{ errorCode: CONCURRENT_TRANSACTIONS }])
    add(0)
    expect(event('markers-written')).toMatchObject({
      records: [{ value: { transactionStatus: 4 } }, { value: { transactionStatus: 1 } }],
      replies: [{ errorCode: 0 }],
    })
    expect(state.parked.size).toBe(0)
  })
})

describe('EndTxn', () => {
  it.each([
    [CLASSIC, 0],
    [BUMP, 1],
  ])('keeps its outcome across retries and reloads at version %i', (version, epoch) => {
    expectRejected(end(0, true, version), INVALID_TXN_STATE)
    add(0)
    expect(end(0, true, version).effects).toMatchObject([{ committed: true, producerEpoch: epoch }])
    for (const step of [reload, () => event('markers-written'), reload]) {
      step()
      expect(end(0, true, version)).toMatchObject({ records: [], effects: [], replies: granted(1n, epoch) })
      expectRejected(end(0, false, version), INVALID_TXN_STATE)
      expectRejected(end(5, true, version), PRODUCER_FENCED)
      expectRejected(end(0, true, version, 5n), INVALID_PRODUCER_ID_MAPPING)
    }
  })

  it('aborts an empty transaction only with the epoch bump', () => {
    expectRejected(end(0, false, CLASSIC), INVALID_TXN_STATE)
    expect(end(0, false, BUMP).replies).toMatchObject(granted(1n, 1))
  })

  it('rotates the producer id at the last epoch', () => {
    setEpoch(LAST_EPOCH)
    add(LAST_EPOCH)
    const effects = [{ producerId: 1n, producerEpoch: LAST_EPOCH + 1 }]
    expect(end(LAST_EPOCH, true, BUMP)).toMatchObject({ effects, replies: granted(99n, 0) })
    reload()
    expect(end(LAST_EPOCH, true, BUMP).replies).toMatchObject(granted(99n, 0))
    event('markers-written')
    reload()
    expect(end(LAST_EPOCH, true, BUMP).replies).toMatchObject(granted(99n, 0))
    expect(add(0, { producerId: 99n }).replies).toMatchObject([{ errorCode: 0 }])
  })

  it('does not confirm the commit of a classic successor to a fenced producer', () => {
    init()
    add(1)
    end(1, true, CLASSIC)
    expectRejected(end(0, true, BUMP), PRODUCER_FENCED)
  })

  it('cannot commit after the timeout', () => {
    add(0)
    event('transaction-timed-out')
    expectRejected(end(0, true, CLASSIC), PRODUCER_FENCED)
    expectRejected(end(0, true, BUMP), INVALID_TXN_STATE)
  })
})

it('resumes timeouts and markers after a load', () => {
  add(0)
  reload()
  expect(timersAfterLoad(state, context.nowMs + 400)).toMatchObject([{ delayMs: 600 }])
  const { effects } = end(0, true, BUMP)
  reload()
  expect(timersAfterLoad(state, context.nowMs)).toMatchObject([{ command: { type: 'resume-markers' } }])
  expect(event('resume-markers').effects).toEqual(effects)
})

it('ends transactions at feature level 0, but begins none', () => {
  add(0)
  context = { ...context, featureLevel: 0 }
  expect(end(0, true, CLASSIC).replies).toMatchObject([{ errorCode: 0 }])
  event('markers-written')
  expectRejected(add(0), errorCode.UNSUPPORTED_VERSION)
  expectRejected(init(), errorCode.UNSUPPORTED_VERSION)
})

it('expires idle ids in bounded slices', () => {
  add(0)
  for (let index = 0; index < 500; index++) init(-1, -1n, { transactionalId: `idle-${index}` })
  expect(run({ type: 'expire-ids', from: '' }).records).toEqual([])
  context = { ...context, nowMs: context.nowMs + context.idExpirationMs }
  const slices: number[] = []
  for (let next: TransactionEvent | undefined = { type: 'expire-ids', from: '' }; next !== undefined;) {
    const { records, timers }: TransactionsDecision = run(next)
    slices.push(records.length)
    next = timers[0]?.type === 'set' ? timers[0].command : undefined
  }
  reload()
  expect([slices, [...state.transactions.keys()]]).toEqual([[200, 200, 100], [transactionalId]])
})

it('lists ids by state, producer, duration and pattern', () => {
  add(0)
  init(-1, -1n, { transactionalId: 'idle' })
  const list = (filters: object) => {
    const request = {
      stateFilters: [],
      producerIdFilters: [],
      durationFilter: -1n,
      transactionalIdPattern: null,
    }
    const response = listTransactions(
      [state],
      { ...request, ...filters },
      context.nowMs + 50,
      compileClientPattern,
    )
    return response.errorCode || response.transactionStates.map((listed) => listed.transactionalId)
  }
  expect(list({})).toEqual(['idle', 'tx'])
  expect(list({ stateFilters: ['Ongoing'] })).toEqual(['tx'])
  expect(list({ producerIdFilters: [2n] })).toEqual(['idle'])
  expect(list({ stateFilters: ['Ongoing'], durationFilter: 50n })).toEqual([])
  expect(list({ transactionalIdPattern: 'i.*' })).toEqual(['idle'])
  expect(list({ transactionalIdPattern: '(?i)ID\\w+' })).toEqual(['idle'])
  expect(list({ transactionalIdPattern: '(' })).toBe(errorCode.INVALID_REGULAR_EXPRESSION)
})
