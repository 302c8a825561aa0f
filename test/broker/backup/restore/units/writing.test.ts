/** How restored batches reach a log, and which progress an interrupted restore may trust. */
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it, vi } from 'vitest'
import { LogWriter } from '../../../../../src/broker/backup/restore/log-writer.ts'
import { NO_PROGRESS } from '../../../../../src/broker/backup/restore/progress.ts'
import { emptyImage } from '../../../../../src/coordination/metadata/image/image.ts'
import { baseOffset, lastOffset } from '../../../../../src/protocol/records/batch.ts'
import { pause } from '../../../../../src/runtime/scheduling/waiting.ts'
import {
  abortBatches,
  appendBlocks,
  appendRun,
  appendRuns,
  fillerBatches,
} from '../../../../../src/storage/backup/log-filling.ts'
import { readTransactionMarker } from '../../../../../src/storage/producers/transaction-marker.ts'
import { manualClock, watch } from '../../../../support/manual-clock.ts'

function fakeLog(fields) {
  const log = {
    topic: 'orders',
    topicId: null,
    corruption: null,
    logStartOffset: 0,
    logEndOffset: 0,
    appended: [],
    openTransactions: () => [],
    whenDurable: vi.fn((done) => done(true)),
    assignTopicId: (topicId) => Object.assign(log, { topicId }),
    setHighWatermark: (highWatermark) => Object.assign(log, { highWatermark }),
    deleteRecordsBefore: (logStartOffset) => Object.assign(log, { logStartOffset }),
    truncateTo: (offset, done) =>
      done(Object.assign(log, { logEndOffset: Math.min(offset, log.logEndOffset) })),
    truncateFullyAndStartAt: (offset, done) =>
      done(Object.assign(log, { logStartOffset: offset, logEndOffset: offset, corruption: null })),
    append(batch, { released }) {
      expect(baseOffset(batch, 0)).toBe(log.logEndOffset)
      log.appended.push(log.logEndOffset)
      log.logEndOffset = lastOffset(batch, 0) + 1
      released()
      return { ok: true, lastOffset: log.logEndOffset - 1 }
    },
    ...fields,
  }
  return log
}

/** Each log's copy has the offsets 11 to 29, in batches at 10 and 20. The second takes two seconds to download. */
function startRestore(logFields, progress = {}, copyFields = {}) {
  const clock = manualClock()
  const logs = logFields.map((fields, partition) => fakeLog({ partition, ...fields }))
  const extents = [10, 20].map((offset) => ({ offset, sizeBytes: 1 }))
  const topic = { name: 'orders', partitions: new Map(logs.map((_, index) => [index, { leaderEpoch: 0 }])) }
  const env = {
    clock,
    reader: {
      read: ({ offset }) =>
        pause(clock, offset === 10 ? 0 : 2_000).then(() => fillerBatches(offset, offset + 10, 0)),
    },
    manager: { log: (_, partition) => logs[partition], checkpoint: vi.fn() },
    image: { ...emptyImage, topics: new Map([['t', topic]]) },
    manifest: {
      partitions: logs.map(({ partition }) => ({
        topicId: 't',
        partition,
        startOffset: 11,
        endOffset: 30,
        extents,
        ...copyFields,
      })),
    },
    onProgress: vi.fn(),
    save: vi.fn(),
  }
  return { ...env, logs, outcome: watch(new LogWriter(env, { ...NO_PROGRESS.logs, ...progress }).run()) }
}

describe('a restore', () => {
  const losses = [0, 1].map((partition) => ({ topic: 'orders', partition }))

  it.each([
    ['continues at the saved offset', {}, {}, ['', '20'], 2],
    ['repeats a log that is shorter than was saved', {}, { logEndOffset: 19 }, ['', '10,20'], 1],
    ['repeats a corrupt log', {}, { corruption: {} }, ['', '10,20'], 1],
    ['repeats a log that lacks its beginning', {}, { logStartOffset: 12 }, ['', '10,20'], 1],
    ['goes back to an earlier log that lacks its end', { logEndOffset: 29 }, {}, ['10,20', '10,20'], 0],
  ])('%s, and keeps only the losses before that', async (_, first, second, appended, lossCount) => {
    const written = { logStartOffset: 11, logEndOffset: 30 }
    const { clock, logs, outcome, save } = startRestore(
      [
        { ...written, ...first },
        { ...written, ...second },
      ],
      { copyIndex: 1, extentCount: 1, logEndOffset: 20, losses },
    )
    await clock.advance()
    // A crash during the repetition must not find the outdated progress.
    expect(save).toHaveBeenCalledTimes(lossCount < losses.length ? 1 : 0)

    await clock.advance(2_000)
    expect(outcome).toEqual({ state: 'resolved', value: losses.slice(0, lossCount) })
    expect(logs.map((log) => log.appended.join())).toEqual(appended)
    for (const log of logs) {
      expect(log).toMatchObject({ ...written, topicId: 't', highWatermark: 30 })
      expect(log.whenDurable).toHaveBeenCalled()
    }
  })

  it('reports the resumed bytes apart from the downloaded ones', async () => {
    const { clock, onProgress } = startRestore([{ logEndOffset: 20 }], { extentCount: 1, logEndOffset: 20 })
    await clock.advance(2_000)
    expect(onProgress.mock.calls).toEqual([
      [1, true],
      [1, false],
    ])
  })

  it('keeps the offsets of a copy without records', async () => {
    const { clock, logs } = startRestore([{}], {}, { extents: [] })
    await clock.advance()
    expect(logs[0]).toMatchObject({ appended: [11], logEndOffset: 30 })
  })

  it('saves its progress after a checkpoint, and only when it has written something', async () => {
    const { clock, save, manager } = startRestore([{}])
    await clock.advance(2_000)
    expect(save.mock.calls.flat()).toMatchObject([
      { copyIndex: 0, extentCount: 1, logEndOffset: 20 },
      { copyIndex: 1, extentCount: 0 },
    ])
    expect(manager.checkpoint).toHaveBeenCalledBefore(save)
    expect(clock.timerCount).toBe(0)
  })

  it('saves nothing after a failed sync, even if later ones would succeed', async () => {
    const { clock, save, logs, outcome } = startRestore([{}])
    logs[0].whenDurable.mockImplementationOnce((done) => done(false))
    await clock.advance(2_000)
    expect(outcome.value.message).toContain('Cannot sync')
    expect(save).not.toHaveBeenCalled()
  })

  it('saves what it has written before it fails', async () => {
    const { clock, save, outcome } = startRestore([{}, { append: () => ({ ok: false, message: 'offline' }) }])
    await clock.advance(2_000)
    expect(outcome.value.message).toContain('offline')
    expect(save.mock.lastCall).toMatchObject([{ copyIndex: 1 }])
  })
})

it('fills a huge gap with batches that each fit a segment', () => {
  const runs = appendRuns(fillerBatches(0, 2 ** 29 + 5, 0))
  expect(runs.flatMap((run) => [baseOffset(run, 0), lastOffset(run, 0)])).toEqual([
    0,
    2 ** 29 - 1,
    2 ** 29,
    2 ** 29 + 4,
  ])
})

it('aborts each open transaction at the end of the log', () => {
  const openTransactions = () =>
    [0, 2].map((index) => ({ producerId: BigInt(index), producerEpoch: 0, coordinatorEpoch: index - 1 }))
  const batches = abortBatches({ logEndOffset: 9, openTransactions }, 0, 1)
  expect(batches.map((batch) => [baseOffset(batch, 0), readTransactionMarker(batch, 0)])).toMatchObject([
    [9, { producerId: 0n, coordinatorEpoch: 0, isAbort: true }],
    [10, { producerId: 2n, coordinatorEpoch: 1, isAbort: true }],
  ])
})

describe('a slow disk', () => {
  function slowLog() {
    const queued = []
    return {
      queued,
      logEndOffset: 1,
      append: (_, { released }) => ({ ok: queued.push(released) > 0, lastOffset: 0 }),
    }
  }

  it('has at most 8 MiB waiting, and is awaited', async () => {
    const log = slowLog()
    const outcome = watch(appendBlocks(log, Array(5).fill({ length: 4 * 2 ** 20 }), 0, 0))
    for (const count of [2, 2, 1]) {
      expect([log.queued.length, outcome.state]).toEqual([count, 'pending'])
      for (const release of log.queued.splice(0)) release()
      await turn()
    }
    expect(outcome.state).toBe('resolved')
  })

  it('fails the restore if it loses a write that the log had accepted', async () => {
    const log = slowLog()
    const written = appendRun(log, Buffer.alloc(0), 0, 0)
    await turn()
    log.logEndOffset = 0
    log.queued[0]()
    await expect(written).rejects.toThrow('the disk is full')
  })
})
