import { describe, expect, it } from 'vitest'
import { setBaseOffset } from '../../../src/protocol/records/batch.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import type { LogConfig } from '../../../src/storage/log/log-config.ts'
import { sizedBatch, testBatch } from '../support/batches.ts'
import { corruptOffsets, DIRECTORY, TestWorld, withoutTailMark } from '../support/world.ts'

const FOLDER = `${DIRECTORY}/t-0`
const FIRST = '00000000000000000000'
const EPOCH_FILE = 'leader-epoch-checkpoint'

function overwrite(world: TestWorld, name: string, content: Buffer): void {
  const file = world.disk.open(`${FOLDER}/${name}`, 'create')
  file.truncateSync(0)
  file.writeSync([content], 0)
  file.close()
}

/** A log with `count` batches, killed. */
function killed(count: number, config = {}): TestWorld {
  const world = new TestWorld()
  const log = withoutTailMark(world.create(config))
  for (let i = 0; i < count; i++)
    world.append(log, sizedBatch(300 + i), { leaderEpoch: i < count / 2 ? 1 : 2 })
  log.requestDurable()
  world.settle()
  world.die()
  return world
}

/** Appends and syncs one replicated batch at each offset. */
function copyDurably(world: TestWorld, log: Log, offsets: readonly number[], leaderEpoch = 1): void {
  for (const offset of offsets) {
    const batch = sizedBatch(300, { leaderEpoch })
    setBaseOffset(batch, 0, offset)
    world.append(log, batch, { origin: 'replica', leaderEpoch })
    world.settle()
  }
  log.requestDurable()
  world.settle()
}

/**
 * Four segments with epochs starting at 0, 2 and 9. The checkpoint has the first two, and the batch at offset
 * 1 is corrupt.
 */
function withCorruptOldSegment(): { readonly world: TestWorld; readonly config: Partial<LogConfig> } {
  const config = { segmentBytes: 1_000 }
  const world = new TestWorld()
  const log = withoutTailMark(world.create(config))
  for (let i = 0; i < 10; i++) world.append(log, sizedBatch(300), { leaderEpoch: i < 2 ? 1 : i < 9 ? 2 : 3 })
  log.requestDurable()
  world.settle()
  world.die()
  overwrite(world, EPOCH_FILE, Buffer.from('0\n2\n1 0\n2 2\n'))
  world.disk.corrupt(`${FOLDER}/${FIRST}.log`, 300, Buffer.alloc(100))
  return { world, config }
}

/** A killed log of four durable batches, each after a gap left by compaction on the leader. */
function withGaps(config = {}): TestWorld {
  const world = new TestWorld()
  const log = world.create(config)
  copyDurably(world, log, [50, 60, 70, 80])
  world.die()
  return world
}

/** Simulates a misdirected write from another segment: a complete batch at `offset` and part of the next. */
function misdirect(world: TestWorld, offset: number): void {
  const stray = sizedBatch(250)
  setBaseOffset(stray, 0, offset)
  const next = sizedBatch(400)
  setBaseOffset(next, 0, offset + 1)
  world.disk.corrupt(`${FOLDER}/${FIRST}.log`, 0, Buffer.concat([stray, next]).subarray(0, 512))
}

describe('an invalid batch in a segment with gaps', () => {
  it('is corruption from the first gap on, since earlier batches may be misdirected too', () => {
    const world = withGaps()
    misdirect(world, 65)
    for (const facts of [{ recoveryPoint: 81 }, { wasClean: true, recoveryPoint: 81 }]) {
      const log = world.open(facts)
      expect(log.corruption).toMatchObject({ offset: 0 })
      expect(world.read(log, 0)).toMatchObject({ ok: false, errorCode: 56 })
      world.die()
    }
    const log = world.open({ recoveryPoint: 81 })
    log.truncateTo(0, () => {})
    world.settle()
    expect([log.corruption, log.logEndOffset, world.content(`${FIRST}.log`).length]).toEqual([null, 0, 0])
  })

  it('is corruption, not a torn tail, if a misdirected batch skips the recovery point', () => {
    const world = withGaps()
    misdirect(world, 75)
    const before = world.content(`${FIRST}.log`)
    for (const compacts of [true, false]) {
      const log = world.open({ recoveryPoint: 71 }, { compacts })
      expect(log.corruption, `compacts ${compacts}`).toMatchObject({ offset: 0 })
      expect(world.content(`${FIRST}.log`)).toEqual(before)
      world.die()
    }
  })

  it('is corruption, not a torn tail, if a misdirected batch ends at the recovery point', () => {
    const world = killed(6)
    misdirect(world, 3)
    const log = world.open({ recoveryPoint: 4 })
    expect([corruptOffsets(log), log.logEndOffset]).toEqual([[[0, 3]], 6])
  })

  it('is a torn tail if valid batches reach the recovery point', () => {
    const world = withGaps()
    world.disk.corrupt(`${FOLDER}/${FIRST}.log`, 1_024, Buffer.alloc(512))
    const log = world.open({ recoveryPoint: 71 }, { compacts: true })
    expect([log.corruption, log.logEndOffset]).toEqual([null, 71])
  })

  it('is corruption from the first gap on when a read finds it', () => {
    const world = withGaps({ segmentBytes: 1_200 })
    const log = world.open({ wasClean: true, recoveryPoint: 81 }, { segmentBytes: 1_200 })
    misdirect(world, 65)
    expect(world.read(log, 66)).toMatchObject({ ok: false, errorCode: 56 })
    expect(corruptOffsets(log)).toEqual([[0, 80]])
  })
})

describe('recovery after an unclean shutdown', () => {
  it('truncates a tail torn at any byte of the last batch, and appends from there', () => {
    const world = killed(4)
    const whole = world.content(`${FIRST}.log`)
    const third = whole.length - sizedBatch(303).length
    for (let size = third; size < whole.length; size++) {
      overwrite(world, `${FIRST}.log`, whole.subarray(0, size))
      const log = world.open({ recoveryPoint: 2 })
      expect([log.logEndOffset, log.corruption], `cut at ${size}`).toEqual([3, null])
      expect(world.content(`${FIRST}.log`).length).toBe(third)
      expect(world.append(log, testBatch())).toMatchObject({ ok: true, baseOffset: 3 })
      world.settle()
      expect(world.offsets(log, 2)).toEqual([2, 3])
      world.die()
    }
  })

  it('does not take a flipped bit above the recovery point for a torn write', () => {
    const world = killed(4)
    const whole = world.content(`${FIRST}.log`)
    const third = whole.length - sizedBatch(303).length
    // The checksum does not cover base offset and leader epoch, but the neighbouring batches reveal them.
    for (const at of [third + 8, third + 16, third + 17, third + 22, third + 60, whole.length - 1]) {
      const bad = Buffer.from(whole)
      bad[at] = (bad[at] ?? 0) ^ 1
      overwrite(world, `${FIRST}.log`, bad)
      const log = world.open({ recoveryPoint: 2 })
      expect([log.logEndOffset, log.corruption?.offset], `bit flipped at ${at - third}`).toEqual([4, 3])
      world.die()
    }
  })

  it('reports a corrupt base offset as corruption at that batch, not as the log end', () => {
    const world = killed(6)
    const whole = world.content(`${FIRST}.log`)
    const second = whole.readInt32BE(8) + 12
    // One offset far beyond the segment's range, and one slightly too high.
    for (const at of [2, 7]) {
      const bad = Buffer.from(whole)
      bad[second + at] = (bad[second + at] ?? 0) ^ 0x40
      overwrite(world, `${FIRST}.log`, bad)
      const log = world.open({ recoveryPoint: 6 }, { indexIntervalBytes: 1_000_000 })
      expect([corruptOffsets(log), log.logEndOffset], `byte ${at}`).toEqual([[[1, 2]], 6])
      world.die()
    }
  })

  it('reports a corrupt leader epoch at its own batch', () => {
    const world = killed(6)
    const whole = world.content(`${FIRST}.log`)
    const second = whole.readInt32BE(8) + 12
    // From 1 to 9.
    whole[second + 15] = (whole[second + 15] ?? 0) ^ 8
    overwrite(world, `${FIRST}.log`, whole)
    const log = world.open({ recoveryPoint: 6 }, { indexIntervalBytes: 1_000_000 })
    expect(log.corruption).toMatchObject({ offset: 1 })
  })

  it('reports a corrupt leader epoch in the last batch of a segment, and keeps the checkpointed epochs', () => {
    const config = { segmentBytes: 400 }
    const world = killed(6, config)
    overwrite(world, EPOCH_FILE, Buffer.from('0\n2\n1 0\n2 3\n'))
    const path = '00000000000000000004.log'
    const corrupted = world.content(path)
    // From 2 to 10.
    corrupted[15] = (corrupted[15] ?? 0) ^ 8
    overwrite(world, path, corrupted)
    const log = world.open({ recoveryPoint: 5 }, config)
    expect(corruptOffsets(log)).toEqual([[4, 5]])
    expect([0, 2, 3, 5].map((offset) => log.leaderEpochOf(offset))).toEqual([1, 1, 2, 2])
  })

  it('reports a misdirected batch as corruption if durable offsets are missing', () => {
    const world = killed(6)
    const whole = world.content(`${FIRST}.log`)
    const stranger = sizedBatch(250)
    setBaseOffset(stranger, 0, 900)
    overwrite(world, `${FIRST}.log`, Buffer.concat([stranger, whole.subarray(stranger.length)]))
    const log = world.open({ recoveryPoint: 4 }, { indexIntervalBytes: 1_000_000 })
    expect(log.corruption).toMatchObject({ offset: 0 })
    expect(world.content(`${FIRST}.log`).length).toBe(whole.length)
  })

  it('neither truncates nor serves a corrupt batch below the recovery point until the broker truncates it', () => {
    const world = killed(6)
    const whole = world.content(`${FIRST}.log`)
    const bad = Buffer.from(whole)
    const second = sizedBatch(300).length
    bad[second + 70] = (bad[second + 70] ?? 0) ^ 0x10
    overwrite(world, `${FIRST}.log`, bad)
    // The recovery scan begins at the last index entry, here the segment's start.
    const log = world.open({ recoveryPoint: 6 })
    expect(log.corruption).toMatchObject({ offset: 1 })
    expect(world.content(`${FIRST}.log`).equals(bad)).toBe(true)
    expect(world.offsets(log, 0)).toEqual([0])
    expect(world.read(log, 1)).toMatchObject({ ok: false, errorCode: 56 })
    expect(world.append(log, testBatch())).toMatchObject({ ok: false, errorCode: 56 })
    log.truncateTo(1, () => {})
    world.settle()
    expect([log.corruption, log.logEndOffset]).toEqual([null, 1])
    expect(world.append(log, testBatch())).toMatchObject({ ok: true, baseOffset: 1 })
  })

  it('reports a log that ends below its recovery point as corrupt', () => {
    const world = killed(4)
    overwrite(world, `${FIRST}.log`, world.content(`${FIRST}.log`).subarray(0, 600))
    expect(world.open({ recoveryPoint: 4 }).corruption).toMatchObject({ offset: 2 })
  })

  it('detects a corrupt base offset on read and skips no records', () => {
    const config = { segmentBytes: 1_000 }
    // In the middle and at the end of a segment: slightly too high, far too high, and too low.
    for (const [batch, offset] of [
      [1, 3],
      [1, 2 ** 20],
      [2, 4],
      [2, 2 ** 20],
      [2, 1],
    ] as const) {
      const world = killed(6, config)
      const log = world.open({ wasClean: true, recoveryPoint: 6 }, config)
      const corrupted = Buffer.alloc(8)
      corrupted.writeBigInt64BE(BigInt(offset))
      const position = sizedBatch(300).length + (batch - 1) * sizedBatch(301).length
      world.disk.corrupt(`${FOLDER}/${FIRST}.log`, position, corrupted)
      const note = `batch ${batch} says ${offset}`
      expect(world.offsets(log, 0), note).toEqual(Array.from({ length: batch }, (_, index) => index))
      expect(world.read(log, batch), note).toMatchObject({ ok: false, errorCode: 56 })
      expect(corruptOffsets(log), note).toEqual([[batch, batch + 1]])
      expect(world.offsets(log, batch - 1), note).toEqual([batch - 1])
    }
  })

  it('never serves a corrupt batch found by a cold read', () => {
    const world = killed(4, { segmentBytes: 700 })
    const log = world.open({ wasClean: true, recoveryPoint: 4 }, { segmentBytes: 700 })
    world.disk.flipBit(`${FOLDER}/${FIRST}.log`, 400, 3)
    expect(world.offsets(log, 0)).toEqual([0])
    expect(world.read(log, 1)).toMatchObject({ ok: false, errorCode: 56 })
    expect(corruptOffsets(log)).toEqual([[1, 2]])
    expect(world.offsets(log, 2)).toEqual([2, 3])
  })

  it('rebuilds indexes that are missing, misaligned, unordered or past the log end', () => {
    const config = { indexIntervalBytes: 400 }
    const world = killed(30, config)
    let log = world.open({ recoveryPoint: 10 }, config)
    log.close(() => {})
    world.settle()
    const index = world.content(`${FIRST}.index`)
    const timeIndex = world.content(`${FIRST}.timeindex`)
    expect(index.length).toBeGreaterThan(40)
    const unordered = Buffer.concat([index.subarray(8, 16), index.subarray(0, 8), index.subarray(16)])
    const beyond = Buffer.from(index)
    beyond.writeInt32BE(1_000_000, index.length - 4)
    for (const bad of [Buffer.alloc(0), index.subarray(0, 13), unordered, beyond, Buffer.alloc(4096)]) {
      world.die()
      overwrite(world, `${FIRST}.index`, bad)
      log = world.open({ recoveryPoint: 10 }, config)
      expect(world.offsets(log, 29)).toEqual([29])
      log.close(() => {})
      world.settle()
      expect(world.content(`${FIRST}.index`).equals(index)).toBe(true)
      expect(world.content(`${FIRST}.timeindex`).equals(timeIndex)).toBe(true)
    }
    world.die()
    world.disk.remove(`${FOLDER}/${FIRST}.index`)
    world.disk.remove(`${FOLDER}/${FIRST}.timeindex`)
    log = world.open({ wasClean: true, recoveryPoint: 30 }, config)
    log.close(() => {})
    world.settle()
    expect(world.content(`${FIRST}.index`).equals(index)).toBe(true)
  })

  it('rebuilds an index that misleads a read', () => {
    const config = { indexIntervalBytes: 400 }
    const world = killed(30, config)
    let log = world.open({ recoveryPoint: 0 }, config)
    log.close(() => {})
    world.settle()
    world.die()
    const index = world.content(`${FIRST}.index`)
    const bad = Buffer.from(index)
    for (let at = 0; at < bad.length; at += 8) bad.writeInt32BE(bad.readInt32BE(at + 4) + 7, at + 4)
    overwrite(world, `${FIRST}.index`, bad)
    log = world.open({ wasClean: true, recoveryPoint: 30 }, config)
    expect(world.offsets(log, 20)[0]).toBe(20)
    expect(log.corruption).toBeNull()
  })

  it('without a valid recovery checkpoint, truncates only the last segment', () => {
    const config = { segmentBytes: 1_000 }
    const world = killed(9, config)
    let log = world.open({ recoveryPoint: null }, config)
    expect([log.logEndOffset, log.corruption]).toEqual([9, null])
    world.die()
    const bytes = world.content(`${FIRST}.log`)
    overwrite(world, `${FIRST}.log`, bytes.subarray(0, bytes.length - 1))
    log = world.open({ recoveryPoint: null }, config)
    expect(log.corruption).toMatchObject({ offset: 2 })
  })

  it('rebuilds epochs from the batches if their checkpoint is lost, torn or stale', () => {
    const world = killed(8)
    let log = world.open({ recoveryPoint: 0 })
    log.close(() => {})
    world.settle()
    const file = world.content(EPOCH_FILE)
    expect(file.toString()).toBe('0\n2\n1 0000000000000000\n2 000000000000004\n')
    for (const bad of [
      Buffer.alloc(0),
      file.subarray(0, file.length - 2),
      Buffer.from('0\n1\n1 0\n'),
      Buffer.from('0\n3\n1 0\n2 4\n7 6\n'),
    ]) {
      world.die()
      overwrite(world, EPOCH_FILE, bad)
      log = world.open({ wasClean: true, recoveryPoint: 8 })
      expect(log.endOffsetForLeaderEpoch(1)).toEqual({ leaderEpoch: 1, endOffset: 4 })
      expect(log.latestLeaderEpoch).toBe(2)
    }
  })

  it.each(['5 3', '2 6', '2 4\n7 6', '0 2\n2 4', '2 1\n3 2\n4 3\n5 5'])(
    'takes epochs above the recovery point from the batches when the checkpoint is "%s"',
    (events) => {
      const world = killed(8)
      const lines = ['1 0', ...events.split('\n')]
      overwrite(world, EPOCH_FILE, Buffer.from(`0\n${lines.length}\n${lines.join('\n')}\n`))
      const log = world.open({ recoveryPoint: 1 })
      expect([3, 4, 7].map((offset) => log.leaderEpochOf(offset))).toEqual([1, 2, 2])
      expect(log.endOffsetForLeaderEpoch(1)).toEqual({ leaderEpoch: 1, endOffset: 4 })
      expect(log.latestLeaderEpoch).toBe(2)
    },
  )

  it('keeps checkpointed epochs after a corrupt batch, even if the last batch has a later epoch', () => {
    const { world, config } = withCorruptOldSegment()
    world.disk.flipBit(`${FOLDER}/00000000000000000006.log`, 100, 3)
    const log = world.open({ recoveryPoint: 8 }, config)
    expect(log.endOffsetForLeaderEpoch(1)).toEqual({ leaderEpoch: 1, endOffset: 2 })
    expect([1, 2, 3, 9].map((offset) => log.leaderEpochOf(offset))).toEqual([1, 2, 2, 3])
    expect(corruptOffsets(log)).toContainEqual([6, 7])
  })

  it.each([
    ['is lost', ''],
    ['was written for a log start offset that was not saved', '0\n1\n2 4\n'],
    ['has a later epoch than the last batch', '0\n2\n1 0\n7 5\n'],
  ])(
    'reports corruption if an epoch may start in unreadable data and the epoch checkpoint %s',
    (_, events) => {
      const { world, config } = withCorruptOldSegment()
      overwrite(world, EPOCH_FILE, Buffer.from(events))
      const log = world.open({ wasClean: true, recoveryPoint: 10 }, config)
      expect(log.corruption).toMatchObject({ offset: 1 })
    },
  )

  it('does not scan segments below the log start offset to rebuild epochs', () => {
    const { world, config } = withCorruptOldSegment()
    world.disk.remove(`${FOLDER}/${EPOCH_FILE}`)
    const log = world.open({ wasClean: true, recoveryPoint: 10, logStartOffset: 4 }, config)
    expect(log.corruption).toBeNull()
    expect([3, 4, 9].map((offset) => log.leaderEpochOf(offset))).toEqual([-1, 2, 3])
  })

  it('removes a checkpointed epoch in a gap if later batches have an earlier epoch', () => {
    const world = withGaps()
    overwrite(world, EPOCH_FILE, Buffer.from('0\n2\n1 50\n7 65\n'))
    const log = world.open({ recoveryPoint: 51 }, { compacts: true })
    expect([log.latestLeaderEpoch, log.leaderEpochOf(80)]).toEqual([1, 1])
  })

  it('removes a checkpointed epoch in a gap if the next batch has an earlier epoch', () => {
    const world = new TestWorld()
    const log = world.create()
    copyDurably(world, log, [50, 60])
    copyDurably(world, log, [70], 8)
    world.die()
    // The empty log became leader in epoch 7, then followed another leader, and the checkpoint was not
    // rewritten.
    overwrite(world, EPOCH_FILE, Buffer.from('0\n1\n7 0\n'))
    const recovered = world.open({ recoveryPoint: 0 }, { compacts: true })
    expect([0, 49, 50, 69, 70].map((offset) => recovered.leaderEpochOf(offset))).toEqual([-1, -1, 1, 1, 8])
  })

  it('recovers from an interrupted roll, with the new segment empty or missing', () => {
    const config = { segmentBytes: 1_000 }
    const world = killed(6, config)
    world.disk.open(`${FOLDER}/00000000000000000006.log`, 'create').close()
    let log = world.open({ recoveryPoint: 3 }, config)
    expect([log.logEndOffset, log.corruption]).toEqual([6, null])
    expect(world.append(log, testBatch())).toMatchObject({ baseOffset: 6 })
    world.settle()
    world.die()
    log = world.open({ recoveryPoint: 3 }, config)
    expect(world.offsets(log, 6)).toEqual([6])
  })

  it('leaves no gap between segments for offsets that the leader compacted, under any topic config', () => {
    const world = new TestWorld()
    const log = world.create({ segmentBytes: 400 })
    copyDurably(world, log, [0, 1, 50, 51, 90])
    world.die()
    const recovered = world.open({ recoveryPoint: 1 })
    expect([recovered.logEndOffset, recovered.corruption]).toEqual([91, null])
    expect(world.offsets(recovered, 0)).toContain(0)
    expect(world.offsets(recovered, 2)).toContain(50)
    expect(world.offsets(recovered, 52)).toContain(90)
  })

  it('deletes a non-contiguous segment with the torn tail', () => {
    const config = { segmentBytes: 1_000 }
    const world = killed(9, config)
    world.disk.remove(`${FOLDER}/00000000000000000003.log`)
    const log = world.open({ recoveryPoint: 2 }, config)
    expect([log.logEndOffset, log.corruption, log.segmentCount]).toEqual([3, null, 1])
    world.settle()
    expect(world.files().filter((name) => name.endsWith('.log'))).toEqual([`${FIRST}.log`])
  })
})

it.each([
  ['can index the gap but not the next batch', [0, 2 ** 31 - 10, 2 ** 31 + 5]],
  ['cannot index the gap', [0, 2 ** 33]],
])('a follower keeps the batches after a compaction gap when a segment %s', (_, offsets) => {
  const world = new TestWorld()
  const log = world.create()
  for (const baseOffset of offsets)
    expect(world.append(log, testBatch({ baseOffset }), { origin: 'replica' }).ok).toBe(true)
  log.whenDurable(() => {})
  world.settle()
  expect(log.durableOffset).toBe(log.logEndOffset)
  world.die()
  const opened = world.open({ recoveryPoint: 0 })
  expect([opened.corruption, opened.logEndOffset]).toEqual([null, log.logEndOffset])
})
