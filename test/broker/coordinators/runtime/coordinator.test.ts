/** The coordinator runtime hosting a toy state machine: a sum that resets one second after the last addition. */
import { beforeEach, expect, it, vi } from 'vitest'
import {
  COORDINATOR_TIMER_RETRY_MS,
  Coordinator,
} from '../../../../src/broker/coordinators/runtime/coordinator.ts'
import type { Decision, StateMachine } from '../../../../src/broker/coordinators/runtime/state-machine.ts'
import type { Partition } from '../../../../src/broker/partitions/partition.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { limits } from '../../../../src/runtime/limits.ts'
import { silentLog } from '../../../../src/runtime/log.ts'
import { testBatch } from '../../../storage/support/batches.ts'
import { ManagedWorld } from '../../../storage/support/managed-world.ts'
import { partitionOn } from '../../support/partition.ts'

interface SumTypes {
  readonly state: number
  readonly request: { readonly token: number; readonly add: number }
  readonly event: 'reset'
  readonly reply: { readonly token: number; readonly sum?: number; readonly errorCode?: number }
  readonly record: number
  readonly decision: Decision<number, this['reply'], 'reset'>
}

const RESET_MS = 1_000
const resetTimer = { type: 'set', key: 'reset', delayMs: RESET_MS, command: 'reset' } as const

const sumMachine: StateMachine<SumTypes> = {
  name: 'sum',
  emptyState: 0,
  decide(state, command) {
    if (command === 'reset') return { records: [0], replies: [], timers: [] }
    const sum = state + command.add
    return { records: [sum], replies: [{ token: command.token, sum }], timers: [resetTimer] }
  },
  apply: (state, { records }) => records.at(-1) ?? state,
  encode: (sum) => ({ key: Buffer.from('sum'), value: Buffer.from(String(sum)) }),
  replay: (_state, { value }) => ({ ok: true, state: Number(String(value)), skipped: null }),
  replayTransactionEnd: (state) => state,
  timersAfterLoad: (state) => (state === 0 ? [] : [resetTimer]),
  errorReply: ({ token }, errorCode) => ({ token, errorCode }),
}

let storage: ManagedWorld
let partition: Partition
let coordinator: Coordinator<SumTypes>
let replies: SumTypes['reply'][]

function start(machine = sumMachine): Coordinator<SumTypes> {
  const world = { clock: storage.clock, calendar: storage.clock, log: silentLog }
  const options = {
    world,
    commitTimeoutMs: () => 5_000,
    mayBeDeposed: () => false,
    isMetadataStale: () => false,
    isMovePlanned: () => false,
  }
  return new Coordinator(partition, machine, options)
}

function add(amount: number): void {
  coordinator.request(
    (token) => ({ token, add: amount }),
    (reply) => replies.push(reply),
  )
  storage.settle()
}

function replicateUpTo(offset: number): void {
  const offsets = { persistedOffset: offset, logEndOffset: offset, logStartOffset: 0, sequence: 0 }
  partition.onFollowerFetched({ replica: 2, brokerEpoch: 2n, nowMs: storage.clock.nowMs, ...offsets })
}

beforeEach(async () => {
  storage = new ManagedWorld()
  await storage.start()
  partition = partitionOn(storage, { replicas: [1, 2] })
  coordinator = start()
  replies = []
  replicateUpTo(0)
})

it('applies a decision at once and holds its reply until the records commit', () => {
  add(2)
  add(3)
  expect([coordinator.state, replies]).toEqual([5, []])
  replicateUpTo(1)
  expect(replies).toMatchObject([{ sum: 2 }])
  replicateUpTo(2)
  expect(replies).toMatchObject([{ sum: 2 }, { sum: 5 }])
})

it('fails pending and new requests and cancels timers when it resigns', () => {
  add(2)
  coordinator.resign()
  add(3)
  storage.clock.advance(RESET_MS)
  expect(replies.map((reply) => reply.errorCode)).toEqual([
    errorCode.NOT_COORDINATOR,
    errorCode.NOT_COORDINATOR,
  ])
  expect(partition.log.logEndOffset).toBe(1)
})

it('rebuilds the state and its timers from the log', () => {
  add(2)
  coordinator.resign()
  coordinator = start()
  storage.settle()
  expect(coordinator.state).toBe(2)
  storage.clock.advance(RESET_MS)
  expect([coordinator.state, partition.log.logEndOffset]).toEqual([0, 2])
})

it('reloads after a failed append', () => {
  add(2)
  partition.onFailed(0, errorCode.KAFKA_STORAGE_ERROR)
  expect([coordinator.phase, coordinator.state]).toEqual(['loading', 0])
  expect(replies).toMatchObject([{ errorCode: errorCode.NOT_COORDINATOR }])
  storage.settle()
  expect(coordinator.phase).toBe('serving')
})

it('delays an overdue timer after a reload, so that a full disk causes no busy loop', () => {
  add(2)
  coordinator.resign()
  coordinator = start({ ...sumMachine, timersAfterLoad: () => [{ ...resetTimer, delayMs: 0 }] })
  storage.settle()
  expect(partition.log.logEndOffset).toBe(2)
  partition.onFailed(0, errorCode.KAFKA_STORAGE_ERROR)
  storage.settle()
  expect([coordinator.phase, partition.log.logEndOffset]).toEqual(['serving', 2])
  storage.clock.advance(COORDINATOR_TIMER_RETRY_MS)
  expect(partition.log.logEndOffset).toBe(3)
})

it('refuses a request whose records exceed the budget, without encoding the rest', () => {
  const value = Buffer.alloc(limits.coordinatorRequestBytesMax / 64)
  let encodedCount = 0
  coordinator = start({
    ...sumMachine,
    decide: (state, command) => ({ ...sumMachine.decide(state, command), records: Array(100_000).fill(1) }),
    encode: () => ({ key: Buffer.from(String(encodedCount++)), value }),
  })
  storage.settle()
  add(1)
  expect(replies).toEqual([{ token: 1, errorCode: errorCode.UNKNOWN_SERVER_ERROR }])
  expect(encodedCount).toBe(64)
  expect(partition.log.logEndOffset).toBe(0)
})

it('stops reading the log once it has resigned', () => {
  const batch = testBatch({ records: [{ key: 'sum', value: '1'.padEnd(limits.readChunkBytes * 0.6) }] })
  for (let count = 0; count < 5; count++)
    partition.append(Buffer.from(batch), { origin: 'coordinator', nowMs: 0 })
  storage.settle()
  const replay = vi.fn(sumMachine.replay)
  start({ ...sumMachine, replay })
  storage.settle()
  expect(replay).toHaveBeenCalledTimes(5)

  replay.mockClear()
  start({ ...sumMachine, replay }).resign()
  storage.settle()
  expect(replay).toHaveBeenCalledTimes(1)
})
