/** The steps of a tiered partition's leader, and how its broker schedules them. */
import { describe, expect, it, vi } from 'vitest'
import { isRetryable, RetryableBackupError } from '../../../../src/broker/object-store/errors.ts'
import { SegmentUpload } from '../../../../src/broker/tiering/segment-upload.ts'
import { TierTask } from '../../../../src/broker/tiering/tier-task.ts'
import { Tiering } from '../../../../src/broker/tiering/tiering.ts'
import { emptyTier, tierProblemOf } from '../../../../src/coordination/tiering/tier-state.ts'
import { watch } from '../../../support/manual-clock.ts'
import { BATCH_BYTES, brokerWith, CONFLICT, idOf, offsetsOf } from './support.ts'

async function leaderWith(offsets, log, fields = {}) {
  const broker = await brokerWith(...log)
  broker.setState({ ...(offsets === '' ? broker.state() : await broker.putManifest(offsets)), ...fields })
  const task = new TierTask(broker.env, broker.partition)

  /** Runs all steps that are due, and returns the committed layout. */
  async function work() {
    for (let count = 0; count < 6; count++) await task.nextStep()?.()
    expect(task.nextStep()).toBe(null)
    return await broker.layoutOf(broker.state())
  }
  return { ...broker, task, work }
}

describe('a leader', () => {
  it('uploads the closed segments below the last stable offset, and caches their manifest', async () => {
    const { work, log, env, state } = await leaderWith('0-4', [0, 35])
    log.lastStableOffset = 29
    expect(await work()).toBe('0-4 4-10 10-20')
    expect(env.reader.onManifestWritten.mock.calls).toMatchObject([
      [state().manifestKey, [{ revision: 1 }, { revision: 2 }, { revision: 2 }]],
    ])
  })

  it.each([
    { isElected: false },
    { isLeader: false },
    { leaderEpoch: 4 },
    { log: { isOffline: true, config: {} } },
  ])('does nothing with %j', async (change) => {
    const { task, partition } = await leaderWith('', [0, 15])
    Object.assign(partition, change)
    expect(task.nextStep()).toBe(null)
  })

  it.each([
    ['the revision', ({ setState, state }) => setState({ ...state(), revision: 1 })],
    ['the generation', ({ setState, state }) => setState({ ...state(), generation: 8 })],
    ['the bucket', ({ objects }) => objects.clear()],
    ['the prefix', ({ setOwner, store }) => store.writeMarker(idOf('new')).then(() => setOwner(idOf('new')))],
  ])('commits no upload during which %s has changed', async (_, change) => {
    const leader = await leaderWith('', [0, 15])
    leader.store.writeManifest = async () => change(leader)
    await expect(leader.work()).rejects.toSatisfy(isRetryable)
    expect(leader.state().manifestKey).toBe(null)
  })

  it('writes no manifest with overlapping segments', async () => {
    await expect((await leaderWith('0-4', [0, 15], { endOffset: 3 })).work()).rejects.toThrow('overlap')
  })

  it('keeps the state if tiering is enabled again before its removal', async () => {
    const { task, log, state } = await leaderWith('0-4', [0, 5])
    log.config.tiering = null
    const remove = task.nextStep()
    log.config.tiering = { copies: true }
    await remove()
    expect(state().endOffset).toBe(4)
  })

  it.each([
    ['0-4', '0-4 10-20', 0, 1],
    ['', '10-20', 10, 0],
    ['0-10', '0-10 10-20', 0, 0],
  ])(
    'keeps the uploads "%s" below its log, and reports a gap',
    async (offsets, layout, startOffset, errors) => {
      const { work, state, logger } = await leaderWith(offsets, [10, 25])
      expect([await work(), state().startOffset, logger.error.mock.calls.length]).toEqual([
        layout,
        startOffset,
        errors,
      ])
    },
  )

  it.each([null, { endOffset: 10, manifestKey: 'm' }])(
    'skips no gap if the state has become %j',
    async (current) => {
      const { task, state, setState } = await leaderWith('0-4', [10, 15])
      const skip = task.nextStep()
      setState(current)
      await skip()
      expect(state()).toEqual(current)
    },
  )

  it.each([
    [[0, 8], '0-4 4-8', [], 1],
    [[6, 9], '0-4 4-6? 6-8', [[4, 6]], 1],
    [[8, 9], '0-4 4-8', [[4, 8]], undefined],
    [[0, 7], '0-4 4-8', [[4, 8]], undefined],
  ])('uploads again the lost offsets that the log %j has', async (log, ...expected) => {
    const { work, state } = await leaderWith('0-4 4-8', log, { lostRanges: [[4, 8]] })
    expect([await work(), state().lostRanges, state().spliceCount]).toEqual(expected)
  })

  it.each([
    ['0-4 4-8', 0, 1, { retentionBytes: 9 * BATCH_BYTES }],
    ['4-8', 4, 2, { retentionMs: 96 }],
    ['', 10, 2, { retentionMs: 92 }],
  ])('retains "%s" from offset %i', async (layout, startOffset, revision, config) => {
    const { work, state, log } = await leaderWith('0-4 4-8', [10, 12], { endOffset: 10 })
    Object.assign(log.config, config)
    expect(await work()).toBe(layout)
    expect(state()).toMatchObject({ startOffset, revision })
  })

  it.each([
    [true, '0-4 4-8'],
    [false, '4-8'],
  ])('suspends retention in a conflict only while it uploads (%s)', async (copies, expected) => {
    const { work, log, setEntry } = await leaderWith('0-4 4-8', [0, 9])
    Object.assign(log.config, { retentionMs: 96, tiering: { copies } })
    setEntry('conflict', CONFLICT)
    expect(await work()).toBe(expected)
  })

  it('checks retention once per interval, without the manifest if nothing can expire', async () => {
    const { work, log, clock, env } = await leaderWith('0-4 4-8', [0, 9])
    await work()
    log.config.retentionMs = 96
    await clock.advance(999)
    await work()
    expect(env.reader.fetchManifest).not.toHaveBeenCalled()
    await clock.advance(1)
    expect(await work()).toBe('4-8')
  })

  it.each([
    [false, {}, 4, false],
    [false, { retentionMs: 0 }, 4, true],
    [false, { retentionBytes: 9 }, 4, true],
    [true, { retentionMs: 0 }, 0, false],
  ])(
    'adopts unless it took writes (%s), and holds back the retention %j',
    async (isLeader, config, endOffset, isHeld) => {
      const { task, partition, log, putManifest, state, entry, logger } = await leaderWith('', [0, 0], {
        isUnsure: true,
      })
      partition.isLeader = isLeader
      Object.assign(log.config, config)
      await putManifest('0-4')
      await task.nextStep()()
      expect(state()).toMatchObject({ endOffset, isUnsure: false })
      expect(entry('conflict') !== null).toBe(isHeld)
      expect(logger.warn).toHaveBeenCalledTimes(isLeader ? 0 : 1)
    },
  )
})

describe('an upload', () => {
  it.each([
    ['pending', 'the log is quiet', 15, () => {}],
    ['resolved', 'the next segment is closed', 25, () => {}],
    ['resolved', 'the disk is nearly full', 15, ({ log }) => (log.isDiskNearlyFull = true)],
    ['resolved', 'another upload waits', 15, ({ env }) => (env.uploadSlots.hasWaiters = true)],
    ['resolved', 'the log grows by four fifths as much', 15, ({ log }) => (log.sizeBytes += 4 * BATCH_BYTES)],
    ['pending', 'the log grows by less', 15, ({ log }) => (log.sizeBytes += 4 * BATCH_BYTES - 1)],
  ])('is %s before any time passes if %s', async (expected, _, logEndOffset, change) => {
    const broker = await brokerWith(0, logEndOffset)
    broker.env.uploadSlots.hasWaiters = false
    broker.log.sizeBytes = 1_000
    await broker.clock.advance(1_000)
    const upload = new SegmentUpload(broker.env, broker.partition, {
      directory: 'd/',
      fromOffset: 4,
      boundOffset: 10,
    })
    change(broker)
    const outcome = watch(upload.run())
    await broker.clock.advance()
    expect(outcome.state).toBe(expected)
    await broker.clock.advance(10)
    expect(offsetsOf(outcome.value)).toBe('4-10')
  })

  it.each([
    [true, 3, 'fulfilled'],
    [true, 2, 'rejected'],
    [false, 3, 'rejected'],
  ])(
    'needs no leadership only for an adoption (%s) in its epoch (%i)',
    async (isUnsure, leaderEpoch, status) => {
      const { env, partition } = await leaderWith('', [0, 5], { isUnsure })
      partition.leaderError = () => 6
      const upload = new SegmentUpload(env, partition, {
        directory: 'd/',
        leaderEpoch,
        fromOffset: 0,
        boundOffset: 1,
      })
      expect(await Promise.allSettled([upload.run()])).toMatchObject([{ status }])
    },
  )
})

describe('a broker', () => {
  async function running(logEndOffset = 9) {
    const broker = await leaderWith('0-4', [0, logEndOffset])
    broker.log.isDiskNearlyFull = true
    const gauges = {}
    const counts = {}
    const registry = {
      gauge: (name, _, measure) => (gauges[name] = measure),
      counter: (name) => ({ add: (amount = 1) => (counts[name] = (counts[name] ?? 0) + amount) }),
    }
    const holdings = { fetchBackups: vi.fn(() => []), fetchPins: () => [] }
    const dropUploaded = vi.fn()
    const tiering = new Tiering(
      broker.services,
      registry,
      { store: broker.store, holdings, guard: {} },
      dropUploaded,
    )
    tiering.start()
    return {
      ...broker,
      tiering,
      holdings,
      dropUploaded,
      problem: () => tierProblemOf(broker.quorum.image, 1),
      gaugeOf: (name) => gauges[`kafka_server_brokertopicmetrics_remote${name}`](),
      countOf: (name) => counts[`kafka_server_brokertopicmetrics_remote${name}_total`],
    }
  }

  it('backs off after failed uploads, and reports the failure and its end once', async () => {
    const { store, clock, problem, logger, countOf, state, requests } = await running(15)
    const times = []
    const put = vi.spyOn(store.objects, 'put').mockImplementation(async (key) => {
      times.push(clock.monotonicMs())
      throw new Error(`${key} ${'x'.repeat(2_000)}`)
    })
    await clock.advance(1_100)
    expect(times).toEqual([250, 500, 1_000])
    expect(problem()).toHaveLength(1_000)
    expect(requests().filter(({ changes }) => changes)).toHaveLength(1)

    put.mockRestore()
    await clock.advance(1_200)
    expect([problem(), state().endOffset]).toEqual([null, 10])
    expect(['copyrequests', 'copyerrors', 'copybytes'].map(countOf)).toEqual([4, 3, 6 * BATCH_BYTES])
    expect(logger.warn).toHaveBeenCalledOnce()
    expect(logger.info).toHaveBeenCalledOnce()
  })

  it.each([
    ['uploads are disabled', ({ log }) => (log.config.tiering.copies = false)],
    ['it has resigned', ({ partition }) => (partition.isElected = false)],
  ])('stops reporting a failed upload when %s', async (_, change) => {
    const broker = await running(15)
    broker.store.objects.put = () => Promise.reject(new Error('down'))
    await broker.clock.advance(500)
    expect(broker.problem()).toBe('down')
    change(broker)
    await broker.clock.advance(500)
    expect(broker.problem()).toBe(null)
  })

  it('does not report an upload that a change of the cluster has interrupted', async () => {
    const { store, clock, problem } = await running(15)
    store.objects.put = () => Promise.reject(new RetryableBackupError('changed'))
    await clock.advance(1_000)
    expect(problem()).toBe(null)
  })

  it('reports a failed read for 30 s, and caches nothing of a bucket that is out of sight', async () => {
    const { tiering, objects, state, clock, problem, brokers } = await running()
    brokers.clear()
    objects.clear()
    tiering.read(state().manifestKey, 0, {})
    await clock.advance(30_000)
    expect(problem()).toContain('object.store.url')
    await clock.advance(250)
    expect(problem()).toBe(null)
  })

  it('measures the uploads and the backlog only of the partitions that it leads', async () => {
    const { gaugeOf, log, clock, partition } = await running()
    const names = ['logsizebytes', 'logmetadatacount', 'copylagsegments', 'copylagbytes']
    log.closedSegmentSizes = () => [10, 20]
    await clock.advance(250)
    expect(names.map(gaugeOf)).toEqual([4 * BATCH_BYTES, 1, 2, 30])
    partition.isElected = false
    await clock.advance(250)
    expect(names.map(gaugeOf)).toEqual([0, 0, 0, 0])
  })

  it('sweeps every ten task intervals, and only while that is its role', async () => {
    const { holdings, clock, brokers, problem } = await running()
    await clock.advance(10_000)
    holdings.fetchBackups.mockRejectedValue(new Error('down'))
    await clock.advance(500)
    expect(problem()).toBe('down')
    brokers.clear()
    await clock.advance(20_000)
    expect([problem(), holdings.fetchBackups.mock.calls.length]).toEqual([null, 2])
  })

  it('commits each DeleteRecords at once up to the high watermark, and retries a failure', async () => {
    const { tiering, partition, clock, state, call } = await running()
    const deleteTo = async (offset) => {
      partition.records.requestedStartOffset = offset
      tiering.onStartRequested()
      await clock.advance()
      return state().startOffset
    }
    await clock.advance(250)
    expect([await deleteTo(1), await deleteTo(2)]).toEqual([1, 2])
    call.mockRejectedValueOnce(new Error('down'))
    expect([await deleteTo(50), await deleteTo(50)]).toEqual([2, 2])
    await clock.advance(250)
    expect(state().startOffset).toBe(9)
  })

  it('works on 32 partitions at once, and begins nothing after it is closed', async () => {
    const { tiering, services, partition, clock, setOwner, dropUploaded } = await running()
    const partitions = Array.from({ length: 40 }, () => ({ ...partition }))
    services.partitions.all = () => partitions
    setOwner(null)
    const pending = []
    tiering.owner.claim = () => new Promise((resolve) => pending.push(resolve))
    await clock.advance(500)
    expect(pending).toHaveLength(32)

    tiering.close()
    for (const resolve of pending) resolve()
    await clock.advance(500)
    expect([pending.length, clock.timerCount, dropUploaded.mock.calls.length]).toEqual([32, 0, 2])
  })

  it('ends a search for a timestamp after its timeout, and leaves no timer otherwise', async () => {
    const { tiering, state, log, store, clock } = await running()
    tiering.close()
    expect(await tiering.findTimestamp(emptyTier(0), 0, log)).toBe(null)
    expect([await tiering.findTimestamp(state(), 50, log), clock.timerCount]).toEqual([null, 0])
    store.objects.get = () => new Promise(() => {})
    const search = watch(tiering.findTimestamp(state(), 0, log))
    await clock.advance(1_000)
    expect(search.value.message).toContain('within 1000 ms')
  })
})
