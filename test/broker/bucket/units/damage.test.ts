/** What counts as damage, what it costs, and which objects are written again. */
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { reportDamage } from '../../../../src/broker/bucket/damage-report.ts'
import { DamageTracker } from '../../../../src/broker/bucket/damage-tracker.ts'
import { earliestState, ObjectRepair } from '../../../../src/broker/bucket/object-repair.ts'
import { fetchCorruptParts, isPartlyGivenUp, narrowTo } from '../../../../src/broker/bucket/partial-losses.ts'
import { ReferenceFinder } from '../../../../src/broker/bucket/references.ts'
import { Bucket, idOf, OWNER, TOPIC, times } from './support.ts'

let bucket: Bucket
let tracker: DamageTracker
let finder: ReferenceFinder
const pace = vi.fn()
beforeEach(() => {
  pace.mockClear()
  bucket = new Bucket()
  tracker = new DamageTracker(bucket.env, pace)
  finder = new ReferenceFinder(bucket.env, pace)
})

const referenceOf = async (key) => (await finder.find()).byKey.get(key)
const check = async (key) => tracker.check(key, await referenceOf(key))
const faults = async () => (await tracker.publish()).objects.map(({ fault }) => fault)
const runRound = async (hasTime = true) => tracker.repairAll(await tracker.findMissing(), () => hasTime)

describe('an object', () => {
  it('is corrupt if its blocks are valid but it is too short', async () => {
    const key = bucket.addPack('a')
    const sizeBytes = bucket.put(key)
    const results = []
    for (const extra of [0, 1])
      results.push(
        await tracker.check(key, { kind: 'pack', pack: { sizeBytes: sizeBytes + extra } }),
        await tracker.check(key, {
          kind: 'segment',
          segment: { indexPosition: sizeBytes - 5, indexBytes: 5 + extra },
        }),
      )
    expect([results, await faults()]).toEqual([[true, true, false, false], ['corrupt']])
  })

  it('is refused from the fifth failed read in a row', async () => {
    const key = bucket.addPack('a')
    const results = []
    for (const outcome of 'xxxx.xxxxxx') {
      if (outcome === 'x') bucket.objects.get.mockRejectedValueOnce(new Error('denied'))
      results.push(await check(key).catch(() => '?'))
    }
    expect([results.join(' '), await faults()]).toEqual(['? ? ? ? true ? ? ? ? false false', ['refused']])
  })

  it('is read when it reappears, and logged only once', async () => {
    const key = bucket.addPack('a')
    bucket.stored.delete(key)
    await tracker.findMissing()
    expect(await faults()).toEqual(['missing'])
    bucket.put(key)
    bucket.corrupt(key)
    await tracker.findMissing()
    await tracker.findMissing()
    expect(await faults()).toEqual(['corrupt'])
    expect(bucket.objects.get).toHaveBeenCalledOnce()
    expect(bucket.log.error).toHaveBeenCalledOnce()
    expect(new DamageTracker(bucket.env, pace).has(key)).toBe(true)
  })

  it('is forgotten without an alarm once nothing needs it', async () => {
    bucket.setEntry('acceptedPoints', [])
    tracker.note('expired', 'missing')
    await runRound()
    expect([tracker.has('expired'), bucket.entry('damage'), bucket.entry('acceptedPoints')]).toEqual([
      false,
      null,
      null,
    ])
    expect([...bucket.log.error.mock.calls, ...bucket.log.warn.mock.calls]).toEqual([])
  })

  it('costs no bytes of the budget while it is missing, and a listing costs a request per page', async () => {
    const key = bucket.addPack('a')
    bucket.stored.delete(key)
    bucket.objects.list.mockResolvedValue(times(2_500, String))
    await runRound()
    expect(pace.mock.calls).toEqual([
      [3, 0],
      [1, 0],
    ])
  })
})

describe('a repair', () => {
  it('that cannot succeed is tried less and less often, down to every 16 rounds', async () => {
    bucket.corrupt(bucket.addPack('a'))
    await check([...bucket.stored.keys()][0])
    const rounds = []
    for (let round = 0; round < 50; round++) {
      bucket.objects.get.mockClear()
      await runRound()
      if (bucket.objects.get.mock.calls.length > 0) rounds.push(round)
    }
    expect(rounds).toEqual([0, 1, 3, 7, 15, 31, 47])
  })

  it('that gets no time leads to a new point without the pack', async () => {
    const keys = [bucket.addPack('a'), bucket.addPack('b')]
    bucket.addPoint(1)
    await runRound(false)
    bucket.stored.delete(keys[0])
    await runRound(false)
    expect(bucket.objects.get).not.toHaveBeenCalled()
    expect(bucket.ledger.dropPacks.mock.calls.map(([isLost]) => keys.map(isLost))).toEqual([[true, false]])
    expect(bucket.leader.renewPoint).toHaveBeenCalledOnce()
  })

  it('that fails is logged, and repeated in the next round', async () => {
    bucket.backup.catalogKey = 'backups/catalogs/own/1'
    bucket.ledger.write.mockRejectedValueOnce(new Error('full'))
    await runRound()
    expect(await faults()).toEqual(['missing'])
    await runRound()
    expect(await faults()).toEqual([])
    expect(bucket.log.warn.mock.calls.join()).toMatch(/retrying\. full.*is missing, and was written again$/)
    expect(bucket.leader.renewPoint).not.toHaveBeenCalled()
  })

  it('does not overwrite an object that is valid on the second read', async () => {
    bucket.backup.catalogKey = 'backups/catalogs/own/1'
    bucket.put(bucket.backup.catalogKey)
    tracker.note(bucket.backup.catalogKey, 'corrupt')
    await runRound()
    expect(bucket.ledger.write).not.toHaveBeenCalled()
  })

  it.each([
    ['missing', 1],
    ['archived', 1],
    ['incompatible', 0],
    ['refused', 0],
  ])('of a segment that is %s is attempted %i times', async (fault, count) => {
    const [key] = await bucket.addSegments()
    const attempt = vi.spyOn(bucket.owner, 'check')
    tracker.note(key, fault)
    await tracker.repairSegments(await finder.find())
    expect([attempt.mock.calls.length, await faults()]).toEqual([count, [fault]])
  })

  it.each([
    ['its own prefix', true, {}],
    ["another cluster's prefix", false, { id: 'other' }],
    ['a prefix that it has just left', false, { check: async () => 'other' }],
  ])('writes a manifest under %s: %s', async (_, isWritten, owner) => {
    await bucket.addSegments()
    const key = bucket.tier().manifestKey
    const reference = await referenceOf(key)
    bucket.stored.delete(key)
    Object.assign(bucket.owner, owner)
    expect([
      await new ObjectRepair(bucket.env, finder, pace).repair(key, reference),
      bucket.stored.has(key),
    ]).toEqual([isWritten, isWritten])
  })

  it('writes no manifest whose segments are unknown, and none of a point', async () => {
    const repair = new ObjectRepair(bucket.env, { fetchSegments: async () => null }, pace)
    for (const kind of ['manifest', 'point'])
      expect(await repair.repair(`tiered/${OWNER}/m`, { kind, users: [{ state: {} }] })).toBe(false)
  })

  it('rebuilds a manifest for the state that needs the most of it', () => {
    expect(earliestState([5, 2, 9].map((startOffset) => ({ state: { startOffset } })))).toEqual({
      startOffset: 2,
    })
  })

  it.each([
    [
      'all of its extents are intact',
      true,
      [
        ['a', 0],
        ['other', 500],
      ],
    ],
    [
      'one extent has no copy',
      false,
      [
        ['a', 0],
        ['a', 500],
      ],
    ],
    ['no extent is known', false, []],
  ])('replaces a pack if %s: %s', async (_, isReplaced, places) => {
    const key = bucket.addPack('a')
    bucket.backup.catalogKey = 'catalog'
    bucket.ledger.copies.push({
      extents: places.map(([packId, position]) => ({ packId, position, sizeBytes: bucket.put(key) })),
    })
    const repair = async () => new ObjectRepair(bucket.env, finder, pace).repair(key, await referenceOf(key))
    expect([await repair(), bucket.objects.put.mock.calls.length]).toEqual([isReplaced, Number(isReplaced)])
    bucket.ledger.backupId = 'next'
    await expect(repair()).rejects.toThrow('The backup has ended')
  })
})

describe('the needed objects', () => {
  it.each([
    ['a tiered partition', 3, () => null],
    ['a partition whose first segment has expired', 2, () => bucket.setTier({ startOffset: 10 })],
    ['a partition that awaits adoption', 0, () => bucket.setTier({ isUnsure: true })],
    ['a partition without segments', 0, () => bucket.setTier({ manifestKey: null })],
    ['a deleted topic', 0, () => bucket.quorum.image.topics.clear()],
  ])('of %s number %i', async (_, count, change) => {
    await bucket.addSegments()
    change()
    expect((await finder.find()).byKey.size).toBe(count)
  })

  it('are cached while their manifest is in use, unless earlier offsets are needed', async () => {
    await bucket.addSegments()
    const counts = []
    for (const change of [
      { startOffset: 5 },
      {},
      {},
      { startOffset: 0 },
      { isUnsure: true },
      { isUnsure: false },
    ]) {
      bucket.setTier(change)
      await finder.find()
      counts.push(bucket.objects.get.mock.calls.length)
    }
    expect(counts).toEqual([1, 1, 1, 2, 2, 3])
    expect(pace.mock.calls).toEqual(times(3, () => [1, 0]))
  })

  it("name both users of a segment that the partition shares with an earlier backup's point", async () => {
    const [key] = await bucket.addSegments()
    bucket.pins.push({ state: bucket.tier(), point: { backupId: 'earlier' } })
    expect((await referenceOf(key)).users).toHaveLength(2)
  })
})

describe('the report', () => {
  const points = [
    ['earlier', 1],
    ['own', 2],
    ['own', 3],
  ].map(([backupId, sequence]) => ({ id: `p${sequence}`, backupId, sequence }))
  const live = { topicId: TOPIC, partition: 0, state: { startOffset: 12, endOffset: 50 } }
  const segmentOf = (...users) => ({ kind: 'segment', segment: { baseOffset: 10, endOffset: 20 }, users })
  const report = (reference, fault = 'missing', keys = ['k']) =>
    reportDamage(
      bucket.quorum.image,
      { points, byKey: new Map(keys.map((key) => [key, reference])) },
      new Map(keys.map((key) => [key, fault])),
    )

  it.each([
    ['segment', 'missing', 20, true],
    ['segment', 'corrupt', 20, true],
    ['segment', 'archived', 20, false],
    ['manifest', 'missing', 50, false],
  ])(
    'of a %s that is %s lists the retained offsets below %i, as lost: %s',
    (kind, fault, toOffset, isLost) => {
      expect(report({ ...segmentOf(live), kind }, fault).unreadable).toMatchObject([
        { fromOffset: 12, toOffset, isLost },
      ])
    },
  )

  it.each([
    ["an earlier backup's last point covers its future points", 0, [], null, false],
    ['an old point covers only that point', 1, [live], 2, false],
    ['the newest point calls for a new one', 2, [], 3, true],
    ['the newest point and the partition covers future points', 2, [live], null, false],
  ])('of damage to %s', (_, index, others, last, needsNewPoint) => {
    expect(report(segmentOf({ ...live, point: points[index] }, ...others))).toMatchObject({
      needsNewPoint,
      entry: { points: [{ last }], pointCount: 1, partitionCount: others.length },
    })
  })

  it("says when the object is the source cluster's", () => {
    const keys = [`tiered/${idOf('source')}/s`, `tiered/${OWNER}/s`, 'backups/data/own/p']
    expect(
      keys.map((key) => report(segmentOf(), 'missing', [key]).entry.summary.includes('restored from')),
    ).toEqual([true, false, false])
  })

  it.each([
    [2, 'missing', 0],
    [101, 'corrupt', 100],
  ])('counts %i %s objects, and hands %i keys to the next leader', (count, fault, keyCount) => {
    const { summary, corruptKeys } = report(segmentOf(), fault, times(count, String)).entry
    expect([summary, corruptKeys.length]).toEqual([
      `The object 0 is ${fault}. Damaged objects in all: ${count}`,
      keyCount,
    ])
  })

  it('leaves out the states that have given up the corrupt part of a segment', () => {
    const without = (...range) => ({ state: { ...live.state, lostRanges: [range] } })
    expect(
      [without(5, 10), without(5, 11), without(19, 25), without(20, 25)].map((user) =>
        isPartlyGivenUp(segmentOf(user)),
      ),
    ).toEqual([false, true, true, false])
    const parts = [{ baseOffset: 14, endOffset: 16 }]
    expect(narrowTo(segmentOf(without(14, 16), live), parts).users).toEqual([live])
    expect(narrowTo(segmentOf(without(14, 16)), parts)).toBe(null)
  })

  it('takes a segment without a readable index for wholly corrupt', async () => {
    const { segment } = await referenceOf((await bucket.addSegments())[0])
    expect(await fetchCorruptParts(bucket.store, segment)).toEqual([segment])
  })
})
