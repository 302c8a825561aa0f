import { describe, expect, it, vi } from 'vitest'
import { StepClient } from '../../../../src/broker/backup/step-client.ts'
import { StepServer } from '../../../../src/broker/backup/step-server.ts'
import { isRetryable } from '../../../../src/broker/object-store/errors.ts'
import { cutPhase } from '../../../../src/coordination/backup/cut.ts'
import { PACK_BYTES } from '../../../../src/coordination/backup/upload-plan.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { stepAction } from '../../../../src/protocol/extensions/backup.ts'
import { watch } from '../../../support/manual-clock.ts'
import { fakeBroker, firstArguments, idOf, OUTAGE } from './support.ts'

const TOPIC_ID = idOf('a')
/** Stands in for a batch, so that a pack fills without memory. */
const HALF_PACK = { length: PACK_BYTES / 2 }

function fakeLog(endOffset) {
  const region = {
    ...HALF_PACK,
    isIntact: () => true,
    file: { read: (...all) => all.at(-1)(null, HALF_PACK.length) },
  }
  const log = {
    logStartOffset: 0,
    logEndOffset: endOffset,
    highWatermark: endOffset,
    sizeBytes: endOffset * HALF_PACK.length,
    purgeMark: { count: 0, offset: 0 },
    arrivals: { between: () => [] },
    config: {},
    pauseCount: 0,
    leaderEpochOf: (offset) => offset,
    read: vi.fn((offset, _, done) =>
      done({ ok: true, region, sizeBytes: region.length, nextOffset: offset + 1, release() {} }),
    ),
    pauseCleanup() {
      log.pauseCount++
      return () => log.pauseCount--
    },
  }
  return log
}

/** The broker leads one partition, in which two offsets fill a pack. */
async function serve(endOffset = 2, bytesPerSecond = Number.POSITIVE_INFINITY) {
  const env = fakeBroker({ 'backup.throttle.bytes.per.second': bytesPerSecond })
  await env.clock.advance(100_000)
  const log = fakeLog(endOffset)
  const partition = {
    topicId: TOPIC_ID,
    index: 0,
    isLeader: true,
    leaderEpoch: 0,
    log,
    records: { state: null },
    leaderError: () => 0,
  }
  const commitHold = { hold: vi.fn(), release: vi.fn(), hasWrittenCommitMarkers: () => true, commitCount: 4 }
  env.services.partitions = { all: () => [{ isLeader: false }, partition], byTopicId: () => partition }
  env.services.transactions = { commitHold }
  env.services.groups = { storeWaiting: async () => {} }
  env.quorum.setTopic('a')
  env.bucket.set('term-1', {})

  const chunk = { bytes: { subarray: (from) => (from === 0 ? HALF_PACK : []) }, release: vi.fn() }
  const put = vi.fn(async () => {})
  env.store.transfers = { pool: { acquire: () => chunk }, checkBatches: () => ({}), writeBlocks: put }
  const metric = { add: vi.fn(), observe: vi.fn() }
  const server = new StepServer(env.services, env.store, { counter: () => metric, histogram: () => metric })
  const uploads = [{ topicId: TOPIC_ID, partition: 0, endOffset: 0 }]
  const defaults = {
    cutId: 'cut',
    offline: [],
    phase: cutPhase.records,
    catalogKey: 'term-1',
    spreadMs: 0,
    uploads,
  }
  const send = (action, fields = {}) => server.execute({ ...defaults, action: stepAction[action], ...fields })
  const cut = async () => {
    for (const action of ['hold', 'cut', 'release']) await send(action)
  }
  /** Returns the result or the error, or undefined if the upload takes longer than `ms`. */
  const upload = async (fields = {}, ms = 0) => {
    const outcome = watch(send('upload', { cutId: '', ...fields }))
    await env.clock.advance(ms)
    return outcome.value
  }
  return { ...env, log, partition, commitHold, chunk, put, metric, send, cut, upload }
}

describe('a cut', () => {
  it('holds commits until its release, and cleanup until its own finish', async () => {
    const { send, clock, metric, log, commitHold } = await serve()
    await send('hold')
    await clock.advance(30)
    await send('release')
    await send('finish', { cutId: 'other' })
    expect([log.pauseCount, firstArguments(metric.observe)]).toEqual([1, [30]])
    await send('finish')
    expect([log.pauseCount, clock.timerCount]).toEqual([0, 0])
    expect(commitHold.release).toHaveBeenCalledOnce()
  })

  it('is replaced by the next one', async () => {
    const { send, log } = await serve()
    await send('hold')
    await send('hold', { cutId: 'next' })
    expect(log.pauseCount).toBe(1)
    await expect(send('cut')).rejects.toThrow('was replaced')
  })

  it('expires five minutes after the last request', async () => {
    const { cut, upload, send, clock, log } = await serve()
    await cut()
    await clock.advance(299_999)
    await upload({ cutId: 'cut' }, 299_999)
    expect(log.pauseCount).toBe(1)
    await clock.advance(1)
    expect(log.pauseCount).toBe(0)
    await expect(send('upload')).rejects.toThrow('took too long')
  })

  it('gives up after waiting 500 ms for markers', async () => {
    const { send, clock, commitHold } = await serve()
    commitHold.hasWrittenCommitMarkers = () => false
    const hold = watch(send('hold'))
    await clock.advance(499)
    expect(hold.state).toBe('pending')
    await clock.advance(1)
    expect(isRetryable(hold.value)).toBe(true)
    expect(commitHold.release).toHaveBeenCalledOnce()
  })

  it('omits a partition with a new epoch, and fails if a commit got past the hold', async () => {
    const { send, partition, commitHold } = await serve()
    await send('hold')
    partition.leaderEpoch++
    expect((await send('cut')).partitions).toEqual([])
    commitHold.commitCount++
    await expect(send('release')).rejects.toThrow('A transaction committed')
  })
})

describe('an upload', () => {
  it('checks once per term that the broker can read the catalog', async () => {
    const { upload, store } = await serve(0)
    await upload()
    expect(await upload({ catalogKey: 'term-2' })).toEqual({ partitions: [], pendingBytes: 0 })
    expect((await upload({ catalogKey: 'next-3' })).message).toContain('same object store')
    store.readCatalog.mockRejectedValue(OUTAGE)
    expect(await upload({ catalogKey: 'next-3' })).toBe(OUTAGE)
  })

  it('leaves less than a pack for the next point, which ends at its cut', async () => {
    const { upload, cut, log } = await serve(1)
    Object.assign(log, { logStartOffset: 5, logEndOffset: 6, highWatermark: 6 })
    expect(await upload()).toEqual({ partitions: [], pendingBytes: HALF_PACK.length })
    await cut()
    Object.assign(log, { logStartOffset: 6, highWatermark: 7 })
    expect((await upload({ cutId: 'cut' })).partitions).toMatchObject([
      { isDone: true, isUnreadable: false, extents: [{ baseOffset: 5, endOffset: 6, leaderEpoch: 5 }] },
    ])
    expect(log.read.mock.lastCall[1].includesDeleted).toBe(true)
  })

  it.each([
    ['epoch', { leaderEpoch: 1 }],
    ['log', { log: fakeLog(2) }],
    ['leader', { leaderError: () => errorCode.NOT_LEADER_OR_FOLLOWER }],
  ])('omits a partition whose %s has changed since the cut', async (_, change) => {
    const { upload, cut, partition } = await serve()
    await cut()
    Object.assign(partition, change)
    expect((await upload({ cutId: 'cut' })).partitions).toEqual([])
  })

  it.each([
    ['stops after an election', { leaderError: () => errorCode.FENCED_LEADER_EPOCH }, {}, 2],
    ['stops if the log is replaced', { log: {} }, {}, 2],
    ['stops after a purge ahead of it', {}, { count: 1, offset: 3 }, 2],
    ['continues after a purge behind it', {}, { count: 1, offset: 2 }, 4],
    ['continues below an earlier purge', {}, { offset: 4 }, 4],
  ])('%s, and returns its memory', async (_, ofPartition, ofPurge, endOffset) => {
    const { upload, partition, log, put, chunk } = await serve(4)
    put.mockImplementation(async () => {
      Object.assign(partition, ofPartition)
      Object.assign(log.purgeMark, ofPurge)
    })
    expect((await upload()).partitions).toMatchObject([{ endOffset, isDone: endOffset === 4 }])
    expect(put).toHaveBeenCalledTimes(endOffset / 2)
    expect(chunk.release).toHaveBeenCalledTimes(log.read.mock.calls.length)
  })

  it('changes its purge stamp only with a purge', async () => {
    const { upload, log } = await serve()
    const fetchStamp = async () => (await upload()).partitions[0].purgeStamp
    const stamp = await fetchStamp()
    expect(await fetchStamp()).toBe(stamp)
    log.purgeMark.count++
    expect(await fetchStamp()).not.toBe(stamp)
  })

  it.each([
    ['OFFSET_OUT_OF_RANGE', '', { partitions: [{ isDone: false, isUnreadable: false }] }],
    ['OFFSET_OUT_OF_RANGE', 'cut', { message: 'Records of the cut were deleted to free space' }],
    ['KAFKA_STORAGE_ERROR', 'cut', { partitions: [{ isDone: true, isUnreadable: true }] }],
  ])('distinguishes deleted from unreadable records: %s %s', async (name, cutId, expected) => {
    const { upload, cut, log } = await serve()
    await cut()
    log.read.mockImplementation((_offset, _options, done) => done({ ok: false, errorCode: errorCode[name] }))
    expect(await upload({ cutId })).toMatchObject(expected)
  })

  it('fails if its last pack is not stored, or if its cut ends meanwhile', async () => {
    const { upload, cut, put, send } = await serve()
    put.mockRejectedValueOnce(OUTAGE).mockImplementation(() => send('finish'))
    expect(await upload()).toBe(OUTAGE)
    await cut()
    expect((await upload({ cutId: 'cut' })).message).toContain('cut expired')
  })

  it('has at most two packs in flight', async () => {
    const { upload, put } = await serve(10)
    put.mockReturnValue(new Promise(() => {}))
    await upload({}, 1_000)
    expect(put).toHaveBeenCalledTimes(2)
  })

  it('obeys the throttle, and starts no pack after 5 s', async () => {
    const { upload } = await serve(10, PACK_BYTES / 2)
    expect(await upload({}, 6_100)).toMatchObject({
      partitions: [{ endOffset: 6, isDone: false }],
      pendingBytes: 2 * PACK_BYTES,
    })
  })

  it('spreads its reads evenly', async () => {
    const { upload, clock, log } = await serve(4)
    await upload({ spreadMs: 400 }, 50)
    for (const count of [1, 2, 3, 4]) {
      expect(log.read).toHaveBeenCalledTimes(count)
      await clock.advance(100)
    }
  })
})

describe('a request to another broker', () => {
  function connect() {
    const env = fakeBroker()
    env.quorum.setBroker(2)
    const connection = { request: vi.fn(async () => ({ errorCode: 0 })), close: vi.fn() }
    const open = vi.fn(async () => connection)
    const client = new StepClient({ ...env.services, connectToBroker: open }, null, 60_000)
    return { ...env, ...connection, open, client, send: () => client.sendEach([[2, {}]]) }
  }

  it('reuses the connection after a refusal, and splits the timeout', async () => {
    const { send, request, open, clock } = connect()
    request.mockResolvedValueOnce({ errorCode: 2, errorMessage: 'Corrupt' })
    await expect(send()).rejects.toMatchObject({ code: 2, message: 'Broker 2: Corrupt' })
    await send()
    expect(open).toHaveBeenCalledOnce()
    expect([open.mock.lastCall[2].connectTimeoutMs, request.mock.lastCall[3], clock.timerCount]).toEqual([
      5_000, 55_000, 0,
    ])
  })

  it('connects again after a failure, a restart and a close', async () => {
    const { send, request, open, close, quorum, client } = connect()
    request.mockRejectedValueOnce(new Error('Reset'))
    await expect(send()).rejects.toThrow('Reset')
    await send()
    quorum.setBroker(2, { epoch: 2n })
    await send()
    client.close()
    await send()
    expect(open).toHaveBeenCalledTimes(4)
    expect(close).toHaveBeenCalledTimes(3)
  })

  it.each([{ fenced: true }, { epoch: 2n }])(
    'is given up when the registration changes to %o',
    async (change) => {
      const { send, request, close, quorum, clock } = connect()
      request.mockReturnValue(new Promise(() => {}))
      watch(send())
      await clock.advance(1_000)
      expect(close).not.toHaveBeenCalled()
      quorum.setBroker(2, change)
      await clock.advance(500)
      expect(close).toHaveBeenCalled()
    },
  )
})
