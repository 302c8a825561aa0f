/** What a partition takes from the bucket when its metadata or its manifest is lost. A layout marks missing offsets with "?". */
import { describe, expect, it, vi } from 'vitest'
import { Adoption } from '../../../../src/broker/tiering/adoption.ts'
import { fetchSegments } from '../../../../src/storage/tiering/manifest-rebuild.ts'
import { BATCH_BYTES, brokerWith, directoryAt, idOf, keyOf, offsetsOf } from './support.ts'

const adopt = ({ env, partition, state }, fields = {}) =>
  new Adoption(env, partition, { ...state(), isUnsure: true, ...fields }).run()
const adoptedLayout = async (broker, fields = {}) => broker.layoutOf(await adopt(broker, fields))

describe('an adoption', () => {
  it('prefers the newest revision, then a complete attempt, then the longest', async () => {
    const broker = await brokerWith()
    await broker.putManifest('0-9')
    await broker.putManifest('0-3', { revision: 2 })
    const best = await broker.putManifest('0-5', { revision: 2 })
    await broker.putManifest('0-4', { revision: 2 })
    const swept = await broker.putSegment(0, 8)
    await broker.putManifest([swept], { revision: 2 })
    broker.objects.delete(keyOf(swept))
    await broker.corrupt((await broker.putManifest([swept], { revision: 3 })).manifestKey)
    expect(await adopt(broker)).toEqual(best)
  })

  it.each([
    ['continues them', '0-4 4-8', { revision: 2 }, '0-4 4-8'],
    ['has let them expire', '4-8', { revision: 2 }, '4-8'],
    ['lost the race for their revision', '0-4 4-8', {}, '0-2 2-4'],
    ['straddles their end', '3-5', { revision: 2 }, '0-2 2-4'],
    ['has other records in their place', '0-4', { revision: 2, value: 'long' }, '0-2 2-4'],
  ])('keeps to the committed uploads with a manifest that %s', async (_, offsets, options, expected) => {
    const broker = await brokerWith()
    broker.setState({ ...(await broker.putManifest('0-2 2-4')), maxTimestampMs: 50 })
    await broker.putManifest(offsets, options)
    expect(await adoptedLayout(broker)).toBe(expected)
  })

  it.each([
    [9, {}],
    [7, { generation: 6 }],
    [7, { isDeleted: true }],
    [7, { prefersLog: true }],
    [9, { prefersLog: true, isEmpty: true }],
  ])(
    'continues with generation %i given %j',
    async (expected, { generation = 9, isDeleted, prefersLog, isEmpty }) => {
      const broker = await brokerWith()
      if (!isEmpty) broker.setState(await broker.putManifest('0-2'))
      if (isDeleted) broker.recordDeletion(generation, 1)
      await broker.putManifest('0-4', { directory: directoryAt(generation) })
      expect(await adopt(broker, { prefersLog })).toMatchObject({ generation: expected, isUnsure: false })
    },
  )

  it.each([
    ['4-6 0-2 0-4 2-3', [0, 0], '0-4 4-6'],
    ['4-6', [0, 0], '4-6'],
    ['4-6', [5, 9], '4-6'],
    ['4-6', [2, 9], ''],
    ['0-2 4-6', [0, 2], '0-2 2-4? 4-6'],
    ['0-2 4-6', [0, 3], '0-2'],
  ])(
    'chains the segments %s without a manifest, beside the log %j, as "%s"',
    async (offsets, log, expected) => {
      const broker = await brokerWith(...log)
      await broker.putSegments(offsets)
      expect(await adoptedLayout(broker)).toBe(expected)
    },
  )

  it('takes a manifest that retention has shortened, also before skipped offsets', async () => {
    for (const gap of [{}, { endOffset: 6, leaderEpoch: -1 }]) {
      const broker = await brokerWith()
      const segments = await broker.putSegments('0-2 2-4')
      broker.setState({ ...(await broker.putManifest(segments)), ...gap })
      await broker.putManifest(segments.slice(1), { revision: 2 })
      expect(await adopt(broker)).toMatchObject({ startOffset: 2, revision: 2 })
    }
  })

  it("refuses a copy's later manifest that lacks the last committed upload", async () => {
    const broker = await brokerWith(6, 9)
    const segments = await broker.putSegments('0-2 2-4 4-6')
    broker.setState(await broker.putManifest(segments))
    await broker.putManifest([segments[1]], { revision: 2 })
    expect(await adoptedLayout(broker, { prefersLog: true })).toBe('0-2 2-4 4-6')
  })

  it('passes a corrupt segment, and continues at the highest revision', async () => {
    const broker = await brokerWith()
    broker.setState(await broker.putManifest('0-2'))
    await broker.corrupt(keyOf(await broker.putSegment(2, 4, { revision: 2 })))
    await broker.putSegment(4, 6, { revision: 3 })
    const state = await adopt(broker)
    expect([state.revision, await broker.layoutOf(state)]).toEqual([3, '0-2 2-4? 4-6'])
  })

  it.each([
    [
      'the bucket is full',
      ({ store }) => vi.spyOn(store, 'writeManifest').mockRejectedValue(new Error('full')),
    ],
    [
      'the committed segments are ambiguous',
      async (broker) => {
        broker.objects.delete(broker.state().manifestKey)
        await broker.putSegment(0, 1)
      },
    ],
  ])('adds no segment if %s', async (_, prepare) => {
    const broker = await brokerWith()
    broker.setState(await broker.putManifest('0-2'))
    await broker.putSegment(2, 4, { revision: 2 })
    await prepare(broker)
    expect(await adopt(broker)).toEqual(broker.state())
  })
})

describe('uploads that may be those of a copy', () => {
  it.each([
    ['a', [0, 2], '0-4'],
    ['a', [0, 4], '0-4'],
    ['a', [0, 9], '0-4'],
    ['b', [0, 1], ''],
    ['b', [3, 9], ''],
    ['b', [4, 9], '0-4'],
    ['b', [0, 0], '0-4'],
  ])('never replace a record: value %s beside the log %j', async (value, log, expected) => {
    const broker = await brokerWith(...log)
    await broker.putManifest('0-4', { value })
    expect(await adoptedLayout(broker, { prefersLog: true })).toBe(expected)
  })

  it.each([
    [0, {}],
    [0, { retentionMs: 81 }],
    [20, { retentionMs: 80 }],
    [20, { retentionMs: 0 }],
    [20, { retentionBytes: 0 }],
    [20, { retentionBytes: 2 * BATCH_BYTES + 100 }],
    [0, { retentionBytes: 2 * BATCH_BYTES + 101 }],
  ])('start the partition at %i with the retention %j', async (startOffset, config) => {
    const broker = await brokerWith(0, 25)
    Object.assign(broker.log.config, config)
    await broker.putManifest('20-22')
    expect(await adopt(broker, { prefersLog: true })).toMatchObject({ startOffset })
  })

  it.each([
    [0, { maxTimestampMs: -1, arrivedMs: 99 }],
    [20, { maxTimestampMs: -1, arrivedMs: 1 }],
    [0, { maxTimestampMs: 0, arrivedMs: 99 }],
    [0, { maxTimestampMs: 99, arrivedMs: 1 }],
    [20, { maxTimestampMs: 99, sizeBytes: 0 }],
  ])('start the partition at %i after the local segment %j', async (startOffset, segment) => {
    const broker = await brokerWith(0, 5)
    broker.log.config.retentionMs = 50
    broker.log.segmentAt = () => ({ baseOffset: 0, sizeBytes: 1, ...segment })
    broker.log.arrivals.timeOf = () => segment.arrivedMs
    await broker.putManifest('20-22')
    expect(await adopt(broker, { prefersLog: true })).toMatchObject({ startOffset })
  })
})

describe('a log that ends below the adopted uploads', () => {
  it.each([
    [[2, 6], -1, '0-2? 2-6 6-8? 8-9', 1],
    [[0, 6], 4, '0-4 4-8? 8-9', 1],
    [[0, 6], 0, '0-8 8-9', 0],
    [[0, 9], -1, '0-8 8-9', 0],
  ])(
    'saves its stable part of a corrupt segment: %j, open transaction at %i',
    async (log, currentTransactionStartOffset, expected, splices) => {
      const broker = await brokerWith(...log)
      broker.log.openTransactions = () =>
        currentTransactionStartOffset < 0 ? [] : [{ currentTransactionStartOffset }]
      const segments = await broker.putSegments('0-8 8-9')
      await broker.putManifest(segments)
      await broker.corrupt(keyOf(segments[0]))
      const state = await adopt(broker)
      expect([await broker.layoutOf(state), state.revision, state.spliceCount ?? 0]).toEqual([
        expected,
        1 + splices,
        splices,
      ])
    },
  )

  it('reads back only its newest 64 segments, but replaces any that is missing', async () => {
    const broker = await brokerWith(0, 66)
    const segments = await Promise.all(Array.from({ length: 67 }, (_, at) => broker.putSegment(at, at + 1)))
    await broker.putManifest(segments)
    broker.objects.delete(keyOf(segments[0]))
    for (const segment of segments.slice(1, 3)) await broker.corrupt(keyOf(segment))
    const saved = await broker.segmentsOf((await adopt(broker)).manifestKey)
    expect(offsetsOf(saved.filter(({ revision }) => revision === 2))).toBe('0-1 2-3')
  })
})

describe('a lost manifest', () => {
  async function lostManifest() {
    const broker = await brokerWith()
    const segments = await broker.putSegments('2-4 4-6 6-8')
    const state = await broker.putManifest(segments)
    broker.objects.delete(state.manifestKey)
    const rebuild = (fields = {}) =>
      fetchSegments(broker.store, { ...state, ...fields }).then(offsetsOf, ({ fault }) => fault)
    return { ...broker, segments, rebuild }
  }

  it.each([
    ['0-2 8-9', {}, '2-4 4-6 6-8'],
    ['4-6', {}, '2-4 4-6 6-8'],
    ['4-5', { revision: 2 }, '2-4 4-6 6-8'],
    ['4-5', {}, 'missing'],
    ['4-6', { value: 'long' }, 'missing'],
  ])('beside the stray segments %s %j is %s', async (offsets, options, expected) => {
    const { putSegments, rebuild } = await lostManifest()
    await putSegments(offsets, options)
    expect(await rebuild()).toBe(expected)
  })

  it('is rebuilt only at the committed size, with placeholders for lost segments', async () => {
    const { segments, corrupt, objects, rebuild } = await lostManifest()
    expect(await rebuild({ sizeBytes: 1 })).toBe('missing')
    await corrupt(keyOf(segments[0]))
    objects.delete(keyOf(segments[2]))
    expect(await rebuild()).toBe('2-4? 4-6 6-8?')
  })

  it('is one placeholder only if all of its offsets were given up', async () => {
    const { rebuild } = await lostManifest()
    expect(await rebuild({ lostRanges: [[2, 8]] })).toBe('2-8?')
    expect(await rebuild({ lostRanges: [[3, 8]] })).toBe('2-4 4-6 6-8')
    expect(await rebuild({ lostRanges: [[2, 7]] })).toBe('2-4 4-6 6-8')
  })

  it('is not rebuilt because of an outage', async () => {
    const { store, rebuild } = await lostManifest()
    store.readManifest = () => Promise.reject({ fault: 'outage' })
    expect(await rebuild()).toBe('outage')
  })

  it.each([
    [2, {}, '2-4 4-6 6-8'],
    [1, {}, 'missing'],
    [2, { leaderEpoch: 1 }, 'missing'],
    [2, { endOffset: 7 }, 'missing'],
    [2, { recordBytes: 1e6 }, 'missing'],
  ])(
    'takes ambiguous offsets from the next manifest of its history: revision %i, %j',
    async (revision, change, expected) => {
      const { segments, putSegment, putManifest, rebuild } = await lostManifest()
      await putSegment(4, 5)
      const later = await putSegment(8, 9, { revision: 2 })
      await putManifest([segments[2], later], { revision: 3 })
      await putManifest([segments[1], { ...segments[2], ...change }, later], { revision })
      expect(await rebuild()).toBe(expected)
    },
  )

  it('includes the segments of a source only up to the restore point', async () => {
    const { segments, objects, putSegments, rebuild } = await lostManifest()
    const directory = directoryAt(7, idOf('source'))
    objects.delete(keyOf(segments[0]))
    await putSegments('2-4 4-5', { directory })
    expect(await rebuild({ inherited: { [directory]: 4 } })).toBe('2-4 4-6 6-8')
  })
})
