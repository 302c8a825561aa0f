/** Uploads from a log that changes meanwhile. */
import { describe, expect, it } from 'vitest'
import { UploadStep } from '../../../src/broker/backup/uploader.ts'
import { SegmentUpload } from '../../../src/broker/tiering/segment-upload.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { Pacer } from '../../../src/runtime/scheduling/waiting.ts'
import { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { ArrivalTimes } from '../../../src/storage/arrival/arrival-times.ts'
import { readFailure } from '../../../src/storage/log/read/log-reader.ts'
import { Semaphore } from '../../../src/storage/semaphore.ts'
import { sizedBatch } from '../../storage/support/batches.ts'
import { manualClock, watch } from '../../support/manual-clock.ts'
import { instantStore } from './support/scratch.ts'

const BATCH = sizedBatch(3_000_000)

/** Its log has the offsets [10, 14), each in an epoch of that number. `change` runs during the read of offset 11. */
function leaderWith(change = (_leader) => {}) {
  const { store, memory, borrowed } = instantStore()
  const clock = manualClock()
  const log = {
    logStartOffset: 10,
    logEndOffset: 14,
    highWatermark: 14,
    sizeBytes: 12e6,
    config: {},
    purgeMark: { count: 0, offset: 0 },
    arrivals: new ArrivalTimes(),
    failure: null,
    leaderEpochOf: (offset) => offset,
    segmentAt: (offset) => ({ baseOffset: offset & ~1, nextOffset: (offset & ~1) + 2 }),
    abortedRanges: () => [],
    read(offset, _, done) {
      if (offset === 11) change(leader)
      done(
        log.failure ?? {
          ok: true,
          buffers: [BATCH],
          sizeBytes: BATCH.length,
          nextOffset: offset + 1,
          release() {},
        },
      )
    },
  }
  const partition = { log, leaderEpoch: 13, records: {}, leaderError: () => 0 }
  const world = { clock, calendar: clock, random: new SeededRandom(1), log: silentLog }
  const services = {
    world,
    config: {},
    partitions: { byTopicId: () => partition },
    settings: { number: () => leader.bytesPerSecond },
  }
  const settled = async (work) => {
    const outcome = watch(work)
    await clock.advance(60_000)
    expect(borrowed.size).toBe(0)
    return outcome.value
  }

  const leader = {
    log,
    partition,
    memory,
    bytesPerSecond: 1e9,
    cutWith: (changes = {}) => ({
      at: () => ({ log, leaderEpoch: 13, startOffset: 10, endOffset: 13, ...changes }),
    }),
    backUp(cut = null) {
      const env = { services, store, uploadedBytes: { add() {} }, logIds: new WeakMap() }
      return settled(
        new UploadStep(env, { backupId: 'b', spreadMs: 0, uploads: [{ endOffset: 0 }] }, cut).run(),
      )
    },
    tier() {
      const copyPacer = new Pacer(clock, () => leader.bytesPerSecond)
      const env = {
        services,
        store,
        copyPacer,
        uploadSlots: new Semaphore(1),
        metrics: { copies: { count: (_, put) => put } },
      }
      return settled(
        new SegmentUpload(env, partition, {
          directory: 'd/',
          revision: 1,
          fromOffset: 10,
          boundOffset: 14,
        }).run(),
      )
    },
  }
  return leader
}

const resign = ({ partition }) => (partition.leaderError = () => errorCode.NOT_LEADER_OR_FOLLOWER)
const replaceLog = ({ partition }) => (partition.log = {})
const failWith =
  (code: number) =>
  ({ log }) =>
    (log.failure = readFailure(code, 'no'))
const purgeTo =
  (offset: number) =>
  ({ log }) =>
    (log.purgeMark = { count: 1, offset })
const throttle = (leader) => (leader.bytesPerSecond = 500_000)

describe('a backup', () => {
  it('has one extent in each pack, with the epoch of its last offset', async () => {
    expect((await leaderWith().backUp()).partitions[0].extents).toMatchObject([
      { baseOffset: 10, endOffset: 13, leaderEpoch: 12, position: 0, sizeBytes: 3 * (BATCH.length + 18) },
      { baseOffset: 13, endOffset: 14, leaderEpoch: 13, position: 0 },
    ])
  })

  it.each([
    ['the leader resigns', resign, 11],
    ['the log is replaced', replaceLog, 11],
    ['retention passes it', failWith(errorCode.OFFSET_OUT_OF_RANGE), 11],
    ['tombstones ahead are purged', purgeTo(12), 11],
    ['tombstones behind are purged', purgeTo(11), 14],
    ['its time is up', throttle, 13],
  ])('reports how far it got if %s', async (_, change, endOffset) => {
    expect(await leaderWith(change).backUp()).toMatchObject({
      partitions: [{ endOffset, isDone: endOffset === 14, isUnreadable: false }],
      pendingBytes: (14 - endOffset) * 3e6,
    })
  })

  it('stores no empty pack for an unreadable log', async () => {
    const leader = leaderWith()
    failWith(errorCode.KAFKA_STORAGE_ERROR)(leader)
    expect((await leader.backUp()).partitions).toMatchObject([
      { endOffset: 10, isDone: true, isUnreadable: true },
    ])
    expect(leader.memory.objects.size).toBe(0)
  })

  it('leaves less than a pack to a cut of the same log and epoch', async () => {
    const { log, backUp, cutWith } = leaderWith()
    log.sizeBytes = 1_000
    for (const cut of [null, cutWith({ log: {} }), cutWith({ leaderEpoch: 12 })])
      expect((await backUp(cut)).partitions).toEqual([])
    expect((await backUp(cutWith())).partitions).toMatchObject([{ endOffset: 13, isDone: true }])
    expect((await backUp({ ...cutWith(), isFinished: true })).message).toContain('expired')
  })

  it('fails if records of its cut are deleted', async () => {
    const { backUp, cutWith } = leaderWith(failWith(errorCode.OFFSET_OUT_OF_RANGE))
    expect((await backUp(cutWith())).message).toContain('were deleted')
  })
})

describe('tiering', () => {
  it('uploads an object for each segment until its time is up', async () => {
    expect(await leaderWith().tier()).toMatchObject([
      { endOffset: 12, recordBytes: 2 * BATCH.length },
      { endOffset: 14 },
    ])
    const slow = leaderWith()
    throttle(slow)
    expect(await slow.tier()).toMatchObject([{ endOffset: 12 }])
  })

  it.each([
    ['the leader resigns', resign, 'changed'],
    ['the log is replaced', replaceLog, 'changed'],
    ['its first records are deleted', ({ log }) => (log.logStartOffset = 11), 'changed'],
    ['the log is unreadable', failWith(errorCode.KAFKA_STORAGE_ERROR), 'cannot be read'],
    ['the transaction index is unreadable', ({ log }) => (log.abortedRanges = () => null), 'cannot be read'],
  ])('stores nothing if %s', async (_, change, reason) => {
    const { tier, memory } = leaderWith(change)
    expect([(await tier()).message, memory.objects.size]).toEqual([expect.stringContaining(reason), 0])
  })
})
