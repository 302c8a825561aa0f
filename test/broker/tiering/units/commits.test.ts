/** How the state of a tiered partition changes, on the broker and on the controller. */
import { describe, expect, it } from 'vitest'
import { isRetryable } from '../../../../src/broker/object-store/errors.ts'
import {
  recoveredTierRecords,
  restoredTierRecords,
} from '../../../../src/coordination/tiering/tier-records.ts'
import {
  emptyTier,
  encodeTierState,
  tierWarnings,
  withManifest,
  withStart,
} from '../../../../src/coordination/tiering/tier-state.ts'
import { errorName } from '../../../../src/protocol/errors.ts'
import { mayExpire, planTotalRetention } from '../../../../src/storage/tiering/total-retention.ts'
import { watch } from '../../../support/manual-clock.ts'
import { brokerWith, CONFLICT, OWNER_ID, TOPIC_ID } from './support.ts'

const raise = (state) => ({ ...state, revision: state.revision + 1 })
const ENABLE = {
  type: 'ConfigRecord',
  value: { resourceType: 2, resourceName: 'orders', name: 'remote.storage.enable', value: ' True ' },
}

describe('a commit', () => {
  it('builds on the earlier changes of its partition, also after one has failed', async () => {
    const { committer, partition, state, call } = await brokerWith()
    call.mockRejectedValueOnce(new Error('down'))
    const refuse = () => {
      throw new Error('refused')
    }
    const outcomes = await Promise.allSettled(
      [raise, raise, raise, refuse, (same) => same].map((update) => committer.commit(partition, 3, update)),
    )
    expect(outcomes.map(({ reason }) => reason?.message ?? 'ok')).toEqual([
      'down',
      'ok',
      'ok',
      'refused',
      'ok',
    ])
    expect([state().revision, call.mock.calls.length]).toEqual([2, 3])
    await expect(committer.commit(partition, 2, raise)).rejects.toThrow('FENCED_LEADER_EPOCH')
  })

  it('shares a request with at most 999 others', async () => {
    const { committer, call, requests } = await brokerWith()
    call.mockResolvedValue({ errorCode: 0, errorCodes: Array(1_000).fill(0) })
    await Promise.all(
      Array.from({ length: 1_002 }, () => committer.commit({ records: { state: null } }, 3, () => ({}))),
    )
    await committer.forget(Array(2_000).fill({ state: {} }))
    expect(requests().map(({ changes }) => changes.length)).toEqual([1, 1_000, 1, 1_000, 1_000])
  })

  it.each([
    ['resolved', 'the broker has the state', ({ setState, state }) => setState(raise(state()))],
    ['resolved', 'the leader resigns', ({ partition }) => (partition.isElected = false)],
    ['rejected', 'the metadata is stale for 5 s', () => {}],
  ])('is %s when %s', async (expected, _, change) => {
    const broker = await brokerWith()
    broker.call.mockResolvedValue({ errorCode: 0, errorCodes: [0] })
    const outcome = watch(broker.committer.commit(broker.partition, 3, raise))
    await broker.clock.advance(4_999)
    expect(outcome.state).toBe('pending')
    change(broker)
    await broker.clock.advance(1)
    expect(outcome.state).toBe(expected)
  })
})

describe('the controller', () => {
  it.each([
    ['NONE', 1, {}],
    ['NONE', 1, { after: null }],
    ['FENCED_LEADER_EPOCH', 2, {}],
    ['FENCED_LEADER_EPOCH', 1, { leaderEpoch: 4 }],
    ['INVALID_UPDATE_VERSION', 1, { before: null }],
    ['UNKNOWN_TOPIC_ID', 1, { topicId: 'other', before: null }],
  ])('responds %s to broker %i for %j', async (expected, brokerId, fields) => {
    const { committer, state } = await brokerWith()
    const before = encodeTierState(state())
    const change = { topicId: TOPIC_ID, partition: 0, leaderEpoch: 3, before, after: '{}', ...fields }
    const [code] = await committer.send({ brokerId, ownerId: OWNER_ID, changes: [change] })
    expect([errorName(code), encodeTierState(state())]).toEqual([
      expected,
      code === 0 ? change.after : before,
    ])
  })

  it.each([
    [OWNER_ID, { ownerId: 'other', changes: [{ after: '{}' }] }],
    [OWNER_ID, { ownerId: 'other', releasesOwner: true }],
    [null, { changes: [{ after: '{}' }] }],
  ])('with the prefix %s refuses %j', async (ownerId, request) => {
    const { committer, setOwner } = await brokerWith()
    setOwner(ownerId)
    await expect(committer.send(request)).rejects.toSatisfy(isRetryable)
  })

  it('keeps the first prefix until no partition has or gets a state', async () => {
    const { committer, owner, setState } = await brokerWith()
    const release = { ownerId: OWNER_ID, releasesOwner: true }
    await committer.send({ ownerId: 'other' })
    await committer.send(release)
    setState(null)
    await committer.send({
      ...release,
      changes: [{ topicId: TOPIC_ID, partition: 0, leaderEpoch: 3, before: null, after: '{}' }],
    })
    expect(owner.id).toBe(OWNER_ID)
    setState(null)
    await committer.send(release)
    await committer.send({ releasesOwner: true })
    expect(owner.id).toBe(null)
  })

  it('grants no prefix while a broker lacks tiering, but takes its reports', async () => {
    const { committer, setOwner, brokers, quorum } = await brokerWith()
    setOwner(null)
    brokers.get(1).features = []
    const error = await committer.send({ ownerId: OWNER_ID }).catch((thrown) => thrown)
    expect([error.message, isRetryable(error)]).toEqual([expect.stringContaining('Every node'), false])
    await committer.send({ problem: 'Down.' })
    expect(tierWarnings(quorum.image)).toEqual(['Tiered storage fails on broker 1: Down.'])
    brokers.get(1).fenced = true
    expect(tierWarnings(quorum.image)).toEqual([])
  })
})

describe('a state', () => {
  it.each([null, CONFLICT])(
    'awaits adoption after a recovery if its topic is tiered (conflict: %j)',
    async (conflict) => {
      const { commit, quorum, setState, state, setEntry, entry } = await brokerWith()
      setState(null)
      setEntry('conflict', conflict)
      commit(...recoveredTierRecords(quorum.image))
      expect([state(), entry('isRecovered')]).toEqual([null, true])
      commit(ENABLE)
      commit(...recoveredTierRecords(quorum.image))
      expect(state()).toMatchObject({ isUnsure: true, prefersLog: conflict !== null })
    },
  )

  it('is not created by a recovery or a restore without tiering', async () => {
    const { quorum, setOwner, brokers } = await brokerWith()
    setOwner(null)
    brokers.get(1).features = [{ name: 'other' }]
    expect([...recoveredTierRecords(quorum.image), ...restoredTierRecords([{ tier: null }])]).toEqual([])
  })

  it('takes a new revision only when all of its offsets are deleted', () => {
    const state = { ...emptyTier(2), endOffset: 6, revision: 1, generation: 7, manifestKey: 'm' }
    expect(withStart(emptyTier(2), 2)).toEqual(emptyTier(2))
    expect(withStart(state, 5)).toEqual({ ...state, startOffset: 5 })
    expect(withStart(state, 6)).toEqual({ ...emptyTier(6), generation: 7, revision: 2 })
  })

  it.each([
    [0, 0],
    [-1, 50],
  ])('keeps its epoch with a rebuilt manifest, and ages timestamp %i from %i', (maxTimestampMs, oldestMs) => {
    const segment = { directory: 'd/', endOffset: 6, leaderEpoch: -1, maxTimestampMs, arrivedMs: 50 }
    expect(withManifest({ endOffset: 6, leaderEpoch: 3 }, 2, 'd/m', [segment])).toMatchObject({
      leaderEpoch: 3,
      oldestMs,
      maxTimestampMs,
    })
  })
})

describe('the retention of both tiers', () => {
  const range = {
    startOffset: 0,
    endOffset: 20,
    segmentCount: 2,
    sizeBytes: 20,
    oldestMs: 10,
    oldestEndOffset: 10,
  }
  /** Each offset takes one byte. */
  const localOf = (bounds, config, highWatermark = bounds.at(-1)) => ({
    nowMs: 100,
    highWatermark,
    config: { deletes: true, retentionMs: -1, retentionBytes: -1, ...config },
    segments: bounds
      .slice(1)
      .map((nextOffset, at) => ({ baseOffset: bounds[at], nextOffset, sizeBytes: nextOffset - bounds[at] })),
  })

  it.each([
    [false, {}, {}],
    [true, { segmentCount: 0 }, {}],
    [true, { startOffset: 10 }, {}],
    [false, {}, { retentionMs: 90 }],
    [true, {}, { retentionMs: 89 }],
    [true, {}, { retentionMs: 0 }],
    [false, {}, { retentionBytes: 25 }],
    [true, {}, { retentionBytes: 24 }],
    [true, {}, { retentionBytes: 0 }],
  ])('needs the manifest (%s) with %j and %j', (expected, fields, config) =>
    expect(mayExpire({ ...range, ...fields }, localOf([20, 25], config))).toBe(expected),
  )

  it.each([
    [[0, 10, 20, 25], 15, 10],
    [[0, 10, 20, 25], 16, 0],
    [[10, 25, 30], 20, 10],
    [[10, 25, 30], 21, 0],
    [[15, 22], 11, 10],
    [[15, 22], 12, 0],
    [[10, 20], 11, 0],
    [[10, 20], 10, 10],
    [[20, 20], 0, 20],
    [[10, 25, 30], 5, 25],
    [[0, 15], 0, 10],
  ])('with local segments at %j keeps %i bytes from offset %i', (bounds, retentionBytes, expected) => {
    const uploaded = [0, 10].map((baseOffset) => ({
      baseOffset,
      endOffset: baseOffset + 10,
      recordBytes: 10,
    }))
    expect(planTotalRetention(range, uploaded, localOf(bounds, { retentionBytes }))).toBe(expected)
  })
})
