/** Reads from the cache of recent appends, and the release of its memory. */

import { expect, it } from 'vitest'
import { limits } from '../../../src/runtime/limits.ts'
import type { RecordsMemory } from '../../../src/storage/log/append/append-outcome.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { testBatch } from '../support/batches.ts'
import { retain } from '../support/cleaning.ts'
import { dice } from '../support/managed-world.ts'
import { TestWorld } from '../support/world.ts'

/** A connection's receive buffer, which is overwritten once it is released. */
class ReceivedMemory implements RecordsMemory {
  readonly bytes: Buffer
  #holders = 1

  /** `besideBytes` is the size of the other data in the buffer. */
  constructor(records: Buffer, besideBytes: number) {
    const memory = Buffer.allocUnsafeSlow(records.length + besideBytes)
    this.bytes = memory.subarray(0, records.copy(memory))
  }

  get isFree(): boolean {
    return this.#holders === 0
  }

  retain(): void {
    if (this.isFree) throw new Error('retained memory that was already reused')
    this.#holders++
  }

  release(): void {
    if (this.isFree) throw new Error('memory is released too often')
    this.#holders--
    if (this.isFree) this.bytes.fill(0xee)
  }
}

function produce(world: TestWorld, log: Log, records: Buffer, besideBytes = 0): ReceivedMemory {
  const memory = new ReceivedMemory(records, besideBytes)
  const outcome = world.append(log, memory.bytes, { memory, released: () => memory.release() })
  if (!outcome.ok) throw new Error(outcome.message)
  return memory
}

const batchOf = (sizeBytes: number) => testBatch({ records: [{ value: '.'.repeat(sizeBytes) }] })

/** A log whose end was just read. */
function withTailReader(world: TestWorld): Log {
  const log = world.create()
  produce(world, log, batchOf(10))
  world.settle()
  expect(world.offsets(log, 0)).toEqual([0])
  return log
}

it('serves tail readers from the receive buffer', () => {
  const world = new TestWorld()
  const log = withTailReader(world)
  const received = [produce(world, log, batchOf(100)), produce(world, log, batchOf(200))]
  world.settle()
  const outcome = world.read(log, 1)
  if (!outcome.ok) throw new Error(outcome.message)
  expect(outcome.buffers.map(({ buffer }) => buffer)).toEqual(received.map(({ bytes }) => bytes.buffer))
  expect(outcome).toMatchObject({ baseOffset: 1, nextOffset: 3 })
  outcome.release()
  expect(() => outcome.release()).toThrow(/released twice/)
})

it('caches nothing for a log without tail readers', () => {
  const world = new TestWorld()
  const log = world.create()
  const unread = produce(world, log, batchOf(10))
  world.settle()
  expect(unread.isFree).toBe(true)
  world.offsets(log, 0)
  const kept = Array.from({ length: limits.recentAppendsMax + 1 }, () => produce(world, log, batchOf(10)))
  world.settle()
  expect(kept.filter(({ isFree }) => isFree)).toHaveLength(1)
  const later = produce(world, log, batchOf(10))
  world.settle()
  expect(later.isFree).toBe(true)
})

it('stays within its memory limit, however small the records are', () => {
  const world = new TestWorld()
  const log = withTailReader(world)
  const mebibyte = 2 ** 20
  const received = Array.from({ length: 20 }, () => produce(world, log, batchOf(mebibyte - 200)))
  world.settle()
  const keptBytes = received.filter(({ isFree }) => !isFree).length * mebibyte
  expect(keptBytes).toBeLessThanOrEqual(limits.recentAppendsBytesMax)
  expect(keptBytes).toBeGreaterThan(limits.recentAppendsBytesMax - 2 * mebibyte)
})

it('copies a small append, so that a slow reader does not retain the whole buffer', () => {
  const world = new TestWorld()
  const log = withTailReader(world)
  const received = produce(world, log, batchOf(100), 64 * 1024)
  world.settle()
  expect(received.isFree).toBe(true)
  expect(world.offsets(log, 1)).toEqual([1])
})

it('leaves a larger append in a much larger buffer to the file', () => {
  const world = new TestWorld()
  const log = withTailReader(world)
  const received = produce(world, log, batchOf(limits.recentAppendCopyBytesMax), 256 * 1024)
  world.settle()
  expect(received.isFree).toBe(true)
  expect(log.state.environment.recentAppends.read(log.state, 1, 2, 1_000_000)).toBeNull()
  expect(world.offsets(log, 1)).toEqual([1])
})

it.each([
  [
    'retention',
    (world: TestWorld, log: Log) => {
      log.setHighWatermark(log.logEndOffset)
      log.roll(world.clock.wallMs())
      log.deleteRecordsBefore(log.logEndOffset)
      retain(world, log, world.clock.wallMs())
    },
  ],
  ['closing the log', (_world: TestWorld, log: Log) => log.close(() => {})],
])('keeps no record in memory after %s', (_cause, remove) => {
  const world = new TestWorld()
  const log = withTailReader(world)
  const received = produce(world, log, batchOf(100))
  world.settle()
  expect(received.isFree).toBe(false)

  remove(world, log)
  world.settle()
  expect(received.isFree).toBe(true)
})

it('never returns truncated records or reused memory', () => {
  const roll = dice(1)
  const world = new TestWorld()
  const log = world.create({ segmentBytes: 20_000 })
  let written: Buffer[] = []
  const memories = new Set<ArrayBufferLike>()
  let servedFromMemory = 0
  for (let step = 0; step < 3_000; step++) {
    if (roll(40) === 0) {
      const offset = roll(written.length + 1)
      log.truncateTo(offset, () => {})
      world.settle()
      written = written.slice(0, offset)
    }
    for (let count = roll(4); count > 0; count--) {
      const sizeBytes = roll(20) === 0 ? limits.syncWriteBytesMax : roll(2_000)
      const received = produce(world, log, batchOf(sizeBytes), roll(2) * 20_000)
      memories.add(received.bytes.buffer)
      written.push(Buffer.from(received.bytes))
    }
    world.settle()
    const from = Math.max(0, written.length - roll(12))
    const to = from + roll(written.length - from + 1)
    const outcome = world.read(log, from, { sizeBytesMax: 1 + roll(100_000), upperBoundOffset: to })
    if (!outcome.ok) throw new Error(outcome.message)
    const { buffers, nextOffset } = outcome
    expect(nextOffset > from, `step ${step}: from ${from} to ${to}`).toBe(to > from)
    expect(Buffer.concat(buffers).equals(Buffer.concat(written.slice(from, nextOffset)))).toBe(true)
    expect(nextOffset).toBeLessThanOrEqual(Math.max(from, to))
    if (buffers[0] !== undefined && memories.has(buffers[0].buffer)) servedFromMemory++
    outcome.release()
  }
  expect(servedFromMemory).toBeGreaterThan(100)
})
