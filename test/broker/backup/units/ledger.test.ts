import { describe, expect, it } from 'vitest'
import { BackupSweeper } from '../../../../src/broker/backup/backup-sweeper.ts'
import { Holdings } from '../../../../src/broker/backup/holdings.ts'
import { LeaderTerm } from '../../../../src/broker/backup/leader-term.ts'
import { openLedger } from '../../../../src/broker/backup/open-ledger.ts'
import { partitionKey } from '../../../../src/common/partitions.ts'
import { catalogName } from '../../../../src/coordination/backup/own-catalogs.ts'
import { backupKeys } from '../../../../src/storage/backup/backup-store.ts'
import { UnreadableObject } from '../../../../src/storage/object-store/blocks.ts'
import { watch } from '../../../support/manual-clock.ts'
import { fakeBroker, firstArguments, IDENTITY, idOf, lead, OUTAGE } from './support.ts'

const idsOf = (points) => points.map(({ id }) => id)
const CORRUPT = new UnreadableObject('key', 'is corrupt')

/** A leader that has written the point `first`, with one pack of the topic `a`. */
async function withPoint() {
  const env = await lead()
  const pack = env.upload('a', 0, 10)
  await env.writePoint('first')
  const sweeper = new BackupSweeper(env, env.ledger)
  return { ...env, pack, sweeper, sweep: () => sweeper.sweep(1_000) }
}

function addOrphan({ bucket, ledger }, name = 'orphan') {
  const key = backupKeys.pack(ledger.backupId, idOf(name))
  bucket.set(key, 'records')
  return key
}

function addForeignCatalog({ bucket, ledger, term }) {
  const key = backupKeys.catalogs(ledger.backupId) + catalogName(term.state.epoch, 99)
  bucket.set(key, ledger.catalog)
  return key
}

describe('a term', () => {
  it('has a higher epoch than its predecessor, which commits no more', async () => {
    const { services, term } = await lead()
    services.world.random.below = () => 0
    expect((await LeaderTerm.begin(services)).state.epoch).toBe(term.state.epoch + 1)
    await expect(term.commit({})).rejects.toThrow('Deposed')
    await expect(term.commit({})).rejects.toThrow('no longer the backup leader')
  })

  it('waits 5 s for its commit to reach the image', async () => {
    const { controller, term, clock } = await lead()
    controller.call.mockResolvedValue({ errorCode: 0 })
    const commit = watch(term.commit({}))
    await clock.advance(5_000)
    expect(commit.state).toBe('pending')
    await clock.advance(10)
    expect(commit.value.message).toContain('stale')
  })
})

describe('a new leader', () => {
  it('continues from the uploads of its predecessor, or without them if their manifest is lost', async () => {
    const env = await withPoint()
    const { backupId, copies, catalog } = env.ledger
    expect((await lead(env)).ledger).toMatchObject({ backupId, copies, hasWritten: false })
    env.store.readManifest.mockRejectedValue(CORRUPT)
    expect((await lead(env)).ledger).toMatchObject({ backupId, copies: [], catalog })
  })

  it('keeps a backup id that has no catalog yet', async () => {
    const env = await lead()
    expect((await lead(env)).ledger).toMatchObject({
      backupId: env.ledger.backupId,
      catalog: { isSuccessor: false },
    })
  })

  it.each([
    ['is missing', ({ bucket }) => bucket.clear(), undefined],
    ['newest catalog is missing', ({ bucket, ledger }) => bucket.delete(ledger.catalogKey), undefined],
    ['is corrupt', ({ bucket, ledger }) => bucket.set(ledger.catalogKey, CORRUPT), undefined],
    ['does not know its catalog', addForeignCatalog, 'unknown-history'],
  ])('starts another backup, and logs "%s"', async (reason, injectFault, conflict) => {
    const env = await withPoint()
    await env.writePoint('second')
    injectFault(env)
    const { ledger, quorum, log } = await lead(env)
    expect(ledger.catalog).toMatchObject({ isSuccessor: true, points: [] })
    expect(quorum.state).toMatchObject({
      earlierIds: [env.ledger.backupId],
      hasCatalog: false,
      newestPointMs: null,
    })
    expect(quorum.entry('conflict')?.kind).toBe(conflict)
    expect(log.error).toHaveBeenLastCalledWith(expect.stringContaining(reason))
  })

  it('does not give up a backup because of an outage', async () => {
    const env = await withPoint()
    env.store.readCatalog.mockRejectedValue(OUTAGE)
    await expect(lead(env)).rejects.toBe(OUTAGE)
  })

  it('expires no inherited point while it may be a copy of the cluster', async () => {
    const { guard, clock, ledger, writePoint } = await lead(await withPoint())
    guard.mayDelete = false
    await writePoint('second')
    await clock.advance(2_000)
    await writePoint('third')
    expect(idsOf(ledger.confirmedPoints)).toEqual(['first', 'third'])
    guard.mayDelete = true
    await ledger.write(null)
    expect(idsOf(ledger.confirmedPoints)).toEqual(['third'])
  })
})

describe('a ledger', () => {
  it('abandons a backup to which another cluster writes, and confirms no further point', async () => {
    const env = await withPoint()
    const key = addForeignCatalog(env)
    await expect(env.writePoint('second')).rejects.toThrow('Another writer')
    expect(idsOf(env.ledger.confirmedPoints)).toEqual(['first'])
    expect(env.term).toMatchObject({ isOver: true, state: { identity: '' } })
    expect(env.quorum.entry('conflict')).toEqual({ kind: 'other-writer', key })
  })

  it('does not take the next leader for another cluster', async () => {
    const env = await withPoint()
    await (await lead(env)).writePoint('second')
    await expect(openLedger(env, IDENTITY)).rejects.toThrow('Deposed')
    await expect(env.ledger.listCatalogs()).rejects.toThrow('no longer')
    expect(env.quorum.entry('conflict')).toBe(null)
  })

  it('counts the point of a failed write as possible until a write succeeds', async () => {
    const { store, ledger, writePoint } = await withPoint()
    store.writeCatalog.mockRejectedValueOnce(OUTAGE)
    await expect(writePoint('failed')).rejects.toBe(OUTAGE)
    expect(idsOf(ledger.possiblePoints)).toEqual(['first', 'failed'])
    await ledger.write(null)
    expect(idsOf(ledger.possiblePoints)).toEqual(['first'])
  })

  it('forgets a deleted topic, and marks its last point', async () => {
    const { ledger, writePoint } = await withPoint()
    await writePoint('second')
    ledger.retainOnly(new Set())
    await writePoint('third')
    expect(ledger.confirmedPoints.map((point) => point.isLastOfTopic)).toEqual([false, true, false])
    expect(ledger.uploadRequest(idOf('a'), 0)).toMatchObject({ endOffset: 0, purgeStamp: '' })
  })

  it.each([0, 1])('requests the records again from the lost pack %i on', async (index) => {
    const { ledger, upload } = await lead()
    const packs = [upload('a', 0, 10), upload('a', 10, 20), upload('a', 20, 30)]
    expect(ledger.dropPacks(() => false)).toBe(false)
    expect(ledger.uploadRequest(idOf('a'), 0)).toMatchObject({ endOffset: 30, purgeStamp: 'stamp' })
    expect(ledger.dropPacks((key) => key === packs[index])).toBe(true)
    expect(ledger.uploadRequest(idOf('a'), 0)).toMatchObject({ endOffset: 10 * index, purgeStamp: '' })
  })

  it.each([
    [3, 10],
    [4, 0],
  ])('moves records out of a pack of which under a quarter is used (%#)', async (count, offset) => {
    const { ledger, upload } = await lead()
    for (const topic of 'abcde'.slice(0, count + 1)) upload(topic, 0, 10, 'shared')
    await ledger.write(null)
    ledger.retainOnly(new Set([partitionKey(ledger.copies[0])]))
    await ledger.write(null)
    expect(ledger.uploadRequest(idOf('a'), 0).mergeOffset).toBe(offset)
  })
})

describe('a sweep', () => {
  it('deletes failed uploads and old catalogs, but keeps a spare catalog, new uploads and foreign files', async () => {
    const env = await withPoint()
    const unneeded = [env.ledger.catalogKey, addOrphan(env)]
    await env.writePoint('second')
    await env.writePoint('third')
    env.upload('a', 10, 20)
    addOrphan(env, 'notes.txt')
    expect(await env.sweep()).toBe(true)
    expect(firstArguments(env.store.objects.delete)).toEqual(unneeded)
  })

  it('deletes nothing without the consent of the guard, or after its leader was deposed', async () => {
    const env = await withPoint()
    addOrphan(env)
    await lead(env)
    env.guard.mayDelete = false
    expect(await env.sweep()).toBe(false)
    env.guard.mayDelete = true
    await expect(env.sweep()).rejects.toThrow('Deposed')
    expect(env.store.objects.delete).not.toHaveBeenCalled()
  })

  it('keeps the objects of a catalog whose failed write may still take effect', async () => {
    const { store, writePoint, sweep } = await withPoint()
    store.writeCatalog.mockRejectedValue(OUTAGE)
    await expect(writePoint('failed')).rejects.toBe(OUTAGE)
    await sweep()
    expect(store.objects.delete).not.toHaveBeenCalled()
  })

  it.each([
    [1_000, true, true],
    [1_001, true, false],
    [0, false, false],
  ])('continues only within its budget and with consent (%i ms, %s)', async (ms, mayDelete, isComplete) => {
    const env = await withPoint()
    for (let index = 0; index < 100; index++) addOrphan(env, String(index))
    env.store.objects.delete.mockImplementationOnce(() => {
      env.guard.mayDelete = mayDelete
      return env.clock.advance(ms)
    })
    expect(await env.sweep()).toBe(isComplete)
    expect(env.store.objects.delete.mock.calls.length === 100).toBe(isComplete)
  })

  it('reports refused deletions until they succeed', async () => {
    const env = await withPoint()
    addOrphan(env)
    env.store.objects.delete.mockRejectedValueOnce(OUTAGE)
    expect(await env.sweep()).toBe(true)
    expect(env.quorum.entry('deleteFailure')).toBe(OUTAGE.message)
    await env.sweep()
    expect(env.quorum.entry('deleteFailure')).toBe(null)
  })

  it.each([
    [29_999, true],
    [30_000, false],
  ])('expires points itself after 30 s without a catalog (%i ms)', async (ms, isKept) => {
    const { clock, upload, writePoint, sweep, bucket, pack } = await withPoint()
    await clock.advance(500)
    const merged = upload('a', 0, 20)
    await writePoint('second')
    await clock.advance(ms)
    await sweep()
    expect([bucket.has(pack), bucket.has(merged)]).toEqual([isKept, true])
  })

  it.each([
    ['frees a deleted topic while backups fail', { problem: 'Full' }, 30_001, false],
    ['keeps a deleted topic through a short failure', { problem: 'Full' }, 30_000, true],
    ['keeps a deleted topic while backups work', {}, 30_001, true],
    [
      'keeps a deleted topic that is being restored',
      { problem: 'Full', restores: [{ sourceTopicId: idOf('a') }] },
      30_001,
      true,
    ],
  ])('%s', async (_, state, ms, isKept) => {
    const { quorum, term, clock, upload, writePoint, sweep, bucket, pack } = await withPoint()
    quorum.setTopic('b')
    const ofPoint = upload('b', 0, 10)
    await writePoint('second')
    const merged = upload('b', 0, 20)
    await term.commit(state)
    await clock.advance(100)
    await sweep()
    await clock.advance(ms)
    await sweep()
    expect([pack, ofPoint, merged].map((key) => bucket.has(key))).toEqual([isKept, true, true])
  })
})

describe('holdings', () => {
  const holdingsOf = (env) => new Holdings(env.services, env.store, { submit: (task) => task(env) })

  it('come from the ledger, or from the bucket if there is none', async () => {
    const env = await withPoint()
    const points = [{ id: 'first', backupId: env.ledger.backupId }]
    env.store.objects.list.mockClear()
    expect(await holdingsOf(env).fetchBackups()).toMatchObject([
      { catalogKey: env.ledger.catalogKey, points },
    ])
    expect(env.store.objects.list).not.toHaveBeenCalled()
    expect(await holdingsOf({ ...env, ledger: null, sweeper: null }).fetchBackups()).toMatchObject([
      { catalogKey: null, points },
    ])
  })

  it('omit an unreadable backup only if it is an earlier one', async () => {
    const env = await withPoint()
    env.configs['backup.enable'] = false
    env.store.readCatalog.mockRejectedValue(CORRUPT)
    await expect(holdingsOf(env).fetchBackups()).rejects.toThrow('is corrupt')
    await lead(env)
    expect(await holdingsOf(env).fetchBackups()).toEqual([])
  })

  it('read the pins of a point once, even across an outage, and forget expired points', async () => {
    const env = fakeBroker()
    const holdings = holdingsOf(env)
    const backups = [{ points: [{ manifestId: 'good' }, { manifestId: 'lost' }] }]
    const partitions = [
      { partition: 0, tier: null },
      { partition: 1, tier: '{"revision":3}' },
    ]
    env.store.readManifest.mockResolvedValueOnce({ partitions }).mockRejectedValueOnce(OUTAGE)
    await expect(holdings.fetchPins(backups)).rejects.toBe(OUTAGE)
    for (let round = 0; round < 2; round++)
      expect(await holdings.fetchPins(backups)).toMatchObject([{ partition: 1, state: { revision: 3 } }])
    await holdings.fetchPins([])
    expect(await holdings.fetchPins(backups)).toEqual([])
  })
})
