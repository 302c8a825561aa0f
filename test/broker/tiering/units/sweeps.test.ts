/** Which objects a sweep deletes, keeps and reports, and when a broker trusts the bucket. */
import { describe, expect, it, vi } from 'vitest'
import { isRetryable } from '../../../../src/broker/object-store/errors.ts'
import { writeMark } from '../../../../src/broker/object-store/stored-marks.ts'
import { ObjectAccounts } from '../../../../src/broker/tiering/object-accounts.ts'
import { StartupSurvey } from '../../../../src/broker/tiering/startup-survey.ts'
import { Sweeper } from '../../../../src/broker/tiering/sweeper.ts'
import { backupStateOf } from '../../../../src/coordination/backup/backup-state.ts'
import { deletedGenerations } from '../../../../src/coordination/object-store/bucket-state.ts'
import { newestMarkKey } from '../../../../src/coordination/object-store/writer-marks.ts'
import { withStart } from '../../../../src/coordination/tiering/tier-state.ts'
import { tierKeys } from '../../../../src/protocol/stored/tier.ts'
import { UnreadableObject } from '../../../../src/storage/object-store/blocks.ts'
import { watch } from '../../../support/manual-clock.ts'
import { brokerWith, CONFLICT, directoryAt, idOf, keyOf, OWNER_ID, TOPIC_ID } from './support.ts'

const MARKER = tierKeys.marker(OWNER_ID)

async function sweeping(offsets = null) {
  const broker = await brokerWith()
  broker.setState(offsets && (await broker.putManifest(offsets)))
  const pins = []
  const guard = { mayDelete: true }
  const accounts = new ObjectAccounts(broker.env, { fetchBackups: () => [], fetchPins: () => pins })
  const sweeper = new Sweeper(broker.env, accounts, guard)
  const { backupId } = backupStateOf(broker.quorum.image)
  return {
    ...broker,
    guard,
    accounts,
    deletions: () => [...deletedGenerations(broker.quorum.image).values()],
    pin(state, fields = {}) {
      const backup = { backupId, catalogKey: 'catalog', expiredTopicIds: new Set(), ...fields }
      pins.push({ topicId: TOPIC_ID, partition: 0, state, backup })
    },
    async kindOf(segment, compares = true) {
      const { image: _, ...found } = await accounts.examine(await accounts.list(), compares)
      return (
        Object.keys(found).find((kind) => found[kind].some(({ key }) => key === keyOf(segment))) ?? 'kept'
      )
    },
    /** Returns the deleted keys, in order. */
    async sweep() {
      const remove = vi.spyOn(broker.store.objects, 'delete').mockClear()
      await sweeper.sweep()
      return remove.mock.calls.flat()
    },
  }
}

describe('a segment that the manifest does not list', () => {
  it.each([
    ['3-6', 'a', 'duplicates'],
    ['0-3', 'a', 'duplicates'],
    ['5-7', 'a', 'pending'],
    ['6-7', 'b', 'pending'],
    ['5-6', 'b', 'foreign'],
    ['0-2', 'b', 'expired'],
  ])('at %s with the value %s counts as %s', async (offsets, value, expected) => {
    const { putSegments, kindOf } = await sweeping('2-4 4-6')
    expect(await kindOf((await putSegments(offsets, { value }))[0])).toBe(expected)
  })

  it('is no duplicate unless it could be compared', async () => {
    const { putSegment, kindOf, corrupt, state } = await sweeping('0-4')
    const intact = await putSegment(0, 2)
    const unreadable = await putSegment(0, 3)
    await corrupt(keyOf(unreadable))
    expect([await kindOf(intact, false), await kindOf(intact), await kindOf(unreadable)]).toEqual([
      'foreign',
      'duplicates',
      'kept',
    ])
    await corrupt(state().manifestKey)
    expect(await kindOf(intact)).toBe('kept')
  })

  it('is compared although the segment before it is corrupt', async () => {
    const { putSegment, kindOf, corrupt, segmentsOf, state } = await sweeping('0-2 2-4')
    await corrupt(keyOf((await segmentsOf(state().manifestKey))[0]))
    expect(await kindOf(await putSegment(2, 3))).toBe('duplicates')
  })

  it('is downloaded only once if it differs', async () => {
    const { putSegment, kindOf, store } = await sweeping('0-4')
    const segment = await putSegment(0, 2, { value: 'b' })
    await kindOf(segment)
    const read = vi.spyOn(store, 'readIndex')
    expect(await kindOf(segment)).toBe('foreign')
    expect(read).not.toHaveBeenCalled()
  })

  it.each([
    ['kept', '0-2', 1, {}],
    ['expired', '0-2', 1, { expiredTopicIds: new Set([TOPIC_ID]) }],
    ['duplicates', '2-3', 1, {}],
    ['kept', '2-3', 1, { backupId: 'earlier' }],
    ['held', '2-3', 5, {}],
  ])('counts as %s within the offsets of a point (%#)', async (expected, offsets, revision, backup) => {
    const { putSegments, kindOf, pin, state } = await sweeping('2-4')
    pin({ ...state(), startOffset: 0, revision }, backup)
    expect(await kindOf((await putSegments(offsets, { revision }))[0])).toBe(expected)
  })
})

describe('a sweep', () => {
  it('reads only the marker of a tidy bucket, and logs nothing', async () => {
    const { sweep, store, logger } = await sweeping('0-2 2-4')
    const get = vi.spyOn(store.objects, 'get')
    await sweep()
    expect(get.mock.calls.map(([key]) => key)).toEqual([MARKER])
    expect([...logger.info.mock.calls, ...logger.warn.mock.calls]).toEqual([])
  })

  it('deletes oldest first, in its second look, and only while the guard agrees', async () => {
    const { sweep, putSegments, putManifest, guard, logger } = await sweeping('4-6')
    const segments = await putSegments('4-5 2-4 0-2')
    const { manifestKey } = await putManifest(segments)
    expect(await sweep()).toEqual([])
    guard.mayDelete = false
    expect(await sweep()).toEqual([])
    guard.mayDelete = true
    expect(await sweep()).toEqual([manifestKey, ...segments.map(keyOf).reverse()])
    expect(logger.info.mock.calls).toEqual([[expect.stringContaining('Deleted 4 ')]])
  })

  it.each([
    ['current manifest', { key: 'current' }],
    ['log start offset', { endOffset: 5 }],
    ['may still commit', { revision: 2 }],
  ])('stops before it deletes a needed object: %s', async (reason, fields) => {
    const { sweep, accounts, state, setState } = await sweeping('4-6')
    setState({ ...state(), manifestKey: 'current' })
    const found = await accounts.examine([], true)
    found.expired.push({
      topicId: TOPIC_ID,
      partition: 0,
      generation: 7,
      revision: 1,
      endOffset: 4,
      ...fields,
    })
    accounts.examine = async () => found
    await expect(sweep()).rejects.toThrow(reason)
  })

  it('warns once of unknown objects, and raises a conflict only for foreign ones', async () => {
    const { sweep, putSegment, entry, logger, objects } = await sweeping('0-2')
    const key = keyOf(await putSegment(0, 2, { directory: directoryAt(3) }))
    await sweep()
    expect([entry('unknown'), entry('conflict')]).toEqual([{ count: 1, key }, null])
    const foreign = keyOf(await putSegment(2, 4, { revision: 3 }))
    await sweep()
    expect([entry('unknown'), entry('conflict').key]).toEqual([{ count: 2, key }, foreign])
    expect(logger.warn).toHaveBeenCalledOnce()
    for (const one of [key, foreign]) objects.delete(one)
    await sweep()
    expect(entry('unknown')).toBe(null)
  })

  it.each([
    [[10], 7, {}],
    [[], 7, { catalogKey: null }],
    [[], 8, {}],
  ])(
    'records the deletion %j only for a directory in a point of its own (%#)',
    async (expected, generation, backup) => {
      const { sweep, putManifest, putSegment, pin, deletions } = await sweeping()
      await putManifest('0-2', { revision: 10 })
      await putSegment(2, 4, { revision: 11 })
      pin(
        { ...(await putManifest('0-2', { revision: 9 })), manifestKey: `${directoryAt(generation)}m` },
        backup,
      )
      await sweep()
      expect(deletions()).toEqual(expected)
    },
  )

  it('keeps the record of a deleted topic and the prefix for 30 s after the last object', async () => {
    const { sweep, topics, clock, deletions, owner, call } = await sweeping('0-2')
    topics.clear()
    for (const waitMs of [60_000, 60_000, 29_999, 1]) {
      await sweep()
      expect([deletions(), owner.id]).toEqual([[1], OWNER_ID])
      await clock.advance(waitMs)
    }
    await sweep()
    expect([deletions(), owner.id]).toEqual([[], null])
    call.mockClear()
    await sweep()
    expect(call).not.toHaveBeenCalled()
  })

  it('keeps a prefix that has unknown objects', async () => {
    const { sweep, putSegment, owner } = await sweeping()
    await putSegment(0, 1)
    await sweep()
    expect(owner.id).toBe(OWNER_ID)
  })

  it('fails in another bucket', async () => {
    const { sweep, objects } = await sweeping('0-2')
    objects.clear()
    await expect(sweep()).rejects.toThrow('object.store.url')
  })

  it('judges a listing by metadata that is newer', async () => {
    const { sweep, call, setOwner } = await sweeping('0-2')
    call.mockImplementationOnce(async () => {
      setOwner(idOf('new'))
      return { errorCode: 0 }
    })
    await expect(sweep()).rejects.toThrow('prefix of tiered storage has changed')
  })
})

describe('the marker of the prefix', () => {
  it('is written once for concurrent and repeated claims, and anew after a release', async () => {
    const { owner, setOwner, store, call } = await brokerWith()
    const write = vi.spyOn(store, 'writeMarker')
    setOwner(null)
    await expect(owner.check()).rejects.toSatisfy(isRetryable)
    call.mockRejectedValueOnce(new Error('down'))
    await expect(Promise.all([owner.claim(), owner.claim()])).rejects.toThrow('down')
    await owner.claim()
    const first = await owner.check()
    expect(write.mock.calls).toEqual([[first]])
    setOwner(null)
    await owner.claim()
    expect(await owner.check()).not.toBe(first)
  })

  it.each([
    [true, { revision: 1 }],
    [false, { revision: 2 }],
    [true, { revision: 2, isUnsure: true }],
    [false, { revision: 1, isCorrupt: true }],
  ])(
    'is written again (%s) on the evidence of a segment with %j',
    async (expected, { revision, isUnsure, isCorrupt }) => {
      const { owner, objects, putSegment, setState, state, corrupt } = await sweeping('0-2')
      setState({ ...state(), isUnsure })
      objects.clear()
      const segment = await putSegment(0, 2, { revision })
      if (isCorrupt) await corrupt(keyOf(segment))
      const [{ status }] = await Promise.allSettled([owner.check()])
      expect([status === 'fulfilled', objects.has(MARKER), owner.id]).toEqual([expected, expected, OWNER_ID])
    },
  )

  it('is written by a later check if the bucket was full', async () => {
    const { owner, objects, store, logger } = await sweeping('0-2')
    objects.delete(MARKER)
    vi.spyOn(store, 'writeMarker').mockRejectedValueOnce(new Error('full'))
    await Promise.all([owner.check(), owner.check()])
    expect(objects.has(MARKER)).toBe(false)
    await owner.check()
    expect(objects.has(MARKER)).toBe(true)
    expect(logger.warn).toHaveBeenCalledOnce()
  })

  it.each([
    [new Error('down'), /^down$/],
    [new UnreadableObject(MARKER, 'has another key', 'incompatible'), /backup.key.file/],
  ])('is not taken for lost after %s', async (error, message) => {
    const { owner, store } = await sweeping('0-2')
    store.readMarker = () => Promise.reject(error)
    await expect(owner.check()).rejects.toThrow(message)
  })

  it('gives way to a new prefix in an empty bucket, but only on the sweeping broker', async () => {
    const { owner, objects, services } = await brokerWith()
    objects.clear()
    services.config.nodeId = 2
    await expect(owner.check()).rejects.toThrow('accept-loss')
    services.config.nodeId = 1
    await expect(owner.check()).rejects.toSatisfy(isRetryable)
    expect(await owner.check()).not.toBe(OWNER_ID)
  })

  it('is restored for an operator only if it is lost', async () => {
    const { owner, objects, store, setOwner } = await brokerWith()
    const write = vi.spyOn(store, 'writeMarker')
    await owner.restoreMarker()
    objects.clear()
    await owner.restoreMarker()
    setOwner(null)
    await owner.restoreMarker()
    expect(write.mock.calls).toEqual([[OWNER_ID]])
  })
})

describe('a starting broker', () => {
  const writersAt = (sequence, term = 'own') => ({
    lineage: idOf('lineage'),
    terms: [{ id: idOf(term), sequence }],
  })

  /** Its metadata knows the first mark, and lacks an upload. */
  async function starting() {
    const broker = await brokerWith()
    const { clock, store, services } = broker
    broker.setEntry('writers', writersAt(1))
    return {
      ...broker,
      uploaded: await broker.putManifest('0-2'),
      mark(writers, ageMs = 3_000) {
        const content = { ...writers, timeMs: clock.wallMs() - ageMs, intervalMs: 1_000, ownerId: OWNER_ID }
        return writeMark(store, newestMarkKey(writers), content)
      },
      async survey(forMs = 10_000) {
        const ended = watch(new StartupSurvey(services, store, {}).run().then(clock.monotonicMs))
        await clock.advance(forMs)
        expect(clock.timerCount).toBe(0)
        const adoptions = broker
          .requests()
          .flatMap(({ tiers }) => tiers.map(({ fields }) => JSON.parse(fields)))
        return { waitedMs: ended.value, adoptions }
      },
    }
  }

  it.each([
    [3_000, 0],
    [1_000, 2_000],
    [-9_000, 3_000],
  ])('adopts after a mark that is %i ms old and %i ms of silence', async (ageMs, waitedMs) => {
    const { mark, survey, entry, logger } = await starting()
    await mark(writersAt(2), ageMs)
    expect(await survey()).toEqual({ waitedMs, adoptions: [{ isUnsure: true, prefersLog: true }] })
    expect(entry('conflict').key).toBe(newestMarkKey(writersAt(2)))
    expect(logger.error).toHaveBeenCalledOnce()
    expect(logger.warn).not.toHaveBeenCalled()
  })

  it.each([
    ['it knows every mark', 0, ({ setEntry }) => setEntry('writers', writersAt(2))],
    ['the conflict is known', 0, ({ setEntry }) => setEntry('conflict', CONFLICT)],
    ['the writer did not know its last mark', 0, ({ mark }) => mark(writersAt(3, 'copy'))],
    ['the mark is corrupt', 0, ({ corrupt }) => corrupt(newestMarkKey(writersAt(2)))],
    ['the writer still runs', 500, ({ clock, mark }) => clock.schedule(400, () => mark(writersAt(3)))],
    [
      'another broker joins first',
      500,
      ({ clock, setEntry }) => clock.schedule(400, () => setEntry('conflict', CONFLICT)),
    ],
    ['the topic is deleted', 3_000, ({ topics }) => topics.clear()],
    ['the topic is compacted', 3_000, ({ log }) => (log.config.compacts = true)],
    ['the upload is committed', 3_000, ({ setState, uploaded }) => setState(uploaded)],
    ['the upload has expired', 3_000, ({ setState, uploaded }) => setState(withStart(uploaded, 2))],
    ['an adoption is pending', 3_000, ({ setState, state }) => setState({ ...state(), isUnsure: true })],
  ])('adopts nothing if %s', async (_, waitedMs, prepare) => {
    const broker = await starting()
    await broker.mark(writersAt(2), 0)
    await prepare(broker)
    expect(await broker.survey()).toEqual({ waitedMs, adoptions: [] })
  })

  it.each([null, CONFLICT])('needs no mark after a recovery, and keeps the conflict %j', async (conflict) => {
    const { setEntry, entry, survey } = await starting()
    setEntry('isRecovered', true)
    setEntry('conflict', conflict)
    expect((await survey()).adoptions).toEqual([{ isUnsure: true, prefersLog: conflict !== null }])
    expect([entry('isRecovered'), entry('conflict')]).toEqual([null, conflict])
  })

  it('takes the prefix from the mark if its metadata has none', async () => {
    const { setOwner, mark, survey, owner } = await starting()
    setOwner(null)
    await mark(writersAt(2))
    expect([(await survey()).adoptions.length, owner.id]).toEqual([1, OWNER_ID])
  })

  it.each([
    [5_000, 'list', null, 1],
    [185_000, 'list', true, 2],
    [185_000, 'get', null, 2],
  ])(
    'waits %i ms for a store that fails to %s (recovered: %s)',
    async (waitedMs, method, isRecovered, warnings) => {
      const { setEntry, mark, store, survey, logger } = await starting()
      setEntry('isRecovered', isRecovered)
      await mark(writersAt(2))
      store.objects[method] = () => Promise.reject(new Error('The store is down'))
      expect(await survey(200_000)).toEqual({ waitedMs, adoptions: [] })
      expect(logger.warn).toHaveBeenCalledTimes(warnings)
      expect(logger.warn.mock.lastCall[0]).toContain('The store is down')
    },
  )
})
