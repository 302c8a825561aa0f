/** The rules of a cut, of stale copies, and of the status, one by one. */

import { describe, expect, it } from 'vitest'
import { CommitHold } from '../../../src/broker/coordinators/transactions/commit-hold.ts'
import { handlers as brokerHandlers } from '../../../src/broker/handlers/index.ts'
import { partitionKey } from '../../../src/common/partitions.ts'
import { backupStateRecord, NO_BACKUP } from '../../../src/coordination/backup/backup-state.ts'
import { backupStatus, backupWarnings } from '../../../src/coordination/backup/backup-status.ts'
import { cutPhase, hasOutdatedTier, isCutValid } from '../../../src/coordination/backup/cut.ts'
import { staleCopy } from '../../../src/coordination/backup/stale-copies.ts'
import { shareRewinds } from '../../../src/coordination/backup/stale-positions.ts'
import { apply } from '../../../src/coordination/metadata/image/apply.ts'
import { emptyImage } from '../../../src/coordination/metadata/image/image.ts'
import { emptyTier, tierStateRecord } from '../../../src/coordination/tiering/tier-state.ts'
import { backupStep, stepAction } from '../../../src/protocol/extensions/backup.ts'
import { json, send, startShop } from './support/shop.ts'
import { startStage } from './support/stage.ts'

const ID = { topicId: 't', partition: 0 }

it.each([
  ['the leader stays', [1, 5], [1, 5], 5, true],
  ['a deposed leader reports', [1, 5], [2, 6], 5, false],
  ['the leader does not report', [1, 5], [1, 5], null, false],
  ['broker 0 does not report', [0, 5], [0, 5], null, false],
  ['the partition stays offline', [-1, 5], [-1, 5], null, true],
  ['the partition had a leader in between', [-1, 5], [-1, 7], null, false],
  ['the partition comes online', [-1, 5], [1, 6], 6, false],
  ['the partition goes offline', [1, 5], [-1, 6], null, false],
])('judges a cut in which %s', (_, before, after, reportedEpoch, isValid) => {
  const imageOf = ([leader, leaderEpoch]) => ({
    topics: new Map([['t', { id: 't', partitions: new Map([[0, { leader, leaderEpoch }]]) }]]),
  })
  const reports = new Map(reportedEpoch === null ? [] : [[partitionKey(ID), { leaderEpoch: reportedEpoch }]])
  expect(isCutValid(imageOf(before), imageOf(after), reports)).toBe(isValid)
})

it.each([
  [{}, false],
  [{ revision: 4, startOffset: 11 }, false],
  [{ revision: 2 }, true],
  [{ startOffset: 9 }, true],
  [{ generation: 1 }, true],
])('a reported tier state with %j is outdated: %s', (changes, isOutdated) => {
  const known = { ...emptyTier(10), revision: 3 }
  const { image } = apply(emptyImage, [tierStateRecord('t', 0, known)])
  const report = { ...ID, tier: JSON.stringify({ ...known, ...changes }) }
  expect(
    hasOutdatedTier(
      image,
      new Map([
        [partitionKey(ID), report],
        ['u-0', { tier: null }],
      ]),
    ),
  ).toBe(isOutdated)
})

it.each([
  [null, false],
  [[{ topic: 't', partitionIds: [0] }], true],
  [[{ topic: 't', partitionIds: [0, 1] }], false],
])(
  'with partition 0 offline, a commit that lacks the markers %j is quiet: %s',
  (unmarked, hasWrittenCommitMarkers) => {
    const state = { transactions: new Map([['pay', { status: 'PrepareCommit' }]]) }
    const hold = new CommitHold(
      () => [{ phase: 'serving', state }],
      () => unmarked,
    )
    expect(hold.hasWrittenCommitMarkers((_, partition) => partition === 0)).toBe(hasWrittenCommitMarkers)
  },
)

describe("a broker's cut", () => {
  const step = ({ run, cluster }, action: string, fields = {}) =>
    run(cluster.request(1, backupStep, { action: stepAction[action], cutId: 'test', ...fields }))

  async function commitMs({ run, clock }, producer) {
    const startMs = clock.monotonicMs()
    await run(producer.transaction((transaction) => transaction.send('orders', { value: 'x' })))
    return clock.monotonicMs() - startMs
  }

  it('takes the topics that backup.position.topics had at the hold first', async () => {
    using stage = await startStage({
      nodes: 1,
      settings: { 'backup.enable': 'false', 'backup.position.topics': 'pos*' },
    })
    const configs = { 'cleanup.policy': 'compact' }
    await stage.run(
      stage.admin.createTopics(
        ['positions', 'carbon-offsets'].map((name) => ({ name, partitions: 1, configs })),
      ),
    )
    await step(stage, 'hold')
    await stage.run(
      stage.admin.alterConfigs([{ type: 'broker', name: '', set: { 'backup.position.topics': '*' } }]),
    )
    const topicsIn = async (phase) =>
      (await step(stage, 'cut', { phase })).partitions.map(
        ({ topicId }) => stage.imageOf().topics.get(topicId).name,
      )
    expect(await topicsIn(cutPhase.positions)).toEqual(['positions'])
    expect(await topicsIn(cutPhase.records)).toEqual(['carbon-offsets'])
  })

  it('holds commits until the release, and for at most 2 s', async () => {
    using shop = await startShop()
    const producer = shop.client.producer({ transactionalId: 'pay' })
    await commitMs(shop, producer)
    await step(shop, 'hold')
    expect(await commitMs(shop, producer)).toBeCloseTo(2_000, -3)
    expect((await step(shop, 'release')).errorMessage).toContain('took too long')

    await step(shop, 'hold')
    expect((await step(shop, 'release')).errorCode).toBe(0)
    expect(await commitMs(shop, producer)).toBeLessThan(200)
    await shop.simulation.pass(3_000)
    expect((await step(shop, 'cut')).errorCode).toBe(0)
    expect((await step(shop, 'release')).errorMessage).toContain('A transaction committed')
  })

  it('waits for the marker of a partition that has a leader', async () => {
    const held = []
    const handlers = brokerHandlers.map((handler) =>
      handler.api.name === 'WriteTxnMarkers'
        ? { ...handler, handle: (...args) => void held.push(() => handler.handle(...args)) }
        : handler,
    )
    using stage = await startStage({ nodes: 2, handlers })
    await stage.run(stage.admin.createTopics([{ name: 'orders', replicas: [[1], [2]] }]))
    await send(stage, 'orders', ['first'])
    const records = [0, 1].map((partition) => ({ partition, value: 'x' }))
    await stage.run(
      stage.client
        .producer({ transactionalId: 'pay' })
        .transaction((transaction) => transaction.send('orders', records)),
    )
    expect((await stage.sluice('backup create --timeout 5s')).errors).toContain('cannot write the markers')

    for (const handle of held) handle()
    await stage.until(() => json(stage, 'backup create'))
  })
})

describe('a stale copy', () => {
  const extents = [
    { baseOffset: 0, endOffset: 10 },
    { baseOffset: 10, endOffset: 20 },
  ]
  const uploaded = { startOffset: 3, endOffset: 20, extents }
  const previous = { endOffset: 20, asOfMs: 777, isExcluded: false }

  it.each([
    ['is dated by the last point', {}, [3, 20, 2, 777]],
    [
      'has no date after it lost extents',
      { uploaded: { ...uploaded, extents: extents.slice(0, 1) } },
      [3, 10, 1, 0],
    ],
    ['has no date if it was excluded', { previous: { ...previous, isExcluded: true } }, [3, 20, 2, 0]],
    ['starts where tiered storage ends', { tier: emptyTier(10) }, [10, 20, 1, 777]],
    ['may be all in tiered storage', { tier: emptyTier(30) }, [30, 30, 0, 777]],
  ])('%s', (_, facts, expected) => {
    const copy = staleCopy({ ...ID, isExcluded: false, uploaded, previous, tier: null, ...facts })
    expect([copy.startOffset, copy.endOffset, copy.extents.length, copy.asOfMs]).toEqual(expected)
  })

  it.each([
    [[[2, 4]], []],
    [[[2, 5]], [[[2n, 4n]]]],
    [
      [
        [2, 3],
        [5, 8],
      ],
      [[[2n, 3n]]],
    ],
  ])('that ends at 5 trims the acknowledgements %j of a share group', (ranges, expected) => {
    const stateBatches = ranges.map(([firstOffset, lastOffset]) => ({ firstOffset, lastOffset }))
    const records = [...shareRewinds(new Map([['', { id: ID, startOffset: 1, stateBatches }]]), () => 5, 0)]
    expect(
      records.map(({ value }) => value.stateBatches.map((one) => [one.firstOffset, one.lastOffset])),
    ).toEqual(expected)
  })
})

it.each([
  [{ newestPointMs: 790_000 }, false, []],
  [
    { newestPointMs: 789_999, pendingBytes: 2e6 },
    true,
    ['The newest restore point is 210 s old. About 2 MB wait to be uploaded.'],
  ],
  [{ sinceMs: 790_000 }, false, []],
  [{ sinceMs: 789_999, problem: 'Denied.' }, true, ['There is no restore point yet. Denied.']],
  [{ newestPointMs: 999_000, partialPoint: { timeMs: 5, staleCount: 1, staleAsOfMs: 1 } }, false, []],
  [{ newestPointMs: 999_000, stop: { brokerId: 7, isIntended: false } }, false, []],
])('at 1,000 s, backups with %j are overdue: %s', (state, isOverdue, warnings) => {
  const { image } = apply(emptyImage, [backupStateRecord(JSON.stringify({ ...NO_BACKUP, ...state }))])
  const statics = new Map([
    ['backup.enable', 'true'],
    ['object.store.url', 's3://bucket'],
  ])
  const status = backupStatus(image, { nodeId: 1, statics }, 1_000_000)
  expect([status.isOverdue, backupWarnings(image, status)]).toEqual([isOverdue, warnings])
})
